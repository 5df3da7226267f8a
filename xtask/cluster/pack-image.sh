#!/usr/bin/env bash
# Packs a directory as a container image that `ctr images import` reads. No registry or image builder is needed.
#
# usage: pack-image.sh ARCHIVE NAME:TAG ROOT ENTRYPOINT...
set -euo pipefail

if [ $# -lt 4 ]; then
  echo "usage: pack-image.sh ARCHIVE NAME:TAG ROOT ENTRYPOINT..." >&2
  exit 2
fi
archive=$(realpath "$1")
name=$2
root=$3
entrypoint=$(printf '"%s",' "${@:4}")

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Fixed owners, times and order give the same image each time, so an upgrade does not change the images of pods.
tar -C "$root" --owner=0 --group=0 --mtime=@0 --sort=name -cf "$work/layer.tar" .
digest=$(sha256sum "$work/layer.tar" | cut -d ' ' -f 1)

cat >"$work/config.json" <<JSON
{
  "architecture": "$(dpkg --print-architecture)",
  "os": "linux",
  "config": {"Entrypoint": [${entrypoint%,}], "Env": ["PATH=/usr/sbin:/usr/bin:/sbin:/bin"]},
  "rootfs": {"type": "layers", "diff_ids": ["sha256:$digest"]}
}
JSON
cat >"$work/manifest.json" <<JSON
[{"Config": "config.json", "RepoTags": ["$name"], "Layers": ["layer.tar"]}]
JSON

tar -C "$work" -cf "$archive" manifest.json config.json layer.tar
