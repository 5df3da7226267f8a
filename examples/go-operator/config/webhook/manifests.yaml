apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: databases}
webhooks:
- name: defaults.data.example
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  clientConfig: {service: {namespace: databases-system, name: webhooks, path: /mutate-data-example-v1-database}}
  rules: [{apiGroups: [data.example], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [databases]}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: databases}
webhooks:
- name: rules.data.example
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  clientConfig: {service: {namespace: databases-system, name: webhooks, path: /validate-data-example-v1-database}}
  rules: [{apiGroups: [data.example], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [databases]}]
