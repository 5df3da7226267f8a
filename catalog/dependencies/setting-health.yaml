apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: setting-health
  labels:
    marketplace.testkube.io/category: kubernetes
    marketplace.testkube.io/component: setting
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: References
    marketplace.testkube.io/description: The ConfigMaps, Secrets, ServiceAccounts and roles that workloads and bindings refer to exist
spec:
  config:
    namespace: {type: string, default: "", description: "The namespace to check; empty for all namespaces"}
    readSecrets: {type: boolean, default: false, description: "Whether the role must allow listing Secrets. Otherwise, the Secrets that workloads need are checked only if it does"}
  pod: {serviceAccountName: setting-health}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at the cluster
    run: {command: [seaworthy, check, --only, "setting-health", "--namespace={{ config.namespace }}", --strict, "--require-secrets={{ config.readSecrets }}"]}
