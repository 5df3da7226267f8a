{{- if eq .Values.mode "cronjob" }}
{{- $args := append (include "seaworthy.check" . | fromJsonArray) "--exit-zero" }}
{{- $args = concat $args (include "seaworthy.rules" . | fromJsonArray) }}
{{- if .Values.cronjob.pushgateway }}{{ $args = append $args (include "seaworthy.push" .) }}{{ end }}
{{- $env := list }}{{ if .Values.check.probe }}{{ $env = include "seaworthy.imageEnv" . | fromJsonArray }}{{ end }}
{{- $minute := mod (print .Values.clusterName "/" .Release.Namespace "/" .Release.Name | adler32sum | atoi) 60 }}
apiVersion: batch/v1
kind: CronJob
{{ include "seaworthy.metadata" . }}
spec:
  schedule: {{ .Values.cronjob.schedule | default (print $minute " * * * *") | quote }}
  timeZone: {{ .Values.cronjob.timeZone | quote }}
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: {{ int .Values.cronjob.startingDeadlineSeconds }}
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: {{ int .Values.cronjob.activeDeadlineSeconds }}
      ttlSecondsAfterFinished: 86400
      template: {{- include "seaworthy.pod" (dict "root" . "component" "check" "args" $args "env" $env) | nindent 8 }}
{{- end }}
{{- if .Values.cronjob.pushgateway }}
---
# Deletes the metrics, which a Pushgateway would keep forever. Helm does not fail if the Pushgateway is already gone.
apiVersion: batch/v1
kind: Job
{{ include "seaworthy.metadata" . }}
  annotations:
    helm.sh/hook: {{ ternary "post-delete" "post-upgrade" (eq .Values.mode "cronjob") }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
spec:
  backoffLimit: 1
  activeDeadlineSeconds: 120
  template: {{- include "seaworthy.pod" (dict "root" . "component" "withdraw" "args" (list "check" "--withdraw" "--exit-zero" (include "seaworthy.push" .))) | nindent 4 }}
{{- end }}
