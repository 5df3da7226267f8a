# The alerts for each mode of the chart. The chart fills in JOB, INTERVAL (in minutes) and TWO_RUNS.
both:
- alert: SeaworthyBlind
  expr: count by (cluster, task) (seaworthy_check_errors{JOB} > 0) / count by (cluster, task) (seaworthy_check_errors{JOB}) > 0.1
  for: 1h
  labels: {severity: warning}
  annotations: {summary: "More than 10% of the checks of task {{ $labels.task }} are incomplete, for example because of missing RBAC permissions."}
cronjob:
- alert: SeaworthyCheckFailing
  expr: sum by (cluster, task, check) (seaworthy_findings{JOB, severity="fail", standing="counted"})
  for: TWO_RUNS
  labels: {severity: critical}
  annotations:
    summary: "Check {{ $labels.check }} has failed in at least 2 consecutive runs."
    command: "seaworthy check --only {{ $labels.check }}"
- alert: SeaworthyNotRunning
  expr: time() - max by (cluster, task) (seaworthy_run_timestamp_seconds{JOB, outcome="succeeded"}) > 2 * INTERVAL * 60
  for: 5m
  labels: {severity: warning}
  annotations: {summary: "The Seaworthy CronJob has not completed a check for twice its interval."}
- alert: SeaworthyAbsent
  expr: absent(seaworthy_run_timestamp_seconds{JOB, outcome="succeeded"})
  for: TWO_RUNS
  labels: {severity: warning}
  annotations: {summary: "The Pushgateway has no result from the Seaworthy CronJob."}
serve:
- alert: SeaworthyCheckFailing
  expr: max by (cluster, task, check) (seaworthy_check_consecutive_failures{JOB, command!~"probe|drift"}) >= 2
  for: 5m
  labels: {severity: critical}
  annotations: {summary: "Check {{ $labels.check }} of task {{ $labels.task }} has failed in {{ $value }} consecutive runs."}
- alert: SeaworthyRegression
  expr: max by (cluster, task, check) (seaworthy_regressions{JOB})
  labels: {severity: critical}
  annotations: {summary: "Check {{ $labels.check }} of task {{ $labels.task }} has a failure that first appeared during a cluster upgrade."}
- alert: SeaworthyDependencyDown
  expr: max by (cluster, task, check) (seaworthy_check_consecutive_failures{JOB, command="probe"}) >= 3
  labels: {severity: critical}
  annotations: {summary: "Dependency {{ $labels.check }} has failed {{ $value }} consecutive probes."}
- alert: SeaworthyDrift
  expr: sum by (cluster, task) (seaworthy_drift_objects{JOB})
  for: 1h
  labels: {severity: warning}
  annotations: {summary: "Objects that differ from their declared configuration: {{ $value }}."}
- alert: SeaworthyNotRunning
  expr: max by (cluster, task) (seaworthy_run_deadline_timestamp_seconds{JOB}) < time()
  for: 5m
  labels: {severity: warning}
  annotations: {summary: "Task {{ $labels.task }} has not completed its last 2 scheduled runs."}
- alert: SeaworthyDegraded
  expr: max by (cluster) (seaworthy_problems{JOB}) > 0
  for: 10m
  labels: {severity: warning}
  annotations: {summary: "A watch, a trigger, a notification receiver or the database of Seaworthy is failing. The web UI shows the error."}
- alert: SeaworthyAbsent
  expr: absent(seaworthy_build_info{JOB})
  for: 10m
  labels: {severity: warning}
  annotations: {summary: "Seaworthy is down, or Prometheus does not scrape it."}
# With prometheusRule.incidents. The range keeps an alert firing while the server restarts.
incidents:
- alert: SeaworthyIncident
  expr: max by (cluster, namespace, object, code) (max_over_time(seaworthy_incident_firing{JOB, urgent="true"}[3m]))
  labels: {severity: critical}
  annotations:
    summary: "{{ $labels.object }} is failing: {{ $labels.code }}."
    command: "seaworthy explain {{ $labels.code }}"
- alert: SeaworthyIncident
  expr: max by (cluster, namespace, object, code) (max_over_time(seaworthy_incident_firing{JOB, urgent="false"}[3m]))
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.object }} has a problem: {{ $labels.code }}."
    command: "seaworthy explain {{ $labels.code }}"
- alert: SeaworthyTooManyIncidents
  expr: max by (cluster) (seaworthy_omitted_incidents{JOB}) > 0
  labels: {severity: warning}
  annotations: {summary: "Incidents that have no alert because there are too many: {{ $value }}. The web UI lists them."}
replacedByIncidents: [SeaworthyCheckFailing, SeaworthyDependencyDown, SeaworthyDrift]
