//! Several scenarios in one simulation of a copy.

use object::{ObjectExt, Time, Value, value};
use scenario::{Run, RunningCopy, ScenarioBuilder, Settings, simulation};
use schema::KubernetesVersion;
use std::time::Duration;
use view::View;

/// A copy with one pod of `web`, a Service that selects it, and a Service that needs a second label.
fn copy() -> RunningCopy {
    let labels = value!({"app": "web"});
    let template =
        value!({"metadata": {"labels": &labels}, "spec": {"containers": [{"name": "web", "image": "web"}]}});
    let object = |api_version: &str, kind: &str, name: &str, spec: Value| value!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": "default"}, "spec": spec});
    let service = |name, selector: Value| {
        object("v1", "Service", name, value!({"selector": selector, "ports": [{"port": 80}]}))
    };
    let objects = [
        object(
            "apps/v1",
            "Deployment",
            "web",
            value!({"selector": {"matchLabels": &labels}, "template": template}),
        ),
        service("canary", labels.clone().with(&["track"], "canary")),
        service("web", labels),
    ];
    let view = View::from_objects(objects, Time::from_unix_seconds(1_767_225_600))
        .with_kubernetes_version("v1.36.3");
    RunningCopy::new(simulation::initial_state(&view, 1).unwrap(), Settings::default(), 1)
}

/// Scales `web` at 10 s and, if there is a second number, again at 40 s.
fn scale(copy: &mut RunningCopy, replicas: &[i64]) -> Run {
    let step = |(replicas, at): (&i64, &str)| value!({"at": at, "scale": {"kind": "Deployment", "name": "web", "replicas": *replicas}});
    let steps: Value = replicas.iter().zip(["10s", "40s"]).map(step).collect();
    let scenario =
        ScenarioBuilder::new("scale", "").run_length(Duration::from_mins(10)).plan(&steps, &value!([]));
    copy.run(scenario, Some(Duration::from_mins(1))).unwrap()
}

#[test]
fn each_scenario_has_its_own_times_and_outages() {
    let mut copy = copy();
    let began = copy.state().now();
    let runs = [scale(&mut copy, &[0, 1]), scale(&mut copy, &[2])];
    let outages = |run: &Run| {
        run.outages
            .iter()
            .map(|of| (of.subject.object.to_string(), of.duration.as_secs() / 10))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        outages(&runs[0]),
        [("Service default/web".to_owned(), 3), ("Deployment default/web".to_owned(), 3)]
    );
    assert_eq!(outages(&runs[1]), []);
    assert_eq!(runs[1].steps[0].at.map(|at| at.as_secs()), Some(10));
    assert_eq!(runs[1].result.virtual_time, Duration::from_secs(80));
    assert_eq!(copy.state().now(), began + runs[0].result.virtual_time + runs[1].result.virtual_time);
    assert_eq!(copy.state().stored().count("pods"), 2);
}

#[test]
fn a_kubelet_keeps_its_new_version_in_later_scenarios() {
    let mut copy = copy();
    scale(&mut copy, &[2]);
    let node = |copy: &RunningCopy| copy.state().stored().list("nodes", None).next().unwrap().clone();
    copy.set_kubelets(KubernetesVersion::V1_37, &[node(&copy).name().to_owned()]);
    scale(&mut copy, &[3]);
    assert!(node(&copy)["status"]["nodeInfo"]["kubeletVersion"].str().starts_with("v1.37."));
}

#[test]
#[ignore = "slow"]
fn a_scenario_lasts_until_the_controllers_have_worked_through_their_backlog() {
    let mut copy = copy();
    let scale_to = |copy: &mut RunningCopy, replicas: i64| {
        let step = value!({"scale": {"kind": "Deployment", "name": "web", "replicas": replicas}});
        let scenario = ScenarioBuilder::new("scale", "").run_length(Duration::from_secs(10));
        copy.run(scenario.plan(&value!([step]), &value!([])), Some(Duration::from_secs(5))).unwrap();
        copy.state().stored().count("pods")
    };
    // The ReplicaSet controller creates 20 pods per second. The first scenario begins with one desired pod, which allows no delay.
    assert!(scale_to(&mut copy, 700) < 300);
    assert_eq!(scale_to(&mut copy, 700), 700);
}
