# The tests that take too long for every change: full sweeps, real controllers, and the tiers on real clusters.
# They cache nothing, because GitHub evicts a cache that is not used for a week.
name: Weekly

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: weekly-${{ github.ref }}

jobs:
  sweeps:
    uses: ./.github/workflows/ci.yml
    with:
      sweeps: true

  # The clusters create network namespaces and cgroups, so they run on the virtual machine and not in a container.
  test:
    strategy:
      fail-fast: false
      matrix:
        tier: [guests, incidents, upgrades, workflows]
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - name: Free the runner's disk of SDKs that the build does not use
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/setup
        with:
          test-tools: "true"
      - name: Install the programs of Seaworthy's image
        if: matrix.tier == 'workflows'
        run: sudo apt-get update && sudo apt-get install --yes busybox-static libnss-wrapper
      - if: matrix.tier == 'guests'
        run: cargo xtask guests
      - if: matrix.tier != 'guests'
        run: sudo modprobe br_netfilter
      # sudo would replace PATH and HOME, through which the toolchains are found.
      - if: matrix.tier != 'guests'
        run: sudo --preserve-env env PATH="$PATH" HOME="$HOME" cargo xtask ${{ matrix.tier }}
