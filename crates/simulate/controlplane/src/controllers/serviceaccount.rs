//! Keeps the `default` ServiceAccount and the root CA ConfigMap in every namespace
//! (`pkg/controller/serviceaccount/serviceaccounts_controller.go` and
//! `pkg/controller/certificates/rootcacertpublisher/publisher.go`).
//!
//! Both controllers work the same way: they create their object wherever it is missing, including after a
//! deletion.

use super::ControllerContext;
use super::start::ControllerRunner;
use crate::constants::NAMESPACE_CONTENT_WORKERS;
use crate::kinds::{CONFIGMAPS, NAMESPACES, SERVICEACCOUNTS};
use crate::machinery::{ApiError, Client, Lister, Notification, WorkQueue};
use object::{GroupVersionResource, ObjectExt, Text, Value, value};
use std::rc::Rc;

/// The ConfigMap that holds the certificate.
const ROOT_CA: &str = "kube-root-ca.crt";
/// The annotation that says what it is for.
const DESCRIPTION: &str = "kubernetes.io/description";

struct NamespaceDefaults {
    client: Rc<Client>,
    namespaces: Lister,
    held: Lister,
    /// The resource of the object, and the object as it is created.
    resource: &'static GroupVersionResource,
    wanted: Value,
    queue: Rc<WorkQueue<Text>>,
}

/// Runs the controller of service accounts.
pub(super) async fn run(context: ControllerContext) {
    let account = value!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"}});
    keep(&context, "service-account-controller", &SERVICEACCOUNTS, account).await;
}

/// Runs the root CA publisher, which does nothing without a certificate.
pub(super) async fn run_root_ca(context: ControllerContext) {
    let Some(certificate) = context.root_ca.clone() else { return };
    let description = "Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints \
                       such as the internal service IP or kubernetes.default.svc. No other usage is guaranteed across \
                       distributions of Kubernetes clusters.";
    let published = value!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": ROOT_CA, "annotations": {DESCRIPTION: description}},
        "data": {"ca.crt": certificate},
    });
    keep(&context, "root-ca-cert-publisher", &CONFIGMAPS, published).await;
}

async fn keep(
    context: &ControllerContext,
    name: &'static str,
    resource: &'static GroupVersionResource,
    wanted: Value,
) {
    let ctx = context.sim().clone();
    let keeper = Rc::new(NamespaceDefaults {
        client: context.client(name),
        namespaces: context.lister(&NAMESPACES),
        held: context.lister(resource),
        resource,
        wanted,
        queue: WorkQueue::new(&ctx, name),
    });
    ControllerRunner::of(&ctx, &keeper)
        .on_event(&keeper.held, |keeper, notification| {
            let object = notification.object();
            if object.name() == keeper.wanted.name() && !matches!(notification, Notification::Add(_)) {
                keeper.queue.add(object.namespace().into());
            }
        })
        .on_event(&keeper.namespaces, |keeper, notification| {
            if !matches!(notification, Notification::Delete(_)) {
                keeper.queue.add(notification.object().name().into());
            }
        })
        .wait_for_caches([&keeper.held, &keeper.namespaces])
        .await
        .workers(&keeper.queue, NAMESPACE_CONTENT_WORKERS, NamespaceDefaults::sync)
        .run_forever()
        .await;
}

impl NamespaceDefaults {
    async fn sync(&self, name: Text) -> Result<(), ApiError> {
        let Some(namespace) = self.namespaces.get("", &name) else { return Ok(()) };
        if namespace.phase() != "Active" {
            return Ok(());
        }
        let Some(held) = self.held.get(&name, self.wanted.name()) else {
            let wanted = self.wanted.clone().with(&["metadata", "namespace"], &name);
            return match self.client.create(self.resource, &wanted).await {
                Err(error) if error.is_already_exists() || error.is_namespace_terminating() => Ok(()),
                Err(error) if error.is_not_found() => Ok(()),
                other => other.map(drop),
            };
        };
        let described =
            self.wanted["metadata"]["annotations"].is_null() || held.annotation(DESCRIPTION).is_some();
        if held["data"] == self.wanted["data"] && described {
            return Ok(());
        }
        let mut updated = held;
        updated.set_or_omit(&["data"], &self.wanted["data"]);
        updated.set(
            &["metadata", "annotations", DESCRIPTION],
            &self.wanted["metadata"]["annotations"][DESCRIPTION],
        );
        self.client.update(self.resource, &updated).await.map(drop)
    }
}
