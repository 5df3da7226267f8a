#!/usr/bin/env bash
# The first process of a machine. `boot` in machines.sh starts it in new namespaces.
#
# usage: init.sh NAME DIRECTORY
set -euo pipefail

# In the host's namespaces, this script would rename the host and hide its /var/lib.
if [ $$ != 1 ]; then
  echo "error: run this through cargo xtask cluster" >&2
  exit 1
fi

name=$1
directory=$2

hostname "$name"
ip link set lo up

# The kubelet needs shared mounts. They were made private before, so nothing propagates to the host.
mount --make-rshared /
mount -t tmpfs tmpfs /run
mount --bind "$directory/log" /var/log
mount --bind "$directory/lib" /var/lib

# The kubelet sets these sysctls unless they already have these values. They would apply to the whole host, so the
# kubelet gets ordinary files in their place.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  key=${setting%=*}
  mkdir -p "$(dirname "/run/sysctl/$key")"
  echo "${setting#*=}" >"/run/sysctl/$key"
  mount --bind "/run/sysctl/$key" "/proc/sys/$key"
done

touch "$directory/booted"

# While it waits, bash reaps the machine's orphaned processes.
while true; do
  sleep infinity &
  wait
done
