# The tests on the oldest and the newest supported CockroachDB. A single node needs no licence key.
name: CockroachDB

on:
  push:
    branches: [main]
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 330
    strategy:
      fail-fast: false
      matrix:
        version: [v25.2, v26.2]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Start CockroachDB
        env:
          VERSION: ${{ matrix.version }}
        run: |
          docker run --detach --name cockroach --network host "cockroachdb/cockroach:latest-$VERSION" \
            start-single-node --insecure --store=type=mem,size=6GiB --http-addr=127.0.0.1:8090
          curl -fsS --retry 60 --retry-delay 1 --retry-all-errors 'http://127.0.0.1:8090/health?ready=1'
      - run: docker build --tag keyraft-ci - <.ci/Dockerfile
      # On Debian and as root, `--install` adds the programs that the tests need.
      - name: Run the tests
        run: |
          docker run --rm --init --network host --shm-size=1g --env CI --volume "$PWD:/src" keyraft-ci \
            cargo xtask test --install --crdb 'postgres://root@127.0.0.1:26257/defaultdb?sslmode=disable'
      - if: failure()
        run: docker logs --tail 200 cockroach
