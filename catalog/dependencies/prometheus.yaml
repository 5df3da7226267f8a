apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: prometheus
  labels:
    marketplace.testkube.io/category: observability
    marketplace.testkube.io/component: prometheus
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: Prometheus and Alertmanager
    marketplace.testkube.io/description: Every Prometheus target is up, an alert from Prometheus is in Alertmanager, and Alertmanager routes a test alert
spec:
  config:
    prometheus: {type: string, description: "The URL of Prometheus, such as http://prometheus.monitoring:9090; for basic authentication, write http://USER@HOST"}
    alertmanager: {type: string, description: "The URL of Alertmanager, such as http://alertmanager.monitoring:9093"}
    job: {type: string, default: "", description: "The job whose targets must be up; empty for all jobs"}
    watchdog: {type: string, default: "Watchdog", description: "An alert that always fires in Prometheus; empty to skip the test of the path from Prometheus to Alertmanager"}
    receiver: {type: string, default: "", description: "The receiver to which Alertmanager must route the test alert; empty for any"}
    inbox: {type: string, default: "", description: "A URL that lists the notifications that the receiver got; empty to skip the test of the delivery"}
    limit: {type: string, default: "2m", description: "How long to wait for an alert"}
    namespace: {type: string, default: "default", description: "The namespace of the Secret"}
    secret: {type: string, default: "", description: "The Secret with the password or bearer token of both servers; empty for no login"}
    key: {type: string, default: "password", description: "The key in that Secret"}
    ca: {type: string, default: "", description: "The CA certificates for TLS, as secret:NAMESPACE/NAME/KEY; empty for those of the system"}
  pod: {serviceAccountName: seaworthy-prometheus}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  # The query returns the targets that are down, or else one word.
  - name: no target is down
    run:
      command:
      - seaworthy
      - probe
      - '{{ config.prometheus }}/api/v1/query?query=label_join(up{{ config.job == "" ? "" : "%7Bjob=%22" + config.job + "%22%7D" }} == 0, "down", " at ", "job", "instance") or on() label_replace(absent(up{{ config.job == "" ? "" : "%7Bjob=%22" + config.job + "%22%7D" }}), "down", "Prometheus has no such target", "", "") or on() label_replace(vector(0), "down", "none", "", "")'
      - '--query={.data.result[*].metric.down}'
      - '--expect=none'
      - '--expect-status=200'
      - '--password={{ config.secret == "" ? "" : "secret:" + config.namespace + "/" + config.secret + "/" + config.key }}'
      - '--ca={{ config.ca }}'
  - name: the watchdog alert of Prometheus is in Alertmanager
    condition: passed && config.watchdog != ""
    run:
      command:
      - seaworthy
      - probe
      - '{{ config.alertmanager }}/api/v2/alerts?filter=alertname="{{ config.watchdog }}"'
      - '--query=/0/labels/alertname'
      - '--expect={{ config.watchdog }}'
      - '--wait={{ config.limit }}'
      - '--expect-status=200'
      - '--password={{ config.secret == "" ? "" : "secret:" + config.namespace + "/" + config.secret + "/" + config.key }}'
      - '--ca={{ config.ca }}'
  - name: sends a test alert
    run:
      command:
      - seaworthy
      - probe
      - '{{ config.alertmanager }}/api/v2/alerts'
      - '--method=POST'
      - '--body=[{"labels": {"alertname": "SeaworthyTest", "severity": "none", "run": "{{ execution.id }}"}, "annotations": {"summary": "A test alert from Seaworthy; no action is needed"} }]'
      - '--expect-status=200'
      - '--password={{ config.secret == "" ? "" : "secret:" + config.namespace + "/" + config.secret + "/" + config.key }}'
      - '--ca={{ config.ca }}'
  - name: Alertmanager routes the test alert
    run:
      command:
      - seaworthy
      - probe
      - '{{ config.alertmanager }}/api/v2/alerts?filter=run="{{ execution.id }}"&receiver={{ config.receiver || ".*" }}'
      - '--query=/0/status/state'
      - '--expect=active'
      - '--wait={{ config.limit }}'
      - '--expect-status=200'
      - '--password={{ config.secret == "" ? "" : "secret:" + config.namespace + "/" + config.secret + "/" + config.key }}'
      - '--ca={{ config.ca }}'
  - name: the receiver gets the test alert
    condition: passed && config.inbox != ""
    run:
      command:
      - seaworthy
      - probe
      - '{{ config.inbox }}'
      - '--expect=~{{ execution.id }}'
      - '--wait={{ config.limit }}'
      - '--ca={{ config.ca }}'
  - name: resolves the test alert
    condition: always
    run:
      command:
      - seaworthy
      - probe
      - '{{ config.alertmanager }}/api/v2/alerts'
      - '--method=POST'
      - '--body=[{"labels": {"alertname": "SeaworthyTest", "severity": "none", "run": "{{ execution.id }}"}, "endsAt": "{{ execution.scheduledAt }}"}]'
      - '--expect-status=200'
      - '--password={{ config.secret == "" ? "" : "secret:" + config.namespace + "/" + config.secret + "/" + config.key }}'
      - '--ca={{ config.ca }}'
