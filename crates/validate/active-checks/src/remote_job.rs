//! Runs a command of this binary as a Job, so that the namespace's NetworkPolicies apply to it.

use crate::Options;
use crate::error::ActiveCheckError;
use crate::pod::{CanaryPod, NEVER_READY};
use crate::resources::{JOBS, SECRETS, TestResources};
use base64ct::{Base64, Encoding};
use kubeclient::{Client, ClientConfig};
use object::{ObjectExt, Value, value};
use rules::calls::IGNORE_CALLS;

/// The mount path of the job's files.
pub const FILES_DIRECTORY: &str = "/errand";

/// Runs this binary in a pod and returns its log. `files` are mounted from a Secret that the Job owns.
///
/// The pod has the given labels, so NetworkPolicies treat it like the workload, but it receives no traffic:
/// it never becomes ready, and no ReplicaSet adopts it because the Job owns it. The Job deletes itself even
/// if this process is killed.
pub async fn run_remote_job(
    config: &ClientConfig,
    namespace: &str,
    labels: &[(String, String)],
    options: Options<'_>,
    args: &[String],
    files: &[(String, Vec<u8>)],
) -> Result<String, ActiveCheckError> {
    let client = Client::open(config).await?;
    let resources = TestResources::new(&client, options);
    let name = resources.namespace.as_str();

    // The Secret needs the UID of its owner, so it comes second. The kubelet waits for it.
    let job = resources.create(JOBS, namespace, job(&resources, labels, options.pull_secrets, args)).await?;
    let done = async {
        resources.create(SECRETS, namespace, secret(&job, files)).await?;
        resources.job_output(namespace).await
    };
    let done = done.await;
    let gone = resources.delete(JOBS, &job).await;
    let text = done?;
    gone.map_err(|error| ActiveCheckError::DeleteJob {
        job: format!("{namespace}/{name}"),
        source: error.into(),
    })?;
    Ok(text)
}

fn job(
    resources: &TestResources<'_>,
    labels: &[(String, String)],
    pull_secrets: &[String],
    args: &[String],
) -> Value {
    let mut pod = resources.template(&CanaryPod { args: args.to_vec(), ..CanaryPod::new("errand", &[]) });
    pod.set(&["spec", "restartPolicy"], "Never");
    for (key, text) in labels {
        pod.set(&["metadata", "labels", key], text.as_str());
    }
    pod.set(&["metadata", "labels", crate::LABEL], resources.run_id());
    pod.set(&["spec", "readinessGates"], value!([{"conditionType": NEVER_READY}]));
    for name in pull_secrets {
        pod.push(&["spec", "imagePullSecrets"], value!({"name": name.as_str()}));
    }

    let name = resources.namespace.as_str();
    pod.set(&["spec", "volumes"], value!([{"name": "files", "secret": {"secretName": name}}]));
    let mounts = value!([{"name": "files", "mountPath": FILES_DIRECTORY, "readOnly": true}]);
    if let Some([container]) = pod.slot(&["spec", "containers"]).items_mut() {
        container.set(&["volumeMounts"], mounts);
    }
    value!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "annotations": {IGNORE_CALLS: "*"}},
        "spec": {
            "backoffLimit": 0, "ttlSecondsAfterFinished": 60,
            "activeDeadlineSeconds": resources.deadline_seconds(), "template": pod,
        },
    })
}

fn secret(job: &Value, files: &[(String, Vec<u8>)]) -> Value {
    let owner = value!({"apiVersion": "batch/v1", "kind": "Job", "name": job.name(), "uid": job.uid()});
    let mut secret = value!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": job.name(), "ownerReferences": [owner]}, "data": {},
    });
    for (name, content) in files {
        secret.set(&["data", name], Base64::encode_string(content));
    }
    secret
}
