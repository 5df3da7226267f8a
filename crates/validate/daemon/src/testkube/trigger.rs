//! Converts a `TestTrigger` to triggers. Undocumented behaviour follows `pkg/triggers` of kubeshop/testkube.

use super::error::TestkubeError;
use crate::trigger::{
    CREATED, DELETED, EventType, FieldMatch, MatchOperator, Trigger, WatchTarget, is_api_version, plain,
};
use object::JsonPath;
use object::{GoDuration, Key, ObjectExt, Requirement, Selector, Value};
use regex::Regex;
use std::rc::Rc;
use std::time::Duration;
use view::PodTemplate;

/// The label by which `selector` names a kind.
const KIND: &str = "testkube.io/resource-kind";

/// The kinds that `resource` may name.
const KINDS: [(&str, &str); 8] = [
    ("v1", "Pod"),
    ("apps/v1", "Deployment"),
    ("apps/v1", "StatefulSet"),
    ("apps/v1", "DaemonSet"),
    ("v1", "Service"),
    ("networking.k8s.io/v1", "Ingress"),
    ("v1", "Event"),
    ("v1", "ConfigMap"),
];

pub(super) const EVENTS: [EventType; 9] = [
    CREATED,
    DELETED,
    EventType::change("modified", modified),
    EventType::change("deployment-scale-update", |of| Some(of["spec"]["replicas"].clone())),
    EventType::change("deployment-image-update", |of| of_containers(of, "image")),
    EventType::change("deployment-env-update", |of| of_containers(of, "env")),
    EventType::change("deployment-containers-modified", |of| of_containers(of, "name")),
    EventType::change("deployment-generation-modified", modified),
    EventType::change("deployment-resource-modified", modified),
];

pub(super) const OPERATORS: [(&str, MatchOperator); 7] = [
    ("equals", MatchOperator::Equals),
    ("not_equals", MatchOperator::NotEquals),
    ("exists", MatchOperator::Exists),
    ("not_exists", MatchOperator::NotExists),
    ("changed", MatchOperator::Changed),
    ("changed_to", MatchOperator::ChangedTo),
    ("changed_from", MatchOperator::ChangedFrom),
];

fn modified(object: &Value) -> Option<Value> {
    Some(match object.kind() {
        "Deployment" | "StatefulSet" | "DaemonSet" | "Service" | "Ingress" => object["spec"].clone(),
        "ConfigMap" => ["data", "binaryData"].map(|field| object[field].clone()).into_iter().collect(),
        _ => object["metadata"]["resourceVersion"].clone(),
    })
}

fn of_containers(deployment: &Value, field: &str) -> Option<Value> {
    let containers = PodTemplate::in_spec(&deployment["spec"]).spec().all_containers();
    Some(containers.filter_map(|of| Some((Key::new(of["name"].str()), of.get(field)?.clone()))).collect())
}

/// Reads a field such as `name` and its variant `nameRegex` as one pattern.
pub(super) fn pattern(selector: &Value, field: &'static str) -> Result<Option<Regex>, TestkubeError> {
    let pattern = match (selector[format!("{field}Regex").as_str()].str(), selector[field].str()) {
        ("", "") => return Ok(None),
        ("", name) => format!("^{}$", regex::escape(name)),
        (pattern, _) => pattern.to_owned(),
    };
    Regex::new(&pattern).map(Some).map_err(|source| TestkubeError::InvalidRegex { field, pattern, source })
}

pub(super) fn selector(written: &Value) -> Result<Selector, TestkubeError> {
    if written.is_null() {
        return Ok(Selector::everything());
    }
    Ok(Selector::from_label_selector(written)?)
}

/// Returns one trigger per kind that a `TestTrigger` matches.
pub(super) fn read(task: &str, object: &Value) -> Result<Vec<Rc<Trigger>>, TestkubeError> {
    let spec = &object["spec"];
    let resource_selector = &spec["resourceSelector"];
    for (field, known) in [("execution", "testworkflow"), ("action", "run")] {
        if let Some(other) = spec[field].as_str().filter(|given| *given != known) {
            return Err(TestkubeError::UnsupportedValue { field, value: other.to_owned(), supported: known });
        }
    }

    let name = spec["event"].str();
    let event = EVENTS.into_iter().find(|event| event.name == name);
    let event = event.ok_or_else(|| TestkubeError::UnsupportedEvent { name: name.to_owned() })?;

    let by_event = selector(&spec["selector"])?;
    let by_labels = selector(&resource_selector["labelSelector"])?;
    let is_unknown = |key: &&str| key.starts_with("testkube.io/agent-") || *key == "testkube.io/namespace";
    if let Some(key) = by_event.requirements().iter().map(Requirement::key).find(is_unknown) {
        return Err(TestkubeError::AgentSelector { key: key.to_owned() });
    }

    let (of_kind, others): (Vec<_>, Vec<_>) =
        by_event.requirements().iter().cloned().partition(|of| of.key() == KIND);
    let name = pattern(resource_selector, "name")?;
    let is_by_labels = name.is_none() && !(by_event.is_everything() && by_labels.is_everything());
    let namespace = match (resource_selector["namespaceRegex"].str(), resource_selector["namespace"].str()) {
        ("", "") if is_by_labels => by_event.exact("testkube.io/resource-namespace").unwrap_or_default(),
        ("", "") => object.namespace(),
        ("", namespace) => namespace,
        _ => "",
    };

    let narrowed: Value = [resource_selector, &spec["selector"], &spec["match"], &object["metadata"]["uid"]]
        .into_iter()
        .cloned()
        .collect();
    let trigger_for = |target: WatchTarget| {
        let mut trigger = Trigger::new(task, event, target, &narrowed);
        trigger.name = name.clone();
        trigger.namespace = pattern(resource_selector, "namespace")?.filter(|_| namespace.is_empty());
        trigger.selector = Selector::from_requirements([&others, by_labels.requirements()].concat());
        trigger.matches =
            spec["match"].items().iter().map(|of| read_match(of, event)).collect::<Result<_, _>>()?;
        read_waits(&mut trigger, spec)?;
        Ok(Rc::new(trigger))
    };

    targets(spec, &of_kind, namespace)?.into_iter().map(trigger_for).collect()
}

fn targets(
    spec: &Value,
    of_kind: &[Requirement],
    namespace: &str,
) -> Result<Vec<WatchTarget>, TestkubeError> {
    if let Some(named) = spec.get("resourceRef") {
        let api_version = format!("{}/{}", named["group"].str(), named["version"].str());
        let api_version = api_version.trim_start_matches('/');
        if !is_api_version(api_version) {
            return Err(TestkubeError::IncompleteResourceRef);
        }
        return Ok(vec![WatchTarget::parse(api_version, named["kind"].str(), namespace)?]);
    }
    let is_meant = |(_, kind): &(&str, &str)| {
        // Kinds are compared case-insensitively.
        let allows = |of: &Requirement| {
            let spelt = of
                .values()
                .iter()
                .find(|value| value.eq_ignore_ascii_case(kind))
                .map_or(*kind, |value| value);
            of.matches(&[(Key::new(KIND), Value::from(spelt))].into_iter().collect())
        };
        spec["resource"].as_str().is_none_or(|resource| resource.eq_ignore_ascii_case(kind))
            && (*kind == "Deployment" || !spec["event"].str().starts_with("deployment-"))
            && of_kind.iter().all(allows)
    };
    let targets: Vec<WatchTarget> =
        KINDS.into_iter().filter(is_meant).map(|kind| WatchTarget::new(kind, namespace)).collect();
    if targets.is_empty() {
        return Err(TestkubeError::NoMatchingKind);
    }
    Ok(targets)
}

fn read_match(written: &Value, event: EventType) -> Result<FieldMatch, TestkubeError> {
    let operator = written["operator"].str();
    let path = written["path"].str();
    let test = OPERATORS.into_iter().find(|(name, _)| *name == operator).map(|(_, test)| test);
    let test = test.ok_or_else(|| TestkubeError::UnknownOperator { operator: operator.to_owned() })?;
    if test.needs_past() && [CREATED.name, DELETED.name].contains(&event.name) {
        return Err(TestkubeError::OperatorNeedsModified { operator: operator.to_owned() });
    }
    let step = |key: &str| if key.parse::<usize>().is_ok() { format!("[{key}]") } else { format!(".{key}") };
    let read = JsonPath::parse(&path.trim_start_matches('.').split('.').map(step).collect::<String>());
    let path = read.ok_or_else(|| TestkubeError::InvalidPath { path: path.to_owned() })?;
    Ok(FieldMatch { path, test, value: written.get("value").map(plain).unwrap_or_default() })
}

fn read_waits(trigger: &mut Trigger, spec: &Value) -> Result<(), TestkubeError> {
    let conditions = &spec["conditionSpec"];
    let probes = spec["probeSpec"]["probes"].items();
    if !trigger.is_deletion() {
        trigger.conditions = conditions["conditions"].items().to_vec();
    }
    if trigger.conditions.iter().any(|of| !["True", "False", "Unknown"].contains(&of["status"].str())) {
        return Err(TestkubeError::InvalidConditionStatus);
    }
    trigger.timeout =
        Duration::from_secs(conditions["timeout"].as_i64().filter(|given| *given > 0).unwrap_or(60) as u64);
    if !["Pod", "Service"].contains(&trigger.target.kind.as_str())
        && probes.iter().any(|of| of["host"].str().is_empty())
    {
        return Err(TestkubeError::ProbeWithoutHost { kind: trigger.target.kind.clone() });
    }
    if !probes.is_empty() {
        trigger.probes = spec["probeSpec"].clone();
    }
    if let Some(delay) = spec.get("delay") {
        trigger.delay = GoDuration::parse(&plain(delay))?.to_std();
    }
    Ok(())
}
