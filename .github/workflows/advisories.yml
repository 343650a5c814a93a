# Separate from CI, so that a new advisory does not fail an unrelated change.
name: Security advisories
on:
  schedule:
    - cron: "17 5 * * 1"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The latest version, because older ones can reject new entries of the database.
      - run: cargo install --locked --debug cargo-deny
      - run: cargo deny --locked check advisories
