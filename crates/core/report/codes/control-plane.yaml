API_CERTIFICATE_EXPIRES_SOON:
  meaning: the caBundle certificate of a webhook or APIService expires soon
  example: 'ValidatingWebhookConfiguration policy: the CA certificate (caBundle) of webhook "check.example.com" expires at 2026-03-09T00:00:00Z'
  causes:
    - The certificate was created once at installation, and nothing rotates it.
    - The controller that updates `caBundle`, such as cert-manager's cainjector, is not running.
  fix:
    - Renew the CA and the serving certificate, then write the new CA to `caBundle`.
    - If cert-manager manages the certificate, check that cainjector is running with `kubectl -n cert-manager get pods`.
  parameters: [expiry-warn]

API_CERTIFICATE_EXPIRED:
  meaning: the caBundle certificate of a webhook or APIService has expired
  example: 'ValidatingWebhookConfiguration policy: the CA certificate (caBundle) of webhook "check.example.com" expired at 2026-02-01T00:00:00Z'
  causes:
    - The certificate was created once at installation, and nothing rotates it.
    - The certificate was renewed, but `caBundle` still contains the old CA.
  fix:
    - Renew the CA and the serving certificate, then write the new CA to `caBundle`.
    - If cert-manager manages the certificate, check that cainjector is running with `kubectl -n cert-manager get pods`.

API_UNAVAILABLE:
  meaning: an aggregated API (APIService), such as the metrics API, is not Available
  reasons: [FailedDiscoveryCheck, MissingEndpoints, ServiceNotFound, EndpointsNotFound]
  example: 'APIService v1beta1.metrics.k8s.io: the aggregated API has been unavailable for 3h: endpoints for service/metrics-server in "kube-system" have no addresses'
  causes:
    - The pods of the extension API server, such as metrics-server, are not Ready.
    - The add-on was uninstalled, but its APIService was not deleted.
    - A firewall or NetworkPolicy blocks traffic from the control plane to the pods.
  fix:
    - Read the Available condition with `kubectl describe apiservice NAME`.
    - Fix the pods behind the Service in `spec.service`.
    - If the add-on is no longer installed, run `kubectl delete apiservice NAME`.
  parameters: [grace]

CONTROLLER_SILENT:
  meaning: kube-controller-manager or kube-scheduler has stopped renewing its leader election Lease
  example: 'Lease kube-system/kube-scheduler: kube-scheduler last renewed its leader election Lease 60m ago'
  causes:
    - The component crashes at startup, for example after a change to its static pod manifest.
    - The component cannot reach the API server, or its client certificate has expired.
  fix:
    - Check its pods with `kubectl -n kube-system get pods -l component=NAME`.
    - Read its log with `kubectl -n kube-system logs -l component=NAME`, or with `crictl logs` on a control plane node.
    - On a managed cluster, contact your provider.
  parameters: [deletion-warn]

DEFINITION_REFUSED:
  meaning: a CRD is not Established, or its conversion webhook is unreachable
  reasons: [NotAccepted, KindConflict, PluralConflict, ShortNamesConflict]
  example: 'CustomResourceDefinition widgets.example.com: the conversion webhook is unreachable: Service widgets/convert not found'
  causes:
    - Another CRD in the same API group already uses the kind, plural or short name.
    - The operator that serves the conversion webhook is down or was uninstalled.
  fix:
    - Read the NamesAccepted and Established conditions with `kubectl describe crd NAME`.
    - Change the conflicting name in `spec.names`, or restore the Service in `spec.conversion.webhook.clientConfig`.
  parameters: [grace]

DEFINITION_VERSION_LOST:
  meaning: a CRD no longer serves a version that is listed in its status.storedVersions
  example: 'CustomResourceDefinition widgets.example.com: status.storedVersions lists v1alpha1, but the CRD does not serve that version'
  causes:
    - An operator upgrade stopped serving an old API version before the stored objects were migrated.
    - The objects were migrated, but the old version was not removed from `status.storedVersions`.
  fix:
    - 'Set `served: true` for the old version in `spec.versions`.'
    - Rewrite every object in the storage version, for example with `kubectl get RESOURCE -A -o json | kubectl replace -f -`.
    - Remove the old version with `kubectl patch crd NAME --subresource=status --type=merge -p '{"status":{"storedVersions":["VERSION"]}}'`, where VERSION is the storage version.

NAMESPACE_STUCK:
  meaning: a namespace is stuck in Terminating
  reasons: [Terminating, NamespaceFinalizersRemaining, NamespaceContentRemaining, NamespaceDeletionDiscoveryFailure]
  example: 'Namespace old: has been stuck in Terminating for 2d: Some content in the namespace has finalizers remaining: example.com/cleanup in 1 resource instances'
  causes:
    - An object in the namespace has a finalizer, and the controller that removes it was uninstalled first.
    - An aggregated API is unavailable, so the namespace controller cannot list all resources.
  fix:
    - Find the remaining resources and finalizers with `kubectl describe namespace NAME`.
    - Restore the controller that owns the finalizers, or fix the unavailable APIService.
    - As a last resort, remove `metadata.finalizers` from the remaining objects. This skips their cleanup.
  parameters: [deletion-warn, deletion-fail]

SIGNING_REQUEST_PENDING:
  meaning: a kubelet's CertificateSigningRequest (CSR) has not been approved or denied
  example: 'CertificateSigningRequest csr-8b2kq: the CSR from system:node:worker-1 has been Pending for 60m'
  causes:
    - 'The kubelet sets `serverTLSBootstrap: true`, and no controller approves serving certificates.'
    - The RBAC bindings that allow automatic approval of kubelet client certificates are missing.
  fix:
    - Check the requesting user and the requested names with `kubectl describe csr NAME`.
    - If the request is from one of your nodes, run `kubectl certificate approve NAME`.
  parameters: [deletion-warn]

WEBHOOK_DOWN:
  meaning: an admission webhook with failurePolicy Fail has no Service or no ready endpoints
  example: 'ValidatingWebhookConfiguration policy: webhook "check.example.com" is unreachable: Service policy/webhook has no ready endpoints'
  causes:
    - The webhook's pods are not Ready or are scaled to zero.
    - The add-on was uninstalled, but its webhook configuration was not deleted.
    - The port in `clientConfig.service` is not a port of the Service.
  fix:
    - Check the webhook's pods with `kubectl -n NAMESPACE get pods`, and fix them.
    - If the add-on is no longer installed, run `kubectl delete validatingwebhookconfiguration NAME` or `kubectl delete mutatingwebhookconfiguration NAME`.
    - If the webhook blocks its own pods, exclude its namespace with `namespaceSelector`.
  parameters: [grace]

WEBHOOK_IDLE:
  meaning: an admission webhook with failurePolicy Ignore has no Service or no ready endpoints
  example: 'MutatingWebhookConfiguration injector: webhook "inject.example.com" is unreachable: Service mesh/injector not found'
  causes:
    - The webhook's pods are not Ready or are scaled to zero.
    - The add-on was uninstalled, but its webhook configuration was not deleted.
  fix:
    - Restore the Service in `clientConfig.service` and its pods, or delete the webhook configuration.
    - Review the objects that were created in the meantime, because the webhook did not validate or mutate them.
  parameters: [grace]
