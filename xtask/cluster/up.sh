#!/usr/bin/env bash
# Starts a cluster with real nodes and containers. `cargo xtask cluster up` checks the settings and runs this script.
#
# On a running cluster, it starts what has died, and replaces each component whose command line has changed. So another
# RELEASE upgrades the cluster, in the order that the version skew policy requires, while the pods keep running.
#
# The machines are joined by a bridge inside the control machine, which has no route to any outside address:
#   10.90.0.1       control
#   10.90.0.1N      nodeN, whose pods are in 10.244.N.0/24
#   10.96.0.0/16    Services
#
# Environment:
#   STATE     the directory for the cluster's disks, logs and kubeconfig
#   RELEASE   the directory that download.sh or build.sh has filled
#   PORT      the API server's port on the host's loopback interface
#   NODES     the number of nodes, at most 9
#   ONLY      if not empty, the only components to start or replace, separated by commas
#   DNS       if not empty, adds DNS to a release that has none
#   POLICIES  if not empty, makes the nodes enforce NetworkPolicies from now on
#   NODE      if not empty, the only node to start or upgrade
set -euo pipefail

here=$(dirname "$(realpath "$0")")
# shellcheck source-path=SCRIPTDIR source=machines.sh
source "$here/machines.sh"

: "${RELEASE:?}" "${NODES:?}"
readonly CONTROL_IP=10.90.0.1
readonly COREDNS_VERSION=1.8.4

kubectl() {
  "$RELEASE/bin/kubectl" --kubeconfig "$STATE/kubeconfig" --cache-dir "$STATE/kubectl-cache" "$@"
}

# fail_with_log MACHINE NAME MESSAGE
fail_with_log() {
  tail -n 10 "$STATE/$1/$2.log" >&2 || true
  fail "$3; see $STATE/$1/$2.log"
}

has_ended() {
  ! on "$1" kill -0 "$2" 2>/dev/null
}

# run MACHINE NAME COMMAND...: starts a daemon in the machine's directory, unless it already runs with this command.
run() {
  local machine=$1
  local name=$2
  local files=$STATE/$1/$2
  shift 2

  if [ -s "$files.pid" ] && ! has_ended "$machine" "$(<"$files.pid")"; then
    [ "$*" != "$(<"$files.command")" ] || return 0

    local pid
    pid=$(<"$files.pid")
    on "$machine" kill "$pid"
    retry 5 has_ended "$machine" "$pid" || on "$machine" kill -KILL "$pid" || has_ended "$machine" "$pid"
  fi

  echo "$*" >"$files.command"
  # shellcheck disable=SC2016 # The shell inside the machine expands these.
  on "$machine" bash -c 'cd "$1"; setsid "${@:3}" >>"$2.log" 2>&1 </dev/null & echo $! >"$2.pid"' \
    bash "$STATE/$machine" "$name" "$@"
}

# component MACHINE PROGRAM ARGUMENT...: runs a program of the release, if ONLY selects it.
component() {
  local command=("$RELEASE/bin/$2" "${@:3}")

  # A leader exits if it cannot renew its Lease, as when the API server restarts or the host is overloaded.
  if [[ " $* " == *" --leader-elect "* ]]; then
    [ -e "$STATE/restart.sh" ] || cp "$here/restart.sh" "$STATE/"
    command=(bash "$STATE/restart.sh" "${command[@]}")
  fi

  if [[ ",${ONLY:-$2}," == *",$2,"* ]]; then
    run "$1" "$2" "${command[@]}"
  elif [[ $1 == control && -s $STATE/$1/$2.command ]]; then
    # Any other part of the control plane that has stopped returns with its old version.
    read -ra command <"$STATE/$1/$2.command"
    run "$1" "$2" "${command[@]}"
  fi
}

token_of() {
  awk -F, -v user="$1" '$2 == user { print $1 }' "$STATE/tokens.csv"
}

# kubeconfig ADDRESS USER: prints a kubeconfig.
kubeconfig() {
  local token
  token=$(token_of "$2")

  cat <<YAML
apiVersion: v1
kind: Config
clusters: [{name: xtask, cluster: {server: "https://$1", insecure-skip-tls-verify: true}}]
users: [{name: xtask, user: {token: "$token"}}]
contexts: [{name: xtask, context: {cluster: xtask, user: xtask}}]
current-context: xtask
YAML
}

# token USER GROUP: prints a line of the token file. Tokens are random, because every user of the host can reach the
# API server, and a privileged pod is root on the host.
token() {
  echo "$(openssl rand -hex 16),$1,$1,$2"
}

create_credentials() {
  openssl genrsa -out "$STATE/service-accounts.key" 2048 2>/dev/null
  openssl rsa -in "$STATE/service-accounts.key" -pubout -out "$STATE/service-accounts.pub" 2>/dev/null

  # The API server reads this file only when it starts, so it lists all nodes that may be added later.
  {
    token admin system:masters
    token alice devs
    token system:kube-proxy proxies
    for number in {1..9}; do
      token "system:node:node$number" system:nodes
    done
  } >"$STATE/tokens.csv"

  kubeconfig "127.0.0.1:$PORT" alice >"$STATE/alice.kubeconfig"
  kubeconfig "127.0.0.1:$PORT" admin >"$STATE/kubeconfig"
}

boot_control() {
  boot control
  kubeconfig "$CONTROL_IP:6443" admin >"$STATE/control/kubeconfig"

  # Without an address of its own, a bridge takes the lowest MAC address of its ports. A new node could change that,
  # which would cut all traffic until ARP recovers.
  on control ip link add lan address 02:00:0a:5a:00:01 type bridge
  on control ip address add "$CONTROL_IP/24" dev lan
  on control ip link set lan up
  on control ip route add unreachable default
  on control sysctl --quiet --write net.ipv4.ip_forward=1
}

start_control_plane() {
  local directory=$STATE/control
  local etcd=http://127.0.0.1:2379

  is_running control || boot_control

  component control etcd --data-dir="$directory/data" --unsafe-no-fsync \
    --listen-client-urls="$etcd" --advertise-client-urls="$etcd"
  component control kube-apiserver \
    --etcd-servers="$etcd" \
    --advertise-address="$CONTROL_IP" \
    --cert-dir="$directory/certs" \
    --token-auth-file="$STATE/tokens.csv" \
    --authorization-mode=Node,RBAC \
    --service-account-key-file="$STATE/service-accounts.pub" \
    --service-account-signing-key-file="$STATE/service-accounts.key" \
    --service-account-issuer=https://kubernetes.default.svc \
    --service-cluster-ip-range=10.96.0.0/16 \
    --enable-aggregator-routing \
    --kubelet-preferred-address-types=InternalIP

  # The host reaches the API server through a socket file, so that its network needs no new device or route. The second
  # socat uses the host's network but is a process of the control machine, and so ends with it.
  run control socket-to-api socat UNIX-LISTEN:api.sock,fork,unlink-early TCP:127.0.0.1:6443,nodelay
  NETWORK=host run control host-to-socket \
    socat "TCP-LISTEN:$PORT,bind=127.0.0.1,reuseaddr,fork,nodelay" UNIX-CONNECT:api.sock

  retry 60 kubectl get --raw /readyz || fail_with_log control kube-apiserver "the API server is not ready"

  # Both elect a leader, as in a real cluster, so that their successors must wait for the Lease. As with kubeadm,
  # each controller uses its own ServiceAccount, which admission policies can exempt.
  component control kube-controller-manager --kubeconfig="$directory/kubeconfig" --leader-elect --secure-port=0 \
    --use-service-account-credentials \
    --service-account-private-key-file="$STATE/service-accounts.key" --root-ca-file="$directory/certs/apiserver.crt"
  component control kube-scheduler --kubeconfig="$directory/kubeconfig" --leader-elect --secure-port=0
}

# connect_node NUMBER: plugs a node into the bridge, and routes the addresses of its pods to it.
connect_node() {
  local node=node$1
  local address=10.90.0.1$1

  # This enters only the network of the control machine, because the process ID is one of the host.
  nsenter --target "$(init_pid control)" --net \
    ip link add "$node" type veth peer name eth0 netns "$(init_pid "$node")"
  on control ip link set "$node" master lan up
  on control ip route replace "10.244.$1.0/24" via "$address"

  on "$node" ip address add "$address/24" dev eth0
  on "$node" ip link set eth0 up
  on "$node" ip route add default via "$CONTROL_IP"
}

# configure_node NUMBER: writes the configuration of CNI, containerd, the kubelet and kube-proxy.
configure_node() {
  local node=node$1
  local directory=$STATE/$node

  mkdir -p "$directory"/{cni,cni-plugins,registry/_default}
  ln -sf /usr/lib/cni/* "$here/network-policies.sh" "$directory/cni-plugins/"
  touch "$directory/resolv.conf"

  cat >"$directory/cni/pods.conflist" <<JSON
{"cniVersion": "1.0.0", "name": "pods", "plugins": [
  {"type": "bridge", "bridge": "pods", "isDefaultGateway": true, "hairpinMode": true,
   "ipam": {"type": "host-local", "ranges": [[{"subnet": "10.244.$1.0/24"}]]}},
  {"type": "portmap", "capabilities": {"portMappings": true}}]}
JSON

  # Every registry is a closed port of the node, so the pull of an image that was not imported fails at once.
  cat >"$directory/registry/_default/hosts.toml" <<TOML
server = "http://127.0.0.1:1"
[host."http://127.0.0.1:1"]
TOML

  cat >"$directory/containerd.toml" <<TOML
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "pause:1"
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "$directory/cni-plugins"
    conf_dir = "$directory/cni"
  [plugins."io.containerd.grpc.v1.cri".registry]
    config_path = "$directory/registry"
TOML

  cat >"$directory/kubelet.yaml" <<YAML
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
cgroupRoot: /$CGROUP/$node
clusterDNS: [10.96.0.10]
clusterDomain: cluster.local
resolvConf: "$directory/resolv.conf"
volumePluginDir: /var/lib/kubelet/plugins/volume
# Only the cluster's own machines and pods can reach the kubelet.
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
# The host is not a dedicated node: it may have cgroup v1, swap, low limits and a nearly full disk.
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
maxOpenFiles: 20000
evictionHard: {memory.available: 100Mi, nodefs.available: 1%, imagefs.available: 1%}
# A deleted image could not be pulled again.
imageGCHighThresholdPercent: 100
YAML

  cat >"$directory/kube-proxy.yaml" <<YAML
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
clusterCIDR: 10.244.0.0/16
clientConnection: {kubeconfig: "$directory/kube-proxy.kubeconfig"}
# Zero leaves the kernel's settings as they are.
conntrack: {maxPerCore: 0, min: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
oomScoreAdj: 0
YAML

  kubeconfig "$CONTROL_IP:6443" system:kube-proxy >"$directory/kube-proxy.kubeconfig"
  kubeconfig "$CONTROL_IP:6443" "system:node:$node" >"$directory/kubeconfig"
}

enforce_policies() {
  local node=$1
  local directory=$STATE/$node

  if [ ! -e "$directory/cni/enforced.conflist" ]; then
    [ -n "${POLICIES:-}" ] || return 0

    mkdir -p "$directory/lib/network-policies"
    echo "Authorization: Bearer $(token_of admin)" >"$directory/lib/network-policies/authorization"
    # containerd uses the file whose name sorts first, and notices a new one.
    jq '.plugins += [{type: "network-policies.sh"}]' "$directory/cni/pods.conflist" >"$directory/cni/enforced.conflist"
  fi

  run "$node" network-policies "$directory/cni-plugins/network-policies.sh"
  retry 30 on "$node" nft list table ip network-policies ||
    fail_with_log "$node" network-policies "$node does not enforce NetworkPolicies"
}

import_images() {
  local node=$1
  local image marker

  for image in "$RELEASE"/images/*.tar "$STATE/coredns.tar"; do
    [ -e "$image" ] || continue
    marker=$STATE/$node/$(basename "$image").imported
    if [ ! "$marker" -nt "$image" ]; then
      on "$node" ctr --namespace k8s.io images import "$image" >/dev/null
      touch "$marker"
    fi
  done
}

# start_node NUMBER
start_node() {
  local node=node$1
  local directory=$STATE/$node

  if ! is_running "$node"; then
    create_cgroup "$node"
    boot "$node"
  fi
  # A node also loses its link when the control machine dies.
  on "$node" ip link show eth0 >/dev/null 2>&1 || connect_node "$1"
  [ -s "$directory/kubeconfig" ] || configure_node "$1"
  enforce_policies "$node"

  run "$node" containerd containerd --config "$directory/containerd.toml"
  retry 20 on "$node" ctr version || fail_with_log "$node" containerd "containerd does not respond on $node"
  import_images "$node"

  component "$node" kubelet --config="$directory/kubelet.yaml" --kubeconfig="$directory/kubeconfig" \
    --node-ip="10.90.0.1$1"
  component "$node" kube-proxy --config="$directory/kube-proxy.yaml" --hostname-override="$node"
}

wait_for_nodes() {
  local number
  for number in $(seq "$NODES"); do
    # Another node may have been deleted for good.
    [ "${NODE:-node$number}" = "node$number" ] || continue
    retry 30 kubectl get node "node$number" || fail_with_log "node$number" kubelet "node$number has not registered"
  done
  kubectl wait node --all --for=condition=Ready --timeout=60s >/dev/null

  # Pods are rejected until the ServiceAccount of their namespace exists.
  retry 60 kubectl get serviceaccount default ||
    fail_with_log control kube-controller-manager "the controllers have not started"
}

# The image is kept with the cluster, because the other clusters of this release must stay without DNS.
pack_dns_image() {
  local packages=$RELEASE/coredns-$COREDNS_VERSION

  [ -x "$packages/bin/coredns" ] || micromamba create --yes --quiet --prefix "$packages" \
    --override-channels --channel conda-forge "coredns==$COREDNS_VERSION"
  "$here/pack-image.sh" "$STATE/coredns.tar" coredns:1 "$packages/bin" /coredns
}

# install_addon FILE DEPLOYMENT
install_addon() {
  kubectl apply --filename "$here/$1" >/dev/null
  kubectl --namespace kube-system rollout status "deployment/$2" --timeout=120s >/dev/null
}

# Without this module, a pod gets no response from a Service whose pod runs on the same node. Loading it also affects
# the host's bridges, so that is left to the user.
[ -d /proc/sys/net/bridge ] || fail "the kernel module br_netfilter is not loaded; run: modprobe br_netfilter"

[ -s "$STATE/kubeconfig" ] || create_credentials
if [[ -n ${DNS:-} && ! -e $RELEASE/images/coredns.tar && ! -e $STATE/coredns.tar ]]; then
  pack_dns_image
fi
start_control_plane

for number in $(seq "$NODES"); do
  if [ "${NODE:-node$number}" = "node$number" ]; then
    start_node "$number"
  fi
done
wait_for_nodes

if [[ -e $RELEASE/images/coredns.tar || -e $STATE/coredns.tar ]]; then
  install_addon dns.yaml coredns
fi
# Only build.sh provides the image of the volume provisioner.
if [ -e "$RELEASE/images/local-path-provisioner.tar" ]; then
  install_addon addons.yaml local-path
fi

ln -sfn "$RELEASE/bin" "$STATE/bin"
