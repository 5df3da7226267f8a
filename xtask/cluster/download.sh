#!/usr/bin/env bash
# Fills a directory for up.sh with conda-forge's build of Kubernetes. It has no images for DNS or volume provisioning.
#
# usage: download.sh DIRECTORY VERSION
set -euo pipefail

readonly ETCD_VERSION=3.4.16

here=$(dirname "$(realpath "$0")")
directory=$1
version=$2

if ! command -v micromamba >/dev/null; then
  echo "error: Kubernetes $version comes from conda-forge, which needs micromamba on PATH" >&2
  exit 1
fi

mkdir -p "$directory"/{bin,images}
cd "$directory"

micromamba create --yes --quiet --prefix "$PWD/packages" --override-channels --channel conda-forge \
  "kubernetes-server==$version" "kubernetes-node==$version" "kubernetes-client==$version" "etcd==$ETCD_VERSION"
for program in etcd kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl; do
  ln -sf "../packages/bin/$program" bin/
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

"$here/busybox-root.sh" "$work/busybox"
"$here/pack-image.sh" images/busybox.tar busybox:1 "$work/busybox" sh
# The sandbox container of a pod only has to stay alive.
"$here/pack-image.sh" images/pause.tar pause:1 "$work/busybox" sleep 2147483647
