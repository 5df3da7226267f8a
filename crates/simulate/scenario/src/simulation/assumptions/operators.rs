//! The claims that rest on the stand-in for an operator.

use super::{Dependencies, KEEP_WORKING, Subject};
use controlplane::{Duty, Operator, Presence, StandIns};
use report::claims::{Assumption, Event};
use report::{ObjectRef, abbreviate};
use std::collections::BTreeMap;

pub(super) fn mark(subject: &Subject<'_>, stand_ins: &StandIns, found: &mut Dependencies) {
    let mut duties = BTreeMap::new();
    for pod in subject.pods {
        duties.extend(stand_ins.acting_for(pod));
    }

    for (duty, operator) in duties {
        let is_needed = match duty {
            Duty::MovePrimary { .. } | Duty::ReleaseBudget { .. } => subject.is_drained(),
            Duty::SetRoles { .. } => subject.is_replaced || subject.event == Event::Loss,
            Duty::RemoveFinalizer { .. } => subject.is_replaced && subject.event != Event::Loss,
            Duty::ReplacePods { .. }
            | Duty::SetGate { .. }
            | Duty::Schedule { .. }
            | Duty::ProvisionVolumes { .. }
            | Duty::AttachVolumes { .. } => subject.is_replaced,
        };
        if is_needed {
            mark_duty(subject, duty, operator, found);
        }
    }
}

pub(super) fn mark_duty(subject: &Subject<'_>, duty: &Duty, operator: &Operator, found: &mut Dependencies) {
    match operator.presence {
        Presence::Running => _ = found.assumptions.insert(assumption(duty, operator, subject.object)),
        Presence::Stopped => {
            let workloads = abbreviate(operator.workloads.iter().map(ObjectRef::of), 2);
            found.doubt(name(duty, subject.object), format!("{workloads} has no Ready pod"), "start it");
        }
        Presence::Unknown if matches!(duty, Duty::SetRoles { .. }) && subject.object.api_version == "apps/v1" => found.doubt(
            format!("the pod labels of {}", subject.object),
            "a Service or PDB selects a label that the pod template lacks, and nothing in the input shows who sets it",
            "add the label to the template, or include the RBAC or the operator that sets it in the input",
        ),
        Presence::Unknown => found.doubt(
            name(duty, subject.object),
            "nothing in the input shows that it runs",
            "include its Deployment, RBAC and Lease in the input",
        ),
    }
}

fn name(duty: &Duty, workload: &ObjectRef) -> String {
    match duty {
        Duty::SetGate { gate } => format!("the controller of readiness gate {gate}"),
        Duty::RemoveFinalizer { finalizer } => format!("the controller of finalizer {finalizer}"),
        Duty::Schedule { scheduler } => format!("scheduler {scheduler}"),
        Duty::ProvisionVolumes { driver } | Duty::AttachVolumes { driver } => format!("CSI driver {driver}"),
        _ => format!("the operator of {workload}"),
    }
}

fn assumption(duty: &Duty, operator: &Operator, workload: &ObjectRef) -> Assumption {
    let product = operator.product.unwrap_or("its operator");

    let condition = match duty {
        Duty::MovePrimary { .. } => format!("{product} moves the primary of"),
        Duty::ReleaseBudget { .. } => format!("{product} unblocks the PDB of"),
        Duty::SetRoles { .. } if operator.workloads.is_empty() => "failover works in".to_owned(),
        Duty::ReplacePods { .. } | Duty::SetRoles { .. } => "operators restore the pods of".to_owned(),
        Duty::SetGate { .. }
        | Duty::RemoveFinalizer { .. }
        | Duty::Schedule { .. }
        | Duty::ProvisionVolumes { .. }
        | Duty::AttachVolumes { .. } => {
            return Assumption::new(KEEP_WORKING, name(duty, workload));
        }
    };
    Assumption::new(condition, workload.full_name())
}
