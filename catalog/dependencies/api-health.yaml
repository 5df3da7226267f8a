apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: api-health
  labels:
    marketplace.testkube.io/category: kubernetes
    marketplace.testkube.io/component: api
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: API extensions
    marketplace.testkube.io/description: Every aggregated API and admission webhook is available, and no object is stuck in Terminating
spec:
  pod: {serviceAccountName: api-health}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at the extensions
    run: {command: [seaworthy, check, --only, api-health]}
