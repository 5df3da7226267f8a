//! Edits the document of a scenario: applies settings, replaces faults, and makes it self-contained.

use super::figure::LOAD_FIGURES;
use super::run_rule::LEAVES_OVERLOAD;
use super::{Scenario, Settings, user_rules};
use object::{GoDuration, OrderBy, Value, value, yaml};
use std::collections::BTreeMap;
use std::time::Duration;

/// The duration of the load that settings add.
const LOAD_LASTS: Duration = Duration::from_secs(30);

/// Returns a duration in the syntax of scenario files.
pub fn span(time: Duration) -> Value {
    GoDuration::from_nanos(time.as_nanos() as i64).into()
}

/// Adds a property with this rule unless one exists, and returns its index. It is evaluated when the run
/// ends.
pub(crate) fn add_rule(written: &mut Value, rule: &str, scenario: &Scenario) -> usize {
    let properties = written["properties"].items();
    let known = properties.iter().position(|it| it["rule"] == rule);
    let count = properties.len();
    known.unwrap_or_else(|| {
        let mut property = value!({"rule": rule});
        if !written["deadlines"]["runLength"].is_null() {
            property.set(
                &["within"],
                span(scenario.deadlines.run_length.saturating_sub(scenario.deadlines.faults_stop)),
            );
        }
        written.push(&["properties"], property);
        count
    })
}

/// Postpones the end of the faults, and keeps the time that remains after it.
pub fn stop_faults_at(written: &mut Value, stop: Duration, scenario: &Scenario) {
    written.set(&["deadlines", "faultsStop"], span(stop));
    if !written["deadlines"]["runLength"].is_null() {
        let later = stop.saturating_sub(scenario.deadlines.faults_stop);
        written.set(&["deadlines", "runLength"], span(scenario.deadlines.run_length + later));
    }
}

/// Adds the comparison with the fault-free run and the load, if the settings ask for them.
pub(super) fn extend(written: &mut Value, scenario: &Scenario, settings: &Settings) {
    if settings.faultless {
        add_rule(written, rules::faultless::RULE, scenario);
    }
    let Some(per_second) = settings.load else { return };
    let stop = scenario.deadlines.faults_stop.max(2 * LOAD_LASTS);
    stop_faults_at(written, stop, scenario);
    add_rule(written, LEAVES_OVERLOAD, scenario);
    if scenario.topology.costs.is_none() {
        written.set(&["topology", "costs"], Value::map());
    }
    if per_second > 0 {
        // client-go retries ten times when a server responds with Retry-After.
        let load = value!({"perSecond": per_second, "retries": 10});
        written.push(
            &["faults"],
            value!({"name": "added-load", "at": span(stop.saturating_sub(LOAD_LASTS)), "load": load}),
        );
    }
    for (name, _) in
        LOAD_FIGURES.iter().filter(|(name, _)| scenario.figures.iter().all(|it| it.name != *name))
    {
        written.push(&["figures"], value!({"name": *name, "load": *name}));
    }
    // The file's expectations only apply without load.
    written.remove(&["expect"]);
}

/// Inlines settings and included files into a scenario whose parameters have been substituted.
pub(super) fn flatten(
    mut written: Value,
    scenario: &Scenario,
    settings: &Settings,
    files: &BTreeMap<String, String>,
) -> Value {
    let inline = |objects: &Value| -> Value {
        let each = |item: &Value| match files.get(item.as_str().unwrap_or(item["file"].str())) {
            Some(text) => yaml::parse_all(text).unwrap_or_default(),
            None => vec![item.clone()],
        };
        objects
            .as_list()
            .map_or(std::slice::from_ref(objects), |list| list.as_slice())
            .iter()
            .flat_map(each)
            .collect()
    };
    let inline_at = |value: &mut Value, path: &[&str]| {
        if !value.at(path).is_null() {
            value.set(path, inline(value.at(path)));
        }
    };

    for section in ["parameters", "matrix", "expect", "rules"] {
        written.remove(&[section]);
    }
    // Every property is written out, so that a search can remove the ones that a bug does not need.
    user_rules::append(&mut written, &scenario.rules, false);
    for property in scenario.properties.iter().skip(written["properties"].items().len()) {
        written.push(&["properties"], value!({"rule": &property.rule, "optional": property.is_optional}));
    }

    inline_at(&mut written, &["objects"]);
    inline_at(&mut written, &["crds"]);
    if let Some(text) = files.get(written["topology"]["costs"]["profile"].str()) {
        written.set(&["topology", "costs", "profile"], yaml::parse(text).unwrap_or_default());
    }

    // Default names depend on the list index, so they would change with the list.
    let steps = written["steps"].items().iter().zip(&scenario.steps).map(|(step, read)| {
        let mut step = step.clone().with(&["name"], &read.name);
        for path in [&["create"][..], &["apply"], &["admits"], &["refuses", "object"]] {
            inline_at(&mut step, path);
        }
        step
    });
    written.set_or_omit(&["steps"], steps.collect::<Value>());

    written.set(&["kubernetesVersion"], scenario.version.to_string());
    for (name, on) in &settings.gates {
        written.set(&["featureGates", name], *on);
    }
    if settings.fixed {
        written.remove(&["topology", "bugs"]);
    }

    // Each replica becomes a component of its own, with the settings that its group was given.
    let given = written.remove(&["topology", "components"]).unwrap_or_default();
    for (process, what) in &scenario.topology.components {
        let replicated = process.rsplit_once('-').map_or(&Value::Null, |(name, _)| &given[name]);
        let mut component = given.get(process).unwrap_or(replicated).clone();
        component =
            if component.as_map().is_some() { component.with(&["program"], what) } else { what.into() };
        component.remove(&["replicas"]);
        for (path, text) in scenario.topology.places.get(process).into_iter().flat_map(|place| &place.files) {
            component.set(&["files", path], text);
        }
        written.set(&["topology", "components", process], component);
    }

    let faults = scenario.faults.iter().filter(|plan| !settings.without.contains(&plan.name));
    with_faults(
        &written,
        &faults.map(|plan| plan.written.clone().with(&["name"], &plan.name)).collect::<Vec<_>>(),
    )
}

/// Returns the scenario with other faults, and without the steps and faults that depend on a removed one.
pub fn with_faults(written: &Value, faults: &[Value]) -> Value {
    let is_kept =
        |kept: &[Value], name: &Value| name.is_null() || kept.iter().any(|fault| fault["name"] == *name);
    let mut kept = Vec::new();
    for fault in faults {
        kept.extend(is_kept(&kept, &fault["when"]["after"]).then(|| fault.clone()));
    }
    let steps = written["steps"].items().iter().map(|step| {
        let mut step = step.clone();
        // Later steps keep their timing.
        if !is_kept(&kept, &step["fault"]) && step.remove(&["fault"]).is_some() {
            step.set(&["sleep"], "1ms");
        }
        step
    });
    let mut changed = written.clone();
    changed.set_or_omit(&["steps"], steps.collect::<Value>());
    changed.set_or_omit(&["faults"], kept);
    changed
}

/// Formats a scenario without parameters as a file, with its sections in the conventional order.
pub fn scenario_text(written: &Value) -> String {
    let order = [
        "apiVersion",
        "kind",
        "metadata",
        "kubernetesVersion",
        "featureGates",
        "topology",
        "faults",
        "steps",
        "deadlines",
        "properties",
    ];
    let mut sections: Vec<_> = written.entries().collect();
    sections.order_by_key(|(key, _)| order.iter().position(|it| *it == key.as_str()).unwrap_or(order.len()));
    let section = |(key, value): (&object::Key, &Value)| {
        let text = yaml::to_string(&Value::map().with(&[key.as_str()], value));
        if key.as_str() == "metadata" { text } else { text.replace("${", "$${") }
    };
    sections.into_iter().map(section).collect()
}
