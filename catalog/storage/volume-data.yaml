apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: volume-data
  labels:
    marketplace.testkube.io/category: storage
    marketplace.testkube.io/component: volume
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: storage
    seaworthy.dev/stage: provisioning
  annotations:
    marketplace.testkube.io/display-name: Volume provisioning
    marketplace.testkube.io/description: Each StorageClass provisions a volume, and a second pod reads the data that the first pod wrote
spec:
  config:
    image: {type: string, default: "seaworthy:0.2.0", description: "The Seaworthy image for the test pods; the nodes must be able to pull it"}
    limit: {type: string, default: "2m", description: "The timeout of each step, such as starting a pod"}
  pod: {serviceAccountName: volume-data}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: writes and reads
    run: {command: [seaworthy, check, --only, node-health, "--active=volumes", "--image={{ config.image }}", "--step-timeout={{ config.limit }}"]}
