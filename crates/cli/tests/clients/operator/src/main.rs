//! Exercises kube-rs against the cluster in `KUBECONFIG`, which needs no nodes, and prints what it observes.

mod parts;
mod site;

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{ConfigMap, Namespace, ServiceAccount};
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{Api, DeleteParams, ListParams, Patch, PatchParams, PostParams, Resource, ResourceExt};
use kube::runtime::wait::{Condition, await_condition, conditions};
use kube::{Client, Config, CustomResourceExt};
use serde::de::DeserializeOwned;
use serde_json::json;
use site::{ADDRESS_BOOK, Site, SiteSpec};
use std::fmt::Debug;
use std::time::Duration;

const NAMESPACE: &str = "rust";

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

/// How long to wait for a controller.
const PATIENCE: Duration = Duration::from_secs(60);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Outcome {
    let mut config = Config::infer().await?;
    NAMESPACE.clone_into(&mut config.default_namespace);
    // Otherwise the client retries rejected evictions for minutes.
    config.default_retry = false;
    let client = Client::try_from(config)?;
    let namespaces = Api::<Namespace>::all(client.clone());
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}});
    namespaces.patch(NAMESPACE, &PatchParams::apply("setup"), &Patch::Apply(namespace)).await?;
    // Pods are rejected until the default ServiceAccount exists.
    let accounts = Api::<ServiceAccount>::default_namespaced(client.clone());
    until(&accounts, "default", |account| account.is_some()).await?;

    define_sites(&client).await?;
    let operator = tokio::spawn(site::run(client.clone()));
    life_of_a_site(&client).await?;
    operator.abort();
    parts::reflect(&client).await?;
    parts::write_entries(&client).await?;
    parts::evict(&client).await?;

    namespaces.delete(NAMESPACE, &DeleteParams::default()).await?;
    until(&namespaces, NAMESPACE, |namespace| namespace.is_none()).await?;
    println!("\nthe namespace went");
    Ok(())
}

/// Waits until an object satisfies a condition.
async fn until<K>(api: &Api<K>, name: &str, holds: impl Fn(Option<&K>) -> bool) -> Outcome<Option<K>>
where
    K: Clone + Debug + DeserializeOwned + Resource + Send + 'static,
{
    Ok(tokio::time::timeout(PATIENCE, await_condition(api.clone(), name, holds)).await??)
}

/// Installs the CRD with server-side apply, as operators do at startup.
async fn define_sites(client: &Client) -> Outcome {
    let definitions = Api::<CustomResourceDefinition>::all(client.clone());
    let definition = Patch::Apply(Site::crd());
    definitions.patch(Site::crd_name(), &PatchParams::apply("setup"), &definition).await?;
    let established = |definition: Option<&_>| conditions::is_crd_established().matches_object(definition);
    let defined = until(&definitions, Site::crd_name(), established).await?.ok_or("it is gone")?;
    println!("{} is served", defined.name_any());
    Ok(())
}

async fn life_of_a_site(client: &Client) -> Outcome {
    let sites = Api::<Site>::default_namespaced(client.clone());
    let maps = Api::<ConfigMap>::default_namespaced(client.clone());
    let deployments = Api::<Deployment>::default_namespaced(client.clone());
    let book = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": ADDRESS_BOOK}});
    maps.patch(ADDRESS_BOOK, &PatchParams::apply("setup"), &Patch::Apply(book)).await?;

    println!("\n# A Site is made.");
    let wrong = Site::new("harbour", SiteSpec { pages: [].into(), replicas: 12 });
    println!("{}", refusal(sites.create(&PostParams::default(), &wrong).await));
    let pages = [("index.html".to_owned(), "ahoy".to_owned())];
    let site = Site::new("harbour", SiteSpec { pages: pages.into(), replicas: 2 });
    sites.create(&PostParams::default(), &site).await?;
    let served = |site: Option<&Site>| {
        site.and_then(|site| site.status.as_ref()).is_some_and(|status| status.replicas == 2)
    };
    let site = until(&sites, "harbour", served).await?.ok_or("it is gone")?;
    println!("{:?}, generation {:?}, {:?}", site.status, site.metadata.generation, site.finalizers());
    let map = maps.get("harbour").await?;
    println!("ConfigMap {:?} {}", map.data, belonging(&map, &site));
    let deployment = deployments.get("harbour").await?;
    println!("Deployment {}", belonging(&deployment, &site));

    println!("\n# Drift is repaired.");
    let drift = Patch::Merge(json!({"data": {"index.html": "pirates", "note": "kept"}}));
    let drifted = maps.patch("harbour", &PatchParams::default(), &drift).await?;
    println!("{:?}", drifted.data);
    let repaired = |map: Option<&ConfigMap>| {
        map.and_then(|map| map.data.as_ref()).is_some_and(|data| data["index.html"] == "ahoy")
    };
    println!("{:?}", until(&maps, "harbour", repaired).await?.and_then(|map| map.data));
    deployments.delete("harbour", &DeleteParams::background()).await?;
    let again = |new: Option<&Deployment>| new.is_some_and(|new| new.uid() != deployment.uid());
    let again = until(&deployments, "harbour", again).await?.ok_or("it is gone")?;
    println!("Deployment {}", belonging(&again, &site));

    println!("\n# All rounds are told in one Event.");
    let about = ListParams::default().fields("reason=Applied");
    for event in Api::<Event>::default_namespaced(client.clone()).list(&about).await? {
        let repeated = event.series.is_some_and(|series| series.count > 1);
        println!("{:?} {:?}, repeated: {repeated}", event.type_, event.note);
    }

    println!("\n# The finalizer runs, then all is collected.");
    println!("{:?}", maps.get(ADDRESS_BOOK).await?.data);
    let deleted =
        sites.delete("harbour", &DeleteParams::background()).await?.left().ok_or("it is gone at once")?;
    println!("being deleted: {}", deleted.metadata.deletion_timestamp.is_some());
    until(&sites, "harbour", |site| site.is_none()).await?;
    println!("{:?}", maps.get(ADDRESS_BOOK).await?.data);
    until(&maps, "harbour", |map| map.is_none()).await?;
    until(&deployments, "harbour", |deployment| deployment.is_none()).await?;
    println!("nothing is left of it");
    Ok(())
}

/// Returns the server's response to a request that must be rejected.
fn refusal<T>(answer: kube::Result<T>) -> String {
    match answer {
        Ok(_) => "it was not refused".to_owned(),
        Err(kube::Error::Api(status)) => format!("{} {}: {}", status.code, status.reason, status.message),
        Err(error) => format!("there was no answer: {error}"),
    }
}

/// Describes whether a Site owns an object, and lists its field managers.
fn belonging<K: ResourceExt>(object: &K, site: &Site) -> String {
    let owner = site.controller_owner_ref(&());
    let is_owned = object.owner_references().iter().eq(&owner);
    let mut writers: Vec<_> = object
        .managed_fields()
        .iter()
        .filter(|entry| entry.subresource.is_none())
        .map(|entry| {
            [&entry.manager, &entry.operation].map(|word| word.as_deref().unwrap_or_default()).join(" ")
        })
        .collect();
    writers.sort();
    format!("belongs to the Site: {is_owned}, written by {writers:?}")
}
