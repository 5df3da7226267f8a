# These are all values of the chart, and Helm rejects any others. docs/guides/in-cluster.md shows how to install it.

# cronjob: a CronJob runs `seaworthy check`. serve: a Deployment runs `seaworthy serve`, which adds `drift`, `trial`,
# triggers, notifications and a web UI.
mode: cronjob

# The cluster's name in the web UI, in notifications and in the `cluster` label of metrics.
clusterName: ""

# Replaces "seaworthy" in the names of objects and in the label app.kubernetes.io/name. Set it only at installation,
# because a new name replaces the PVC.
nameOverride: ""
# Replaces the whole name of the objects. Set it only at installation.
fullnameOverride: ""
# Labels for all objects and pods of the chart.
commonLabels: {}

global:
  # Takes precedence over image.registry, and also applies to the default image of workflow steps.
  imageRegistry: ""
image:
  registry: ""
  # The default registry does not apply to a repository that contains a slash.
  repository: seaworthy
  # Defaults to the chart's appVersion. A digest takes precedence over the tag.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
# Workflows and probes use these Secrets too, so they must also exist in the namespaces of their pods.
imagePullSecrets: []

check:
  # Additional flags for `seaworthy check`, such as [--advice] or [--waivers=waivers.yaml].
  args: []
  # Grants permission to list all Secrets, so that TLS certificates, Helm releases and references can be checked.
  readSecrets: false
  # Probes every call between workloads and every route: true, or `external` to include addresses outside the cluster.
  # Grants permission to create and delete pods and to read logs. A pod can use every Secret of its namespace, so also set
  # probeNamespaces and admissionPolicy.
  probe: false
  # Grants these permissions, and probes calls, only in these namespaces, which must exist. Defaults to all namespaces.
  probeNamespaces: []
  # Writes findings as OpenReports or PolicyReports, if the cluster has their CRDs. The chart does not install the CRDs.
  reports: true
  # Your own rule files, as a map from name to content. For rules about custom resources, also see rbac.apiGroups.
  rules: {}
  # An existing ConfigMap with your own rule files. Their keys must end in .yaml or .yml.
  rulesConfigMap: ""

# Files for the working directory of the commands, as a map from name to content: seaworthy.yaml, waivers, probes, workflows.
files: {}

cronjob:
  # Defaults to every hour, at a minute derived from the names of the cluster, the namespace and the release.
  schedule: ""
  timeZone: Etc/UTC
  activeDeadlineSeconds: 900
  startingDeadlineSeconds: 1800
  # The Pushgateway for metrics, such as http://pushgateway.monitoring:9091. Scrape it with honor_labels: true.
  pushgateway: ""
  # The longest time between two runs. The alerts use it, so change it together with the schedule.
  intervalMinutes: 60

serve:
  # The schedule and triggers of the built-in task `check`. docs/guides/in-cluster.md lists the fields of tasks.
  check:
    schedule: "@every 5m"
    triggers: [{event: upgraded}, {event: rolled-out}, {event: node-added}]
  # The next three tasks take additional flags in `args`, and the fields of a task, such as schedule and timeZone.
  # Compares objects with their last applied configuration, and with check.readSecrets their Helm release, every hour.
  drift:
    enabled: true
    args: []
  # Simulates node failures and the next upgrade at 03:00 UTC. Above about 20,000 pods, raise the memory limit.
  trial:
    enabled: true
    args: []
  # Runs the active checks after the installation, a new node or an upgrade, and at 04:00 UTC. Grants permission to read all
  # logs, and to write namespaces, pods and other test objects within the limits of admissionPolicy.
  active:
    enabled: false
    # Any of network, policies, rollout, volumes and claims. Defaults to all.
    checks: []
    args: []
  # Also notifies and alerts on drift and on the decision of `trial`, and sends an update when an incident has a new cause.
  # Without it, warnings about usage and a few others are not notified either; see quietWarnings in docs/guides/notify.md.
  notifyAll: false
  # Additional tasks. One that is named drift or trial replaces the built-in task.
  tasks: []
  # Receivers, such as [{slack: "env:SLACK_URL"}]. Set the variable from a Secret with extraEnv.
  notifications: []
  # How long a problem must last before it is notified, and how long its object must be healthy before it is resolved.
  # docs/guides/notify.md has the defaults.
  # for: 2m
  # keepFiringFor: 10m
  # The external URL of the web UI, for links in notifications.
  url: ""
  # The path of the web UI, such as /seaworthy.
  pathPrefix: ""
  # Sign-in through a reverse proxy such as oauth2-proxy. Also set networkPolicy.
  proxy:
    # The header with the user's name, such as X-Forwarded-User.
    userHeader: ""
    # The proxy's addresses, as CIDRs. Anyone who connects from them can sign in under any name.
    trusted: []
    # The users who may start and stop runs.
    admins: []
  # Also listens on IPv6.
  ipv6: false
  # The number of concurrent runs.
  parallel: 2
  # The number of runs that are kept per task. 0 means 20, or 10,000 with keepDays. As many runs that changed a finding
  # or followed an upgrade are kept too.
  keep: 0
  # Deletes runs and resolved findings after this many days. 0 means no age limit. Each task's last result, all open
  # findings and 366 days of trends always stay.
  keepDays: 0
  # The disk limit for the reports, output and artifacts of runs.
  filesMiB: 1024
  # An existing Secret with the read-only login token in the key `token`. If empty, the server generates a token.
  tokenSecret: ""
  # An existing Secret with the admin token in the key `token`. If empty, runs cannot be started or stopped manually.
  adminTokenSecret: ""
  # Namespaces in which tasks may run workflows, whose Jobs can use every Secret there. List a separate one. A task
  # without --namespace uses `default` if it is listed, else the first, else the release's namespace.
  workflowNamespaces: []
  # Like workflowNamespaces, and the server also runs the TestTriggers and scheduled TestWorkflows in them. It may
  # create Jobs and read Secrets there.
  testkubeNamespaces: []
  persistence:
    # Stores the history in a PVC. Without it, a new pod loses the history.
    enabled: true
    size: 2Gi
    storageClass: ""
    # An existing PVC to use instead. `helm uninstall` does not delete it.
    existingClaim: ""

# The Service of the web UI and the metrics, with mode=serve.
service:
  type: ClusterIP
  port: 8080
  # 0 lets Kubernetes choose.
  nodePort: 0
  loadBalancerSourceRanges: []
  labels: {}
  annotations: {}
# Exposes the web UI, and also /metrics, which needs no token.
ingress:
  enabled: false
  className: ""
  # Such as [{host: seaworthy.example.com}]. `paths` defaults to [{path: serve.pathPrefix or /, pathType: Prefix}].
  # Without hosts, the Ingress matches any.
  hosts: []
  tls: []
  labels: {}
  annotations: {}
# Selects the chart's pods, but not those of workflows.
networkPolicy:
  enabled: false
  # The peers that may connect to the server, such as the ingress controller and Prometheus. Defaults to the pods of
  # the release's namespace.
  from: []
  # Egress rules. If there are any, they must allow DNS, the API server, receivers and the targets of probes.
  egress: []

rbac:
  create: true
  # Grants permission to list all resources in the API groups of the operators that Seaworthy has rules for.
  operators: true
  # Further API groups in which all custom resources may be listed, such as [example.com]. Wildcards and the core
  # group, which contains Secrets, are rejected.
  apiGroups: []
  # RBAC rules that your tasks need in addition to those of `check`. A trigger on another kind needs list and watch.
  extraRules: []
# ValidatingAdmissionPolicies that limit the ServiceAccount to its own unprivileged pods and test objects, whichever role
# grants the access. They need Kubernetes 1.30 or later.
admissionPolicy:
  # true, false, or auto to install them with check.probeNamespaces or serve.active.enabled.
  enabled: auto
  # The images of containers that webhooks inject into probe pods, such as a service mesh's proxy. The tag is optional.
  sidecarImages: []
  # The audiences of ServiceAccount tokens that webhooks inject, such as [istio-ca]. Never list that of the API server.
  tokenAudiences: []
serviceAccount:
  create: true
  # Required if `create` is false.
  name: ""
  annotations: {}

# Objects for the Prometheus Operator. It often selects only objects with a label such as {release: kube-prometheus-stack}.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
prometheusRule:
  enabled: false
  # Alerts on each incident, with its namespace, object and code, instead of on each check. Requires mode=serve.
  incidents: false
  labels: {}
  runbookUrl: ""
# A dashboard in a ConfigMap, for Grafana's sidecar.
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
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
