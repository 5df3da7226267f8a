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
{{- $rules = concat $rules (ternary $more.secrets list .Values.check.readSecrets) (ternary $more.triggers list $serves) }}
{{- include "seaworthy.role" (list . $name "" (concat $rules .Values.rbac.extraRules)) }}
{{- if .Values.check.reports }}
{{- /* This role owns the Reports, so they are garbage-collected with it. */}}
{{- include "seaworthy.role" (list . (print $name ":reports") "" $more.reports) }}
{{- end }}
{{- if $serves }}
{{- range concat .Values.serve.workflowNamespaces .Values.serve.testkubeNamespaces (include "seaworthy.taskNamespaces" . | fromJsonArray) | uniq }}
{{- $theirs := ternary $more.testkube list (has . $.Values.serve.testkubeNamespaces) }}
{{- include "seaworthy.role" (list $ $name . (concat $more.workflows $theirs)) }}
{{- end }}
{{- end }}
{{- end }}
