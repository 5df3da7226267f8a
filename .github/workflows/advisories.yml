# Checks the dependencies against the RustSec database. It is separate from CI, so that a new advisory does not fail an
# unrelated change.
name: Advisories

on:
  schedule:
    - cron: "41 4 * * *"
  pull_request:
    paths: [Cargo.lock, deny.toml]
  push:
    branches: [main]
    paths: [Cargo.lock, deny.toml]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/setup
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      # The newest version is needed, because an old one may not read new entries of the database.
      - run: micromamba create --yes --prefix "$RUNNER_TEMP/deny" --channel conda-forge cargo-deny
      - run: PATH="$RUNNER_TEMP/deny/bin:$PATH" cargo deny --locked check advisories
