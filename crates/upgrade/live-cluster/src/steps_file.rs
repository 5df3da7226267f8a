//! Runs a file of kind `Steps` against a live cluster.

use crate::{LiveCluster, StartError};
use host::files::Readers;
use kubeclient::{ClientConfig, RequestError};
use object::{Value, json, value};
use rehearse::Plan;
use schema::{KubernetesVersion, Resource, Schema, Verbs};
use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::time::Instant;
use steps::{
    Client, CreatedObjects, StepFailure, StepOutcome, StepsFile, TrackingClient, record_initial_values,
};

/// Why the file that records created objects (`--created`) cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CreatedFileError {
    #[error("the file {} already exists and is not a list of created objects from Seaworthy; pass a new file name to --created", path.display())]
    NotARecord { path: PathBuf },
    #[error("cannot write {}: {source}", path.display())]
    Write { path: PathBuf, source: std::io::Error },
}

/// Runs the steps of a file in order, up to the first that fails. `resources` are listed for `check` steps, and every
/// command gets the environment `variables`.
///
/// With `created`, that file records the UIDs of created objects, and only objects in it are deleted.
pub async fn run_steps(
    config: &ClientConfig,
    resources: &[&str],
    variables: &[(&str, &str)],
    file: &StepsFile<'_>,
    created: Option<&Path>,
    on_step: &dyn Fn(&StepOutcome),
) -> Result<Vec<StepOutcome>, StartError> {
    let recorded = created.map(read_created).transpose()?;
    let client = kubeclient::Client::open(config).await?;
    let custom_resources =
        discover_custom_resources(&client).await.map_err(|error| StartError::Discovery(Box::new(error)))?;
    let mut steps = file.read(&custom_resources)?;

    let cluster = LiveCluster::new(client, resources, variables, Plan::COMMAND_TIMEOUT);
    record_initial_values(&cluster, &mut steps).await?;

    // The callback that saves the record cannot return an error, so the error is picked up after the step.
    let save_error = Cell::new(None);
    let save =
        |record: &CreatedObjects| save_error.set(created.and_then(|path| write_created(path, record).err()));
    let tracking = match recorded {
        Some(recorded) => TrackingClient::protecting_others(&cluster, recorded, &save),
        None => TrackingClient::new(&cluster),
    };

    let mut outcomes = Vec::new();
    for step in steps {
        if let Some(at) = step.at {
            cluster.sleep(at.saturating_sub(cluster.elapsed())).await;
        }

        let started = Instant::now();
        let failure = match tracking.step(&step).await {
            Ok(()) => save_error.take().map(|error| StepFailure::NotRecorded(error.into())),
            Err(error) if cluster.lacks_access.get() => Some(StepFailure::NoAccess(error)),
            Err(error) => Some(StepFailure::Failed(error)),
        };

        let failed = failure.is_some();
        let outcome = StepOutcome { name: step.name, duration: started.elapsed(), failure };
        tracing::debug!(step = outcome.name, failed, elapsed = ?outcome.duration, "step finished");
        on_step(&outcome);
        outcomes.push(outcome);

        if failed {
            break;
        }
    }
    Ok(outcomes)
}

/// Reads the record of an earlier process, or writes an empty one, so that an unwritable path fails before any change.
fn read_created(path: &Path) -> Result<CreatedObjects, CreatedFileError> {
    if !path.exists() {
        return write_created(path, &CreatedObjects::new()).map(|()| CreatedObjects::new());
    }
    let read = std::fs::read(path).ok().and_then(|bytes| json::parse(&bytes).ok());
    let record = read.filter(|record| record["kind"] == "Created" && record["format"] == 1);
    let record = record.ok_or_else(|| CreatedFileError::NotARecord { path: path.to_owned() })?;
    Ok(record["uids"].entries().map(|(key, uid)| (key.as_str().to_owned(), uid.str().to_owned())).collect())
}

fn write_created(path: &Path, created: &CreatedObjects) -> Result<(), CreatedFileError> {
    let uids: Value = created.iter().map(|(key, uid)| (object::Key::new(key), Value::from(uid))).collect();
    let text = json::to_string(&value!({"kind": "Created", "format": 1, "uids": uids}));
    host::files::write(path, text.as_bytes(), Readers::Owner)
        .map_err(|source| CreatedFileError::Write { path: path.to_owned(), source })
}

/// Returns the resources of all groups that are not built in. Within a group, the preferred version comes first.
async fn discover_custom_resources(client: &kubeclient::Client) -> Result<Vec<Resource>, RequestError> {
    let built_in = Schema::for_version(KubernetesVersion::LATEST);
    let mut custom_resources = Vec::new();
    let groups = kubeclient::expect_discovery(client.get("/apis").await?, "APIGroupList", "groups")?;
    for group in groups["groups"].items() {
        let name = group["name"].str();
        if built_in.resources_by_default().any(|resource| *resource.group == *name) {
            continue;
        }
        let preferred = [&group["preferredVersion"]].into_iter();
        let others =
            group["versions"].items().iter().filter(|version| **version != group["preferredVersion"]);
        for version in preferred.chain(others) {
            // An aggregated API server may be down, which only matters to steps that use its group.
            let Ok(list) = client.get(&format!("/apis/{}", version["groupVersion"].str())).await else {
                continue;
            };
            let own =
                list["resources"].items().iter().filter(|resource| !resource["name"].str().contains('/'));
            custom_resources.extend(own.map(|resource| custom(name, version["version"].str(), resource)));
        }
    }
    Ok(custom_resources)
}

fn custom(group: &str, version: &str, resource: &Value) -> Resource {
    Resource {
        group: group.into(),
        version: version.into(),
        kind: resource["kind"].str().into(),
        plural: resource["name"].str().into(),
        singular: resource["singularName"].str().into(),
        short_names: resource["shortNames"].items().iter().map(|name| name.str().into()).collect(),
        categories: Vec::new(),
        namespaced: resource["namespaced"].bool(),
        verbs: Verbs::ALL,
        subresources: Vec::new(),
    }
}
