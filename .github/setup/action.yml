name: Set up a job
description: Installs the toolchains that this repository's workflows need

inputs:
  test-tools:
    description: Also install Go, Node.js and micromamba, which the external tests need.
    default: "false"

runs:
  using: composite
  steps:
    # CI uses the oldest supported Rust, so a new release of clippy cannot fail an unrelated change.
    - name: Install the Rust version of Cargo.toml
      shell: bash
      run: |
        version=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
        rustup toolchain install "$version" --profile minimal --component clippy,rustfmt --no-self-update
        echo "RUSTUP_TOOLCHAIN=$version" >>"$GITHUB_ENV"

    # The checkout belongs to the runner's user, so git and `go build` would refuse it in a job that runs as root.
    - name: Trust the checkout
      shell: bash
      run: git config --global --add safe.directory "$GITHUB_WORKSPACE"

    # The trace hashes in scenarios/search/found depend on the exact version of Go.
    - if: inputs.test-tools == 'true'
      uses: actions/setup-go@v6
      with:
        go-version: "1.26.8"
        cache: false
    - if: inputs.test-tools == 'true'
      uses: actions/setup-node@v6
      with:
        node-version: "22"
    - if: inputs.test-tools == 'true'
      uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        init-shell: none
