ARRIVAL_NOT_READY:
  meaning: a workload would not become ready if the new manifests were applied
  example: 'Deployment shop/web: would have 1 of 3 pods ready'
  causes:
    - The manifests of `trial --with` were admitted, but a workload had too few Ready pods after 20 simulated minutes, and no other finding explains why.
    - The pods depend on something that does not run in the simulation, such as an operator that sets a readiness gate.
  fix:
    - Serve a dump of the cluster with `seaworthy up -f DUMP`, and apply the manifests there with kubectl.
    - Read the events of the pods with `kubectl describe pod -n NAMESPACE POD`, and correct the manifest.

ARRIVAL_REFUSED:
  meaning: the API server would reject an object in the new manifests
  example: 'Deployment shop/cart: would be rejected: no matches for kind "Deployment" in version "extensions/v1beta1"'
  causes:
    - The `apiVersion` is misspelled or was removed from Kubernetes.
    - A field is unknown or invalid, or a custom resource does not match its CRD.
    - The namespace or the CRD of the object does not exist.
    - An admission policy, Pod Security or a ResourceQuota denies the object.
  fix:
    - Correct the field that the message of the API server names.
    - Create a missing namespace with `kubectl create namespace NAME`, or install the chart with `helm install --create-namespace`.
    - Install the CRD first, or include it with `helm template --include-crds`.

LOSS_NOT_SURVIVED:
  meaning: a workload does not recover after the simulated failure of a node, a zone or a webhook
  example: 'Zone zone-b: if zone zone-b is lost, these pods do not recover: 2 pods of Deployment shop/web'
  causes:
    - The remaining nodes have too little capacity. The simulation adds no nodes during the 15 minutes of the loss.
    - A pod uses a volume that exists only on the lost node or in the lost zone.
    - The pods of a StatefulSet are not replaced until the Node is deleted or tainted `node.kubernetes.io/out-of-service`.
    - 'A webhook with `failurePolicy: Fail` matches its own pods, so they cannot be created while it is down.'
  fix:
    - Keep spare capacity for one node or one zone.
    - Spread replicas over zones with `topologySpreadConstraints`.
    - Do not use node-local volumes for workloads that must fail over automatically.
    - Exclude the namespace of the webhook with its `namespaceSelector`.

REPLICASET_RUNAWAY:
  meaning: the ReplicaSet controller creates too many pods when its pod cache is out of date
  example: 'Deployment shop/web: a stalled pod watch creates 8 pods instead of 4 if StaleControllerConsistencyReplicaSet is off (kubernetes#129795, fixed in Kubernetes 1.36)'
  causes:
    - Before Kubernetes 1.36, a ReplicaSet controller with a stale cache creates the missing pods again every 5 minutes (kubernetes#129795).
    - Every cluster of such a version is affected when its control plane is overloaded. The workload itself has no mistake.
  fix:
    - Upgrade to Kubernetes 1.36 or later, where the feature gate `StaleControllerConsistencyReplicaSet` is on by default.
    - Until then, limit the number of pods with `pods` in a ResourceQuota.
    - To see the bug step by step, run `seaworthy simulate k8s-129795`.

PLANTED_DEFECT_MISSED:
  meaning: Seaworthy failed to detect a problem that it had deliberately created in its demo cluster
  example: 'Deployment shop/cart: the injected fault memory-leak should cause POD_OOM_KILLED, but no check reported it'
  causes:
    - A check or the simulator has a bug. The finding is not about your cluster.
  fix:
    - Report the bug with the output of `seaworthy demo -v --seed N`.

LOOKALIKE_FLAGGED:
  meaning: Seaworthy reported a problem for a healthy object in its demo cluster (a false positive)
  example: 'Deployment shop/mailer: false positive: this healthy object was reported as POD_CRASH_LOOP'
  causes:
    - A check or the simulator has a bug. The finding is not about your cluster.
  fix:
    - Report the bug with the output of `seaworthy demo -v --seed N`.
