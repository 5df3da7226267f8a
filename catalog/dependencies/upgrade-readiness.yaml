apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: upgrade-readiness
  labels:
    marketplace.testkube.io/category: kubernetes
    marketplace.testkube.io/component: upgrade
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: post-upgrade
  annotations:
    marketplace.testkube.io/display-name: Upgrade readiness
    marketplace.testkube.io/description: The next Kubernetes version serves the APIs in use and can read the stored objects
spec:
  config:
    readSecrets: {type: boolean, default: false, description: "Whether the role must allow listing Secrets. Otherwise, Helm releases are checked only if it does"}
  pod: {serviceAccountName: upgrade-readiness}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: looks at what would be lost
    run: {command: [seaworthy, check, --only, upgrade-readiness, "--require-secrets={{ config.readSecrets }}"]}
