{{- /* A role and its binding. The argument is (list ROOT NAME NAMESPACE RULES). */}}
{{- define "seaworthy.role" }}
{{- $root := index . 0 }}{{ $name := index . 1 }}{{ $namespace := index . 2 }}
{{- $kind := ternary "ClusterRole" "Role" (empty $namespace) }}
{{- $metadata := dict "name" $name "labels" (include "seaworthy.labels" $root | fromYaml) }}
{{- with $namespace }}{{ $_ := set $metadata "namespace" . }}{{ end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata: {{- toYaml $metadata | nindent 2 }}
rules:
{{- range index . 3 }}
- {{ toJson . }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata: {{- toYaml $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $name | quote }}}
subjects: [{kind: ServiceAccount, name: {{ include "seaworthy.account" $root }}, namespace: {{ $root.Release.Namespace | quote }}}]
{{- end }}

{{- /* The rules for the configured triggers, as JSON. The argument is (list ROOT WATCHABLE). A TestTrigger can name any kind. */}}
{{- define "seaworthy.watchRules" }}
{{- $serve := (first .).Values.serve }}
{{- $kinds := list }}{{ $events := list }}
{{- range include "seaworthy.tasks" (first .) | fromJsonArray }}
{{- range .triggers }}
{{- if .kind }}{{ $kinds = append $kinds (lower .kind) }}{{ else }}{{ $events = append $events .event }}{{ end }}
{{- end }}
{{- end }}
{{- $rules := list }}
{{- range last . }}
{{- $isUsed := not (empty $serve.testkubeNamespaces) }}
{{- range append .kinds .resource }}{{ $isUsed = or $isUsed (has . $kinds) }}{{ end }}
{{- range .events }}{{ $isUsed = or $isUsed (has . $events) }}{{ end }}
{{- if $isUsed }}{{ $rules = append $rules (dict "apiGroups" (list .group) "resources" (list .resource) "verbs" (list "watch")) }}{{ end }}
{{- end }}
{{- toJson $rules }}
{{- end }}

{{- /* The rules that the workflows use, as JSON. The argument is (list ROOT RULES). Workflows that the chart cannot see get all. */}}
{{- define "seaworthy.workflowRules" }}
{{- $values := (first .).Values }}
{{- $text := list $values.files $values.serve.tasks $values.serve.notifications | toJson | lower }}
{{- $isElsewhere := or $values.serve.testkubeNamespaces $values.extraVolumes }}
{{- range $values.serve.tasks }}
{{- range .run }}
{{- $isElsewhere = or $isElsewhere (and (regexMatch "^(/|[.][.]/)" (toString .)) (not (hasPrefix "/etc/seaworthy/" (toString .)))) }}
{{- end }}
{{- end }}
{{- $rules := list }}
{{- range last . }}
{{- if or $isElsewhere (regexMatch (.ifMentioned | default "") $text) }}{{ $rules = append $rules (omit . "ifMentioned") }}{{ end }}
{{- end }}
{{- toJson $rules }}
{{- end }}

{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "seaworthy.account" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "seaworthy.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end }}

{{- if .Values.rbac.create }}
{{- $name := include "seaworthy.globalName" . }}
{{- $serves := eq .Values.mode "serve" }}
{{- $more := .Files.Get "files/rules.yaml" | replace "NAME" (quote $name) | fromYaml }}
{{- $rules := list }}
{{- /* The rules with a wildcard are those for the API groups of operators. */}}
{{- range (.Files.Get "files/check-role.yaml" | fromYaml).rules }}
{{- if or $.Values.rbac.operators (not (has "*" .resources)) }}{{ $rules = append $rules . }}{{ end }}
{{- end }}
{{- with .Values.rbac.apiGroups }}
{{- $rules = append $rules (dict "apiGroups" . "resources" (list "*") "verbs" (list "list")) }}
{{- end }}
{{- $rules = concat $rules (ternary $more.secrets list .Values.check.readSecrets) }}
{{- if and .Values.check.probe (not .Values.check.probeNamespaces) }}{{ $rules = concat $rules $more.probe }}{{ end }}
{{- if $serves }}
{{- $tasks := include "seaworthy.stageTasks" . | fromJson }}
{{- if or $tasks.drift $tasks.trial }}{{ $rules = concat $rules $more.builtIn }}{{ end }}
{{- if $tasks.trial }}{{ $rules = concat $rules $more.trial }}{{ end }}
{{- if $tasks.active }}{{ $rules = concat $rules $more.active }}{{ end }}
{{- $rules = concat $rules (include "seaworthy.watchRules" (list . $more.triggers) | fromJsonArray) }}
{{- end }}
{{- include "seaworthy.role" (list . $name "" (concat $rules .Values.rbac.extraRules)) }}
{{- if .Values.check.reports }}
{{- /* This role owns the Reports, so they are garbage-collected with it. */}}
{{- include "seaworthy.role" (list . (print $name ":reports") "" $more.reports) }}
{{- end }}
{{- range .Values.check.probeNamespaces }}
{{- include "seaworthy.role" (list $ (print $name ":probe-pods") . $more.probe) }}
{{- end }}
{{- range include "seaworthy.probeFromNamespaces" . | fromJsonArray }}
{{- include "seaworthy.role" (list $ (print $name ":probe") . $more.probeFrom) }}
{{- end }}
{{- $workflows := include "seaworthy.workflowRules" (list . $more.workflows) | fromJsonArray }}
{{- range include "seaworthy.jobNamespaces" . | fromJsonArray }}
{{- $theirs := ternary $more.testkube list (has . $.Values.serve.testkubeNamespaces) }}
{{- include "seaworthy.role" (list $ $name . (concat $workflows $theirs)) }}
{{- end }}
{{- end }}
