# Alerts by the chart's mode. The chart fills in JOB, INTERVAL (in minutes) and TWO_RUNS.
both:
- alert: SeaworthyBlind
  expr: count by (cluster, task) (seaworthy_check_errors{JOB} > 0) / count by (cluster, task) (seaworthy_check_errors{JOB}) > 0.1
  for: 1h
  labels: {severity: warning}
  annotations: {summary: "More than a tenth of the checks of {{ $labels.task }} cannot look at everything."}
cronjob:
- alert: SeaworthyCheckFailing
  expr: sum by (cluster, task, check) (seaworthy_findings{JOB, severity="fail", standing="counted"})
  for: TWO_RUNS
  labels: {severity: critical}
  annotations:
    summary: "The check {{ $labels.check }} has failed in two runs or more."
    command: "seaworthy check --only {{ $labels.check }}"
- alert: SeaworthyNotRunning
  expr: time() - max by (cluster, task) (seaworthy_run_timestamp_seconds{JOB, outcome="succeeded"}) > 2 * INTERVAL * 60
  for: 5m
  labels: {severity: warning}
  annotations: {summary: "The check has come to no verdict for twice its interval."}
- alert: SeaworthyAbsent
  expr: absent(seaworthy_run_timestamp_seconds{JOB, outcome="succeeded"})
  for: TWO_RUNS
  labels: {severity: warning}
  annotations: {summary: "The Pushgateway has no verdict of the check."}
serve:
- alert: SeaworthyCheckFailing
  expr: max by (cluster, task, check) (seaworthy_check_consecutive_failures{JOB, command!~"probe|drift"}) >= 2
  for: 5m
  labels: {severity: critical}
  annotations: {summary: "The check {{ $labels.check }} of {{ $labels.task }} has failed in {{ $value }} runs in a row."}
- alert: SeaworthyRegression
  expr: max by (cluster, task, check) (seaworthy_regressions{JOB})
  labels: {severity: critical}
  annotations: {summary: "The check {{ $labels.check }} of {{ $labels.task }} has a failure that came with an upgrade."}
- alert: SeaworthyDependencyDown
  expr: max by (cluster, task, check) (seaworthy_check_consecutive_failures{JOB, command="probe"}) >= 3
  labels: {severity: critical}
  annotations: {summary: "{{ $labels.check }} has failed {{ $value }} probes in a row."}
- alert: SeaworthyDrift
  expr: sum by (cluster, task) (seaworthy_drift_objects{JOB})
  for: 1h
  labels: {severity: warning}
  annotations: {summary: "Objects that are not as they were declared: {{ $value }}."}
- alert: SeaworthyNotRunning
  expr: max by (cluster, task) (seaworthy_run_deadline_timestamp_seconds{JOB}) < time()
  for: 5m
  labels: {severity: warning}
  annotations: {summary: "The task {{ $labels.task }} has come to no verdict at two times of its schedule."}
- alert: SeaworthyDegraded
  expr: max by (cluster) (seaworthy_problems{JOB}) > 0
  for: 10m
  labels: {severity: warning}
  annotations: {summary: "A watch, a trigger, a receiver or the database of Seaworthy does not work."}
- alert: SeaworthyAbsent
  expr: absent(seaworthy_build_info{JOB})
  for: 10m
  labels: {severity: warning}
  annotations: {summary: "Seaworthy is down, or is not scraped."}
