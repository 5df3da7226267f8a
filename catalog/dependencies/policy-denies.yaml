apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: policy-denies
  labels:
    marketplace.testkube.io/category: security
    marketplace.testkube.io/component: policy
    marketplace.testkube.io/validation-type: security
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: drift
  annotations:
    marketplace.testkube.io/display-name: Admission policy
    marketplace.testkube.io/description: An admission policy rejects a pod with a hostPath volume and admits a compliant pod
spec:
  config:
    namespace: {type: string, default: "default", description: "The namespace that the policy protects"}
    says: {type: string, default: "PodSecurity", description: "Text that the rejection message must contain, such as the name of the policy"}
  content:
    files:
    - path: /data/ask.yaml
      content: |
        apiVersion: seaworthy.dev/v1alpha1
        kind: Steps
        steps:
        - name: a compliant pod is admitted
          admits:
            apiVersion: v1
            kind: Pod
            metadata: {name: seaworthy-asks, namespace: "{{ config.namespace }}"}
            spec:
              securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
              containers:
              - name: asks
                image: registry.k8s.io/pause:3.10
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        - name: a pod with a hostPath volume is rejected
          refuses:
            says: "{{ config.says }}"
            object:
              apiVersion: v1
              kind: Pod
              metadata: {name: seaworthy-asks, namespace: "{{ config.namespace }}"}
              spec:
                containers: [{name: asks, image: "registry.k8s.io/pause:3.10", volumeMounts: [{name: node, mountPath: /node}]}]
                volumes: [{name: node, hostPath: {path: /}}]
  pod: {serviceAccountName: policy-denies}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: asks with a bad and a good pod
    run: {command: [seaworthy, steps, /data/ask.yaml]}
