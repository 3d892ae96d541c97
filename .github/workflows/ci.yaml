name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: image
        uses: ./.github/actions/ci-image
      # On Debian and as root, .ci/run installs the programs that the tests need.
      - run: .ci/docker-run keyraft-ci bash .ci/run
      - name: Take the build cache over from the container's root
        run: sudo chown -R "$USER" ~/.cache/keyraft-ci-docker
      # Every branch can read the caches of main. Those of pull requests would only push them out of the repository's quota.
      - if: github.ref == 'refs/heads/main' && steps.image.outputs.cache-hit != 'true'
        uses: actions/cache/save@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: ~/.cache/keyraft-ci-docker
          key: ${{ steps.image.outputs.cache-key }}
