objects:
- &web
  apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web, namespace: default}
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: web, image: "registry.example/web:1", ports: [{containerPort: 8080}], resources: {requests: {cpu: 50m, memory: 64Mi}}}]}
fixtures:
- name: healthy
- name: broken, pod creation is denied
  objects:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: accountless, namespace: default}
    spec:
      selector: {matchLabels: {app: accountless}}
      template:
        metadata: {labels: {app: accountless}}
        spec: {serviceAccountName: gone, containers: [{name: web, image: "registry.example/web:1"}]}
  finds: WORKLOAD_
- name: broken, a PDB blocks drains
  objects:
  - apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: {name: web, namespace: default}
    spec: {maxUnavailable: 0, selector: {matchLabels: {app: web}}}
  finds: BUDGET_BLOCKS_DRAIN
- name: lookalike, a workload is scaled to zero on purpose
  objects:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: asleep, namespace: default}
    spec:
      replicas: 0
      selector: {matchLabels: {app: asleep}}
      template:
        metadata: {labels: {app: asleep}}
        spec: {containers: [{name: web, image: "registry.example/web:1"}]}
