BINDING_FOR_NOBODY:
  meaning: none of the ServiceAccounts in a RoleBinding or ClusterRoleBinding exist
  example: 'RoleBinding shop/old: binding grants role "reader" to ServiceAccount "gone", which does not exist'
  causes:
    - An application was uninstalled, and its RoleBinding or ClusterRoleBinding was left behind.
    - '`subjects` has the wrong `name` or `namespace`.'
  fix:
    - Correct `subjects`, or run `kubectl delete rolebinding -n NAMESPACE NAME` or `kubectl delete clusterrolebinding NAME`.

CONTAINER_MAY_BE_ROOT:
  meaning: a container can run as root, because its securityContext does not require a non-root user
  example: 'Deployment shop/web: runAsNonRoot is not set to true for container "app"'
  causes:
    - 'Neither the container nor the pod sets `runAsNonRoot: true` or a nonzero `runAsUser`, so the image decides the user.'
  fix:
    - 'Set `securityContext.runAsNonRoot: true`. If the image has no numeric `USER`, also set `securityContext.runAsUser`.'

CONTAINER_NO_LIMIT:
  meaning: a container has no memory limit
  example: 'Deployment shop/web: no memory limit is set for container "app"'
  causes:
    - The pod template does not set `resources.limits.memory`.
  fix:
    - Measure the memory use with `kubectl top pods -n NAMESPACE --containers`.
    - Set a limit above the peak with `kubectl set resources -n NAMESPACE deployment/NAME -c CONTAINER --limits=memory=SIZE`.

CONTAINER_NO_READINESS:
  meaning: a container has no readinessProbe
  example: 'Deployment shop/web: no readinessProbe is set for container "app"'
  causes:
    - The pod template has no `readinessProbe`, so the container counts as Ready as soon as it starts.
  fix:
    - Add a `readinessProbe` that succeeds only when the application can serve requests.

CONTAINER_NO_REQUESTS:
  meaning: a container has no CPU request or no memory request
  example: 'Deployment shop/web: a CPU or memory request is missing for container "app"'
  causes:
    - The pod template sets neither a request nor a limit for CPU or for memory.
  fix:
    - Measure the usual use with `kubectl top pods -n NAMESPACE --containers`.
    - Set both requests with `kubectl set resources -n NAMESPACE deployment/NAME -c CONTAINER --requests=cpu=100m,memory=128Mi`, using your own values.

CONTAINER_PRIVILEGED:
  meaning: a container runs in privileged mode
  example: 'Deployment shop/web: privileged mode is enabled for container "app"'
  causes:
    - 'The container sets `securityContext.privileged: true`, often for a task that needs only one capability.'
  fix:
    - Remove `privileged`, and list what the container needs in `securityContext.capabilities.add`.
    - If the container must be privileged, as CNI and CSI plugins often must, waive the finding.

IMAGE_MAY_CHANGE:
  meaning: a container image has no tag or uses the tag latest
  example: 'Deployment shop/web: an unpinned image (no tag, or :latest) is used by container "app"'
  causes:
    - '`image` has neither a digest nor a tag other than `latest`, so each pull may get a different build.'
  fix:
    - Pin a version or digest with `kubectl set image -n NAMESPACE deployment/NAME CONTAINER=IMAGE:VERSION`.

POD_DEFAULT_ACCOUNT:
  meaning: pods mount the token of the namespace's default ServiceAccount
  example: 'Deployment shop/web: pods mount the token of the default ServiceAccount'
  causes:
    - 'The pod template sets neither `serviceAccountName` nor `automountServiceAccountToken: false`.'
  fix:
    - 'If the application does not call the Kubernetes API, set `automountServiceAccountToken: false` in the pod template.'
    - Otherwise, run `kubectl create serviceaccount -n NAMESPACE NAME` and set `serviceAccountName`.

POD_SHARES_HOST:
  meaning: a pod uses a host namespace, such as hostNetwork or hostPID
  example: 'Deployment shop/web: pods use a host namespace: hostNetwork'
  causes:
    - The pod template sets `hostNetwork`, `hostPID` or `hostIPC` to `true`.
  fix:
    - Remove these fields. To expose a port, use a Service.
    - If the pod is a node agent that needs them, waive the finding.

PROBES_ALIKE:
  meaning: a container's livenessProbe and readinessProbe run the same test
  example: 'Deployment shop/web: livenessProbe and readinessProbe run the same test in container "app"'
  causes:
    - One probe was copied from the other, so overload or a failed dependency restarts the container.
  fix:
    - Point the `livenessProbe` at an endpoint that fails only when a restart helps, or remove the probe.

WORKLOAD_NO_BUDGET:
  meaning: a workload with several replicas has no PodDisruptionBudget (PDB)
  example: 'Deployment shop/web: workload has 2 replicas but no PodDisruptionBudget (PDB)'
  causes:
    - No PDB was created, or the PDB's `spec.selector` does not match the labels of the pod template.
  fix:
    - Run `kubectl create pdb -n NAMESPACE NAME --selector=KEY=VALUE --max-unavailable=1` with a label of the pods.

WORKLOAD_ON_ONE_NODE:
  meaning: all replicas of a workload run on the same node
  example: 'Deployment shop/web: all 2 pods run on the same node, worker-1'
  causes:
    - The pod template does not require spreading, and only this node had capacity when the pods were created.
    - A `nodeSelector`, an affinity or a ReadWriteOnce volume ties the pods to one node.
  fix:
    - 'Add `topologySpreadConstraints` with `topologyKey: kubernetes.io/hostname`, or a `podAntiAffinity`, to the pod template.'
