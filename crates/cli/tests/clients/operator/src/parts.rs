//! Individual kube-rs features: reflector, entry API and eviction.

use crate::{Outcome, PATIENCE, refusal, until};
use futures::StreamExt;
use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::Client;
use kube::api::entry::{CommitError, Entry};
use kube::api::{Api, DeleteParams, EvictParams, ListParams, Patch, PatchParams, PostParams, ResourceExt};
use kube::runtime::{WatchStreamExt, reflector, watcher};
use serde_json::json;
use std::pin::pin;

/// Fills a store from a watch that begins with a list, and compares it with a list.
pub async fn reflect(client: &Client) -> Outcome {
    println!("\n# A reflector holds what a list gives.");
    let maps = Api::<ConfigMap>::default_namespaced(client.clone());
    apply(&maps, "early").await?;
    apply(&maps, "brief").await?;
    let (store, writer) = reflector::store();
    let watch = watcher(maps.clone(), watcher::Config::default().streaming_lists());
    let mut changes = pin!(reflector(writer, watch).touched_objects());
    changes.next().await.ok_or("the watch ends")??;
    maps.delete("brief", &DeleteParams::default()).await?;
    apply(&maps, "late").await?;
    let listed = maps.list(&ListParams::default()).await?.items;
    let held = || {
        let mut held: Vec<ConfigMap> = store.state().iter().map(|map| (**map).clone()).collect();
        held.sort_by_key(ResourceExt::name_any);
        held
    };
    while held() != listed {
        tokio::time::timeout(PATIENCE, changes.next()).await?.ok_or("the watch ends")??;
    }
    println!("{:?}", listed.iter().map(ResourceExt::name_any).collect::<Vec<_>>());
    Ok(())
}

async fn apply(maps: &Api<ConfigMap>, name: &str) -> Outcome {
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
    maps.patch(name, &PatchParams::apply("parts"), &Patch::Apply(map)).await?;
    Ok(())
}

/// Creates and updates an object through the entry API, and provokes a conflict.
pub async fn write_entries(client: &Client) -> Outcome {
    println!("\n# Of two who change an object one is told.");
    let maps = Api::<ConfigMap>::default_namespaced(client.clone());
    let mut first = maps.entry("log").await?.or_insert(ConfigMap::default);
    first.commit(&PostParams::default()).await?;
    let Entry::Occupied(mut second) = maps.entry("log").await? else { return Err("it is gone".into()) };
    first.get_mut().data = Some([("a".to_owned(), "1".to_owned())].into());
    first.commit(&PostParams::default()).await?;
    second.get_mut().immutable = Some(true);
    let Err(CommitError::Save(late)) = second.commit(&PostParams::default()).await else {
        return Err("the first was overwritten".into());
    };
    println!("{}", refusal::<()>(Err(late)));
    Ok(())
}

/// Evicts a pod when its PodDisruptionBudget forbids it, and when it allows it.
pub async fn evict(client: &Client) -> Outcome {
    println!("\n# A budget decides about evictions.");
    let pods = Api::<Pod>::default_namespaced(client.clone());
    let budgets = Api::<PodDisruptionBudget>::default_namespaced(client.clone());
    let pod = json!({
        "metadata": {"name": "one", "labels": {"app": "one"}},
        "spec": {"containers": [{"name": "one", "image": "nginx"}]},
    });
    pods.create(&PostParams::default(), &serde_json::from_value(pod)?).await?;
    // There is no kubelet to report the pod as running.
    let running =
        json!({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}});
    pods.patch_status("one", &PatchParams::default(), &Patch::Strategic(running)).await?;
    let budget = json!({
        "metadata": {"name": "one"},
        "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "one"}}},
    });
    budgets.create(&PostParams::default(), &serde_json::from_value(budget)?).await?;
    let counted = |budget: Option<&PodDisruptionBudget>| {
        let status = budget.and_then(|budget| budget.status.as_ref());
        status.is_some_and(|status| status.current_healthy == 1)
    };
    until(&budgets, "one", counted).await?;
    println!("{}", refusal(pods.evict("one", &EvictParams::default()).await));
    budgets.delete("one", &DeleteParams::default()).await?;
    let evicted = pods.evict("one", &EvictParams::default()).await?;
    println!("{:?}", evicted.status);
    until(&pods, "one", |pod| pod.is_none()).await?;
    println!("the pod is gone");
    Ok(())
}
