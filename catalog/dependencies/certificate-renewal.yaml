apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: certificate-renewal
  labels:
    marketplace.testkube.io/category: security
    marketplace.testkube.io/component: certificate
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: Certificate renewal
    marketplace.testkube.io/description: cert-manager renews a Certificate on request and updates its Secret
spec:
  config:
    namespace: {type: string, default: "default", description: "The namespace of the Certificate"}
    certificate: {type: string, description: "The name of the Certificate"}
    secret: {type: string, description: "The Secret that stores the certificate"}
    limit: {type: string, default: "2m", description: "The timeout of the renewal"}
  content:
    files:
    - path: /data/renew.yaml
      content: |
        apiVersion: seaworthy.dev/v1alpha1
        kind: Steps
        steps:
        - name: the Certificate uses the Secret
          waitFor: {apiVersion: cert-manager.io/v1, kind: Certificate, namespace: "{{ config.namespace }}", name: "{{ config.certificate }}", field: spec.secretName, equals: "{{ config.secret }}", timeout: 1ms, show: [.spec.secretName]}
        - name: request a renewal, like cmctl renew
          setCondition:
            apiVersion: cert-manager.io/v1
            kind: Certificate
            namespace: "{{ config.namespace }}"
            name: "{{ config.certificate }}"
            condition: {type: Issuing, status: "True", reason: ManuallyTriggered, message: Renewal requested by Seaworthy, lastTransitionTime: "{{ execution.scheduledAt }}"}
        - name: cert-manager issues a new revision
          waitFor:
            apiVersion: cert-manager.io/v1
            kind: Certificate
            namespace: "{{ config.namespace }}"
            name: "{{ config.certificate }}"
            field: status.revision
            changes: true
            timeout: "{{ config.limit }}"
            # After a failure, cert-manager waits for at least an hour before it tries again.
            failsOn:
              '.status.conditions[?(@.type=="Issuing")].status': ["False"]
            show: ['.status.conditions[*].message', .spec.issuerRef.name]
        - name: the Secret contains a new certificate
          waitFor: {kind: Secret, namespace: "{{ config.namespace }}", name: "{{ config.secret }}", field: 'data.tls\.crt', changes: true, timeout: "{{ config.limit }}"}
        - name: the Certificate is ready
          waitFor: {apiVersion: cert-manager.io/v1, kind: Certificate, namespace: "{{ config.namespace }}", name: "{{ config.certificate }}", condition: Ready, timeout: "{{ config.limit }}", show: ['.status.conditions[*].message']}
  pod: {serviceAccountName: certificate-renewal}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: renews the Certificate
    run: {command: [seaworthy, steps, /data/renew.yaml]}
