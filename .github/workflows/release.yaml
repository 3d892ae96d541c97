name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  REGISTRY: ghcr.io
  # Begins the tag of the image for Keycloak's users: test tools choose ports by the version that a tag begins with.
  KEYCLOAK_TAG_PREFIX: 26.7-keyraft-

jobs:
  ci:
    uses: ./.github/workflows/ci.yaml

  nightly:
    uses: ./.github/workflows/nightly.yaml

  advisories:
    uses: ./.github/workflows/advisories.yaml

  # The image's build runs `cargo xtask dist`, so the archive and both images hold the same binary.
  # It uses no build cache, so that nothing that another job wrote can get into a release.
  build:
    needs: [ci, nightly, advisories]
    strategy:
      matrix:
        include:
          - {runner: ubuntu-24.04, architecture: amd64}
          - {runner: ubuntu-24.04-arm, architecture: arm64}
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Build
        run: |
          options=(--file docker/Dockerfile --build-arg "SOURCE_COMMIT=$GITHUB_SHA")
          docker build "${options[@]}" --target archive --output dist .
          docker build "${options[@]}" --tag keyraft .
          docker build "${options[@]}" --target keycloak --tag keyraft-keycloak .
      - name: Compare the version with the tag
        run: |
          test "$(docker run --rm keyraft -V)" = "keyraft ${GITHUB_REF_NAME#v}"
          test "$(docker run --rm --entrypoint /bin/sh keyraft-keycloak -c '/opt/keycloak/bin/kc.sh -V')" = "keyraft ${GITHUB_REF_NAME#v}"
      - name: Push the images of this architecture
        env:
          ARCHITECTURE: ${{ matrix.architecture }}
          GH_TOKEN: ${{ github.token }}
        run: |
          repository=$REGISTRY/${GITHUB_REPOSITORY,,}
          tag=${GITHUB_REF_NAME#v}-$ARCHITECTURE
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker tag keyraft "$repository:$tag"
          docker tag keyraft-keycloak "$repository:$KEYCLOAK_TAG_PREFIX$tag"
          docker push "$repository:$tag"
          docker push "$repository:$KEYCLOAK_TAG_PREFIX$tag"
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ matrix.architecture }}
          path: dist

  publish:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          path: dist
          merge-multiple: true
      - name: Publish the images
        run: |
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for prefix in "" "$KEYCLOAK_TAG_PREFIX"; do
            image=$REGISTRY/${GITHUB_REPOSITORY,,}:$prefix${GITHUB_REF_NAME#v}
            docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          done
      - name: Publish the chart, with the image without a shell as its default
        run: |
          sed -i "s|^  repository: keyraft$|  repository: $REGISTRY/${GITHUB_REPOSITORY,,}|" helm/keyraft/values.yaml
          helm package helm/keyraft --destination dist
          helm registry login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm push dist/*.tgz "oci://$REGISTRY/${GITHUB_REPOSITORY_OWNER,,}/charts"
      - name: Publish the archives
        run: gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --notes-file CHANGELOG.md
