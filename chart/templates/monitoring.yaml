{{- $serves := eq .Values.mode "serve" }}
{{- $job := include "seaworthy.globalName" . }}
{{- if and (not $serves) (or .Values.serviceMonitor.enabled (and .Values.prometheusRule.enabled (not .Values.cronjob.pushgateway))) }}
{{- fail "a CronJob cannot be scraped: set mode=serve, or set cronjob.pushgateway and disable serviceMonitor" }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "seaworthy.metadataWith" (list . .Values.serviceMonitor.labels) }}
spec:
  selector:
    matchLabels: {{- include "seaworthy.selector" . | nindent 6 }}
  endpoints:
  - port: http
    interval: {{ .Values.serviceMonitor.interval | quote }}
    # Keeps the `namespace` label, which is the finding's namespace.
    honorLabels: true
    relabelings:
    - {action: replace, targetLabel: job, replacement: {{ $job | quote }}}
    {{- with .Values.clusterName }}
    - {action: replace, targetLabel: cluster, replacement: {{ replace "$" "$$" . | quote }}}
    {{- end }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
{{- $interval := int .Values.cronjob.intervalMinutes }}
{{- $text := .Files.Get "files/alerts.yaml" | replace "INTERVAL" (toString $interval) | replace "TWO_RUNS" (print (add $interval 10) "m") }}
{{- $alerts := replace "JOB" (print "job=" (quote $job)) $text | fromYaml }}
{{- $rules := concat (get $alerts .Values.mode) $alerts.both }}{{ $replaced := list }}
{{- if .Values.prometheusRule.incidents }}
{{- if not $serves }}{{ fail "prometheusRule.incidents requires mode=serve" }}{{ end }}
{{- $rules = concat $alerts.incidents $rules }}{{ $replaced = $alerts.replacedByIncidents }}
{{- end }}
{{- $shared := dict "command" (print "kubectl logs -n " .Release.Namespace " -l app.kubernetes.io/instance=" .Release.Name " --tail=100") }}
{{- with .Values.prometheusRule.runbookUrl | default .Values.serve.url }}{{ $_ := set $shared "runbook_url" . }}{{ end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "seaworthy.metadataWith" (list . .Values.prometheusRule.labels) }}
spec:
  groups:
  - name: seaworthy
    rules:
    {{- range $rules }}
    {{- if not (has .alert $replaced) }}
    {{- set . "annotations" (merge .annotations $shared) | list | toYaml | nindent 4 }}
    {{- end }}
    {{- end }}
{{- end }}
{{- if .Values.grafanaDashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "seaworthy.name" . }}-dashboard
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- mergeOverwrite (include "seaworthy.labels" . | fromYaml) (.Values.grafanaDashboard.labels | default dict) | toYaml | nindent 4 }}
  annotations: {grafana_folder: {{ .Values.grafanaDashboard.folder | quote }}}
data:
  seaworthy.json: |- {{- .Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
