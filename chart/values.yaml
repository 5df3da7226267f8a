# cronjob: a pod runs `seaworthy check` and ends. serve: one pod stays, with triggers, notifications and a page.
mode: cronjob

# The label `cluster` of metrics, and the name on the page and in notifications.
clusterName: ""

image:
  registry: ""
  repository: seaworthy
  # The chart's appVersion, unless a tag or a digest is given.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

check:
  # More options of `seaworthy check`, such as [--advice] or [--waivers=waivers.yaml].
  args: []
  # Lets it list all Secrets, to judge certificates and references to Secrets.
  readSecrets: false
  # Writes OpenReports or PolicyReports, whichever the cluster has. The chart installs neither.
  reports: true

# Texts by file name, for the folder in which commands run: waivers, probes, workflows.
files: {}

cronjob:
  # Every hour, at a minute that follows from the names of cluster, namespace and release.
  schedule: ""
  timeZone: Etc/UTC
  activeDeadlineSeconds: 900
  startingDeadlineSeconds: 1800
  # Where metrics go, such as http://pushgateway.monitoring:9091. It must be scraped with honor_labels.
  pushgateway: ""
  # The longest time between two runs, which alerts go by. Change it with the schedule.
  intervalMinutes: 60

serve:
  # When the task `check` runs. Fields of tasks and notifications are in docs/IN-CLUSTER.md.
  check:
    schedule: "@every 5m"
    triggers: [{event: upgraded}, {event: rolled-out}, {event: node-added}]
  tasks: []
  # Such as [{slack: "env:SLACK_URL"}], with the variable from a Secret by extraEnv.
  notifications: []
  # Where people reach the page, for links in notifications.
  url: ""
  # Listens on IPv6, too.
  ipv6: false
  parallel: 2
  keep: 20
  # What the files of runs may take of the volume.
  filesMiB: 1024
  # Secrets of yours with the key `token`. Without the first, the server makes a token; without the second, nobody can
  # start or stop runs.
  tokenSecret: ""
  adminTokenSecret: ""
  # Namespaces in which tasks may run workflows with --runner=cluster. There it may create Jobs and read Secrets.
  workflowNamespaces: []
  # The same, and their TestTriggers and scheduled TestWorkflows are taken.
  testkubeNamespaces: []
  persistence:
    # Without a volume, a new pod knows nothing of earlier runs.
    enabled: true
    size: 2Gi
    storageClass: ""
    # A claim of yours, which outlasts the release.
    existingClaim: ""

rbac:
  create: true
  # Rules that your tasks need beyond those of `check`. A trigger on another kind needs list and watch.
  extraRules: []
serviceAccount:
  create: true
  name: ""
  annotations: {}

# For the Prometheus operator, which often takes only objects with a label such as {release: kube-prometheus-stack}.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
  runbookUrl: ""
# A ConfigMap for Grafana's sidecar.
grafanaDashboard:
  enabled: false
  labels: {grafana_dashboard: "1"}
  folder: Seaworthy

resources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {memory: 1Gi}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
