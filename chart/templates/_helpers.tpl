{{/* The name of namespaced objects. A CronJob's name is limited to 52 characters. */}}
{{- define "seaworthy.name" -}}
{{ $base := .Values.nameOverride | default "seaworthy" -}}
{{ .Values.fullnameOverride | default (ternary .Release.Name (print .Release.Name "-" $base) (contains $base .Release.Name)) | replace "." "-" | trunc 52 | trimSuffix "-" }}
{{- end }}

{{/* The name of objects outside the release's namespace. It is unique across namespaces. */}}
{{- define "seaworthy.globalName" -}}
{{ include "seaworthy.name" . }}{{ if ne .Release.Namespace "seaworthy" }}.{{ .Release.Namespace }}{{ end }}
{{- end }}

{{- define "seaworthy.account" -}}
{{- if .Values.serviceAccount.create }}{{ .Values.serviceAccount.name | default (include "seaworthy.name" .) | quote }}
{{- else }}{{ required "serviceAccount.name is required when serviceAccount.create is false" .Values.serviceAccount.name | quote }}{{ end }}
{{- end }}

{{- define "seaworthy.selector" -}}
app.kubernetes.io/name: {{ .Values.nameOverride | default "seaworthy" | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "seaworthy.labels" -}}
{{ include "seaworthy.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ print .Chart.Name "-" .Chart.Version | replace "+" "_" }}
{{- include "seaworthy.commonLabels" . }}
{{- end }}

{{/* The user's labels, except those that the chart sets. */}}
{{- define "seaworthy.commonLabels" -}}
{{- with omit (.Values.commonLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" "app.kubernetes.io/version" "app.kubernetes.io/managed-by" "helm.sh/chart" }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Metadata with more labels, which take precedence. The argument is (list ROOT LABELS). */}}
{{- define "seaworthy.metadataWith" -}}
{{- $metadata := (include "seaworthy.metadata" (first .) | fromYaml).metadata }}
{{- $_ := mergeOverwrite $metadata.labels (last . | default dict) -}}
metadata: {{- toYaml $metadata | nindent 2 }}
{{- end }}

{{/* The namespace of workflows that name none. `default` comes first, because version 0.1.0 used it. */}}
{{- define "seaworthy.workflowNamespace" -}}
{{ $granted := concat (.Values.serve.workflowNamespaces | default list) (.Values.serve.testkubeNamespaces | default list) -}}
{{ if has "default" $granted }}default{{ else }}{{ first $granted | default .Release.Namespace }}{{ end }}
{{- end }}

{{/* The namespaces in which tasks run workflows as Jobs, as a JSON list. A namespace with a variable is not known yet. */}}
{{- define "seaworthy.taskNamespaces" -}}
{{- $namespaces := list }}
{{- range .Values.serve.tasks }}
{{- $line := print (join " " .run) " " }}
{{- if and (regexMatch "^(workflow|catalog) run " $line) (not (regexMatch " --runner[ =](process|container) " $line)) }}
{{- $own := regexReplaceAll "^ (--namespace|-n)[ =]?" (regexFind " (--namespace[ =]|-n[ =]?)[^ ]+" $line) "" }}
{{- if not (contains "$(" $own) }}{{ $namespaces = append $namespaces ($own | default (include "seaworthy.workflowNamespace" $)) }}{{ end }}
{{- end }}
{{- end }}
{{- toJson $namespaces }}
{{- end }}

{{/* The namespaces in which the server may run workflows, as a JSON list. */}}
{{- define "seaworthy.jobNamespaces" -}}
{{- $serve := .Values.serve }}{{ $namespaces := list }}
{{- if or $serve.tasks $serve.testkubeNamespaces }}
{{- $namespaces = concat $serve.workflowNamespaces $serve.testkubeNamespaces (include "seaworthy.taskNamespaces" . | fromJsonArray) }}
{{- end }}
{{- uniq $namespaces | toJson }}
{{- end }}

{{/* Not empty if the admission policies are installed. check.probe alone does not turn them on, because they would reject the
injected sidecars of an existing release's probes. */}}
{{- define "seaworthy.hasPolicies" -}}
{{- $enabled := dig "enabled" "auto" (.Values.admissionPolicy | default dict) | toString }}
{{- $isImplied := or .Values.check.probeNamespaces (.Values.serve.active | default dict).enabled }}
{{- if or (eq $enabled "true") (and (eq $enabled "auto") $isImplied) }}true{{ end }}
{{- end }}

{{/* The namespaces that tasks name in `probe --from`, as a JSON list. */}}
{{- define "seaworthy.probeFromNamespaces" -}}
{{- $namespaces := list }}
{{- range .Values.serve.tasks }}
{{- $flag := regexFind "^probe (.* )?--from[ =][-a-z0-9]+ " (print (join " " .run) " ") }}
{{- if $flag }}{{ $namespaces = append $namespaces (regexReplaceAll "^.*--from[ =]" $flag "" | trim) }}{{ end }}
{{- end }}
{{- uniq $namespaces | toJson }}
{{- end }}

{{/* The variables that name the image for the pods that Seaworthy creates, as a JSON list. */}}
{{- define "seaworthy.imageEnv" -}}
{{- $env := list (dict "name" "SEAWORTHY_IMAGE" "value" (include "seaworthy.image" .)) }}
{{- $names := list }}{{ range .Values.imagePullSecrets }}{{ $names = append $names .name }}{{ end }}
{{- with $names }}{{ $env = append $env (dict "name" "SEAWORTHY_IMAGE_PULL_SECRETS" "value" (join "," .)) }}{{ end }}
{{- with (.Values.global | default dict).imageRegistry }}{{ $env = append $env (dict "name" "SEAWORTHY_STEP_IMAGE" "value" (printf "%s/library/busybox:1" .)) }}{{ end }}
{{- toJson $env }}
{{- end }}

{{- define "seaworthy.metadata" -}}
metadata:
  name: {{ include "seaworthy.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "seaworthy.labels" . | nindent 4 }}
{{- end }}

{{/* A repository with a path, such as registry.example/seaworthy, is the user's own and is not in the release's registry. */}}
{{- define "seaworthy.image" -}}
{{- with .Values.image -}}
{{- $registry := .registry | default "" -}}
{{- $isDefault := eq $registry (index $.Chart.Annotations "seaworthy.dev/default-registry") -}}
{{- if and $isDefault (contains "/" .repository) }}{{ $registry = "" }}{{ end -}}
{{ with ($.Values.global | default dict).imageRegistry | default $registry }}{{ . }}/{{ end }}{{ .repository }}{{ with .digest }}@{{ . }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end }}
{{- end }}

{{/* The arguments of the check, as a JSON list. */}}
{{- define "seaworthy.check" -}}
{{- $words := list "check" }}
{{- $name := include "seaworthy.globalName" . }}
{{- if not .Values.check.readSecrets }}{{ $words = append $words "--without-secrets" }}{{ end }}
{{- with .Values.check.probe }}{{ $words = append $words (ternary "--probe=external" "--probe" (eq (toString .) "external")) }}{{ end }}
{{- with .Values.check.probeNamespaces }}
{{- if not $.Values.check.probe }}{{ fail "check.probeNamespaces requires check.probe" }}{{ end }}
{{- $words = append $words (print "--probe-namespaces=" (join "," .)) }}
{{- end }}
{{- if .Values.check.reports }}
{{- $words = append $words (print "--reports=" $name) }}
{{- if .Values.rbac.create }}{{ $words = append $words (print "--reports-owner=" $name ":reports") }}{{ end }}
{{- end }}
{{- concat $words .Values.check.args | toJson }}
{{- end }}

{{/* The --rules flags, as a JSON list. */}}
{{- define "seaworthy.rules" -}}
{{- $words := list }}
{{- range $name, $_ := .Values.check.rules }}{{ $words = append $words (print "--rules=/etc/seaworthy/rules." $name) }}{{ end }}
{{- if .Values.check.rulesConfigMap }}{{ $words = append $words "--rules=/etc/seaworthy-rules" }}{{ end }}
{{- toJson $words }}
{{- end }}

{{/* The --push flag with the Pushgateway group. The cluster's name is in base64, because it may contain a slash. */}}
{{- define "seaworthy.push" -}}
--push={{ trimSuffix "/" .Values.cronjob.pushgateway }}/metrics/job/{{ include "seaworthy.globalName" . }}/task/check
{{- with .Values.clusterName }}/cluster@base64/{{ b64enc . | replace "+" "-" | replace "/" "_" }}{{ end }}
{{- end }}

{{/* A pod template. The argument is (dict "root" . "component" check|serve|withdraw "args" LIST). */}}
{{- define "seaworthy.pod" -}}
{{- $root := .root }}{{ $values := .root.Values }}{{ $name := include "seaworthy.name" .root }}
{{- $overridden := list }}{{ range $values.extraEnv }}{{ $overridden = append $overridden .name }}{{ end }}
{{- $serves := eq .component "serve" }}{{ $isHook := eq .component "withdraw" -}}
metadata:
  labels:
    {{- include "seaworthy.selector" $root | nindent 4 }}
    app.kubernetes.io/component: {{ .component }}
    {{- with mergeOverwrite (include "seaworthy.commonLabels" $root | fromYaml) $values.podLabels }}{{ toYaml . | nindent 4 }}{{ end }}
  annotations:
    checksum/files: {{ include (print $root.Template.BasePath "/files.yaml") $root | sha256sum | quote }}
    {{- with $values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  restartPolicy: {{ ternary "Always" "Never" $serves }}
  enableServiceLinks: false
  {{- if $isHook }}
  automountServiceAccountToken: false
  {{- else }}
  serviceAccountName: {{ include "seaworthy.account" $root }}
  {{- end }}
  securityContext: {{ toJson $values.podSecurityContext }}
  {{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "priorityClassName" }}
  {{- with get $values $field }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  containers:
  - name: seaworthy
    image: {{ include "seaworthy.image" $root | quote }}
    imagePullPolicy: {{ $values.image.pullPolicy }}
    args: {{ toJson .args }}
    {{- $env := list }}
    {{- range $own := .env }}
    {{- if not (has $own.name $overridden) }}{{ $env = append $env $own }}{{ end }}
    {{- end }}
    {{- with concat $env $values.extraEnv }}
    env: {{ toJson . }}
    {{- end }}
    resources: {{ toJson $values.resources }}
    {{- /* `helm upgrade --reuse-values` from version 0.1.0 leaves newer values unset. */}}
    securityContext: {{ $values.securityContext | default (dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL"))) | toJson }}
    terminationMessagePolicy: FallbackToLogsOnError
    {{- if $serves }}
    ports: [{name: http, containerPort: 8080, protocol: TCP}]
    readinessProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 5}
    livenessProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 10, failureThreshold: 12}
    {{- end }}
    workingDir: {{ ternary "/data" "/etc/seaworthy" $serves }}
    volumeMounts:
    - {name: tmp, mountPath: /tmp}
    - {name: files, mountPath: /etc/seaworthy, readOnly: true}
    {{- if and $values.check.rulesConfigMap (not $isHook) }}
    - {name: seaworthy-rules, mountPath: /etc/seaworthy-rules, readOnly: true}
    {{- end }}
    {{- if $serves }}
    - {name: data, mountPath: /data}
    {{- end }}
    {{- with $values.extraVolumeMounts }}{{ toYaml . | nindent 4 }}{{ end }}
  volumes:
  - {name: tmp, emptyDir: {}}
  - {name: files, configMap: {name: {{ $name }}, optional: {{ $isHook }}}}
  {{- if and $values.check.rulesConfigMap (not $isHook) }}
  - {name: seaworthy-rules, configMap: {name: {{ quote $values.check.rulesConfigMap }}}}
  {{- end }}
  {{- if and $serves $values.serve.persistence.enabled }}
  - {name: data, persistentVolumeClaim: {claimName: {{ $values.serve.persistence.existingClaim | default $name | quote }}}}
  {{- else if $serves }}
  - {name: data, emptyDir: {}}
  {{- end }}
  {{- with $values.extraVolumes }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}
