# Publishes the tarballs, the krew manifest, the image and the Helm chart of a tag. docs/project/releasing.md lists the
# settings that the repository needs.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

env:
  CARGO_TERM_COLOR: always

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Check the tag and the settings
        env:
          REGISTRY_HOST: ${{ vars.REGISTRY_HOST }}
        run: |
          : "${REGISTRY_HOST:?set the repository variable REGISTRY_HOST}"
          version=${GITHUB_REF_NAME#v}
          expect() { grep -qFx "$2" "$1" || { echo "::error file=$1::The tag needs the line: $2"; exit 1; }; }
          expect Cargo.toml "version = \"$version\""
          expect chart/Chart.yaml "version: $version"
          expect chart/Chart.yaml "appVersion: $version"

  ci:
    needs: check
    uses: ./.github/workflows/ci.yml

  weekly:
    needs: check
    uses: ./.github/workflows/weekly.yml

  build:
    needs: check
    strategy:
      matrix:
        # The container decides which glibc the Linux binaries need, and which packages go into the image.
        include:
          - { runner: ubuntu-24.04, container: "rust:bookworm" }
          - { runner: ubuntu-24.04-arm, container: "rust:bookworm" }
          - { runner: macos-26, container: "" }
          - { runner: macos-26-intel, container: "" }
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    timeout-minutes: 180
    env:
      # Otherwise the C libraries in the binary would need the runner's version of macOS.
      MACOSX_DEPLOYMENT_TARGET: "11.0"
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
      - run: cargo xtask dist
      - name: Run the binary from the tarball
        run: |
          tar -xzf target/dist/seaworthy-*.tar.gz -C "$RUNNER_TEMP" --strip-components=1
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
          name: build-${{ matrix.runner }}
          path: target/dist/seaworthy-*

  assemble:
    needs: build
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
          pattern: build-*
          merge-multiple: true
          path: target/dist
      - run: cargo xtask dist --krew-only --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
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
          path: |
            target/dist/seaworthy-*
            target/dist/seaworthy.krew.yaml

  publish:
    needs: [ci, weekly, assemble]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      REGISTRY_HOST: ${{ vars.REGISTRY_HOST }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - name: Log in to the registry
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
        run: |
          podman login "$REGISTRY_HOST" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"
          helm registry login "$REGISTRY_HOST" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"
      - name: Push the image and the chart
        run: |
          registry="$REGISTRY_HOST/${GITHUB_REPOSITORY_OWNER,,}"
          version=${GITHUB_REF_NAME#v}
          podman manifest create seaworthy-list
          for archive in release/*.oci.tar; do
            podman manifest add seaworthy-list "oci-archive:$archive"
          done
          podman manifest push --all seaworthy-list "docker://$registry/seaworthy:$version"
          # The published chart uses the published image by default.
          sed -i "s|^  registry: \"\"|  registry: \"$registry\"|" chart/values.yaml
          helm package chart --destination release
          helm push "release/seaworthy-$version.tgz" "oci://$registry/charts"
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" release/* --verify-tag --notes-file docs/project/changelog.md
