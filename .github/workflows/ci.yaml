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
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build --tag keyraft-ci - <.ci/Dockerfile
      # On Debian and as root, .ci/run installs the programs that the tests need.
      - run: docker run --rm --init --shm-size=1g --env CI --volume "$PWD:/src" keyraft-ci bash .ci/run
