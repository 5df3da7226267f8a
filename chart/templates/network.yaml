{{- $serves := eq .Values.mode "serve" }}
{{- with .Values.ingress }}{{ if .enabled }}
{{- if not $serves }}{{ fail "ingress.enabled requires mode=serve" }}{{ end }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
{{ include "seaworthy.metadataWith" (list $ .labels) }}
  {{- with .annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .tls }}
  tls: {{ toJson . }}
  {{- end }}
  rules:
  {{- range .hosts | default (list dict) }}
  - http:
      paths:
      {{- range .paths | default (list dict) }}
      - path: {{ .path | default $.Values.serve.pathPrefix | default "/" | quote }}
        pathType: {{ .pathType | default "Prefix" }}
        backend: {service: {name: {{ include "seaworthy.name" $ | quote }}, port: {name: http}}}
      {{- end }}
    {{- with .host }}
    host: {{ quote . }}
    {{- end }}
  {{- end }}
{{- end }}{{ end }}
{{- with .Values.networkPolicy }}{{ if .enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "seaworthy.metadata" $ }}
spec:
  podSelector:
    matchLabels: {{- include "seaworthy.selector" $ | nindent 6 }}
  policyTypes: [Ingress{{ if .egress }}, Egress{{ end }}]
  {{- if $serves }}
  ingress:
  - ports: [{port: http, protocol: TCP}]
    from: {{ .from | default (list (dict "podSelector" dict)) | toJson }}
  {{- end }}
  {{- with .egress }}
  egress: {{ toJson . }}
  {{- end }}
{{- end }}{{ end }}
