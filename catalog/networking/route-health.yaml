apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: route-health
  labels:
    marketplace.testkube.io/category: networking
    marketplace.testkube.io/component: route
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: networking
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: Ingress backends
    marketplace.testkube.io/description: Every Ingress path has a backend with ready endpoints, and its TLS certificate is valid if the role can read Secrets
spec:
  config:
    namespace: {type: string, default: "", description: "The namespace to check; empty for all namespaces"}
    readSecrets: {type: boolean, default: false, description: "Whether the role must allow listing Secrets. Otherwise, TLS certificates are checked only if it does"}
  pod: {serviceAccountName: route-health}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at the cluster
    run: {command: [seaworthy, check, --only, "route-health", "--namespace={{ config.namespace }}", "--require-secrets={{ config.readSecrets }}"]}
