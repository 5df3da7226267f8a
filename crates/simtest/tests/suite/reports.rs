//! The reports of failed seeds.

use crate::backup::{a_bad_minute, setup};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Api, Patch, PatchParams, PostParams};
use rust_operator::Naming;
use simtest::{Setup, Sim};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::process::Command;
use std::time::Duration;

type Course = Pin<Box<dyn Future<Output = kube::Result<()>>>>;

/// Returns the report with which a test fails.
fn report(test: impl Fn()) -> String {
    let failed = catch_unwind(AssertUnwindSafe(test)).expect_err("it fails");
    *failed.downcast::<String>().expect("a text")
}

#[test]
#[ignore = "slow"]
fn a_failed_seed_reports_its_last_requests_and_how_to_rerun_it() {
    let text = report(|| {
        setup(100).run(|sim| a_bad_minute(sim, Naming::Generated));
    });
    for part in [
        "no volume is copied twice: the Backup ",
        " has 2 Jobs: ",
        "POST   /apis/batch/v1/namespaces/default/jobs",
        "SEAWORTHY_SEED=",
        "cargo test reports::a_failed_seed_reports_its_last_requests_and_how_to_rerun_it",
    ] {
        assert!(text.contains(part), "{part:?} is missing in:\n{text}");
    }
}

/// Updates an object in a hot loop.
async fn touch(client: kube::Client) {
    let maps = Api::<ConfigMap>::default_namespaced(client);
    for touched in 0.. {
        let patch = serde_json::json!({"metadata": {"annotations": {"touched": touched.to_string()}}});
        let _ = maps.patch("tides", &PatchParams::default(), &Patch::Merge(patch)).await;
    }
}

#[test]
#[ignore = "slow"]
fn an_operator_in_a_hot_loop_is_reported_with_the_object() {
    let tides = serde_json::json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "tides"}});
    let run = |is_operator: bool| {
        Setup::new().run(async |sim: Sim| {
            let maps = Api::<ConfigMap>::default_namespaced(sim.client("user"));
            let _ = maps.create(&PostParams::default(), &serde_json::from_value(tides.clone())?).await;
            if is_operator {
                sim.start("toucher", touch);
            } else {
                tokio::spawn(touch(sim.client("user")));
            }
            tokio::time::sleep(Duration::from_mins(2)).await;
            Ok::<_, serde_json::Error>(())
        });
    };
    let text = report(|| run(true));
    assert!(text.contains("toucher wrote configmaps default/tides"), "{text}");
    assert!(text.contains("reacts to its own writes"), "{text}");
    // The test's own writes are not a hot loop.
    run(false);
}

#[test]
#[ignore = "slow"]
fn any_error_in_a_scenario_fails_its_seed() {
    let fails = |scenario: fn(Sim) -> Course| {
        report(|| {
            Setup::new().seeds(3..=3).time_limit(Duration::from_hours(1)).run(scenario);
        })
    };
    let asserted = fails(|_| Box::pin(async { panic!("the tide is out") }));
    assert!(
        asserted.contains("seed 3 failed") && asserted.contains("the tide is out (crates/"),
        "{asserted}"
    );
    let spawned = fails(|_| {
        Box::pin(async {
            tokio::spawn(async { panic!("nobody awaits me") });
            std::future::pending().await
        })
    });
    assert!(spawned.contains("a task panicked: nobody awaits me"), "{spawned}");
    let error = fails(|sim| {
        Box::pin(async move {
            Api::<ConfigMap>::default_namespaced(sim.client("user")).get("tides").await.map(drop)
        })
    });
    assert!(error.contains("configmaps \\\"tides\\\" not found"), "{error}");
    let endless = fails(|_| Box::pin(std::future::pending()));
    assert!(endless.contains("the scenario did not finish within 3600s of simulated time"), "{endless}");
}

#[test]
fn an_untested_property_fails_the_test() {
    let text = report(|| {
        Setup::new().seeds(1..=2).property("one-daemon-pod-per-node", ()).run(async |_: Sim| {});
    });
    assert!(text.contains("one-daemon-pod-per-node was not tested"), "{text}");
}

#[test]
#[cfg_attr(
    not(target_os = "linux"),
    ignore = "needs Linux: only there does the seed control entropy and clocks"
)]
fn a_report_warns_when_a_failure_may_not_be_reproducible() {
    const ASKED: &str = "SIMTEST_USE_AHASH_FIRST";
    let fails = || {
        report(|| {
            Setup::new().run(async |_: Sim| -> Result<(), &str> { Err("the tide is out") });
        })
    };
    if std::env::var_os(ASKED).is_some() {
        // From here on, no run can control the keys of ahash.
        let _ = ahash::RandomState::new();
        println!("{}", fails());
        return;
    }
    assert!(!fails().contains("may not be reproducible"));
    let binary = std::env::current_exe().expect("this test is a program");
    let name = "reports::a_report_warns_when_a_failure_may_not_be_reproducible";
    let run = Command::new(binary)
        .args(["--exact", name, "--include-ignored", "--nocapture"])
        .env(ASKED, "1")
        .output();
    let text = String::from_utf8(run.expect("it runs").stdout).expect("text");
    assert!(
        text.contains(
            "may not be reproducible, because the seed does not control: the iteration order of ahash maps"
        ),
        "{text}"
    );
}
