apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: node-health
  labels:
    marketplace.testkube.io/category: kubernetes
    marketplace.testkube.io/component: node
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: compute
    seaworthy.dev/stage: provisioning
  annotations:
    marketplace.testkube.io/display-name: Nodes
    marketplace.testkube.io/description: Every node is Ready, has no resource pressure, and runs a kubelet version that the API server supports
spec:
  pod: {serviceAccountName: node-health}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at the nodes
    run: {command: [seaworthy, check, --only, node-health]}
