apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: service-health
  labels:
    marketplace.testkube.io/category: networking
    marketplace.testkube.io/component: service
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: networking
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: Services
    marketplace.testkube.io/description: Every Service leads to Ready pods, and no NetworkPolicy blocks DNS
spec:
  config:
    namespace: {type: string, default: "", description: "The namespace to check; empty for all namespaces"}
  pod: {serviceAccountName: service-health}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at the cluster
    run: {command: [seaworthy, check, --only, "service-health", "--namespace={{ config.namespace }}", --strict]}
