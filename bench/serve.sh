#!/usr/bin/env bash
# `seaworthy serve` under load and faults, on a simulated cluster: bench/serve.sh PATH/TO/seaworthy [CASE...]
# Needs kubectl, curl, sqlite3, GNU time and faketime; the case `disk` mounts a tmpfs, and so needs root.
set -u
seaworthy=$(realpath "$1"); shift
work=$(mktemp -d); cd "$work" || exit
trap 'kill $(jobs -p) 2>/dev/null; wait; umount "$work/state" 2>/dev/null; rm -rf "$work"' EXIT
export KUBECONFIG=$work/ship.yaml TOKEN=the-token-of-the-bench
echo 'of-admin,admin,1,system:masters' > tokens

up() {
  rm -f ship.yaml
  "$seaworthy" up --listen=127.0.0.1:16443 --kubeconfig=ship.yaml --token-auth-file=tokens "$@" > up.log & cluster=$!
  until [ -s ship.yaml ]; do kill -0 $cluster || exit 1; sleep .1; done
}
serve() { # tasks come by the standard input; arguments are variables of the environment
  { printf 'apiVersion: seaworthy.dev/v1alpha1\nkind: Tasks\nkeep: 1000\ntasks:\n'; cat; } > tasks.yaml
  env "$@" "$seaworthy" serve tasks.yaml --state=state --listen=127.0.0.1:18080 --token=env:TOKEN > serve.log & server=$!
  until get /healthz > /dev/null; do kill -0 $server || exit 1; sleep .1; done
}
get() { curl -fs --oauth2-bearer $TOKEN "http://127.0.0.1:18080$1" "${@:2}"; }
sql() { sqlite3 -readonly -cmd '.timeout 5000' state/state.db "$1"; }
ended() { for _ in $(seq 300); do [ "$(sql 'SELECT count(ended) FROM runs')" -ge "$1" ] && return; sleep 1; done; }
costs() {
  awk '/VmHWM/ { printf "  the server: %d MiB at most", $2 / 1024 }' /proc/$server/status
  for page in / /findings /tasks /metrics; do printf '; %s %.2f s' $page "$(get $page -o /dev/null -w '%{time_total}')"; done; echo
}
each_configmap() {
  serve <<< '- {name: t, run: [check, --only=node-health, "--waive=NODE_CORDONED=$(NAME)"], triggers: [{event: created, apiVersion: v1, kind: ConfigMap, name: "c*"}]}'
  sleep 2
}
create() { for at in $(seq "$1" "$2"); do kubectl create configmap "c$at" > /dev/null; done; }
counted() { ended "$1"; sleep 3; sql "SELECT '  $1 events: ' || count(*) || ' runs for ' || count(DISTINCT cause) || ' objects' FROM runs"; }

schedules() {
  up
  serve < <(for at in $(seq 1000); do echo "- {name: t$at, run: [check, --only=node-health], schedule: '@every 1h'}"; done)
  ended 1000
  sql "SELECT '  ' || sum(exit_code = 0) || ' runs of ' || count(DISTINCT task) || ' tasks passed in ' || (max(ended) - min(queued)) || ' s' FROM runs"
  costs
  local began=$SECONDS
  seq 1000 | xargs -P4 -I{} "$seaworthy" check --only=node-health --format=json > /dev/null
  echo "  the same commands by xargs: $((SECONDS - began)) s"
}

pods() { # each has a finding of its own
  for kind in Report:Namespaced ClusterReport:Cluster; do
    local name=${kind%:*}
    echo "--- {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ${name,,}s.openreports.io},
      spec: {group: openreports.io, scope: ${kind#*:}, names: {plural: ${name,,}s, kind: $name}, versions: [{name: v1alpha1, served: true,
      storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}"
  done > pods.yaml
  for at in $(seq 0 9999); do
    [ "$at" -ge 100 ] || echo "--- {apiVersion: v1, kind: Namespace, metadata: {name: team-$at}}"
    echo "--- {apiVersion: v1, kind: Pod, metadata: {name: pod-$at, namespace: team-$((at % 100))},
      spec: {containers: [{name: app, image: 'app:1', envFrom: [{configMapRef: {name: missing-$at}}]}]}}"
  done >> pods.yaml
  sed -i 's/^--- /---\n/' pods.yaml
  up --manifests=pods.yaml --without=kubelets,scheduler --after=20m
  serve <<< "- {name: t, run: [check, --without-secrets, --reports=seaworthy], schedule: '@every 1h', triggers: [{event: modified, apiVersion: v1, kind: Pod}]}"
  ended 1
  sql "SELECT '  ' || (SELECT count(*) FROM records) || ' pods watched; ' || changes || ' findings in ' || (ended - started) || ' s' FROM runs"
  costs
  echo "  Reports: $(for of in reports clusterreports; do kubectl get --raw /apis/openreports.io/v1alpha1/$of; done | wc -c) bytes"
  echo "  series: $(get /metrics | grep -vc '^#')"
  /usr/bin/time -q -f '  the check by itself: %e s, %M KiB' "$seaworthy" check --without-secrets --reports=seaworthy --format=json > /dev/null
}

restarts() { # of the API server, five times
  up --state=cluster; each_configmap
  for round in 0 1 2 3 4; do kill $cluster; wait $cluster; sleep 2; up --state=cluster; create ${round}0 ${round}9; done
  counted 50
}

disk() {
  mkdir state; mount -t tmpfs -o size=16m tmpfs state || return
  up; each_configmap
  cat /dev/zero > state/filler 2> /dev/null
  create 1 20
  echo "  while it is full: the page answers $(get / -o /dev/null -w '%{http_code}'), $(get /metrics | grep ^seaworthy_problems)"
  rm state/filler
  counted 20
}

clock() {
  up; echo +0 > offset
  serve LD_PRELOAD="$(echo /usr/lib/*/faketime/libfaketime.so.1)" FAKETIME_TIMESTAMP_FILE="$work/offset" FAKETIME_NO_CACHE=1 \
    FAKETIME_DONT_FAKE_MONOTONIC=1 <<< "- {name: t, run: [check, --only=node-health], schedule: '$(date -u -d '30 minutes' +%-M) * * * *'}"
  for offset in +1h +0 +1h +24h +0 +1h; do
    echo $offset > offset; sleep 12
    sql "SELECT '  at $offset: ' || count(*) || ' runs, ' || (SELECT ifnull(sum(count), 0) FROM counters WHERE label = 'missed') || ' missed' FROM runs"
  done
}

for case in ${*:-schedules pods restarts disk clock}; do
  echo "$case"; "$case"
  kill $(jobs -p); wait; umount state 2> /dev/null; rm -rf state
done
