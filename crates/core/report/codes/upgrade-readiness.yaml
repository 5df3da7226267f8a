UPGRADE_API_REMOVED:
  meaning: a client or manifest uses an API version that the target Kubernetes version removes
  example: 'ServiceCIDR extra: ServiceCIDR networking.k8s.io/v1beta1 is used by terraform, but Kubernetes 1.37 no longer serves this API version'
  causes:
    - A manifest, pipeline or operator still writes the object with a deprecated `apiVersion`.
    - The client was already updated, but its old entry remains in `metadata.managedFields` or in the last applied configuration.
  fix:
    - Find the client with `kubectl get KIND NAME -o yaml --show-managed-fields`.
    - Change `apiVersion` to a version that both Kubernetes versions serve, and apply the object again before the upgrade.
  parameters: [target]

UPGRADE_GATE_REFUSED:
  meaning: a component sets a feature gate that the target Kubernetes version has removed or locked
  example: 'Pod kube-system/kube-apiserver-a: kube-apiserver sets feature gate APIServerTracing=false, but Kubernetes 1.34 locks the gate to true'
  causes:
    - The gate was set while the feature was alpha or beta. The feature has since become stable or was removed.
  fix:
    - For a control plane component, remove the gate from `--feature-gates` in its static pod manifest and in the kubeadm configuration.
    - For the kubelet or kube-proxy, remove it from `featureGates` with `kubectl edit configmap -n kube-system NAME`, and from the files on the nodes.
  parameters: [target]

UPGRADE_KUBELET_TOO_OLD:
  meaning: a kubelet would be too old for the API server after the upgrade
  example: 'Node worker-6: kubelet 1.32 is too old for Kubernetes 1.37, which requires kubelet 1.34 or later'
  causes:
    - The control plane was upgraded several times, but this node or its node pool was not.
  fix:
    - List the kubelet versions with `kubectl get nodes`.
    - Upgrade or replace the node before you upgrade the control plane. The kubelet must not be newer than the current API server.
  parameters: [target]

UPGRADE_METRIC_GONE:
  meaning: an alert or dashboard queries a metric that the target Kubernetes version no longer exports
  example: 'PrometheusRule monitoring/scheduler: a query uses scheduler_pod_scheduling_duration_seconds, which Kubernetes 1.35 no longer exports'
  causes:
    - A PrometheusRule or a dashboard in a ConfigMap was written for an older Kubernetes version.
  fix:
    - Find the replacement metric in the Kubernetes release notes, and change the query.
    - If the rule comes from a Helm chart such as kube-prometheus-stack, upgrade the chart.
  parameters: [target]

UPGRADE_OBJECTS_LOST:
  meaning: objects are stored in an API version that the target Kubernetes version cannot read
  example: 'Workload shop/training: Kubernetes 1.37 cannot read 1 object stored as Workload scheduling.k8s.io/v1alpha2'
  causes:
    - The cluster uses an alpha API that the target version replaces with an incompatible one.
  fix:
    - Save the objects with `kubectl get KIND -A -o yaml`, and delete them before the upgrade.
    - After the upgrade, convert them to the new `apiVersion` and create them again.
  parameters: [target]

UPGRADE_RELEASE_BROKEN:
  meaning: a Helm release contains API versions that the target Kubernetes version does not serve
  example: 'Release shop/web: Helm release contains policy/v1beta1 PodDisruptionBudget, which Kubernetes 1.36 does not serve'
  causes:
    - The release was last deployed from an old chart, and Helm's stored manifest still has the removed `apiVersion`.
  fix:
    - If the cluster still serves the old API, run `helm upgrade` with a chart that uses the new one.
    - 'Otherwise, update the stored manifest with the mapkubeapis plugin: `helm mapkubeapis --namespace NAMESPACE RELEASE`.'
  parameters: [target]

UPGRADE_RIGHTS_SHRINK:
  meaning: an RBAC role will no longer allow kubectl exec, attach or port-forward after the upgrade
  example: 'ClusterRole debuggers: role allows get but not create on pods/exec; Kubernetes 1.35 and later require create'
  causes:
    - The role grants only `get` on `pods/exec`, `pods/attach` or `pods/portforward`. Before 1.35, this was enough for WebSocket connections.
  fix:
    - If the role's users need these commands, add `create` to `rules[].verbs` with `kubectl edit clusterrole NAME` or `kubectl edit role -n NAMESPACE NAME`.
    - 'If the role is meant to be read-only, change nothing: the upgrade removes access that you did not intend.'
  parameters: [target]

UPGRADE_STATIC_POD_REFUSED:
  meaning: a static pod references a Secret or ConfigMap, so newer kubelets will reject the pod
  example: 'Pod kube-system/proxy-n1: static pod references a Secret, which the kubelet rejects from Kubernetes 1.34'
  causes:
    - The manifest of a static pod uses a Secret or ConfigMap in `volumes`, `env` or `envFrom`.
  fix:
    - Move the data to files on the node, and mount them with a `hostPath` volume. Static pod manifests are usually in `/etc/kubernetes/manifests`.
    - Alternatively, run the pod from a DaemonSet.
  parameters: [target]

UPGRADE_VERSION_STORED:
  meaning: custom resources may still be stored in an old version of their CRD
  example: 'CustomResourceDefinition peers.example.com: custom resources may still be stored as v1beta1, although the storage version of the CRD is v1'
  causes:
    - The CRD's storage version changed, and the existing objects were never migrated.
  fix:
    - Rewrite every object with `kubectl get CRD -A -o json | kubectl replace -f -`.
    - Then remove the old version from `status.storedVersions` with `kubectl edit crd CRD --subresource=status`.

UPGRADE_WEBHOOK_ALONE:
  meaning: an admission webhook that is required for pod creation runs on only one node
  example: 'ValidatingWebhookConfiguration policy: pod creation depends on webhook "policy.example.com" (failurePolicy: Fail), whose ready pods are all on node worker-1'
  causes:
    - The webhook has one replica, or all of its replicas were scheduled on the same node.
  fix:
    - Run at least 2 replicas, spread them with `topologySpreadConstraints`, and add a PodDisruptionBudget.
    - Exclude the webhook's own namespace with `webhooks[].namespaceSelector`, so that its pods can always be recreated.
