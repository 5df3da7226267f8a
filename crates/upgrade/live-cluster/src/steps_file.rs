//! Steps of a file, carried out on a live cluster.

use crate::RealCluster;
use host::files::Readers;
use http::Method;
use object::{Value, json, value};
use rehearse::Plan;
use schema::{KubernetesVersion, Resource, Schema, Verbs};
use source::{Access, Connection};
use std::cell::Cell;
use std::path::Path;
use std::time::{Duration, Instant};
use steps::{Client, Created, StepsFile, Tracking, remember};

/// What came of a step.
#[derive(Clone, Debug)]
pub struct Done {
    /// Its name.
    pub name: String,
    /// How long it took.
    pub took: Duration,
    /// Why it did not come about, and whether that says something about the cluster: a server that does not answer, or lets
    /// nobody ask, says nothing.
    pub failed: Option<(String, bool)>,
}

/// Carries out the steps of a file, one after the other, up to the first that fails. With `created`, that file records
/// what is created, and only objects in it are deleted.
///
/// # Errors
/// When the cluster cannot be reached, or the steps cannot be read.
pub fn carry_out(
    access: &Access,
    reads: &[&str],
    file: &StepsFile<'_>,
    created: Option<&Path>,
    say: &dyn Fn(&Done),
) -> Result<Vec<Done>, String> {
    let recorded = created.map(read_created).transpose()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| error.to_string())?.block_on(async {
        let connection = Connection::open(access).await.map_err(|error| error.to_string())?;
        let customs = customs(&connection).await?;
        let mut steps = file.read(&customs)?;
        let cluster = RealCluster::new(connection, reads, Plan::COMMAND_TIMEOUT);
        remember(&cluster, &mut steps).await?;
        let unsaved = Cell::new(None);
        let save = |record: &Created| unsaved.set(created.and_then(|path| write_created(path, record).err()));
        let tracking = match recorded {
            Some(recorded) => Tracking::protecting_others(&cluster, recorded, &save),
            None => Tracking::new(&cluster),
        };
        let mut done = Vec::new();
        for step in steps {
            if let Some(at) = step.at {
                cluster.sleep(at.saturating_sub(cluster.elapsed())).await;
            }
            let began = Instant::now();
            let acted = tracking.step(&step).await;
            let failed = acted
                .err()
                .map(|why| (why, !cluster.is_silent.get()))
                .or(unsaved.take().map(|why| (why, false)));
            done.push(Done { name: step.name, took: began.elapsed(), failed });
            let last = &done[done.len() - 1];
            say(last);
            if last.failed.is_some() {
                break;
            }
        }
        Ok(done)
    })
}

/// Reads the record of an earlier process, or starts an empty one: a path that cannot be written fails before any change.
fn read_created(path: &Path) -> Result<Created, String> {
    if !path.exists() {
        return write_created(path, &Created::new()).map(|()| Created::new());
    }
    let read = std::fs::read(path).ok().and_then(|bytes| json::parse(&bytes).ok());
    let record = read.filter(|record| record["kind"] == "Created" && record["format"] == 1);
    let record =
        record.ok_or_else(|| format!("{} was not written by --created; name a new file", path.display()))?;
    Ok(record["uids"].entries().map(|(key, uid)| (key.as_str().to_owned(), uid.str().to_owned())).collect())
}

fn write_created(path: &Path, created: &Created) -> Result<(), String> {
    let uids: Value = created.iter().map(|(key, uid)| (object::Key::new(key), Value::from(uid))).collect();
    let text = json::to_string(&value!({"kind": "Created", "format": 1, "uids": uids}));
    host::files::write(path, text.as_bytes(), Readers::Owner)
        .map_err(|error| format!("{} could not be written: {error}", path.display()))
}

/// Asks for the kinds that Kubernetes itself does not bring, in each group first those of the version that it prefers.
async fn customs(connection: &Connection) -> Result<Vec<Resource>, String> {
    let ask = async |path: &str| {
        connection
            .send(Method::GET, path, None)
            .await
            .map_err(|refusal| format!("{path}: {}", refusal.reason))
    };
    let known = Schema::for_version(KubernetesVersion::LATEST);
    let mut customs = Vec::new();
    for group in ask("/apis").await?["groups"].items() {
        let name = group["name"].str();
        if known.resources_by_default().any(|resource| *resource.group == *name) {
            continue;
        }
        let preferred = [&group["preferredVersion"]].into_iter();
        let others =
            group["versions"].items().iter().filter(|version| **version != group["preferredVersion"]);
        for version in preferred.chain(others) {
            // A server of its own may be down that answers for a group, which matters only to who needs it.
            let Ok(list) = ask(&format!("/apis/{}", version["groupVersion"].str())).await else { continue };
            let own =
                list["resources"].items().iter().filter(|resource| !resource["name"].str().contains('/'));
            customs.extend(own.map(|resource| custom(name, version["version"].str(), resource)));
        }
    }
    Ok(customs)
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
