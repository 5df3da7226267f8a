# The lints and tests that every change must pass.
name: CI

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:
    inputs:
      sweeps:
        description: Run the tests at full size instead of the usual suite
        type: boolean
        default: false
      linux-only:
        description: Skip the jobs on macOS
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}-${{ inputs.sweeps }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # The suite is written for the servers of Debian 12. On the runner itself, Chromium would be a snap, and AppArmor would
  # deny the user namespaces of the workflow tests, which would then not run.
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.sweeps && 300 || 100 }}
    container:
      image: rust:bookworm
      # The tests mount file systems, run podman and Chromium, and wait for orphaned processes to be reaped.
      options: --privileged --init --shm-size=2g
      volumes:
        - /usr/local/lib/android:/unused/android
        - /usr/share/dotnet:/unused/dotnet
    steps:
      - name: Free the runner's disk of SDKs that the build does not use
        run: find /unused -mindepth 2 -delete
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/setup
        with:
          test-tools: "true"
      - run: apt-get update && apt-get install --yes --no-install-recommends python3-venv
      - uses: Swatinem/rust-cache@v2
        with:
          cache-directories: |
            ~/.cache/seaworthy/clients
            ~/.cache/seaworthy/tools
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - if: inputs.sweeps
        run: cargo xtask sweeps
      - if: ${{ !inputs.sweeps }}
        run: CARGO_TARGET_DIR="$GITHUB_WORKSPACE/target" bash .ci/run

  # These jobs also show that `cargo test` needs neither root nor installed servers.
  macos:
    if: ${{ !inputs.sweeps && !inputs.linux-only }}
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-26, macos-26-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/setup
      - uses: Swatinem/rust-cache@v2
        with:
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - run: cargo clippy --workspace --all-targets --locked -- -D warnings
      - run: cargo test --locked --no-fail-fast
