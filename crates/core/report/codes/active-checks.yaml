ACTIVE_CLAIM_UNREADABLE:
  meaning: a PVC is bound and mounted, but reading it fails or hangs
  example: 'PersistentVolumeClaim shop/data-db-0: the volume is mounted but cannot be read: the read timed out'
  causes:
    - The storage backend, such as an NFS server, is unreachable.
    - The mount is stale, or the file system has I/O errors.
  fix:
    - Check the storage backend, and the log of the CSI driver on the node.
    - Restart the pod that uses the PVC, so that the volume is mounted again.

ACTIVE_CLAIM_FULL:
  meaning: a PVC has less than 3% free space
  example: 'PersistentVolumeClaim shop/data-db-0: the volume is almost full (120 of 10240 MiB free)'
  causes:
    - The data has outgrown the volume.
    - Logs, backups or temporary files are not cleaned up.
  fix:
    - 'Raise `spec.resources.requests.storage` with `kubectl edit pvc -n NAMESPACE NAME`. The StorageClass needs `allowVolumeExpansion: true`.'
    - Or delete files that are not needed.

ACTIVE_POD_NOT_STARTED:
  meaning: a test pod does not start or complete on a node that is Ready
  example: 'Node worker-2: the test pod did not become Ready on this node: ContainerCreating'
  causes:
    - The container runtime or the CNI plugin on the node is failing.
    - The node has no free capacity or pod IP addresses.
    - The node cannot pull the image.
  fix:
    - Read the node's events with `kubectl describe node NODE`, then the kubelet log.
    - If the node is only slow, raise `--step-timeout`.

ACTIVE_POD_UNREACHABLE:
  meaning: pods on one node cannot reach pods on another node
  example: 'Node worker-2: pods on this node are unreachable from any other node: TCP connection failed: timed out after 3s'
  causes:
    - The CNI plugin's agent on one of the nodes is failing.
    - A firewall, a security group or a missing route blocks pod traffic between the nodes.
  fix:
    - Find the CNI pods of both nodes with `kubectl get pods -A -o wide --field-selector spec.nodeName=NODE`, and read their logs.
    - Check the firewalls and routes between the nodes.

ACTIVE_SERVICE_UNREACHABLE:
  meaning: pods on a node cannot reach the ClusterIP of a Service
  example: 'Node worker-2: pods on this node cannot reach the ClusterIP of the test Service: TCP connection failed: timed out after 3s'
  causes:
    - kube-proxy, or the CNI plugin that replaces it, is not running on the node or cannot reach the API server.
    - The node cannot reach the pods behind the Service.
  fix:
    - Find the kube-proxy pod with `kubectl get pods -n kube-system -o wide --field-selector spec.nodeName=NODE`, and read its log.
    - If there is also an `ACTIVE_POD_UNREACHABLE` finding, fix that first.

ACTIVE_NAME_UNKNOWN:
  meaning: pods on a node cannot resolve a Service name through cluster DNS
  example: 'Node worker-2: pods on this node cannot resolve the name of the test Service: DNS lookup failed: timed out after 3s'
  causes:
    - The CoreDNS pods are not ready.
    - The node cannot reach the `kube-dns` Service on port 53, or its node-local DNS cache is failing.
  fix:
    - Check CoreDNS with `kubectl get pods -n kube-system -l k8s-app=kube-dns -o wide`.
    - Read its log with `kubectl logs -n kube-system -l k8s-app=kube-dns`.

ACTIVE_POLICY_NOT_ENFORCED:
  meaning: the cluster has NetworkPolicies, but a test shows that they are not enforced
  example: 'NetworkPolicy *: NetworkPolicies are not enforced: denied ingress and egress connections succeeded'
  causes:
    - The CNI plugin does not support NetworkPolicies. Flannel alone does not.
    - Policy enforcement is turned off, or its agent is not running.
  fix:
    - Enable policy enforcement in the CNI plugin, or install one that supports it, such as Calico or Cilium.
    - Verify the change with `seaworthy check --active=policies`.

ACTIVE_POLICY_UNKNOWN_HERE:
  meaning: the cluster has no NetworkPolicies yet, and would not enforce them if you created some
  example: 'NetworkPolicy *: NetworkPolicies are not enforced: denied ingress and egress connections succeeded'
  causes:
    - The CNI plugin does not support NetworkPolicies, or enforcement is turned off.
  fix:
    - Before you rely on NetworkPolicies, install a CNI plugin that enforces them, such as Calico or Cilium.
    - If you do not need them, pass `--waive ACTIVE_POLICY_UNKNOWN_HERE=REASON`.

ACTIVE_POLICY_BLOCKS_ALLOWED:
  meaning: a connection that a NetworkPolicy allows is blocked
  example: 'NetworkPolicy guarded: a connection that the test NetworkPolicy allows was blocked: TCP connection failed: timed out after 3s'
  causes:
    - The CNI plugin's agent has outdated pod labels or addresses.
    - Traffic between nodes is masqueraded, so the source no longer matches the `podSelector`.
  fix:
    - Read the logs of the CNI plugin's agents, and restart those that report errors.

ACTIVE_ROLLOUT_STUCK:
  meaning: Seaworthy's test Deployment took too long to become available, to roll out or to scale
  example: 'Deployment rollout: the test Deployment did not become available in time: Deployment does not have minimum availability.'
  causes:
    - kube-controller-manager or kube-scheduler is not working.
    - A ResourceQuota or an admission webhook rejects the pods.
    - The cluster has no free capacity.
  fix:
    - While the check runs, read the events with `kubectl get events -n NAMESPACE`. The namespace is printed at the start.
    - If the cluster is only slow, raise `--step-timeout`.

ACTIVE_VOLUME_NOT_MADE:
  meaning: a new PVC is not provisioned, or a pod cannot mount it
  example: 'StorageClass fast: the test pod with a new PVC did not run: the pod is in phase Pending'
  causes:
    - The provisioner is not running, lacks cloud permissions, or has reached a quota.
    - The CSI driver is not registered on the node.
  fix:
    - Find the provisioner with `kubectl describe storageclass NAME`, and read its log.
    - List the drivers of each node with `kubectl describe csinodes`.

ACTIVE_VOLUME_NOT_WRITTEN:
  meaning: a pod cannot write to a newly provisioned volume
  example: 'StorageClass fast: the test pod cannot write to a new volume: error: No space left on device (os error 28)'
  causes:
    - The storage backend is full or read-only.
    - The driver ignores `fsGroup`, so a non-root user cannot write to the volume.
  fix:
    - Check the free space of the storage backend.
    - Check `spec.fsGroupPolicy` with `kubectl get csidriver NAME -o yaml`.

ACTIVE_VOLUME_LOST:
  meaning: data that one pod wrote to a PVC cannot be read by the next pod
  example: 'StorageClass fast: the second test pod did not run with the same PVC: ContainerCreating'
  causes:
    - The volume is a directory on one node, and the second pod ran on another node.
    - The volume cannot be detached from the first node, or attached to the second.
  fix:
    - Check `kubectl get volumeattachments` and the log of the CSI driver.
    - Do not use this StorageClass for persistent data until it is fixed.
