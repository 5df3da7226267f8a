//! One command of this program, run in a namespace of the cluster, where policies may forbid what they allow elsewhere.

use crate::Options;
use crate::error::ActiveCheckError;
use crate::pod::CanaryPod;
use crate::resources::{JOBS, SECRETS, TestResources};
use base64ct::{Base64, Encoding};
use kubeclient::{Client, ClientConfig};
use object::{ObjectExt, Value, value};

/// Where the pod finds its files.
pub const FILES_DIRECTORY: &str = "/errand";

/// Runs this program in a pod and gives what it wrote. Its files are kept in a Secret for as long as it runs.
///
/// The pod has the labels by which policies know others, and gets none of their requests: it never becomes ready, and a Job
/// owns it, so that no ReplicaSet takes it for its own. The Job takes itself away, even if this program is killed.
///
/// # Errors
/// When it cannot be run there.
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
    let job = resources.create(JOBS, namespace, job(&resources, labels, args)).await?;
    let done = async {
        resources.create(SECRETS, namespace, secret(&job, files)).await?;
        resources.patch(JOBS, namespace, name, &value!({"spec": {"suspend": false}})).await?;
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

fn job(resources: &TestResources<'_>, labels: &[(String, String)], args: &[String]) -> Value {
    let mut pod = resources.template(&CanaryPod { args: args.to_vec(), ..CanaryPod::new("errand", &[]) });
    pod.set(&["spec", "restartPolicy"], "Never");
    for (key, text) in labels {
        pod.set(&["metadata", "labels", key], text.as_str());
    }
    pod.set(&["metadata", "labels", crate::LABEL], resources.run_id());
    // A condition that nobody ever sets: Services pass the pod by.
    pod.set(&["spec", "readinessGates"], value!([{"conditionType": "canary.seaworthy.dev/never"}]));
    let name = resources.namespace.as_str();
    pod.set(&["spec", "volumes"], value!([{"name": "files", "secret": {"secretName": name}}]));
    let mounts = value!([{"name": "files", "mountPath": FILES_DIRECTORY, "readOnly": true}]);
    if let Some([container]) = pod.slot(&["spec", "containers"]).items_mut() {
        container.set(&["volumeMounts"], mounts);
    }
    value!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name},
        "spec": {
            "suspend": true, "backoffLimit": 0, "ttlSecondsAfterFinished": 60,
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
