apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: workload-health
  labels:
    marketplace.testkube.io/category: kubernetes
    marketplace.testkube.io/component: workload
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: compute
    seaworthy.dev/stage: provisioning
  annotations:
    marketplace.testkube.io/display-name: Workloads
    marketplace.testkube.io/description: Every workload has its desired replicas, its HPA works, and no PDB blocks a node drain
spec:
  config:
    namespace: {type: string, default: "", description: "The namespace to check; empty for all namespaces"}
  pod: {serviceAccountName: workload-health}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at the cluster
    run: {command: [seaworthy, check, --only, "workload-health", "--namespace={{ config.namespace }}", --strict]}
