{{- if include "seaworthy.hasPolicies" . }}
{{- if semverCompare "<1.30.0-0" .Capabilities.KubeVersion.Version }}
{{- fail "the admission policies need Kubernetes 1.30 or later; to grant the permissions without these limits, set admissionPolicy.enabled=false" }}
{{- end }}

{{- $settings := .Values.admissionPolicy | default dict }}
{{- $active := .Values.serve.active | default dict }}
{{- $isActive := not (empty $active.enabled) }}
{{- $user := printf "system:serviceaccount:%s:%s" .Release.Namespace (include "seaworthy.account" . | trimAll "\"") }}

{{- /* JSON is valid CEL. */}}
{{- $constants := dict
  "active" $isActive
  "claims" (and $isActive (or (empty $active.checks) (has "claims" $active.checks)))
  "image" (include "seaworthy.image" .)
  "jobNamespaces" (include "seaworthy.jobNamespaces" . | fromJsonArray)
  "probe" (not (empty .Values.check.probe))
  "probeNamespaces" (.Values.check.probeNamespaces | default list)
  "sidecarImages" ($settings.sidecarImages | default list)
  "testNamespace" "^seaworthy-canary-[0-9a-f]{8}$"
  "tokenAudiences" ($settings.tokenAudiences | default list)
}}

{{- $policies := .Files.Get "files/policies.yaml" | fromYaml }}
{{- if not $isActive }}{{ $_ := unset $policies "test-objects" }}{{ end }}

{{- range $suffix, $policy := $policies }}
{{- $name := print (include "seaworthy.globalName" $) "." $suffix }}
{{- $metadata := dict "name" $name "labels" (include "seaworthy.labels" $ | fromYaml) }}
{{- $variables := list }}
{{- range $key, $value := $constants }}
{{- if contains (print "variables." $key) (toJson $policy) }}
{{- $variables = append $variables (dict "name" $key "expression" (toJson $value)) }}
{{- end }}
{{- end }}
{{- range $policy.validations }}{{ $_ := set . "reason" "Forbidden" }}{{ end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: {{ toJson $policy.rules }}
  matchConditions:
  - name: is-seaworthy
    expression: {{ print "request.userInfo.username == " (toJson $user) | quote }}
  {{- with concat $variables ($policy.variables | default list) }}
  variables: {{- toYaml . | nindent 2 }}
  {{- end }}
  validations: {{- toYaml $policy.validations | nindent 2 }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {{- toYaml $metadata | nindent 2 }}
spec: {policyName: {{ quote $name }}, validationActions: [Deny]}
{{- end }}
{{- end }}
