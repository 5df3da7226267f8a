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
  objects:
  - {apiVersion: v1, kind: Service, metadata: {name: web, namespace: default}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}}
- name: broken, a selector is misspelled
  objects:
  - {apiVersion: v1, kind: Service, metadata: {name: web, namespace: default}, spec: {selector: {app: wbe}, ports: [{port: 80, targetPort: 8080}]}}
  finds: SERVICE_
- name: lookalike, a Service has no selector because its endpoints are managed manually
  objects:
  - {apiVersion: v1, kind: Service, metadata: {name: old-db, namespace: default}, spec: {ports: [{name: db, port: 5432}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: old-db-1, namespace: default, labels: {kubernetes.io/service-name: old-db}}
    addressType: IPv4
    endpoints: [{addresses: [192.0.2.9], conditions: {ready: true}}]
    ports: [{name: db, port: 5432}]
