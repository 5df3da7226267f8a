#!/bin/sh
# Installs one release of Seaworthy. `cargo xtask dist` fills in the next two variables.
set -eu

url='@URL@'
# Each line has the two words of `uname -sm`, the name of a tarball and its SHA-256 checksum.
tarballs='@TARBALLS@'

usage='usage: sh install.sh [--to DIRECTORY] [--url URL]

  --to DIRECTORY  install seaworthy in this directory [default: ~/.local/bin]
  --url URL       download the tarball from this directory, such as a mirror'

fail() {
  printf 'error: %s\nhelp: %s\n' "$1" "$2" >&2
  exit 1
}

has() {
  command -v "$1" >/dev/null
}

parse_arguments() {
  directory=${HOME:+$HOME/.local/bin}
  while [ $# -gt 0 ]; do
    case $1 in
      --to) directory=${2-} ;;
      --url) url=${2-} ;;
      -h | --help) echo "$usage" && exit ;;
      *) fail "unknown argument $1" "$usage" ;;
    esac
    [ $# -ge 2 ] || fail "$1 needs a value" "$usage"
    shift 2
  done

  [ -n "$url" ] || fail "this installer has no download URL" "pass --url with the directory that has the tarballs"
  [ -n "$directory" ] || fail "there is no directory to install in" "set HOME, or pass --to DIRECTORY"
  case $directory in
    /*) ;;
    *) directory=$PWD/$directory ;;
  esac
}

select_tarball() {
  platform=$(uname -sm)
  available=
  while read -r system machine name checksum; do
    if [ "$system $machine" = "$platform" ]; then
      return
    fi
    available="${available:+$available, }$system $machine"
  done <<EOF
$tarballs
EOF
  fail "this release has no binary for $platform, only for $available" "build Seaworthy from source, or use WSL on Windows"
}

download() {
  if has curl; then
    curl --fail --silent --show-error --location --retry 3 --output "$2" "$1"
  elif has wget; then
    wget -q -O "$2" "$1"
  else
    fail "neither curl nor wget was found" "install one of them"
  fi
}

verify() {
  if has sha256sum; then
    actual=$(sha256sum <"$1")
  elif has shasum; then
    actual=$(shasum --algorithm 256 <"$1")
  else
    fail "neither sha256sum nor shasum was found, so the download cannot be verified" "install one of them"
  fi

  actual=${actual%% *}
  [ "$actual" = "$checksum" ] ||
    fail "$name.tar.gz has the checksum $actual instead of $checksum" "try again, with the installer of the same release"
}

main() {
  parse_arguments "$@"
  select_tarball
  [ ! -d "$directory/seaworthy" ] || fail "$directory/seaworthy is a directory" "choose another directory with --to"

  # Unlike /tmp, the destination must allow programs to run, and a rename there replaces an old binary atomically.
  staging=$(mkdir -p "$directory" && mktemp -d "$directory/.seaworthy.XXXXXX") ||
    fail "cannot write to $directory" "choose another directory with --to"
  trap 'rm -rf "$staging"' EXIT
  trap 'exit 1' HUP INT TERM

  echo "Downloading $name.tar.gz"
  download "${url%/}/$name.tar.gz" "$staging/tarball" ||
    fail "cannot download $name.tar.gz" "check your connection, or name a mirror with --url"
  verify "$staging/tarball"

  tar -xzof "$staging/tarball" -C "$staging" "$name/seaworthy"
  version=$("$staging/$name/seaworthy" --version) ||
    fail "the binary does not run on this machine" "it needs glibc 2.35 or macOS 11; use the image, or build from source"
  mv -f "$staging/$name/seaworthy" "$directory/seaworthy"

  echo "Installed $version in $directory"
  if [ "$(command -v seaworthy)" != "$directory/seaworthy" ]; then
    echo "To use it, add this to your shell's profile: export PATH=\"$directory:\$PATH\""
  fi
}

# Nothing runs before this line, so a partial download of this script has no effect.
main "$@"
