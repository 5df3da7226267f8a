apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: gateway-health
  labels:
    marketplace.testkube.io/category: networking
    marketplace.testkube.io/component: gateway
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: networking
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: Gateways
    marketplace.testkube.io/description: Every Gateway is programmed, and every route points to an existing Service port
spec:
  config:
    namespace: {type: string, default: "", description: "The namespace to check; empty for all namespaces"}
  pod: {serviceAccountName: gateway-health}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at the cluster
    run: {command: [seaworthy, check, --only, "gateway-health", "--namespace={{ config.namespace }}"]}
