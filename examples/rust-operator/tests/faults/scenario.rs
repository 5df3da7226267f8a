//! What is tried with the operator, and what must hold whatever goes wrong.

use k8s_openapi::api::admissionregistration::v1::MutatingWebhookConfiguration;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::Service;
use kube::api::{Api, PostParams};
use kube::{Client, CustomResourceExt, ResourceExt};
use rust_operator::{Backup, BackupSpec, Naming};
use serde_json::json;
use simtest::{Setup, Sim, View};
use std::time::Duration;

/// The Service by which the webhook is reached.
const SERVICE: (&str, &str) = ("default", "backup-operator");

/// Gives the cluster and the rules, for so many seeds.
pub fn setup(seeds: u64) -> Setup {
    Setup::new().seeds(1..=seeds).always("no volume is copied twice", no_backup_has_two_jobs)
}

fn no_backup_has_two_jobs(view: &View) -> Result<(), String> {
    let jobs: Vec<Job> = view.list();
    for backup in view.list::<Backup>() {
        let is_own =
            |job: &&Job| job.owner_references().iter().any(|owner| Some(&owner.uid) == backup.uid().as_ref());
        let own: Vec<String> = jobs.iter().filter(is_own).map(ResourceExt::name_any).collect();
        if own.len() > 1 {
            return Err(format!(
                "the Backup {} has {} Jobs: {}",
                backup.name_any(),
                own.len(),
                own.join(", ")
            ));
        }
    }
    Ok(())
}

/// Asks for a backup now and then while the seed lets things go wrong for the operator; all must be done in the end.
pub async fn a_bad_minute(sim: Sim, naming: Naming) -> kube::Result<()> {
    sim.define(Backup::crd()).await;
    let operator = sim.start("backup-operator", move |client| async move {
        rust_operator::lead(client.clone(), "one", rust_operator::run(client, naming)).await;
    });
    operator.answer_webhooks(SERVICE, |_, review| std::future::ready(rust_operator::fill_in(review)));
    install_webhook(sim.client("user")).await?;
    let user = ask_for_backups(sim.client("user"));
    let (requested, ()) = tokio::join!(user, sim.disturb(&operator, Duration::from_mins(1)));
    requested?;
    sim.eventually("every backup is done", Duration::from_mins(10), |view| {
        let done = |backup: &Backup| backup.status.as_ref().is_some_and(|status| status.phase == "Done");
        view.list::<Backup>().iter().all(done)
    })
    .await;
    Ok(())
}

/// Tells the API server of the webhook, as the operator's manifests do.
async fn install_webhook(client: Client) -> kube::Result<()> {
    let (namespace, name) = SERVICE;
    let service = json!({"metadata": {"name": name}, "spec": {"ports": [{"port": 443}]}});
    let service: Service = serde_json::from_value(service).map_err(kube::Error::SerdeError)?;
    Api::namespaced(client.clone(), namespace).create(&PostParams::default(), &service).await?;
    let webhook = json!({"metadata": {"name": "backups"}, "webhooks": [{
        "name": "defaults.sea.example", "admissionReviewVersions": ["v1"], "sideEffects": "None",
        "clientConfig": {"service": {"namespace": namespace, "name": name, "path": "/mutate"}},
        "rules": [{"apiGroups": ["sea.example"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["backups"]}],
    }]});
    let webhook: MutatingWebhookConfiguration =
        serde_json::from_value(webhook).map_err(kube::Error::SerdeError)?;
    Api::all(client).create(&PostParams::default(), &webhook).await?;
    Ok(())
}

async fn ask_for_backups(client: Client) -> kube::Result<()> {
    let backups = Api::<Backup>::default_namespaced(client);
    for volume in ["orders", "users", "photos"] {
        let backup = Backup::new(volume, BackupSpec { volume: volume.to_owned(), keep_days: None });
        // While the operator is down its webhook is, too, and nobody can ask.
        let mut created = backups.create(&PostParams::default(), &backup).await;
        for _ in 0..120 {
            if !matches!(&created, Err(kube::Error::Api(status)) if status.code == 500) {
                break;
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
            created = backups.create(&PostParams::default(), &backup).await;
        }
        assert_eq!(created?.spec.keep_days, Some(30), "the webhook fills it in");
        tokio::time::sleep(Duration::from_secs(20)).await;
    }
    Ok(())
}
