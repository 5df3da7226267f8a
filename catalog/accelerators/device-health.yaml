apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: device-health
  labels:
    marketplace.testkube.io/category: gpu
    marketplace.testkube.io/component: device
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: accelerators
    seaworthy.dev/stage: provisioning
  annotations:
    marketplace.testkube.io/display-name: Accelerators
    marketplace.testkube.io/description: Every GPU or other device on a node is healthy and allocatable
spec:
  pod: {serviceAccountName: device-health}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at the devices
    run: {command: [seaworthy, check, --only, device-health]}
