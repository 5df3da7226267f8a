//! Workloads that someone has scaled since their manifest was applied.

use object::Value;
use object::diff::Step;
use report::{Evidence, count_of};
use view::managed_by;
use view::managers::{FieldManager, last_manager};

use crate::context::CheckContext;
use crate::settings::last_applied;
use crate::{codes, workload};

pub(super) fn judge(context: &mut CheckContext<'_>, object: &Value) {
    // An exported manifest may have been edited and still carry the annotation.
    let Some(replicas) = object["spec"]["replicas"].as_i64().filter(|_| !object["status"].is_empty()) else {
        return;
    };
    let applied = last_applied(object).and_then(|applied| applied["spec"]["replicas"].as_i64());
    let Some(applied) = applied.filter(|applied| *applied != replicas) else { return };

    if !is_scaled_by_user(context, object) {
        return;
    }

    let title = format!(
        "was scaled to {}, but the last applied configuration has {}",
        count_of(replicas.unsigned_abs(), "replica"),
        count_of(applied.unsigned_abs(), "replica")
    );
    let evidence = Evidence::new("/spec/replicas", replicas.to_string()).expected(applied.to_string());
    context.report(context.finding(codes::WORKLOAD_SCALED, object, title).evidence(evidence));
}

fn is_scaled_by_user(context: &CheckContext<'_>, object: &Value) -> bool {
    let view = context.view();
    let may_have_autoscaler = workload::autoscaler(view, object).is_some()
        || view.listed(workload::AUTOSCALERS[0]).is_err_and(|unread| !unread.is_not_given);
    if may_have_autoscaler {
        return false;
    }

    match last_manager(object, &[Step::Field("spec"), Step::Field("replicas")]) {
        Some(manager) => manager.is_user() && !is_deployment_tool(manager),
        // Most dumps have no managers, and scaling to zero records none.
        None => managed_by::operator(object).is_none() && !managed_by::is_of_platform(object),
    }
}

/// A tool that takes over from `kubectl apply` leaves the old annotation behind. Only a whole manifest has the selector.
fn is_deployment_tool(manager: FieldManager<'_>) -> bool {
    manager.name().starts_with("helm") || !manager.fields()["f:spec"]["f:selector"].is_null()
}
