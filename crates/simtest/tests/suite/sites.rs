//! An operator with all that kube-rs offers, as it also runs on real clusters: server-side apply, a finalizer, streaming
//! lists, Events.

use crate::site::{self, ADDRESS_BOOK, Site, SiteSpec};
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::CustomResourceExt;
use kube::api::{Api, DeleteParams, Patch, PatchParams, PostParams};
use serde_json::json;
use simtest::{Setup, Sim, View};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_mins(10);

async fn life_of_a_site(sim: Sim) -> kube::Result<()> {
    sim.define(Site::crd()).await;
    let client = sim.client("user");
    let maps = Api::<ConfigMap>::default_namespaced(client.clone());
    let book = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": ADDRESS_BOOK}});
    maps.patch(ADDRESS_BOOK, &PatchParams::apply("user"), &Patch::Apply(book)).await?;
    let operator = sim.start("site-operator", site::run);
    let sites = Api::<Site>::default_namespaced(client);
    let pages = [("index.html".to_owned(), "ahoy".to_owned())].into();
    sites.create(&PostParams::default(), &Site::new("harbour", SiteSpec { pages, replicas: 2 })).await?;
    sim.disturb(&operator, Duration::from_mins(2)).await;
    sim.eventually("two pods serve the site", PATIENCE, |view| {
        let status = view.get::<Site>("default", "harbour").and_then(|site| site.status);
        status.is_some_and(|status| status.replicas == 2) && has_address(view)
    })
    .await;

    sites.delete("harbour", &DeleteParams::background()).await?;
    sim.disturb(&operator, Duration::from_mins(2)).await;
    sim.eventually("nothing is left of the site", PATIENCE, |view| {
        !has_address(view) && view.list::<Site>().is_empty() && view.list::<Deployment>().is_empty()
    })
    .await;
    Ok(())
}

fn has_address(view: &View) -> bool {
    let book = view.get::<ConfigMap>("default", ADDRESS_BOOK).and_then(|book| book.data);
    book.is_some_and(|book| book.contains_key("harbour"))
}

#[test]
#[ignore = "slow"]
fn an_operator_for_real_clusters_satisfies_its_properties_under_faults() {
    let summary = Setup::new().seeds(1..=20).property("no-orphans", ()).run(life_of_a_site);
    assert_eq!(summary.runs, 20);
}
