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
          # The API check needs the commit of the last release.
          fetch-depth: 0
      # A fixed version, because new lints of clippy would fail the run.
      - run: rustup default 1.95 && rustup component add clippy rustfmt
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/tidegate-api/tool-*
            ~/.cache/tidegate-api/releases
          key: api-${{ hashFiles('tests/compat/api', '.github/workflows/ci.yml') }}
      # With micromamba and current package lists, .ci/run can install all tools in .ci/tools that the runner lacks.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: sudo apt-get update
      - run: .ci/run
