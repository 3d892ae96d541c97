# The tests on the oldest and the newest supported CockroachDB, which nightly.yaml calls. A single node needs no licence key.
name: CockroachDB

on:
  workflow_dispatch:
  workflow_call:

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
        tests:
          - --full --part store-crdb
          - --full --part cluster-crdb
          # Only the tests of storage. The tests create databases, which is slow here, and a job may take six hours at
          # most. The part e2e-crdb-proxy holds the whole suite to CockroachDB's rules.
          - --ci --part e2e-crdb
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/ci-image
      - name: Start CockroachDB
        env:
          VERSION: ${{ matrix.version }}
        run: |
          docker run --detach --name cockroach --network host "cockroachdb/cockroach:latest-$VERSION" \
            start-single-node --insecure --store=type=mem,size=6GiB --http-addr=127.0.0.1:8090
          curl -fsS --retry 60 --retry-delay 1 --retry-all-errors 'http://127.0.0.1:8090/health?ready=1'
      - name: Run the tests
        run: |
          .ci/docker-run --network host keyraft-ci \
            .ci/test ${{ matrix.tests }} --crdb 'postgres://root@127.0.0.1:26257/defaultdb?sslmode=disable'
      - if: failure()
        run: docker logs --tail 200 cockroach
