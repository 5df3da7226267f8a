//! Gives each Deployment its own combination of optional fields, and its own sizes and times.

use super::neighbors::container;
use super::pods::probe;
use super::{App, HOST_LABEL, ZONE_LABEL, integer};
use object::{Value, value};
use testkit::Random;

/// Changes a template with one container. There are 14 choices, so 16,384 successive apps differ in their structure.
pub(super) fn varied(app: &App<'_>, mut template: Value) -> Value {
    let mut random = Random(app.number as u64);
    let mut between = |low: u64, high: u64| (low + random.below(high - low + 1)) as i64;

    // An odd factor permutes the combinations, so that a small cluster has every field too.
    let mut choices = app.number * 10_125;
    let mut is_chosen = || {
        let is_odd = choices % 2 == 1;
        choices /= 2;
        is_odd
    };

    let spec = template.slot(&["spec"]);
    let mut main = spec["containers"].items()[0].clone();
    let memory = format!("{}Mi", between(64, 1_000));
    let requests = value!({"cpu": format!("{}m", between(50, 900)), "memory": memory.as_str()});
    main.set(&["resources"], value!({"requests": requests, "limits": {"memory": memory}}));
    main.set(&["readinessProbe", "initialDelaySeconds"], between(1, 40));
    spec.set(&["terminationGracePeriodSeconds"], between(15, 90));

    for (field, value) in container_fields(app, between(1, 10)).entries() {
        if is_chosen() {
            main.set(&[field.as_str()], value);
        }
    }
    for (field, value) in pod_fields(app, between(0, 1) == 0).entries() {
        if is_chosen() {
            spec.set(&[field.as_str()], value);
        }
    }

    if !spec["volumes"].is_null() {
        main.set(
            &["volumeMounts"],
            value!([{"name": "cache", "mountPath": format!("/var/cache/{}", app.name)}]),
        );
    }
    spec.set(&["containers"], value!([main]));
    if is_chosen() {
        spec.push(&["containers"], container("proxy"));
    }
    template
}

fn container_fields(app: &App<'_>, sleep_seconds: i64) -> Value {
    value!({
        "args": [format!("--shard={}", app.number)],
        "env": [{"name": format!("FEATURE_{}", app.number), "value": "on"}],
        "lifecycle": {"preStop": {"exec": {"command": ["sleep", sleep_seconds.to_string()]}}},
        "livenessProbe": probe("/live", 20),
        "securityContext": {"allowPrivilegeEscalation": false, "runAsUser": integer(1_000 + app.number)},
        "startupProbe": probe("/live", 5).with(&["failureThreshold"], 30),
        "workingDir": format!("/srv/{}", app.name),
    })
}

fn pod_fields(app: &App<'_>, must_spread: bool) -> Value {
    let selector = value!({"matchLabels": app.selector()});
    let apart = value!({"weight": 100, "podAffinityTerm": {"topologyKey": HOST_LABEL, "labelSelector": selector.clone()}});
    let otherwise = if must_spread { "DoNotSchedule" } else { "ScheduleAnyway" };

    value!({
        "affinity": {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [apart]}},
        "initContainers": [container("migrate")],
        "nodeSelector": {"kubernetes.io/os": "linux"},
        "tolerations": [{"key": format!("example.com/{}", app.name), "operator": "Exists", "effect": "NoSchedule"}],
        "topologySpreadConstraints": [
            {"maxSkew": 1, "topologyKey": ZONE_LABEL, "whenUnsatisfiable": otherwise, "labelSelector": selector},
        ],
        "volumes": [{"name": "cache", "emptyDir": {}}],
    })
}
