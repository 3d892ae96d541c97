# The two commands of the README. Releases are for Linux, so they do not wait for this workflow.
name: macOS

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  quick:
    runs-on: macos-15
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - name: Install PostgreSQL for the tests of the store
        run: |
          brew install postgresql@17
          echo "$(brew --prefix postgresql@17)/bin" >> "$GITHUB_PATH"
      - run: cargo build --locked
      - name: Start the development server
        run: |
          cargo run -- start-dev &
          server=$!
          trap 'kill "$server"' EXIT
          curl -fsS --retry 60 --retry-delay 1 --retry-all-errors http://localhost:8080/realms/master
      - run: cargo xtask test
