# The full tier, with a job for each part, and a build of the fuzz targets. A release runs this on its own commit.
# A test in crates/xtask/src/test/workflows.rs fails if a part is in neither this workflow nor cockroachdb.yaml.
name: Nightly

on:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  # Raises the limit of a test program from 40 to 160 minutes. On two cores, a repeat of e2e can take more than 40.
  KEYRAFT_TEST_TIMEOUT: 240

jobs:
  # Through .ci/run, which checks the Rust documentation only with --full.
  unit:
    runs-on: ubuntu-24.04
    timeout-minutes: 330
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/ci-image
      # Without --privileged, the tests that need a network namespace or a small tmpfs would skip themselves.
      - run: .ci/docker-run --privileged keyraft-ci bash .ci/run --full --part unit

  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 330
    strategy:
      fail-fast: false
      matrix:
        include:
          - part: cockroach
          - part: e2e
          - part: e2e-pg
          - part: e2e-pgbouncer-session
          - part: e2e-pgbouncer-transaction
          - part: e2e-crdb-proxy
          - part: cluster
          - part: cluster-evicted
          - part: parity
          - part: parity-cluster
          - part: browser
          - part: clients
          - part: migration
          - part: upgrade
          - part: bugs
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The part `upgrade` builds earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/ci-image
      - run: .ci/docker-run --privileged keyraft-ci .ci/test --full --part "$PART"
        env:
          PART: ${{ matrix.part }}

  cockroachdb:
    uses: ./.github/workflows/cockroachdb.yaml

  helm:
    runs-on: ubuntu-24.04
    timeout-minutes: 330
    env:
      KEYRAFT_TEST_IMAGE: keyraft.test/keyraft:test
      KEYRAFT_TEST_KEYCLOAK_IMAGE: keyraft.test/keyraft:test-keycloak
      KEYRAFT_TEST_POSTGRES: keyraft.test/postgres:test
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/ci-image
      - name: Build the images
        run: |
          docker build --file docker/Dockerfile --tag "$KEYRAFT_TEST_IMAGE" .
          docker build --file docker/Dockerfile --target keycloak --tag "$KEYRAFT_TEST_KEYCLOAK_IMAGE" .
          docker build --tag "$KEYRAFT_TEST_POSTGRES" tests/helm/postgres
      - name: Start Kubernetes with three workers
        run: |
          kind create cluster --wait 5m --config - <<YAML
          kind: Cluster
          apiVersion: kind.x-k8s.io/v1alpha4
          networking: {podSubnet: 10.244.0.0/16, serviceSubnet: 10.96.0.0/16}
          nodes: [{role: control-plane}, {role: worker}, {role: worker}, {role: worker}]
          YAML
          kind load docker-image "$KEYRAFT_TEST_IMAGE" "$KEYRAFT_TEST_KEYCLOAK_IMAGE" "$KEYRAFT_TEST_POSTGRES"

          # The suite connects to the addresses of Services and pods.
          node=$(docker inspect --format '{{.NetworkSettings.Networks.kind.IPAddress}}' kind-control-plane)
          sudo ip route add 10.96.0.0/16 via "$node"
          sudo ip route add 10.244.0.0/16 via "$node"
      - name: Run the tests
        run: |
          options=(
            --network host
            --env KEYRAFT_TEST_IMAGE --env KEYRAFT_TEST_KEYCLOAK_IMAGE --env KEYRAFT_TEST_POSTGRES
            --volume "$HOME/.kube/config:/root/.kube/config"
            --volume "$(command -v kubectl):/usr/local/bin/kubectl:ro"
            --volume "$(command -v helm):/usr/local/bin/helm:ro"
          )

          # The suite would skip itself, and pass, if it reached no cluster.
          .ci/docker-run "${options[@]}" keyraft-ci kubectl get nodes
          .ci/docker-run "${options[@]}" keyraft-ci .ci/test --full --part helm

  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: docker build --tag keyraft-ci - <.ci/Dockerfile
      - name: Build the targets as fuzz/run does
        run: |
          .ci/docker-run keyraft-ci sh -c \
            'cargo install --locked cargo-fuzz && cargo fuzz build --sanitizer none --debug-assertions'
