#!/usr/bin/env bash
# Builds the node components, CoreDNS and a volume provisioner for up.sh from their Go modules.
#
# DIRECTORY is the Go module in which xtask has built the control plane (xtask/src/cluster/build.rs). What an earlier
# run has finished is kept.
#
# usage: build.sh DIRECTORY VERSION
set -euo pipefail

# These releases accept the library versions that Kubernetes uses, so that few packages are compiled again.
readonly COREDNS=github.com/coredns/coredns@v1.14.1
readonly PROVISIONER=github.com/rancher/local-path-provisioner@v0.0.30

here=$(dirname "$(realpath "$0")")
directory=$1
version=$2

build_node_components() {
  local package=k8s.io/component-base/version
  local minor program
  minor=$(cut -d . -f 2 <<<"$version")

  # Outside upstream's build system, the programs learn their version only from these variables.
  local flags="-s -w -X $package.gitVersion=v$version -X $package.gitMajor=1 -X $package.gitMinor=$minor"
  flags+=" -X $package.gitTreeState=clean"

  # As tools of the module, they get their dependencies into go.sum.
  go mod edit -tool=k8s.io/kubernetes/cmd/kubelet -tool=k8s.io/kubernetes/cmd/kube-proxy
  go mod tidy
  for program in kubelet kube-proxy; do
    [ -x "bin/$program" ] || go build -trimpath -ldflags "$flags" -o "bin/$program" "k8s.io/kubernetes/cmd/$program"
  done
}

build_pause_image() {
  local kubernetes
  kubernetes=$(go list -m -f '{{.Dir}}' k8s.io/kubernetes)

  mkdir "$work/pause"
  gcc -Os -static -s -o "$work/pause/pause" "$kubernetes/build/pause/linux/pause.c"
  "$here/pack-image.sh" images/pause.tar pause:1 "$work/pause" /pause
}

build_busybox_image() {
  "$here/busybox-root.sh" "$work/busybox"
  "$here/pack-image.sh" images/busybox.tar busybox:1 "$work/busybox" sh
}

build_addon_images() {
  mkdir -p addons/coredns "$work"/{coredns,provisioner}
  cp go.mod go.sum addons/

  # CoreDNS with only the plugins that addons.yaml uses. The others need many more modules.
  cat >addons/coredns/main.go <<'GO'
package main

import (
	"github.com/coredns/coredns/core/dnsserver"
	"github.com/coredns/coredns/coremain"
	_ "github.com/coredns/coredns/plugin/cache"
	_ "github.com/coredns/coredns/plugin/errors"
	_ "github.com/coredns/coredns/plugin/health"
	_ "github.com/coredns/coredns/plugin/kubernetes"
	_ "github.com/coredns/coredns/plugin/ready"
)

func main() {
	dnsserver.Directives = []string{"errors", "health", "ready", "cache", "kubernetes"}
	coremain.Run()
}
GO

  (
    cd addons
    go get "$COREDNS" "$PROVISIONER"
    go build -mod=mod -trimpath -ldflags '-s -w' -o "$work/coredns/coredns" ./coredns
    go build -mod=mod -trimpath -ldflags '-s -w' -o "$work/provisioner/local-path-provisioner" "${PROVISIONER%@*}"
  )

  "$here/pack-image.sh" images/coredns.tar coredns:1 "$work/coredns" /coredns
  "$here/pack-image.sh" images/local-path-provisioner.tar local-path-provisioner:1 "$work/provisioner" \
    /local-path-provisioner
}

# The images have no C library.
export CGO_ENABLED=0

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir -p "$directory/images"
cd "$directory"

[[ -x bin/kubelet && -x bin/kube-proxy ]] || build_node_components
[ -e images/pause.tar ] || build_pause_image
[ -e images/busybox.tar ] || build_busybox_image
[[ -e images/coredns.tar && -e images/local-path-provisioner.tar ]] || build_addon_images
