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
- name: broken, a workload refers to a missing ConfigMap
  objects:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: set, namespace: default}
    spec:
      selector: {matchLabels: {app: set}}
      template:
        metadata: {labels: {app: set}}
        spec: {containers: [{name: web, image: "registry.example/web:1", envFrom: [{configMapRef: {name: gone, optional: false}}]}]}
  finds: CONFIG_MAP_MISSING
- name: lookalike, a missing reference is optional
  objects:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: set, namespace: default}
    spec:
      selector: {matchLabels: {app: set}}
      template:
        metadata: {labels: {app: set}}
        spec: {containers: [{name: web, image: "registry.example/web:1", envFrom: [{configMapRef: {name: gone, optional: true}}]}]}
