# The fields that an object of each resource needs to be valid, beside its kind and name.
configmaps: {}
controllerrevisions.apps: {revision: 1, data: {a: b}}
cronjobs.batch:
  spec:
    schedule: "@daily"
    suspend: true
    jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: app, image: app}]}}}}
csinodes.storage.k8s.io: {spec: {drivers: []}}
daemonsets.apps:
  spec:
    selector: {matchLabels: {app: observed}}
    template: {metadata: {labels: {app: observed}}, spec: {nodeSelector: {app: observed}, containers: [{name: app, image: app}]}}
deployments.apps:
  spec:
    replicas: 0
    paused: true
    selector: {matchLabels: {app: observed}}
    template: {metadata: {labels: {app: observed}}, spec: {containers: [{name: app, image: app}]}}
endpoints: {}
endpointslices.discovery.k8s.io: {addressType: IPv4, endpoints: []}
events: {involvedObject: {kind: Pod, namespace: default, name: observed}}
horizontalpodautoscalers.autoscaling: {spec: {maxReplicas: 1, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: none}}}
ingresses.networking.k8s.io: {spec: {defaultBackend: {service: {name: none, port: {number: 80}}}}}
jobs.batch: {spec: {suspend: true, template: {spec: {restartPolicy: Never, containers: [{name: app, image: app}]}}}}
leases.coordination.k8s.io: {}
namespaces: {}
networkpolicies.networking.k8s.io: {spec: {podSelector: {matchLabels: {app: observed}}}}
nodes: {spec: {unschedulable: true}}
persistentvolumeclaims: {spec: {storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
persistentvolumes: {spec: {storageClassName: observed, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /data}}}
poddisruptionbudgets.policy: {spec: {selector: {matchLabels: {app: observed}}}}
pods: {spec: {schedulerName: none, containers: [{name: app, image: app}]}}
replicasets.apps:
  spec:
    replicas: 0
    selector: {matchLabels: {app: observed}}
    template: {metadata: {labels: {app: observed}}, spec: {containers: [{name: app, image: app}]}}
resourcequotas: {}
roles.rbac.authorization.k8s.io: {}
clusterroles.rbac.authorization.k8s.io: {}
secrets: {}
serviceaccounts: {}
services: {spec: {clusterIP: None}}
statefulsets.apps:
  spec:
    replicas: 0
    serviceName: none
    selector: {matchLabels: {app: observed}}
    template: {metadata: {labels: {app: observed}}, spec: {containers: [{name: app, image: app}]}}
volumeattachments.storage.k8s.io: {spec: {attacher: none, nodeName: none, source: {persistentVolumeName: none}}}
