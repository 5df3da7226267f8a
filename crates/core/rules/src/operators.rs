//! Operator health: the status that operators and cloud providers report on their custom resources.

use object::{ObjectExt, Value};
use report::{Code, Evidence, Rule};
use view::View;

use crate::check::{Check, Layer, Stage};
use crate::context::CheckContext;
use crate::{Parameter, condition};

pub(crate) const CHECK: Check = Check {
    name: "operator-health",
    source: "concepts/extend-kubernetes/operator",
    layer: Layer::Dependencies,
    stages: &[Stage::Provisioning, Stage::Dependency, Stage::PostUpgrade],
    description: "every object that an operator looks after is in the state that was asked for",
    parameters: &[GRACE],
    reads: RESOURCES,
    explains: &[],
    rules: &[
        Rule::new(Code::ALERTING_NOT_READY).matters("whatever breaks now, nobody is told", DESCRIBE),
        Rule::new(Code::APPLICATION_DEGRADED).matters(
            "a part of what was deployed does not work",
            &["kubectl -n {namespace} describe application {name}"],
        ),
        Rule::new(Code::BACKUP_FAILED).matters(
            "what is lost now cannot be brought back as it was",
            &["velero -n {namespace} backup describe {name}"],
        ),
        Rule::new(Code::BACKUP_LOCATION_UNAVAILABLE).matters(
            "no backup is made, and none can be restored",
            &["velero -n {namespace} backup-location get {name}"],
        ),
        Rule::new(Code::CERTIFICATE_NOT_READY).matters(
            "whoever uses it has none, or one that expires",
            &["kubectl -n {namespace} describe certificate {name}"],
        ),
        Rule::new(Code::DATABASE_NOT_READY).matters("what stores its data there fails", DESCRIBE),
        Rule::new(Code::INFERENCE_NOT_READY)
            .matters("requests to it fail", &["kubectl -n {namespace} describe inferenceservice {name}"]),
        Rule::new(Code::ISSUER_NOT_READY).matters(
            "no certificate of it is issued or renewed",
            &["kubectl -n {namespace} describe issuer {name}"],
        ),
        Rule::new(Code::MACHINE_NOT_READY).matters("pods wait for its room", DESCRIBE),
        Rule::new(Code::OPERATOR_DEGRADED)
            .matters("what depends on it may fail, and the platform cannot be upgraded", DESCRIBE),
        Rule::new(Code::RELEASE_NOT_READY)
            .matters("the cluster runs something else than what its repository says", DESCRIBE),
        Rule::new(Code::SCALER_NOT_READY)
            .matters("the number of replicas stays as it is, whatever the load", DESCRIBE),
        Rule::new(Code::SECRET_NOT_SYNCED).matters("whoever uses it has none, or an old one", DESCRIBE),
        Rule::new(Code::SNAPSHOT_FAILED)
            .matters("it cannot be restored", &["kubectl -n {namespace} describe volumesnapshot {name}"]),
    ],
    evaluate,
};

const DESCRIBE: &[&str] = &["kubectl describe it, and read the log of its operator"];

const GRACE: Parameter =
    Parameter::duration("grace", "10m", "how long an object may be in another state than asked for");

/// An unhealthy condition: resource, condition type, status and code.
type Row = (&'static str, &'static str, &'static str, Code);

const ROWS: &[Row] = &[
    ("alertmanagers.monitoring.coreos.com", "Available", "False", Code::ALERTING_NOT_READY),
    ("prometheuses.monitoring.coreos.com", "Available", "False", Code::ALERTING_NOT_READY),
    ("certificates.cert-manager.io", "Ready", "False", Code::CERTIFICATE_NOT_READY),
    ("issuers.cert-manager.io", "Ready", "False", Code::ISSUER_NOT_READY),
    ("clusterissuers.cert-manager.io", "Ready", "False", Code::ISSUER_NOT_READY),
    ("clusters.postgresql.cnpg.io", "Ready", "False", Code::DATABASE_NOT_READY),
    ("kafkas.kafka.strimzi.io", "Ready", "False", Code::DATABASE_NOT_READY),
    ("rabbitmqclusters.rabbitmq.com", "AllReplicasReady", "False", Code::DATABASE_NOT_READY),
    ("inferenceservices.serving.kserve.io", "Ready", "False", Code::INFERENCE_NOT_READY),
    ("nodeclaims.karpenter.sh", "Registered", "False", Code::MACHINE_NOT_READY),
    ("machines.cluster.x-k8s.io", "Ready", "False", Code::MACHINE_NOT_READY),
    ("clusteroperators.config.openshift.io", "Available", "False", Code::OPERATOR_DEGRADED),
    ("clusteroperators.config.openshift.io", "Degraded", "True", Code::OPERATOR_DEGRADED),
    ("machineconfigpools.machineconfiguration.openshift.io", "Degraded", "True", Code::OPERATOR_DEGRADED),
    ("helmreleases.helm.toolkit.fluxcd.io", "Ready", "False", Code::RELEASE_NOT_READY),
    ("kustomizations.kustomize.toolkit.fluxcd.io", "Ready", "False", Code::RELEASE_NOT_READY),
    ("gitrepositories.source.toolkit.fluxcd.io", "Ready", "False", Code::RELEASE_NOT_READY),
    ("scaledobjects.keda.sh", "Ready", "False", Code::SCALER_NOT_READY),
    ("externalsecrets.external-secrets.io", "Ready", "False", Code::SECRET_NOT_SYNCED),
    ("secretstores.external-secrets.io", "Ready", "False", Code::SECRET_NOT_SYNCED),
    ("clustersecretstores.external-secrets.io", "Ready", "False", Code::SECRET_NOT_SYNCED),
];

/// Unhealthy field values: resource, path, values and code.
const FIELDS: &[(&str, &[&str], &[&str], Code)] = &[
    ("applications.argoproj.io", &["status", "health", "status"], &["Degraded"], Code::APPLICATION_DEGRADED),
    (
        "backupstoragelocations.velero.io",
        &["status", "phase"],
        &["Unavailable"],
        Code::BACKUP_LOCATION_UNAVAILABLE,
    ),
    (
        "backups.velero.io",
        &["status", "phase"],
        &["Failed", "PartiallyFailed", "FailedValidation"],
        Code::BACKUP_FAILED,
    ),
];

const SNAPSHOTS: &str = "volumesnapshots.snapshot.storage.k8s.io";

const RESOURCES: &[&str] = &[
    "alertmanagers.monitoring.coreos.com",
    "applications.argoproj.io",
    "backups.velero.io",
    "backupstoragelocations.velero.io",
    "certificates.cert-manager.io",
    "clusterissuers.cert-manager.io",
    "clusteroperators.config.openshift.io",
    "clusters.postgresql.cnpg.io",
    "clustersecretstores.external-secrets.io",
    "externalsecrets.external-secrets.io",
    "gitrepositories.source.toolkit.fluxcd.io",
    "helmreleases.helm.toolkit.fluxcd.io",
    "inferenceservices.serving.kserve.io",
    "issuers.cert-manager.io",
    "kafkas.kafka.strimzi.io",
    "kustomizations.kustomize.toolkit.fluxcd.io",
    "machineconfigpools.machineconfiguration.openshift.io",
    "machines.cluster.x-k8s.io",
    "nodeclaims.karpenter.sh",
    "prometheuses.monitoring.coreos.com",
    "rabbitmqclusters.rabbitmq.com",
    "scaledobjects.keda.sh",
    "secretstores.external-secrets.io",
    SNAPSHOTS,
];

fn evaluate(context: &mut CheckContext<'_>) {
    let count: usize = RESOURCES.iter().map(|resource| context.subjects(resource).len()).sum();
    if count == 0 {
        return context.skip("there are no objects of operators that it knows");
    }
    for (resource, kind, wrong, code) in ROWS {
        for object in context.view().list(*resource).filter(|object| !object.is_deleting()) {
            judge(context, object, kind, wrong, *code);
        }
    }
    for (resource, path, wrong, code) in FIELDS {
        let view = context.view();
        for object in view.list(*resource).filter(|object| !is_outdated(view, object)) {
            let value = path.iter().fold(object, |value, field| &value[*field]);
            if wrong.contains(&value.str()) {
                let message = object["status"]["message"].str();
                let said = if message.is_empty() { object["status"]["failureReason"].str() } else { message };
                let title = format!("{}{}{said}", value.str(), if said.is_empty() { "" } else { ": " });
                let evidence = Evidence::new(format!("/{}", path.join("/")), value.str());
                context.report(context.finding(*code, object, title).evidence(evidence));
            }
        }
    }
    for snapshot in context.view().list(SNAPSHOTS) {
        let error = &snapshot["status"]["error"];
        if !error.is_empty() && !snapshot["status"]["readyToUse"].bool() {
            let said = error["message"].as_str().unwrap_or("no reason is given");
            let evidence = Evidence::new("/status/error/message", said).expected("absent");
            context.report(context.finding(Code::SNAPSHOT_FAILED, snapshot, said).evidence(evidence));
        }
    }
}

fn judge(context: &mut CheckContext<'_>, object: &Value, kind: &str, wrong: &str, code: Code) {
    let condition = object.condition(kind);
    let is_old = condition["observedGeneration"].as_i64().is_some_and(|seen| seen < object.generation());
    if condition["status"] != wrong || is_old || object["spec"]["suspend"].bool() {
        return;
    }
    let lasted = context.since(condition::since(object, kind));
    if lasted.is_within(context.duration(&GRACE)) {
        return;
    }
    let state = if wrong == "True" { kind.to_lowercase() } else { format!("not {}", kind.to_lowercase()) };
    let said = condition::said(condition);
    let title = format!("{state} {}{}{said}", lasted.lasted(), if said.is_empty() { "" } else { ": " });
    let expected = if wrong == "True" { "False" } else { "True" };
    let finding =
        context.finding(code, object, title).evidence(condition::evidence(object, kind, "status", expected));
    context.report(finding);
}

/// Returns whether the same schedule has a later backup. Only the last one counts.
fn is_outdated(view: &View, object: &Value) -> bool {
    const SCHEDULE: &str = "velero.io/schedule-name";
    let Some(schedule) = object.label(SCHEDULE) else { return false };
    let created = |object: &Value| object["metadata"]["creationTimestamp"].as_time();
    let mut others = view.list_in("backups.velero.io", object.namespace());
    others.any(|other| other.label(SCHEDULE) == Some(schedule) && created(other) > created(object))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_rows_name_is_read() {
        let named = ROWS.iter().map(|row| row.0).chain(FIELDS.iter().map(|field| field.0));
        let unread: Vec<&str> = named.filter(|resource| !RESOURCES.contains(resource)).collect();
        assert!(unread.is_empty(), "a live cluster would not be asked for {unread:?}");
    }
}
