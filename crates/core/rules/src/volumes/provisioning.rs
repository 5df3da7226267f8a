//! Whether a new PVC could get a volume. In a new cluster, no Pending PVC shows that yet.

use object::Value;
use report::{Evidence, Finding, ObjectRef, Outcome};

use super::PENDING_GRACE;
use super::class::{self, Driver};
use crate::age::created_at;
use crate::codes;
use crate::context::CheckContext;

const CLASSES: &str = "storageclasses.storage.k8s.io";
const CSI_NODES: &str = "csinodes.storage.k8s.io";

pub(super) fn judge(context: &mut CheckContext<'_>) {
    let view = context.view();

    // Simulated kubelets register no drivers.
    if context.may_be_simulated() {
        return;
    }

    // Every kubelet creates a CSINode, so without any, this is no running cluster or only a part of one.
    let is_omitted = view.unread_of(CSI_NODES.into()).any(|unread| unread.is_not_given);
    if view.namespace().is_some() || is_omitted && view.snapshot().count(CSI_NODES) == 0 {
        return;
    }
    let Some(first_node) = view.list(CSI_NODES).map(created_at).min() else { return };

    let grace = context.duration(&PENDING_GRACE);
    if context.since(first_node).is_within(grace) || context.has_reported(&[codes::CLAIM_DRIVER_MISSING]) {
        return;
    }

    // Of several defaults, a PVC gets the newest.
    let default = view.list(CLASSES).filter(|it| class::is_default(it)).max_by_key(|it| created_at(it));
    if let Some(default) = default.filter(|default| !context.age(default).is_within(grace)) {
        judge_default(context, default);
    }

    let is_absent = |resource: &str| view.count(resource) == 0 && view.listed(resource).is_ok();
    if !context.has_found() && is_absent(CLASSES) && is_absent("persistentvolumes") {
        let missing = ObjectRef::new("storage.k8s.io/v1", "StorageClass", "", "default");
        let title = "does not exist, nor does any other StorageClass or PV, so no PVC can be bound";
        let evidence = Evidence::new("", "absent").expected("a StorageClass");
        context.report(context.finding_on(codes::CLASS_NONE, missing, title).evidence(evidence));
    }
}

fn judge_default(context: &mut CheckContext<'_>, default: &Value) {
    let view = context.view();
    let provisioner = default["provisioner"].str();
    let driver = class::migrated(provisioner);
    if class::is_on_a_node(view, driver)
        || context.has_reported_on(&ObjectRef::of(default), codes::CLASS_DRIVER_MISSING)
    {
        return;
    }

    // A CSI driver must register with the kubelet, while other provisioners leave only indirect signs.
    let is_declared = view.get("csidrivers.storage.k8s.io", "", driver).is_some();
    let is_csi = is_declared || driver.split(['.', '-']).any(|word| word == "csi");
    let problem = match class::driver(view, default) {
        // An older kubelet may still have the in-tree plugin.
        Driver::Installed if driver != provisioner && !is_declared => return,
        _ if is_csi => format!("no node has its CSI driver {driver}"),
        Driver::Missing => format!("nothing shows that its provisioner {provisioner} is installed"),
        _ => return,
    };

    // The nodes of a declared driver may be scaled to zero, and platforms leave in-tree classes behind.
    let is_certain = is_csi && !is_declared && driver == provisioner;
    let outcome =
        if is_certain && view.count("persistentvolumes") == 0 { Outcome::Fail } else { Outcome::Warn };
    context.report(without_driver(default, outcome, format!("is the default StorageClass, but {problem}")));
}

pub(super) fn without_driver(class: &Value, outcome: Outcome, title: String) -> Finding {
    Finding::new(codes::CLASS_DRIVER_MISSING, outcome, ObjectRef::of(class), title)
        .evidence(
            Evidence::new("/provisioner", class["provisioner"].str()).expected("an installed provisioner"),
        )
        .because("new PVCs of this StorageClass, and their pods, will stay Pending")
        .remedy("kubectl get csidrivers,csinodes")
        .remedy("install the CSI driver or provisioner, or delete the StorageClass")
}
