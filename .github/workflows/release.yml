# Publishes the release of a tag. Started by hand, it is a dry run that publishes nothing. See docs/project/releasing.md.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

env:
  CARGO_TERM_COLOR: always
  REGISTRY_HOST: ${{ vars.REGISTRY_HOST || 'ghcr.io' }}

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    outputs:
      version: ${{ steps.check.outputs.version }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/setup
      - name: Check the tag and the changelog
        id: check
        run: |
          version=$(cargo xtask dist --check "$GITHUB_REF")
          echo "version=$version" >>"$GITHUB_OUTPUT"

  ci:
    needs: check
    uses: ./.github/workflows/ci.yml
    with:
      linux-only: true

  build:
    needs: check
    strategy:
      fail-fast: false
      matrix:
        # The container decides which glibc the Linux binaries need, and which packages go into the image.
        include:
          - { artifact: required, runner: ubuntu-24.04, container: "rust:bookworm" }
          - { artifact: optional-linux-arm, runner: ubuntu-24.04-arm, container: "rust:bookworm" }
          - { artifact: optional-macos-arm, runner: macos-26, container: "" }
          - { artifact: optional-macos-intel, runner: macos-26-intel, container: "" }
    continue-on-error: ${{ matrix.artifact != 'required' }}
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    timeout-minutes: 180
    env:
      # Otherwise the C libraries in the binary would need the runner's version of macOS.
      MACOSX_DEPLOYMENT_TARGET: "11.0"
      SEAWORTHY_BUILD_COMMIT: ${{ github.sha }}
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/setup
      - name: Install the programs of the image, in the versions whose source is available
        if: runner.os == 'Linux'
        run: |
          export DEBIAN_FRONTEND=noninteractive
          apt-get update
          apt-get install --yes git openssh-client curl busybox-static libnss-wrapper
          apt-get upgrade --yes
      - name: Build and package
        run: |
          owner=$(tr '[:upper:]' '[:lower:]' <<<"$GITHUB_REPOSITORY_OWNER")
          SEAWORTHY_BUILD_IMAGE="$REGISTRY_HOST/$owner/seaworthy" cargo xtask dist
      - name: Install the tarball and run the binary
        run: |
          sh target/dist/install.sh --url "file://$PWD/target/dist" --to "$RUNNER_TEMP"
          cd "$RUNNER_TEMP"
          ./seaworthy demo
      - name: Check that the binary needs at most glibc 2.35, as the manual says
        if: runner.os == 'Linux'
        run: |
          minor=$(objdump --private-headers "$RUNNER_TEMP/seaworthy" | grep -o 'GLIBC_2\.[0-9]*' | cut -d. -f2 | sort -n | tail -n 1)
          echo "The binary needs glibc 2.$minor."
          test "$minor" -le 35
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.artifact }}
          if-no-files-found: error
          path: target/dist/seaworthy-*

  # A build uploads its files only after all its steps have passed. This job takes whatever is there, even if an optional
  # build timed out, and fails without the required one.
  assemble:
    needs: [check, build]
    if: ${{ !cancelled() && needs.check.result == 'success' }}
    runs-on: ubuntu-24.04
    container: rust:bookworm
    timeout-minutes: 30
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/setup
      - uses: actions/download-artifact@v8
        with:
          pattern: optional-*
          merge-multiple: true
          path: target/dist
      - uses: actions/download-artifact@v8
        with:
          name: required
          path: target/dist
      - run: cargo xtask dist --assemble --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - name: Download the source of the packages in the image, as their licenses require
        run: |
          sed -i 's/^Types: deb$/Types: deb deb-src/' /etc/apt/sources.list.d/debian.sources
          apt-get update
          mkdir "$RUNNER_TEMP/source"
          sort -u target/dist/*.sources.txt | (cd "$RUNNER_TEMP/source" && xargs -n 1 apt-get source --download-only)
          tar -cf target/dist/seaworthy-image-libraries-source.tar -C "$RUNNER_TEMP" source
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: target/dist
          overwrite: true

  publish:
    needs: [check, ci, assemble]
    if: ${{ !cancelled() && needs.ci.result == 'success' && needs.assemble.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      attestations: write
      contents: write
      id-token: write
      packages: write
    env:
      VERSION: ${{ needs.check.outputs.version }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - name: Check the files and combine the images
        run: |
          mv release/release-notes.md .
          cat release-notes.md >>"$GITHUB_STEP_SUMMARY"
          (cd release && sha256sum --check ./*.sha256)
          helm lint "release/seaworthy-$VERSION.tgz"
          podman manifest create seaworthy-list
          for archive in release/*.oci.tar; do
            podman manifest add seaworthy-list "oci-archive:$archive"
          done
      - name: Log in to the registry
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
        run: |
          podman login "$REGISTRY_HOST" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"
          helm registry login "$REGISTRY_HOST" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"

      # A dry run ends here.
      - name: Push the image and the chart
        id: push
        if: github.event_name == 'push'
        run: |
          registry="$REGISTRY_HOST/${GITHUB_REPOSITORY_OWNER,,}"
          podman manifest push --all --digestfile digest seaworthy-list "docker://$registry/seaworthy:$VERSION"
          helm push "release/seaworthy-$VERSION.tgz" "oci://$registry/charts"
          echo "image=$registry/seaworthy" >>"$GITHUB_OUTPUT"
          echo "digest=$(cat digest)" >>"$GITHUB_OUTPUT"
      # Most of GitHub's plans have attestations only for public repositories.
      - name: Attest the files
        if: github.event_name == 'push' && !github.event.repository.private
        uses: actions/attest@v4
        with:
          subject-path: release/*
      - name: Attest the image
        if: github.event_name == 'push' && !github.event.repository.private
        uses: actions/attest@v4
        with:
          subject-name: ${{ steps.push.outputs.image }}
          subject-digest: ${{ steps.push.outputs.digest }}
      - name: Create the release
        if: github.event_name == 'push'
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
          PRERELEASE: ${{ contains(needs.check.outputs.version, '-') }}
        run: gh release create "v$VERSION" release/* --verify-tag --title "Seaworthy $VERSION" --notes-file release-notes.md --prerelease="$PRERELEASE"
