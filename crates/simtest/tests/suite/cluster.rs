//! The client talks to a complete cluster.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, Patch, PatchParams};
use serde_json::json;
use simtest::{Setup, Sim};
use std::time::Duration;

#[test]
#[ignore = "slow"]
fn a_deployment_gets_running_pods_and_properties_follow_it() {
    let setup = Setup::new().seeds(1..=3).property("replicas-converge", ()).property("no-orphans", ());
    let summary = setup.run(async |sim: Sim| -> Result<(), kube::Error> {
        let deployments = Api::<Deployment>::default_namespaced(sim.client("user"));
        let web = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
            "spec": {
                "replicas": 3,
                "selector": {"matchLabels": {"app": "web"}},
                "template": {
                    "metadata": {"labels": {"app": "web"}},
                    "spec": {"containers": [{"name": "web", "image": "nginx:1.29"}]},
                },
            },
        });
        deployments.patch("web", &PatchParams::apply("user"), &Patch::Apply(web)).await?;
        sim.eventually("three pods run", Duration::from_mins(2), |view| {
            let phase = |pod: &Pod| pod.status.as_ref().and_then(|status| status.phase.clone());
            view.list::<Pod>().iter().filter(|pod| phase(pod).as_deref() == Some("Running")).count() == 3
        })
        .await;
        Ok(())
    });
    assert_eq!(summary.runs, 3);
}
