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
- name: broken, a container is in CrashLoopBackOff
  cluster: {behaviours: [{pods: {label: app=web}, exits: {after: 5s, code: 1}}]}
  finds: POD_CRASH_LOOP
- name: broken, an image does not exist
  cluster: {behaviours: [{pods: {label: app=web}, imageMissing: true}]}
  finds: POD_IMAGE_PULL
- name: lookalike, the pod of a completed Job is not ready
  objects:
  - apiVersion: batch/v1
    kind: Job
    metadata: {name: once, namespace: default}
    spec: {template: {spec: {restartPolicy: Never, containers: [{name: once, image: "registry.example/once:1", command: [sh, -c, "echo done"]}]}}}
- name: healthy, with a Role in one namespace
  config: {namespace: default}
- name: broken, with a Role in one namespace
  config: {namespace: default}
  cluster: {behaviours: [{pods: {label: app=web}, imageMissing: true}]}
  finds: POD_IMAGE_PULL
