# shellcheck shell=bash
# Functions for the machines of a cluster, which up.sh and down.sh share.
#
# A machine (control, node1, node2, ...) is a set of Linux namespaces with a directory below $STATE. When its first
# process ends, the kernel ends all its other processes and removes its mounts and network devices, as in a power cut.

: "${STATE:?run this through cargo xtask cluster}" "${PORT:?}"

# The parent of all the cluster's cgroups. The port keeps the clusters of one host apart.
readonly CGROUP=seaworthy-$PORT
NETWORK=machine

fail() {
  echo "error: $*" >&2
  exit 1
}

# retry SECONDS COMMAND...: repeats a command silently until it succeeds. A slow command makes the limit longer.
retry() {
  local attempts=$(($1 * 5))
  shift

  while ((attempts-- > 0)); do
    "$@" >/dev/null 2>&1 && return
    sleep 0.2
  done
  return 1
}

# Prints the host's ID of a machine's first process.
init_pid() {
  cat "$STATE/$1/init"
}

is_running() {
  # After a reboot of the host, the ID may belong to another process. Ours has the machine's directory as an argument.
  [ -s "$STATE/$1/init" ] && grep -qszxF "$STATE/$1" "/proc/$(init_pid "$1")/cmdline"
}

# on MACHINE COMMAND...: runs a command inside a machine. With NETWORK=host, the command keeps the host's network.
on() {
  local namespaces=(--mount --pid --uts --ipc)
  [ "$NETWORK" = host ] || namespaces+=(--net)

  nsenter --target "$(init_pid "$1")" "${namespaces[@]}" -- "${@:2}"
}

# Starts a machine without components. Its disk, which is /var/lib and /var/log, is kept from the last boot.
boot() {
  local name=$1
  local directory=$STATE/$1

  mkdir -p "$directory/log" "$directory/lib"
  rm -f "$directory"/{booted,*.pid}

  # A machine that was just killed still has its network devices until its first process is gone.
  if [ -s "$directory/init" ]; then
    retry 10 test ! -e "/proc/$(init_pid "$name")" || true
  fi

  setsid unshare --fork --kill-child --pid --mount --propagation private --mount-proc --net --uts --ipc \
    bash "$(dirname "${BASH_SOURCE[0]}")/init.sh" "$name" "$directory" >"$directory/init.log" 2>&1 </dev/null &
  local unshare=$!

  retry 10 test -e "$directory/booted" || fail "$name did not boot: $(cat "$directory/init.log")"
  pgrep --parent "$unshare" >"$directory/init"
}

power_off() {
  is_running "$1" || return 0

  local pid
  pid=$(init_pid "$1")
  kill -KILL "$pid"
  retry 60 test ! -e "/proc/$pid" || fail "the first process of $1, $pid, does not end"
}

# Prints the mount point of each cgroup hierarchy: one with cgroup v2, and one for each controller with cgroup v1.
cgroup_hierarchies() {
  awk '$3 ~ /^cgroup/ { print $2 }' /proc/mounts | sort -u
}

# remove_cgroups PATH: removes a cgroup and its descendants from all hierarchies. They must have no processes.
remove_cgroups() {
  local hierarchy
  for hierarchy in $(cgroup_hierarchies); do
    if [ -d "$hierarchy/$1" ]; then
      find "$hierarchy/$1" -depth -type d -exec rmdir {} + || return
    fi
  done
}

# Creates an empty cgroup for the pods of a node. The kubelet requires that it exists and has all controllers.
create_cgroup() {
  local node=$1
  local hierarchy group

  retry 10 remove_cgroups "$CGROUP/$node" || fail "the cgroup $CGROUP/$node still has processes"

  for hierarchy in $(cgroup_hierarchies); do
    mkdir -p "$hierarchy/$CGROUP/$node"

    # With cgroup v1, a new cpuset has no CPUs and no memory, so no process could join it.
    if [ -e "$hierarchy/cpuset.cpus" ] && [ ! -e "$hierarchy/cgroup.controllers" ]; then
      for group in "$CGROUP" "$CGROUP/$node"; do
        cat "$hierarchy/cpuset.cpus" >"$hierarchy/$group/cpuset.cpus"
        cat "$hierarchy/cpuset.mems" >"$hierarchy/$group/cpuset.mems"
      done
    fi
  done

  # With cgroup v2, a cgroup has only the controllers that each of its ancestors passes down.
  if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
    for group in /sys/fs/cgroup "/sys/fs/cgroup/$CGROUP"; do
      sed -E 's/[^ ]+/+&/g' "$group/cgroup.controllers" >"$group/cgroup.subtree_control" ||
        fail "cannot enable the controllers of $group; with cgroup v2, run the cluster outside a container"
    done
  fi
}
