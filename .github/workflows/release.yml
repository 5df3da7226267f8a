# Publishes the tarballs, the krew manifest, the image and the Helm chart of a tag. docs/project/releasing.md lists the
# settings that the repository needs.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  CARGO_TERM_COLOR: always

jobs:
  # The binaries need a glibc at least as new as the build machine's, so both jobs use an old Ubuntu.
  arm64:
    runs-on: ubuntu-22.04-arm
    steps:
      - uses: actions/checkout@v4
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
      - run: rustup default stable && rustup update stable
      - name: Install the programs of the image, in the versions whose source is available
        run: |
          sudo sed -i 's/^# deb-src/deb-src/' /etc/apt/sources.list
          sudo apt-get update
          # The runner's git is from a PPA, whose source is not configured.
          sudo apt-get install --yes --allow-downgrades "git/$(lsb_release -cs)-updates" "git-man/$(lsb_release -cs)-updates" \
            openssh-client curl busybox-static libnss-wrapper
          sudo apt-get upgrade --yes
      - run: cargo xtask dist
      - uses: actions/upload-artifact@v4
        with:
          name: arm64
          path: target/dist/seaworthy-*

  # The krew manifest lists every tarball in target/dist, so this job runs second.
  amd64:
    needs: arm64
    runs-on: ubuntu-22.04
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: arm64
          path: target/dist
      - run: rustup default stable && rustup update stable
      - name: Install the programs of the image, in the versions whose source is available
        run: |
          sudo sed -i 's/^# deb-src/deb-src/' /etc/apt/sources.list
          sudo apt-get update
          # The runner's git is from a PPA, whose source is not configured.
          sudo apt-get install --yes --allow-downgrades "git/$(lsb_release -cs)-updates" "git-man/$(lsb_release -cs)-updates" \
            openssh-client curl busybox-static libnss-wrapper
          sudo apt-get upgrade --yes
      - run: cargo xtask dist --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
      - name: Run the binary from the tarball
        run: |
          tar -xzf target/dist/seaworthy-*-x86_64-*.tar.gz -C "$RUNNER_TEMP" --strip-components=1
          cd "$RUNNER_TEMP"
          ./seaworthy demo
      - name: Download the source of the packages in the image, as their licenses require
        run: |
          mkdir "$RUNNER_TEMP/source"
          # BusyBox may be built with a glibc version that the archive no longer has. The current version then replaces it.
          sort -u target/dist/*.sources.txt | while read -r source; do
            (cd "$RUNNER_TEMP/source" && { apt-get source --download-only "$source" || apt-get source --download-only "${source%%=*}"; })
          done
          tar -cf target/dist/seaworthy-image-libraries-source.tar -C "$RUNNER_TEMP" source
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            target/dist/seaworthy-*
            target/dist/seaworthy.krew.yaml

  publish:
    needs: amd64
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      REGISTRY_HOST: ${{ vars.REGISTRY_HOST }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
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
