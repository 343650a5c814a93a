name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # A fixed version, because new lints of clippy would fail the run.
      - run: rustup default 1.95 && rustup component add clippy rustfmt
      - run: .ci/run
