//! Crashes, pauses and partitions of an operator.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Api, ListParams, PostParams};
use kube::{Client, ResourceExt};
use simtest::{Fault, Setup, Sim, Target, View};
use std::time::Duration;

fn map(name: &str) -> ConfigMap {
    serde_json::from_value(serde_json::json!({"metadata": {"name": name}})).expect("a ConfigMap")
}

/// Counts its own rounds in memory and writes each into a ConfigMap of that name.
async fn count(client: Client) {
    let maps = Api::<ConfigMap>::default_namespaced(client);
    for round in 0.. {
        let name = format!(
            "life-{}-round-{round}",
            maps.list(&ListParams::default()).await.map_or(0, |all| all.items.len())
        );
        let _ = maps.create(&PostParams::default(), &map(&name)).await;
        tokio::time::sleep(Duration::from_secs(10)).await;
    }
}

fn rounds(view: &View) -> usize {
    view.list::<ConfigMap>().iter().filter(|map| map.name_any().starts_with("life-")).count()
}

#[test]
#[ignore = "slow"]
fn a_crashed_program_restarts_without_its_state() {
    Setup::new().seeds(1..=5).run(async |sim: Sim| {
        let counter = sim.start("counter", count);
        tokio::time::sleep(Duration::from_secs(25)).await;
        assert_eq!(rounds(&sim.view()), 3);
        counter.crash(Duration::from_mins(5));
        tokio::time::sleep(Duration::from_mins(4)).await;
        assert_eq!(rounds(&sim.view()), 3, "it is down");
        tokio::time::sleep(Duration::from_mins(1) + Duration::from_secs(5)).await;
        let names: Vec<String> = sim.view().list::<ConfigMap>().iter().map(ResourceExt::name_any).collect();
        assert!(
            names.iter().any(|name| name.ends_with("round-0") && !name.starts_with("life-1-")),
            "{names:?}"
        );
    });
}

#[test]
#[ignore = "slow"]
fn a_paused_program_resumes_where_it_stopped() {
    Setup::new().seeds(1..=5).run(async |sim: Sim| {
        let counter = sim.start("counter", count);
        tokio::time::sleep(Duration::from_secs(25)).await;
        counter.pause();
        tokio::time::sleep(Duration::from_mins(10)).await;
        assert_eq!(rounds(&sim.view()), 3);
        counter.resume();
        tokio::time::sleep(Duration::from_secs(5)).await;
        let names: Vec<String> = sim.view().list::<ConfigMap>().iter().map(ResourceExt::name_any).collect();
        assert!(names.iter().any(|name| name.ends_with("round-3")), "{names:?}");
    });
}

#[test]
#[ignore = "slow"]
fn an_isolated_program_gets_no_response_until_it_is_reachable() {
    Setup::new().seeds(1..=5).run(async |sim: Sim| {
        let counter = sim.start("counter", count);
        tokio::time::sleep(Duration::from_secs(5)).await;
        counter.isolate();
        tokio::time::sleep(Duration::from_mins(5)).await;
        assert_eq!(rounds(&sim.view()), 1);
        counter.rejoin();
        sim.eventually("it goes on", Duration::from_mins(3), |view| rounds(view) > 2).await;
    });
}

#[test]
fn a_service_account_may_do_what_its_roles_allow() {
    Setup::new().run(async |sim: Sim| {
        let maps = Api::<ConfigMap>::default_namespaced(sim.client_of("robot", "default", "robot"));
        let refused = maps.get("tides").await.expect_err("it has no role");
        assert!(refused.to_string().contains("system:serviceaccount:default:robot"), "{refused}");
    });
}

#[test]
fn a_lost_response_is_an_error_although_the_write_is_stored() {
    Setup::new().seeds(1..=5).run(async |sim: Sim| {
        let maps = Api::<ConfigMap>::default_namespaced(sim.client("writer"));
        let target = Target::new("writer", "configmaps");
        let fault = sim.fault(Fault::LoseResponse { target, ppm: 1_000_000 });
        maps.create(&PostParams::default(), &map("tides")).await.expect_err("the answer is lost");
        assert_eq!(sim.end_fault(fault), 1);
        assert!(sim.view().get::<ConfigMap>("default", "tides").is_some());
        maps.get("tides").await.expect("the next request has a connection");
    });
}

#[test]
fn a_program_that_exits_is_restarted() {
    let runs = Setup::new().explore(async |sim: Sim| {
        sim.start("hasty", async |client: Client| {
            let _ = count_once(client).await;
            Err::<(), _>("the lease is lost")
        });
        sim.eventually("it has lived three times", Duration::from_mins(1), |view| rounds(view) == 3).await;
        assert!(sim.now().is_zero(), "a failure shows what happened to programs");
    });
    let report = runs[0].to_string();
    assert!(report.contains("hasty exited and is restarted: \"the lease is lost\""), "{report}");
}

async fn count_once(client: Client) -> kube::Result<()> {
    let maps = Api::<ConfigMap>::default_namespaced(client);
    let lives = maps.list(&ListParams::default()).await?.items.len();
    maps.create(&PostParams::default(), &map(&format!("life-{lives}"))).await.map(drop)
}
