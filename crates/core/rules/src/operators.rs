//! Operator health: the status that operators and cloud providers report on their custom resources.

use object::{ObjectExt, Value};
use report::{Code, Evidence, Finding, ObjectRef, Rule};
use view::View;

use crate::check::{Check, Layer, Stage};
use crate::context::CheckContext;
use crate::format::{cause, kubectl};
use crate::{Parameter, condition};

pub(crate) const CHECK: Check = Check {
    name: "operator-health",
    source: "concepts/extend-kubernetes/operator",
    layer: Layer::Dependencies,
    stages: &[Stage::Provisioning, Stage::Dependency, Stage::PostUpgrade],
    description: "the custom resources of well-known operators (cert-manager, Flux, Argo CD, Velero and others) are healthy",
    parameters: &[GRACE],
    reads: RESOURCES,
    explains: &[],
    rules: &[
        Rule::new(Code::ALERTING_NOT_READY).matters(
            "alerts are not evaluated or not delivered",
            &["check the Prometheus or Alertmanager pods, and read the log of the Prometheus Operator"],
        ),
        Rule::new(Code::APPLICATION_DEGRADED).matters(
            "at least one resource of this Argo CD Application is unhealthy",
            &["find the Degraded resource in the Application's status or in the Argo CD UI, and fix it"],
        ),
        Rule::new(Code::BACKUP_FAILED).matters(
            "data cannot be fully restored from this backup",
            &["velero -n {namespace} backup logs {name}"],
        ),
        Rule::new(Code::BACKUP_LOCATION_UNAVAILABLE).matters(
            "Velero cannot create or restore backups in this location",
            &["check the backup bucket and its credentials, and read the log of the Velero server"],
        ),
        Rule::new(Code::CERTIFICATE_NOT_READY).matters(
            "the TLS Secret is missing or is not being renewed",
            &["kubectl -n {namespace} get certificaterequests,orders,challenges"],
        ),
        Rule::new(Code::DATABASE_NOT_READY)
            .matters("applications that use this database or message broker may fail", READ_LOG),
        Rule::new(Code::INFERENCE_NOT_READY).matters(
            "requests to the model fail",
            &["kubectl -n {namespace} get pods -l serving.kserve.io/inferenceservice={name}"],
        ),
        Rule::new(Code::ISSUER_NOT_READY).matters(
            "certificates that use this issuer are not issued or renewed",
            &["check the issuer's credentials and the log of cert-manager"],
        ),
        Rule::new(Code::MACHINE_NOT_READY).matters(
            "the machine adds no capacity to the cluster, so pods may stay Pending",
            &["read the boot log of the new node, and the log of Karpenter or Cluster API"],
        ),
        Rule::new(Code::OPERATOR_DEGRADED).matters(
            "features that depend on this component may fail, and OpenShift upgrades may be blocked",
            READ_LOG,
        ),
        Rule::new(Code::RELEASE_NOT_READY).matters(
            "the cluster may not match the configuration in its source repository",
            &["fix the error in the Ready condition; the logs of the Flux controllers have details"],
        ),
        Rule::new(Code::SCALER_NOT_READY).matters(
            "KEDA does not scale the workload when the load changes",
            &["check spec.scaleTargetRef, spec.triggers and the log of the KEDA operator"],
        ),
        Rule::new(Code::SECRET_NOT_SYNCED).matters(
            "Secrets from the external store are missing or out of date",
            &["check the credentials of the secret store, and read the log of the External Secrets Operator"],
        ),
        Rule::new(Code::SNAPSHOT_FAILED).see("concepts/storage/volume-snapshots").matters(
            "the volume cannot be restored from this snapshot",
            &["check the VolumeSnapshotClass and the log of the CSI driver's csi-snapshotter"],
        ),
    ],
    evaluate,
};

const READ_LOG: &[&str] = &["check the log of the operator that manages this resource"];

const GRACE: Parameter = Parameter::duration(
    "grace",
    "10m",
    "how long a custom resource may have a failing condition before it is reported",
);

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
        return context.skip("no custom resources of supported operators found");
    }
    for row in ROWS {
        for object in context.view().list(row.0).filter(|object| !object.is_deleting()) {
            judge(context, object, row);
        }
    }
    for (resource, path, wrong, code) in FIELDS {
        let view = context.view();
        for object in view.list(*resource).filter(|object| !is_outdated(view, object)) {
            let value = path.iter().fold(object, |value, field| &value[*field]);
            if wrong.contains(&value.str()) {
                let message = object["status"]["message"].str();
                let said = if message.is_empty() { object["status"]["failureReason"].str() } else { message };
                let title = format!(
                    "{} is {}{}{said}",
                    path.join("."),
                    value.str(),
                    if said.is_empty() { "" } else { ": " }
                );
                let evidence = Evidence::new(format!("/{}", path.join("/")), value.str());
                report(context, resource, object, context.finding(*code, object, title).evidence(evidence));
            }
        }
    }
    for snapshot in context.view().list(SNAPSHOTS) {
        let error = &snapshot["status"]["error"];
        if !error.is_empty() && !snapshot["status"]["readyToUse"].bool() {
            let said = error["message"].as_str().unwrap_or("no error message");
            let evidence = Evidence::new("/status/error/message", said).expected("absent");
            let finding = context.finding(
                Code::SNAPSHOT_FAILED,
                snapshot,
                format!("the snapshot failed: {}", cause(said)),
            );
            report(context, SNAPSHOTS, snapshot, finding.evidence(evidence));
        }
    }
}

fn judge(context: &mut CheckContext<'_>, object: &Value, &(resource, kind, wrong, code): &Row) {
    let condition = object.condition(kind);
    let is_old = condition["observedGeneration"].as_i64().is_some_and(|seen| seen < object.generation());
    if condition["status"] != wrong || is_old || object["spec"]["suspend"].bool() {
        return;
    }
    let lasted = context.since(condition::since(object, kind));
    if lasted.is_within(context.duration(&GRACE)) {
        return;
    }
    let said = condition::said(condition);
    let title = format!(
        "condition {kind} has been {wrong} {}{}{said}",
        lasted.lasted(),
        if said.is_empty() { "" } else { ": " }
    );
    let expected = if wrong == "True" { "False" } else { "True" };
    let finding =
        context.finding(code, object, title).evidence(condition::evidence(object, kind, "status", expected));
    report(context, resource, object, finding);
}

/// Reports a finding whose remedy starts with `kubectl describe`. Short names are ambiguous between operators, so the command
/// uses the resource with its group.
fn report(context: &mut CheckContext<'_>, resource: &str, object: &Value, mut finding: Finding) {
    let target = ObjectRef::new("", resource, object.namespace(), object.name());
    finding.remedy.insert(0, kubectl("describe", &target));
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
