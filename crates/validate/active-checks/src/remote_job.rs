//! Runs a command of this binary as a Job, so that the namespace's NetworkPolicies apply to it.

use crate::error::ActiveCheckError;
use crate::pod::{CONTAINER, CanaryPod, NEVER_READY, into_template};
use crate::resources::{JOBS, SECRETS, TestResources};
use crate::{LABEL, Options};
use base64ct::{Base64, Encoding};
use kubeclient::pods::{self, PodError, Until};
use kubeclient::{Client, ClientConfig};
use object::{ObjectExt, Value, value};
use rules::calls::IGNORE_CALLS;
use steps::temporary_pod::{self, Mesh, RunAs, TemporaryPod};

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
    let run_as = resources.assigned_ids(namespace).await.unwrap_or_default();

    // The Secret needs the UID of its owner, so it comes second. The kubelet waits for it.
    let job = resources.create(JOBS, namespace, job(&resources, labels, options, run_as, args)).await?;
    let done = async {
        resources.create(SECRETS, namespace, secret(&job, files)).await?;
        output(&resources, namespace).await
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

/// Waits until the binary in the Job's pod has exited, and returns its log.
async fn output(resources: &TestResources<'_>, namespace: &str) -> Result<String, ActiveCheckError> {
    let target = pods::labeled(namespace, &format!("{LABEL}={}", resources.run_id()));

    match resources.runner().wait(&target, Until::Exited(CONTAINER)).await {
        Ok(pod) => resources.log(namespace, pod.name()).await,
        Err(PodError::NotCreated) => Err(ActiveCheckError::JobWithoutPod { namespace: namespace.to_owned() }),
        Err(source) => Err(ActiveCheckError::JobPodStuck { namespace: namespace.to_owned(), source }),
    }
}

fn job(
    resources: &TestResources<'_>,
    labels: &[(String, String)],
    options: Options<'_>,
    run_as: RunAs,
    args: &[String],
) -> Value {
    let mut pod = CanaryPod { args: args.to_vec(), ..CanaryPod::new("errand", &[]) }.object(options.image);
    for (key, text) in labels {
        pod.set(&["metadata", "labels", key], text.as_str());
    }
    pod.set(&["metadata", "labels", LABEL], resources.run_id());
    pod.set(&["spec", "readinessGates"], value!([{"conditionType": NEVER_READY}]));
    for name in options.pull_secrets {
        pod.push(&["spec", "imagePullSecrets"], value!({"name": name.as_str()}));
    }

    let name = resources.namespace.as_str();
    pod.set(&["spec", "volumes"], value!([{"name": "files", "secret": {"secretName": name}}]));
    let mounts = value!([{"name": "files", "mountPath": FILES_DIRECTORY, "readOnly": true}]);
    if let Some([container]) = pod.slot(&["spec", "containers"]).items_mut() {
        container.set(&["volumeMounts"], mounts);
    }

    let pod = TemporaryPod { run_as, mesh: Mesh::Inside, ..TemporaryPod::default() }.build(pod);
    let metadata = value!({"name": name, "annotations": {IGNORE_CALLS: "*"}});
    temporary_pod::job(metadata, into_template(pod), 0, resources.lifetime())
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
