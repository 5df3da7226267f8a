ACCOUNT_MISSING:
  meaning: the ServiceAccount in a workload's pod template does not exist
  example: 'Deployment shop/cart: ServiceAccount "cart" not found'
  causes:
    - The ServiceAccount was deleted, is in another namespace, or was not applied with the workload.
  fix:
    - Run `kubectl -n NAMESPACE create serviceaccount NAME`, or correct `serviceAccountName` in the pod template.

BINDING_ROLE_MISSING:
  meaning: a RoleBinding or ClusterRoleBinding refers to a role that does not exist
  example: 'RoleBinding shop/deployer: Role "deployer" in roleRef not found'
  causes:
    - The role was deleted or renamed, and its binding was not.
    - The `roleRef` has the kind Role, but the role is a ClusterRole, or the other way around.
  fix:
    - Create the role, or delete the binding.
    - To use another role, recreate the binding. `roleRef` cannot be changed.

CONFIG_EDITED:
  meaning: a ConfigMap was changed after the last kubectl apply
  example: 'ConfigMap shop/settings: data.FEATURES differs from the last applied configuration'
  causes:
    - The ConfigMap was changed with `kubectl edit` or `kubectl patch`, or by a controller, after the last `kubectl apply`.
  fix:
    - Compare the ConfigMap with `kubectl -n NAMESPACE apply view-last-applied configmap NAME`.
    - Add the change to the source manifest, or apply the manifest again to revert changed values.

CONFIG_MAP_MISSING:
  meaning: a workload's pod template refers to a ConfigMap that does not exist
  example: 'Deployment shop/cart: ConfigMap "cart-settings" not found'
  causes:
    - The ConfigMap was deleted or renamed, or is in another namespace.
    - A generated name with a hash suffix changed, and the old ConfigMap was pruned.
  fix:
    - List the ConfigMaps with `kubectl -n NAMESPACE get configmaps`.
    - 'Create the ConfigMap, or correct its name in the pod template. If the pods do not need it, set `optional: true`.'

LABEL_GONE:
  meaning: a node selector uses a deprecated label, and no node has that label
  example: 'DaemonSet kube-system/agent: selects nodes by the deprecated label node-role.kubernetes.io/master, which no node has; use node-role.kubernetes.io/control-plane'
  causes:
    - The manifest was written for an older Kubernetes version, which still set the label.
  fix:
    - Replace the label in the `nodeSelector`, affinity or topology key with the one that the finding names.

PRIORITY_CLASS_MISSING:
  meaning: the PriorityClass in a workload's pod template does not exist
  example: 'Deployment shop/cart: PriorityClass "high" not found'
  causes:
    - The PriorityClass was deleted, or exists only in another cluster.
  fix:
    - List the classes with `kubectl get priorityclasses`.
    - Create the PriorityClass, or correct `priorityClassName` in the pod template.

PULL_SECRET_MISSING:
  meaning: a Secret in a workload's imagePullSecrets does not exist
  reasons: [FailedToRetrieveImagePullSecret]
  example: 'Deployment shop/cart: image pull Secret "registry" not found'
  causes:
    - The Secret was not created in this namespace, or was renamed.
  fix:
    - Create the Secret with `kubectl -n NAMESPACE create secret docker-registry NAME --from-file=.dockerconfigjson=FILE`.
    - If the images do not need it, remove it from `imagePullSecrets`.

RUNTIME_CLASS_MISSING:
  meaning: the RuntimeClass in a workload's pod template does not exist
  example: 'Deployment ml/trainer: RuntimeClass "nvidia" not found'
  causes:
    - The add-on that creates the RuntimeClass, such as the GPU operator or gVisor, is not installed.
  fix:
    - List the classes with `kubectl get runtimeclasses`.
    - Create the RuntimeClass, or correct `runtimeClassName` in the pod template.

SECRET_MISSING:
  meaning: a workload's pod template refers to a Secret that does not exist
  example: 'Deployment shop/cart: Secret "cart-db" not found'
  causes:
    - The Secret was deleted or renamed, or is in another namespace.
    - The operator that should create the Secret has failed.
  fix:
    - List the Secrets with `kubectl -n NAMESPACE get secrets`.
    - 'Create the Secret, or correct its name in the pod template. If the pods do not need it, set `optional: true`.'

STATEFULSET_SERVICE_MISSING:
  meaning: the headless Service in a StatefulSet's serviceName does not exist
  example: 'StatefulSet data/db: headless Service "db" not found'
  causes:
    - The Service was not applied with the StatefulSet, or has a different name.
  fix:
    - 'Create a Service with the name in `spec.serviceName`, `clusterIP: None`, and a selector that matches the pods.'

OBJECT_STUCK_DELETING:
  meaning: a built-in object was deleted long ago, and a finalizer still keeps it
  example: 'ConfigMap shop/routes: the deletion was requested 3d ago and still waits for finalizer "example.com/archive"'
  causes:
    - The controller that removes the finalizer is down, was uninstalled, or lacks the RBAC permission to update the object.
  fix:
    - Read the log of the controller that owns the finalizer.
    - Remove the finalizer from `metadata.finalizers` only if that controller is gone. Whatever it should clean up then stays.
  parameters: [deletion-grace]

VARIABLE_DEFINED_TWICE:
  meaning: a container defines an environment variable twice with different values, so the first has no effect
  example: 'Deployment shop/web: container "app" defines the environment variable CART_HOST twice: "localhost" hides the earlier "cart"'
  causes:
    - A patch or a chart value appended a variable instead of replacing it.
  fix:
    - Remove the entry of `env` that is not meant. The last one takes effect.
