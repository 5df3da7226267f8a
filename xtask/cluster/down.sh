#!/usr/bin/env bash
# Kills the machines of a cluster and removes their cgroups. `cargo xtask cluster down` then deletes the directory.
#
# Environment: STATE and PORT, as for up.sh.
set -euo pipefail
shopt -s nullglob

# shellcheck source-path=SCRIPTDIR source=machines.sh
source "$(dirname "$0")/machines.sh"

for init in "$STATE"/*/init; do
  power_off "$(basename "$(dirname "$init")")"
done

retry 10 remove_cgroups "$CGROUP" || fail "the cgroup $CGROUP still has processes"
