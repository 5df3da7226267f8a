apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: capacity
  labels:
    marketplace.testkube.io/category: kubernetes
    marketplace.testkube.io/component: capacity
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: compute
    seaworthy.dev/stage: provisioning
  annotations:
    marketplace.testkube.io/display-name: Capacity
    marketplace.testkube.io/description: The cluster has enough spare capacity to lose a node, and no quota or limit is nearly reached
spec:
  config:
    namespace: {type: string, default: "", description: "The namespace to check; empty for all namespaces"}
  pod: {serviceAccountName: capacity}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at the cluster
    run: {command: [seaworthy, check, --only, "capacity-health", "--namespace={{ config.namespace }}", --strict]}
