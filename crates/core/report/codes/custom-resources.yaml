CUSTOM_RESOURCES_NOT_CHECKED:
  meaning: some kinds of custom resources could not be listed, so their objects were not checked
  example: 'CustomResourceDefinition: 2 kinds of custom resources were not checked (kafkatopics.kafka.strimzi.io and volumes.longhorn.io): RBAC forbids listing them'
  causes:
    - The user or ServiceAccount that runs Seaworthy has no RBAC permission to list these kinds.
    - The conversion webhook of the kind is down, or the kind has more objects than Seaworthy reads.
  fix:
    - Print a read-only role for the installed operators with `seaworthy check --rbac --operators`, and apply the role.
    - If RBAC is not the cause, run `kubectl get RESOURCE -A` and fix the error that it prints.

CUSTOM_RESOURCE_FAILED:
  meaning: the status of a custom resource reports an error, by a condition such as Degraded or by a phase such as Failed
  example: 'Bucket shop/invoices: status.phase is Failed: the storage quota is exceeded'
  causes:
    - The spec is invalid, or refers to an object that does not exist.
    - The operator cannot reach, or has no permission for, the system that it manages.
  fix:
    - Read the status and the events with `kubectl -n NAMESPACE describe RESOURCE NAME`, and read the log of the operator.
    - If this status is normal for the kind, list the kind under `replacesConventions` in a rule file.
  parameters: [grace]

CUSTOM_RESOURCE_NOT_READY:
  meaning: a custom resource has not been Ready, Available or Synced, or in a state that its rule file lists as healthy, for longer than the grace period
  example: 'Cache shop/sessions: condition Ready has been False for 60m: waiting for the primary'
  causes:
    - The pods, volumes or cloud resources that the operator creates for this object do not start.
    - An object that this object depends on is missing or is not Ready.
  fix:
    - Read the status and the events with `kubectl -n NAMESPACE describe RESOURCE NAME`, and read the log of the operator.
    - If this status is normal for the kind, list the kind under `replacesConventions` in a rule file.
  parameters: [grace]

CUSTOM_RESOURCE_NOT_RECONCILED:
  meaning: the operator of a custom resource has never processed it, or has not processed its latest spec
  example: 'Kustomization flux-system/tenants: no operator has reconciled it since it was created 9d ago'
  causes:
    - The operator is not running, has lost its leader election, or was uninstalled.
    - The operator does not watch this namespace, or selects its objects by a label or a class that this object lacks.
    - The operator fails before it writes the status, for example because RBAC forbids a request.
  fix:
    - Check that the pods of the operator are Ready, and read their log.
    - Compare the namespace and the labels of the object with those that the operator watches.
  parameters: [grace]

CUSTOM_RESOURCE_STUCK_DELETING:
  meaning: a custom resource was deleted long ago, and a finalizer still keeps it
  example: 'Bucket shop/invoices: the deletion was requested 3h ago and still waits for finalizer "storage.example.com/cleanup"'
  causes:
    - The operator that removes the finalizer is down or was uninstalled.
    - The operator cannot delete the external resource, such as a bucket that is not empty.
  fix:
    - Read the status and the events with `kubectl -n NAMESPACE describe RESOURCE NAME`, and read the log of the operator.
    - Remove the finalizer from `metadata.finalizers` only if the operator is gone. The external resource then stays.
  parameters: [deletion-grace]
