apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: deployment, title: "A Deployment behind a Service is rolled out, scaled down and up"}
topology:
  nodes: 2
  controllers: [deployment-controller, replicaset-controller, endpointslice-controller, endpoints-controller]
steps:
- {at: 10s, create: {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}}
- create:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 2
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec: {containers: [{name: main, image: "app:1"}], tolerations: [{operator: Exists}]}
- waitFor: {kind: Deployment, name: web, field: status.readyReplicas, equals: 2}
- patch: {kind: Deployment, name: web, merge: {spec: {template: {spec: {containers: [{name: main, image: "app:2"}]}}}}}
- sleep: 30s
- scale: {kind: Deployment, name: web, replicas: 1}
- waitFor: {kind: Deployment, name: web, field: status.replicas, equals: 1}
- scale: {kind: Deployment, name: web, replicas: 2}
deadlines: {faultsStop: 2m, liveness: 6m}
properties: [{rule: replicas-converge}, {rule: quiescent}]
