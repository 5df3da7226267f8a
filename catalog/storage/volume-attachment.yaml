apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: volume-attachment
  labels:
    marketplace.testkube.io/category: storage
    marketplace.testkube.io/component: persistent-volumes
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: storage
    seaworthy.dev/stage: provisioning
  annotations:
    marketplace.testkube.io/display-name: Volumes
    marketplace.testkube.io/description: Every PVC is bound and in use, and every volume is attached to the node of its pod
spec:
  config:
    namespace: {type: string, default: "", description: "The namespace to check; empty for all namespaces"}
  pod: {serviceAccountName: volume-attachment}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at the cluster
    run: {command: [seaworthy, check, --only, "volume-attachment", "--namespace={{ config.namespace }}"]}
