apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: ingress-health
  labels:
    marketplace.testkube.io/category: networking
    marketplace.testkube.io/component: ingress
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: networking
    seaworthy.dev/stage: post-upgrade
  annotations:
    marketplace.testkube.io/display-name: Ingress responses
    marketplace.testkube.io/description: Every route of an Ingress or HTTPRoute responds without 502, 503 or 504, and none stops working during a change
spec:
  config:
    address: {type: string, default: "", description: "The address of the ingress controller; empty for the address in the status of each Ingress or Gateway"}
    wait: {type: string, default: 0s, description: "The time to wait between the two probes, during which you make the change"}
  pod: {serviceAccountName: ingress-health}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: asks every route before
    run: {command: [seaworthy, probe, --ingresses, --insecure, --remember, /data/routes.txt, "--connect-to={{ config.address }}"]}
  - name: lets the change happen
    delay: "{{ config.wait }}"
  - name: asks every route after
    run: {command: [seaworthy, probe, --ingresses, --insecure, --remember, /data/routes.txt, "--connect-to={{ config.address }}"]}
