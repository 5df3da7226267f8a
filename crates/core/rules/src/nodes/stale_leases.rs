//! A cluster in which no component renews its Lease, as when etcd is over its quota (kops#4005).
//!
//! If all renewals stop together, no Lease lags behind another. Only the clock of a live API server shows it.

use object::{ObjectExt, Value};
use report::{Evidence, ObjectRef, Outcome};

use super::{LEASE_LAG_MAX, LEASES, READY_GRACE, renewed};
use crate::codes;
use crate::context::CheckContext;
use crate::format::span;

pub(super) fn judge(context: &mut CheckContext<'_>, nodes: &[&Value]) {
    let view = context.view();
    let Some(listed_at) = view.leases_listed_at() else { return };

    // Without a Ready node, the statuses already show the outage.
    if !nodes.iter().any(|node| node.is_ready()) {
        return;
    }

    // Kubelets write their own time, so old Leases of the nodes alone may only mean that their clocks are late.
    let newest_in = |namespace| view.list_in(LEASES, namespace).filter_map(renewed).max();
    let Some(of_nodes) = newest_in("kube-node-lease") else { return };
    let Some(of_control_plane) = newest_in("kube-system") else { return };
    let newest = of_nodes.max(of_control_plane);

    let lag = listed_at.since(newest);
    let is_recent = lag < context.duration(&READY_GRACE);
    if lag < LEASE_LAG_MAX || is_recent && !context.warns_at_once() {
        return;
    }

    let title = format!(
        "no node or control plane component has renewed its Lease for {}, so every status may be out of date",
        span(lag)
    );
    let mut finding = context
        .finding_on(
            codes::CLUSTER_LEASES_STALE,
            ObjectRef::new("v1", "Namespace", "", "kube-node-lease"),
            title,
        )
        .shown_as("Cluster")
        .since(newest.rfc3339())
        .evidence(Evidence::new("newest renewTime", newest.rfc3339()).expected(format!("about {listed_at}")));
    if is_recent {
        finding.outcome = Outcome::Warn;
    }
    context.report(finding);
}
