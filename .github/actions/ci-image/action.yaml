name: CI image
description: Builds the image keyraft-ci, and restores the build cache that .ci/docker-run mounts into it.

outputs:
  cache-key:
    description: The key under which this commit's build cache is saved.
    value: ${{ steps.cache.outputs.cache-primary-key }}
  cache-hit:
    description: "`true` if this commit's build cache is saved already."
    value: ${{ steps.cache.outputs.cache-hit }}

runs:
  using: composite
  steps:
    # The image, the build and the tests' downloads need the space.
    - run: sudo rm -rf /usr/local/lib/android
      shell: bash
    - id: image
      run: |
        docker build --tag keyraft-ci - <.ci/Dockerfile
        rust=$(docker run --rm keyraft-ci rustc --version | cut -d ' ' -f 2)
        echo "tools=build-$rust-$(sha256sum .ci/Dockerfile | cut -c 1-16)" >>"$GITHUB_OUTPUT"
      shell: bash
    # Cargo never removes what older dependencies left. So only a pull request, which saves no cache, may start from the
    # build of another Cargo.lock.
    - id: cache
      uses: actions/cache/restore@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        path: ~/.cache/keyraft-ci-docker
        key: ${{ steps.image.outputs.tools }}-${{ hashFiles('Cargo.lock') }}-${{ github.sha }}
        restore-keys: |
          ${{ steps.image.outputs.tools }}-${{ hashFiles('Cargo.lock') }}-
          ${{ github.event_name == 'pull_request' && steps.image.outputs.tools || '' }}
