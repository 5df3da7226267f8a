//! Checks that each StorageClass provisions a volume that keeps its data from one pod to the next.

use super::{Check, CheckResults};
use crate::canary::OK;
use crate::codes;
use crate::error::ActiveCheckError;
use crate::pod::CanaryPod;
use crate::resources::{CLAIMS, CLASSES, TestResources, VOLUMES};
use futures_util::future::join_all;
use object::{ObjectExt, Value, value};
use report::{Code, ObjectRef};

pub(super) static CHECK: Check = Check {
    name: "volumes",
    layer: "storage",
    proves: "each StorageClass provisions a volume that keeps its data from one pod to the next",
    makes: "one 1 GiB PVC and two pods per StorageClass (at most 5 StorageClasses)",
    rules: codes::volumes::RULES,
    run: |resources, results| Box::pin(run(resources, results)),
};

const CLASSES_MAX: usize = 5;

async fn run(resources: &TestResources<'_>, mut results: CheckResults) -> CheckResults {
    let classes = match resources.list(CLASSES, "").await {
        Ok(classes) => classes,
        Err(error) => return results.fail(&error),
    };
    // A StorageClass without a provisioner needs manually created volumes.
    let is_made = |class: &&Value| class["provisioner"] != "kubernetes.io/no-provisioner";
    let classes: Vec<&str> = classes.iter().filter(is_made).map(ObjectExt::name).collect();
    if classes.is_empty() {
        return results.skip("no StorageClass has a dynamic provisioner");
    }
    if classes.len() > CLASSES_MAX {
        results.errors.push(format!("tested only {CLASSES_MAX} of {} StorageClasses", classes.len()));
    }
    let tried = (0..)
        .zip(classes.into_iter().take(CLASSES_MAX))
        .map(async |(nth, class)| (class, write_and_read(resources, nth, class).await));
    for (class, outcome) in join_all(tried).await {
        match outcome {
            Ok(None) => {}
            Err(error) => results.errors.push(error.to_string()),
            Ok(Some((code, reason))) => {
                let object = ObjectRef::new("storage.k8s.io/v1", "StorageClass", "", class);
                results.add_finding(code, object, reason);
            }
        }
    }
    results
}

/// Writes to a new volume and reads it from a second pod. Returns the code and title of a finding, if any.
async fn write_and_read(
    resources: &TestResources<'_>,
    nth: usize,
    class: &str,
) -> Result<Option<(Code, String)>, ActiveCheckError> {
    let claim = format!("volume-{nth}");
    let object = value!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": claim.as_str()},
        "spec": {
            "storageClassName": class, "accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": "1Gi"}},
        },
    });
    resources.create_in_namespace(CLAIMS, object).await?;

    let directory = format!("/volumes/{claim}");
    let text = format!("{} {class}", resources.namespace);
    let run_test_pod = async |name: &str, args: &[&str]| {
        let name = format!("{name}-{nth}");
        let pod = CanaryPod { claims: vec![(&claim, false)], ..CanaryPod::new(&name, args) };
        resources.run_pod(&resources.namespace, &pod).await
    };
    let written = run_test_pod("writes", &["write", &directory, &text]).await;

    // The test volume must be deleted even if its StorageClass retains volumes.
    if let Ok(volumes) = resources.list(VOLUMES, "").await {
        let is_own = |volume: &&Value| {
            let claim_ref = &volume["spec"]["claimRef"];
            claim_ref["namespace"] == resources.namespace.as_str() && claim_ref["name"] == claim.as_str()
        };
        if let Some(volume) = volumes.iter().find(is_own) {
            let released = resources.release_volume(volume).await;
            released.map_err(|error| ActiveCheckError::VolumeRetained {
                name: volume.name().to_owned(),
                source: error.into(),
            })?;
        }
    }

    match written.as_deref().map(str::trim) {
        Ok(OK) => {}
        Ok(output) => {
            return Ok(Some((
                codes::ACTIVE_VOLUME_NOT_WRITTEN,
                format!("the test pod cannot write to a new volume: {output}"),
            )));
        }
        Err(error) => {
            return Ok(Some((
                codes::ACTIVE_VOLUME_NOT_MADE,
                format!("the test pod with a new PVC did not run: {error}"),
            )));
        }
    }

    match run_test_pod("reads", &["read", &directory]).await.as_deref().map(str::trim) {
        Ok(output) if output == text => Ok(None),
        Ok(output) => Ok(Some((
            codes::ACTIVE_VOLUME_LOST,
            format!("the first test pod wrote {text:?} to the volume, but the second pod read {output:?}"),
        ))),
        Err(error) => Ok(Some((
            codes::ACTIVE_VOLUME_LOST,
            format!("the second test pod did not run with the same PVC: {error}"),
        ))),
    }
}
