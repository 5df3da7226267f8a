# The defaults of serve.drift, serve.trial and serve.active. They are not in values.yaml, because `helm upgrade --reuse-values`
# ignores new defaults there.
drift:
  enabled: true
  run: [drift, --allow-empty, --server-dry-run=false]
  schedule: "@every 1h"
  killOnLowMemory: true
trial:
  enabled: true
  run: [trial, --current-cluster, --controllers=model]
  schedule: 0 3 * * *
  notify: decision
  killOnLowMemory: true
active:
  enabled: false
  run: [check, --only=active]
  # Without a schedule, an incident would stay open after its repair.
  schedule: 0 4 * * *
  # A node is Ready before its CSI drivers and other DaemonSets are.
  triggers: [{event: installed, delay: 1m}, {event: node-added, delay: 1m}, {event: upgraded}]
