apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: rollout
  labels:
    marketplace.testkube.io/category: kubernetes
    marketplace.testkube.io/component: rollout
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: compute
    seaworthy.dev/stage: post-upgrade
  annotations:
    marketplace.testkube.io/display-name: Rollouts
    marketplace.testkube.io/description: A test Deployment becomes available, completes a rollout and scales
spec:
  config:
    image: {type: string, default: "seaworthy:0.2.0", description: "The Seaworthy image for the test pods; the nodes must be able to pull it"}
    limit: {type: string, default: 2m, description: "The timeout of each step, such as starting a pod"}
  pod: {serviceAccountName: rollout}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: rolls out a Deployment of its own
    run: {command: [seaworthy, check, --only, node-health, "--active=rollout", "--image={{ config.image }}", "--step-timeout={{ config.limit }}"]}
