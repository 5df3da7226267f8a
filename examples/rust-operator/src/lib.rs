//! An operator as one writes it with kube-rs: for each Backup it runs a Job, and says in the status how far that is. Its
//! webhook fills in what users leave out, and a finalizer keeps a Backup until its copies are forgotten.
//!
//! It has a bug that no test on a quiet cluster finds: see [`Naming`]. Nothing here knows of a simulation.

mod lead;
mod webhook;

pub use lead::lead;
pub use webhook::fill_in;

use futures::StreamExt;
use k8s_openapi::api::batch::v1::Job;
use kube::api::{Api, ListParams, Patch, PatchParams, PostParams};
use kube::runtime::controller::{Action, Controller};
use kube::runtime::finalizer::{self, Event, finalizer};
use kube::runtime::watcher;
use kube::{Client, CustomResource, Resource, ResourceExt};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// What is to be backed up.
#[derive(CustomResource, Clone, Debug, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[kube(group = "sea.example", version = "v1", kind = "Backup", namespaced, status = "BackupStatus")]
pub struct BackupSpec {
    /// The volume that is copied.
    pub volume: String,
    /// For how many days the copy is kept; the webhook says 30 if nobody does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_days: Option<u32>,
}

/// How far a backup is.
#[derive(Clone, Debug, Default, Deserialize, Serialize, JsonSchema)]
pub struct BackupStatus {
    /// Running or Done.
    pub phase: String,
}

/// How Jobs get their names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Naming {
    /// The server makes one up, and the status tells whether there is a Job already.
    ///
    /// That is the bug. The status comes from the operator's cache, which may not have heard of it yet; and when the
    /// answer to a create is lost, nothing says that the Job is there.
    Generated,
    /// After the Backup, so that a second Job is refused, whatever the operator knows.
    AfterBackup,
}

/// What keeps a Backup until its copies are forgotten.
const FINALIZER: &str = "sea.example/copies";
/// How many backups were started.
static STARTED: AtomicU64 = AtomicU64::new(0);

struct Operator {
    client: Client,
    naming: Naming,
}

/// Runs the operator until it is dropped.
pub async fn run(client: Client, naming: Naming) {
    let operator = Arc::new(Operator { client: client.clone(), naming });
    Controller::new(Api::<Backup>::all(client.clone()), watcher::Config::default())
        .owns(Api::<Job>::all(client), watcher::Config::default())
        .run(reconcile, |_, _, _| Action::requeue(Duration::from_secs(1)), operator)
        .for_each(|_| std::future::ready(()))
        .await;
}

type Failed = finalizer::Error<kube::Error>;

async fn reconcile(backup: Arc<Backup>, operator: Arc<Operator>) -> Result<Action, Failed> {
    let backups = Api::<Backup>::namespaced(operator.client.clone(), &backup.namespace().unwrap_or_default());
    finalizer(&backups, FINALIZER, backup, async |event| match event {
        Event::Apply(backup) => operator.back_up(&backup).await,
        Event::Cleanup(backup) => operator.forget(&backup).await,
    })
    .await
}

impl Operator {
    async fn back_up(&self, backup: &Backup) -> Result<Action, kube::Error> {
        let phase = backup.status.as_ref().map(|status| status.phase.as_str());
        match phase {
            None => {
                self.start_job(backup).await?;
                self.set_phase(backup, "Running").await?;
            }
            Some("Running") if self.is_copied(backup).await? => self.set_phase(backup, "Done").await?,
            Some(_) => {}
        }
        Ok(Action::await_change())
    }

    /// Has the copies of a Backup removed that is to go. The name says that this was asked for already.
    async fn forget(&self, backup: &Backup) -> Result<Action, kube::Error> {
        let name = format!("forget-{}", backup.name_any());
        match self
            .jobs(backup)
            .create(&PostParams::default(), &job(&name, &["forget", &backup.spec.volume])?)
            .await
        {
            Err(kube::Error::Api(status)) if status.is_already_exists() => {}
            created => drop(created?),
        }
        Ok(Action::await_change())
    }

    fn jobs(&self, backup: &Backup) -> Api<Job> {
        Api::namespaced(self.client.clone(), &backup.namespace().unwrap_or_default())
    }

    async fn start_job(&self, backup: &Backup) -> Result<(), kube::Error> {
        let name = backup.name_any();
        let keep = format!("--keep-within={}d", backup.spec.keep_days.unwrap_or_default());
        let mut job = job(&name, &["backup", &backup.spec.volume, &keep])?;
        job.metadata.labels = Some([("backup".to_owned(), name.clone())].into());
        job.metadata.owner_references = Some(vec![backup.controller_owner_ref(&()).expect("it is stored")]);
        if self.naming == Naming::Generated {
            (job.metadata.name, job.metadata.generate_name) = (None, Some(format!("{name}-")));
        }
        STARTED.fetch_add(1, Ordering::Relaxed);
        match self.jobs(backup).create(&PostParams::default(), &job).await {
            Err(kube::Error::Api(status))
                if self.naming == Naming::AfterBackup && status.is_already_exists() =>
            {
                Ok(())
            }
            created => created.map(|_| ()),
        }
    }

    /// Tells whether a Job of the backup has done its work.
    async fn is_copied(&self, backup: &Backup) -> Result<bool, kube::Error> {
        let own = ListParams::default().labels(&format!("backup={}", backup.name_any()));
        let jobs = self.jobs(backup).list(&own).await?;
        Ok(jobs.iter().any(|job| job.status.as_ref().and_then(|status| status.succeeded) > Some(0)))
    }

    async fn set_phase(&self, backup: &Backup, phase: &str) -> Result<(), kube::Error> {
        let backups = Api::<Backup>::namespaced(self.client.clone(), &backup.namespace().unwrap_or_default());
        let status = Patch::Merge(json!({"status": BackupStatus { phase: phase.to_owned() }}));
        backups.patch_status(&backup.name_any(), &PatchParams::default(), &status).await?;
        Ok(())
    }
}

/// Makes a Job that runs restic.
fn job(name: &str, args: &[&str]) -> Result<Job, kube::Error> {
    let job = json!({
        "metadata": {"name": name},
        "spec": {"template": {"spec": {
            "restartPolicy": "OnFailure",
            "containers": [{"name": "restic", "image": "restic:0.18", "args": args}],
        }}},
    });
    serde_json::from_value(job).map_err(kube::Error::SerdeError)
}

/// Gives the metrics, in the text form of Prometheus.
pub fn metrics() -> String {
    format!(
        "# TYPE backups_started_total counter\nbackups_started_total {}\n",
        STARTED.load(Ordering::Relaxed)
    )
}
