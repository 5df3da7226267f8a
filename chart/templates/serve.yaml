{{- if eq .Values.mode "serve" }}
{{- $args := list "serve" "/etc/seaworthy/tasks.yaml" (print "--listen=" (ternary "[::]" "0.0.0.0" .Values.serve.ipv6) ":8080") }}
{{- $args = append $args (print "--files-mib=" (int .Values.serve.filesMiB)) }}
{{- $args = concat $args (include "seaworthy.rules" . | fromJsonArray) }}
{{- with .Values.serve.pathPrefix }}{{ $args = append $args (print "--path-prefix=" .) }}{{ end }}
{{- with .Values.serve.proxy }}
{{- if or (ne (empty .userHeader) (empty .trusted)) (and .admins (not .userHeader)) }}{{ fail "signing in through a proxy requires both serve.proxy.userHeader and serve.proxy.trusted" }}{{ end }}
{{- with .userHeader }}{{ $args = append $args (print "--proxy-user-header=" .) }}{{ end }}
{{- range .trusted }}{{ $args = append $args (print "--trusted-proxy=" .) }}{{ end }}
{{- range .admins }}{{ $args = append $args (print "--proxy-admin=" .) }}{{ end }}
{{- end }}
{{- $env := include "seaworthy.imageEnv" . | fromJsonArray }}
{{- range $name, $value := dict "RUNNER" "cluster" "NAMESPACE" (include "seaworthy.workflowNamespace" .) }}
{{- $env = append $env (dict "name" (print "SEAWORTHY_" $name) "value" $value) }}
{{- end }}
{{- $service := .Values.service | default dict }}
{{- range $option, $secret := dict "token" .Values.serve.tokenSecret "admin-token" .Values.serve.adminTokenSecret }}
{{- if $secret }}
{{- $variable := print "SEAWORTHY_" ($option | upper | replace "-" "_") }}
{{- $args = append $args (print "--" $option "=env:" $variable) }}
{{- $env = append $env (dict "name" $variable "valueFrom" (dict "secretKeyRef" (dict "name" $secret "key" "token"))) }}
{{- end }}
{{- end }}
{{- with .Values.serve.testkubeNamespaces }}
{{- $args = concat $args (list (print "--testkube=" (join "," .)) (print "--image=" (include "seaworthy.image" $))) }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
{{ include "seaworthy.metadata" . }}
spec:
  # Only one process can use the database.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "seaworthy.selector" . | nindent 6 }}
      app.kubernetes.io/component: serve
  template: {{- include "seaworthy.pod" (dict "root" . "component" "serve" "args" $args "env" $env) | nindent 4 }}
---
apiVersion: v1
kind: Service
{{ include "seaworthy.metadataWith" (list . $service.labels) }}
  {{- with $service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ $service.type | default "ClusterIP" }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "seaworthy.selector" . | nindent 4 }}
    app.kubernetes.io/component: serve
  ports: [{name: http, port: {{ $service.port | default 8080 | int }}, targetPort: http, protocol: TCP{{ with $service.nodePort }}, nodePort: {{ int . }}{{ end }}}]
{{- with .Values.serve.persistence }}
{{- if and .enabled (not .existingClaim) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "seaworthy.metadata" $ }}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: {{ .size | quote }}}}
  {{- with .storageClass }}
  storageClassName: {{ . | quote }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
