apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: pod-health
  labels:
    marketplace.testkube.io/category: kubernetes
    marketplace.testkube.io/component: pod
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: compute
    seaworthy.dev/stage: provisioning
  annotations:
    marketplace.testkube.io/display-name: Pods
    marketplace.testkube.io/description: Every pod is Running and Ready or has completed, and none is in CrashLoopBackOff
spec:
  config:
    namespace: {type: string, default: "", description: "The namespace to check; empty for all namespaces"}
    readSecrets: {type: boolean, default: false, description: "Whether the role must allow listing Secrets. Otherwise, the Secrets that pods need are checked only if it does"}
  pod: {serviceAccountName: pod-health}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at the cluster
    run: {command: [seaworthy, check, --only, "pod-health", "--namespace={{ config.namespace }}", "--require-secrets={{ config.readSecrets }}"]}
