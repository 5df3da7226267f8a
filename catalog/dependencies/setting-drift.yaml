apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: setting-drift
  labels:
    marketplace.testkube.io/category: kubernetes
    marketplace.testkube.io/component: drift
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: drift
  annotations:
    marketplace.testkube.io/display-name: Configuration drift
    marketplace.testkube.io/description: Configuration matches what was last applied, and no label that selects pods has been removed
spec:
  config:
    namespace: {type: string, default: "", description: "The namespace to check; empty for all namespaces"}
  pod: {serviceAccountName: setting-drift}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at the cluster
    run: {command: [seaworthy, check, --only, "CONFIG_EDITED,LABEL_GONE", --without-secrets, "--namespace={{ config.namespace }}", --strict]}
