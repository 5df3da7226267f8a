//! An operator as one writes it with kube-rs: a Site becomes a ConfigMap with its pages and a Deployment that serves
//! them, and is entered into an address book that outlives it.

use futures::StreamExt;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Api, ObjectMeta, Patch, PatchParams};
use kube::runtime::controller::{Action, Controller};
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use kube::runtime::{finalizer, watcher};
use kube::{Client, CustomResource, Resource, ResourceExt};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Who writes the fields of what belongs to a Site, and who records its Events.
pub const MANAGER: &str = "site-operator";
/// What keeps a Site until it is out of the address book.
pub const FINALIZER: &str = "sites.sea.example/address";
/// The ConfigMap in which every Site has its address.
pub const ADDRESS_BOOK: &str = "address-book";

/// What a Site should be.
#[derive(CustomResource, Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[kube(group = "sea.example", version = "v1", kind = "Site", namespaced, status = "SiteStatus")]
#[kube(printcolumn(name = "Pods", type_ = "integer", json_path = ".status.replicas"))]
pub struct SiteSpec {
    /// The text of each page by its name.
    pub pages: BTreeMap<String, String>,
    /// How many pods serve them.
    #[schemars(range(min = 1, max = 9))]
    pub replicas: i32,
}

/// What a Site is.
#[derive(Clone, Debug, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SiteStatus {
    /// How many pods there are for it.
    pub replicas: i32,
    /// The generation that was acted upon last.
    pub observed_generation: i64,
}

type Failure = finalizer::Error<kube::Error>;

/// What the operator works with.
struct Operator {
    client: Client,
    recorder: Recorder,
}

/// Runs the operator for all Sites, until it is dropped.
pub async fn run(client: Client) {
    let reporter = Reporter { controller: MANAGER.to_owned(), instance: Some("first".to_owned()) };
    let operator =
        Arc::new(Operator { client: client.clone(), recorder: Recorder::new(client.clone(), reporter) });
    let streaming = || watcher::Config::default().streaming_lists();
    Controller::new(Api::<Site>::all(client.clone()), streaming())
        .owns(Api::<ConfigMap>::all(client.clone()), streaming())
        .owns(Api::<Deployment>::all(client), watcher::Config::default())
        .run(reconcile, |_, _, _| Action::requeue(Duration::from_millis(200)), operator)
        .for_each(|_| std::future::ready(()))
        .await;
}

async fn reconcile(site: Arc<Site>, operator: Arc<Operator>) -> Result<Action, Failure> {
    let sites = operator.beside::<Site>(&site);
    let step = async |step| match step {
        finalizer::Event::Apply(site) => operator.apply(&site).await,
        finalizer::Event::Cleanup(site) => operator.enter_address(&site, None).await,
    };
    finalizer(&sites, FINALIZER, site, step).await
}

impl Operator {
    /// Returns the objects of a kind in the namespace of a Site.
    fn beside<K>(&self, site: &Site) -> Api<K>
    where
        K: Resource<Scope = k8s_openapi::NamespaceResourceScope, DynamicType = ()>,
    {
        Api::namespaced(self.client.clone(), &site.namespace().expect("a Site has a namespace"))
    }

    async fn apply(&self, site: &Site) -> Result<Action, kube::Error> {
        let name = site.name_any();
        let apply_params = PatchParams::apply(MANAGER).force();
        let metadata = ObjectMeta {
            name: Some(name.clone()),
            owner_references: site.controller_owner_ref(&()).map(|owner| vec![owner]),
            ..ObjectMeta::default()
        };

        let pages = ConfigMap {
            metadata: metadata.clone(),
            data: Some(site.spec.pages.clone()),
            ..ConfigMap::default()
        };
        self.beside::<ConfigMap>(site).patch(&name, &apply_params, &Patch::Apply(pages)).await?;

        let server = json!({
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": metadata,
            "spec": {
                "replicas": site.spec.replicas,
                "selector": {"matchLabels": {"site": name}},
                "template": {
                    "metadata": {"labels": {"site": name}},
                    "spec": {
                        "containers": [{
                            "name": "server",
                            "image": "nginx:1.29",
                            "volumeMounts": [{"name": "pages", "mountPath": "/usr/share/nginx/html"}],
                        }],
                        "volumes": [{"name": "pages", "configMap": {"name": name}}],
                    },
                },
            },
        });
        let server =
            self.beside::<Deployment>(site).patch(&name, &apply_params, &Patch::Apply(server)).await?;

        self.enter_address(site, Some(format!("{name}.sea.example"))).await?;
        let status = SiteStatus {
            replicas: server.status.and_then(|status| status.replicas).unwrap_or(0),
            observed_generation: site.metadata.generation.unwrap_or(0),
        };
        let status = json!({"status": status});
        self.beside::<Site>(site).patch_status(&name, &PatchParams::default(), &Patch::Merge(status)).await?;

        let event = Event {
            type_: EventType::Normal,
            reason: "Applied".to_owned(),
            note: Some(format!("{} pages are served", site.spec.pages.len())),
            action: "Apply".to_owned(),
            secondary: None,
        };
        self.recorder.publish(&event, &site.object_ref(&())).await?;
        Ok(Action::await_change())
    }

    /// Writes the address of a Site into the book, or takes it out.
    async fn enter_address(&self, site: &Site, address: Option<String>) -> Result<Action, kube::Error> {
        let entry = Patch::Merge(json!({"data": {site.name_any(): address}}));
        self.beside::<ConfigMap>(site).patch(ADDRESS_BOOK, &PatchParams::default(), &entry).await?;
        Ok(Action::await_change())
    }
}
