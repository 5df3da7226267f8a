fixtures:
- name: healthy
- name: broken, a webhook with failurePolicy Fail is down
  objects:
  - apiVersion: v1
    kind: Service
    metadata: {name: judge, namespace: default}
    spec: {selector: {app: judge}, ports: [{port: 443}]}
  - apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingWebhookConfiguration
    metadata: {name: judge}
    webhooks:
    - name: judge.example.com
      failurePolicy: Fail
      sideEffects: None
      admissionReviewVersions: [v1]
      clientConfig: {service: {name: judge, namespace: default}}
      rules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [deployments]}]
  finds: WEBHOOK_
- name: lookalike, a webhook with failurePolicy Ignore is down
  objects:
  - apiVersion: v1
    kind: Service
    metadata: {name: judge, namespace: default}
    spec: {selector: {app: judge}, ports: [{port: 443}]}
  - apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingWebhookConfiguration
    metadata: {name: judge}
    webhooks:
    - name: judge.example.com
      failurePolicy: Ignore
      sideEffects: None
      admissionReviewVersions: [v1]
      clientConfig: {service: {name: judge, namespace: default}}
      rules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [deployments]}]
