#!/usr/bin/env bash
# Puts seaworthy on the PATH of later steps. It uses an installed binary, or the release that belongs to the action's
# tag, or builds the action's source.
set -euo pipefail

if command -v seaworthy >/dev/null; then
  exit 0
fi

directory="$RUNNER_TEMP/seaworthy"
mkdir -p "$directory/bin"
cd "$directory"

checksum=(sha256sum)
case "$(uname -s) $(uname -m)" in
  "Linux x86_64") target=x86_64-unknown-linux-gnu ;;
  "Linux aarch64") target=aarch64-unknown-linux-gnu ;;
  "Darwin x86_64") target=x86_64-apple-darwin checksum=(shasum --algorithm 256) ;;
  "Darwin arm64") target=aarch64-apple-darwin checksum=(shasum --algorithm 256) ;;
  *) target= ;;
esac

tarball="seaworthy-${ACTION_REF#v}-$target.tar.gz"
url="$GITHUB_SERVER_URL/$ACTION_REPOSITORY/releases/download/$ACTION_REF/$tarball"
download() { curl --fail --silent --show-error --location --retry 3 --remote-name "$1"; }

if [[ $ACTION_REF == v* && -n $target ]] && download "$url" && download "$url.sha256"; then
  "${checksum[@]}" --check "$tarball.sha256"
  tar -xzf "$tarball" -C bin --strip-components=1
else
  echo "::notice::No release was found for this version of the action. Building Seaworthy from source takes many minutes."
  cargo install --locked --path "$GITHUB_ACTION_PATH/crates/cli" --root "$directory"
fi
echo "$directory/bin" >>"$GITHUB_PATH"
