//! One command of this program, run in a namespace of the cluster, where policies may forbid what they allow elsewhere.

use crate::Options;
use crate::pod::Pod;
use crate::resources::{JOBS, SECRETS, Scratch};
use base64ct::{Base64, Encoding};
use object::{ObjectExt, Value, value};
use source::{Access, Connection};

/// Where the pod finds its files.
pub const FOLDER: &str = "/errand";

/// Runs this program in a pod and gives what it wrote. Its files are kept in a Secret for as long as it runs.
///
/// The pod has the labels by which policies know others, and gets none of their requests: it never becomes ready, and a Job
/// owns it, so that no ReplicaSet takes it for its own. The Job takes itself away, even if this program is killed.
///
/// # Errors
/// When it cannot be run there.
pub fn run_in(
    access: &Access,
    namespace: &str,
    labels: &[(String, String)],
    options: Options<'_>,
    words: &[String],
    files: &[(String, Vec<u8>)],
) -> Result<String, String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| error.to_string())?.block_on(async {
        let connection = Connection::open(access).await.map_err(|error| error.to_string())?;
        let scratch = Scratch::new(&connection, options);
        let name = scratch.namespace.as_str();
        let job = scratch.create(JOBS, namespace, job(&scratch, labels, words)).await?;
        let done = async {
            scratch.create(SECRETS, namespace, secret(&job, files)).await?;
            scratch.change(JOBS, namespace, name, &value!({"spec": {"suspend": false}})).await?;
            scratch.answer_of_any(namespace).await
        };
        let done = done.await;
        let gone = scratch.delete(JOBS, &job).await;
        let text = done?;
        gone.map_err(|refusal| {
            format!(
                "Job {namespace}/{name} could not be deleted, and will be in a minute: {}",
                refusal.reason
            )
        })?;
        Ok(text)
    })
}

fn job(scratch: &Scratch<'_>, labels: &[(String, String)], words: &[String]) -> Value {
    let mut pod = scratch.template(&Pod { words: words.to_vec(), ..Pod::new("errand", &[]) });
    pod.set(&["spec", "restartPolicy"], "Never");
    for (key, text) in labels {
        pod.set(&["metadata", "labels", key], text.as_str());
    }
    pod.set(&["metadata", "labels", crate::LABEL], scratch.run());
    // A condition that nobody ever sets: Services pass the pod by.
    pod.set(&["spec", "readinessGates"], value!([{"conditionType": "canary.seaworthy.dev/never"}]));
    let name = scratch.namespace.as_str();
    pod.set(&["spec", "volumes"], value!([{"name": "files", "secret": {"secretName": name}}]));
    let mounts = value!([{"name": "files", "mountPath": FOLDER, "readOnly": true}]);
    if let Some([container]) = pod.slot(&["spec", "containers"]).items_mut() {
        container.set(&["volumeMounts"], mounts);
    }
    value!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name},
        "spec": {
            "suspend": true, "backoffLimit": 0, "ttlSecondsAfterFinished": 60,
            "activeDeadlineSeconds": scratch.seconds(), "template": pod,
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
