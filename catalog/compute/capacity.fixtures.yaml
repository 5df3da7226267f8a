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
- name: broken, a quota is used up
  objects:
  - {apiVersion: v1, kind: ResourceQuota, metadata: {name: memory, namespace: default}, spec: {hard: {requests.memory: 130Mi}}}
  finds: QUOTA_NEARLY_FULL
- name: lookalike, a pod quota equals the usage on purpose
  objects:
  - {apiVersion: v1, kind: ResourceQuota, metadata: {name: pods, namespace: default}, spec: {hard: {pods: "2"}}}
