apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: secret-rotation
  labels:
    marketplace.testkube.io/category: security
    marketplace.testkube.io/component: secret
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: Secret rotation
    marketplace.testkube.io/description: External Secrets syncs a new value from a SecretStore into the cluster, and then a changed value
spec:
  config:
    namespace: {type: string, default: "default", description: "The namespace for the temporary test objects"}
    store: {type: string, description: "The SecretStore to test; PushSecrets must be allowed to write to it"}
    kind: {type: string, default: "SecretStore", enum: [SecretStore, ClusterSecretStore], description: "The kind of the store"}
    property: {type: string, default: "word", description: "The property of the remote secret; empty for a provider whose secrets have no properties"}
    limit: {type: string, default: "1m", description: "The timeout of each sync"}
    name: {type: string, default: "", description: "The name for the objects that the run creates, which must not exist yet; empty for the execution ID"}
  content:
    files:
    - path: /data/rotate.yaml
      content: |
        apiVersion: seaworthy.dev/v1alpha1
        kind: Steps
        steps:
        - name: the Secret that the ExternalSecret will own does not exist yet
          waitFor: {kind: Secret, namespace: "{{ config.namespace }}", name: "{{ config.name || execution.id }}-copy", gone: true, timeout: 5s}
        - name: write a value to the store
          create:
          - apiVersion: v1
            kind: Secret
            metadata: {name: "{{ config.name || execution.id }}", namespace: "{{ config.namespace }}"}
            data: {word: Zmlyc3Q=}
          - apiVersion: external-secrets.io/v1alpha1
            kind: PushSecret
            metadata: {name: "{{ config.name || execution.id }}", namespace: "{{ config.namespace }}"}
            spec:
              refreshInterval: 5s
              deletionPolicy: Delete
              secretStoreRefs: [{name: "{{ config.store }}", kind: "{{ config.kind }}"}]
              selector: {secret: {name: "{{ config.name || execution.id }}"}}
              data: [{match: {secretKey: word, remoteRef: {remoteKey: "seaworthy-{{ execution.id }}", property: "{{ config.property }}"}}}]
        - name: the store accepts the value
          waitFor: {apiVersion: external-secrets.io/v1alpha1, kind: PushSecret, namespace: "{{ config.namespace }}", name: "{{ config.name || execution.id }}", condition: Ready, timeout: "{{ config.limit }}", show: ['.status.conditions[*].message']}
        - name: read the value from the store
          create:
          - apiVersion: external-secrets.io/v1
            kind: ExternalSecret
            metadata: {name: "{{ config.name || execution.id }}-copy", namespace: "{{ config.namespace }}"}
            spec:
              refreshInterval: 5s
              secretStoreRef: {name: "{{ config.store }}", kind: "{{ config.kind }}"}
              target: {name: "{{ config.name || execution.id }}-copy"}
              data: [{secretKey: word, remoteRef: {key: "seaworthy-{{ execution.id }}", property: "{{ config.property }}"}}]
        - name: the ExternalSecret is Ready
          waitFor: {apiVersion: external-secrets.io/v1, kind: ExternalSecret, namespace: "{{ config.namespace }}", name: "{{ config.name || execution.id }}-copy", condition: Ready, timeout: "{{ config.limit }}", show: ['.status.conditions[*].message']}
        - name: the value is synced into the cluster
          waitFor: {kind: Secret, namespace: "{{ config.namespace }}", name: "{{ config.name || execution.id }}-copy", field: data.word, equals: Zmlyc3Q=, timeout: "{{ config.limit }}"}
        - name: change the value
          patch: {kind: Secret, namespace: "{{ config.namespace }}", name: "{{ config.name || execution.id }}", merge: {data: {word: c2Vjb25k}}}
        - name: the changed value is synced
          waitFor: {kind: Secret, namespace: "{{ config.namespace }}", name: "{{ config.name || execution.id }}-copy", field: data.word, equals: c2Vjb25k, timeout: "{{ config.limit }}"}
    - path: /data/clear.yaml
      content: |
        apiVersion: seaworthy.dev/v1alpha1
        kind: Steps
        steps:
        - delete: {apiVersion: external-secrets.io/v1, kind: ExternalSecret, namespace: "{{ config.namespace }}", name: "{{ config.name || execution.id }}-copy"}
        - delete: {apiVersion: external-secrets.io/v1alpha1, kind: PushSecret, namespace: "{{ config.namespace }}", name: "{{ config.name || execution.id }}"}
        - delete: {kind: Secret, namespace: "{{ config.namespace }}", name: "{{ config.name || execution.id }}"}
  pod: {serviceAccountName: secret-rotation}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: rotates a test Secret
    run: {command: [seaworthy, steps, /data/rotate.yaml, --created=/data/created.json]}
  - name: deletes the test objects
    condition: always
    run: {command: [seaworthy, steps, /data/clear.yaml, --created=/data/created.json]}
