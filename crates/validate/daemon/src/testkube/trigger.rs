//! Which events a `TestTrigger` means. Where the manual is silent, `pkg/triggers` of kubeshop/testkube says it.

use crate::trigger::{CREATED, DELETED, Event, Match, Target, Test, Trigger, is_api_version, plain};
use api_formats::JsonPath;
use document::unknown;
use object::{GoDuration, Key, ObjectExt, Requirement, Selector, Value};
use regex::Regex;
use std::rc::Rc;
use std::time::Duration;

/// The label by which `selector` names a kind.
const KIND: &str = "testkube.io/resource-kind";

/// What `resource` may name.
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

const EVENTS: [Event; 9] = [
    CREATED,
    DELETED,
    Event::change("modified", modified),
    Event::change("deployment-scale-update", |of| Some(of["spec"]["replicas"].clone())),
    Event::change("deployment-image-update", |of| of_containers(of, "image")),
    Event::change("deployment-env-update", |of| of_containers(of, "env")),
    Event::change("deployment-containers-modified", |of| of_containers(of, "name")),
    Event::change("deployment-generation-modified", modified),
    Event::change("deployment-resource-modified", modified),
];

const TESTS: [(&str, Test); 7] = [
    ("equals", Test::Equals),
    ("not_equals", Test::NotEquals),
    ("exists", Test::Exists),
    ("not_exists", Test::NotExists),
    ("changed", Test::Changed),
    ("changed_to", Test::ChangedTo),
    ("changed_from", Test::ChangedFrom),
];

fn modified(object: &Value) -> Option<Value> {
    Some(match object.kind() {
        "Deployment" | "StatefulSet" | "DaemonSet" | "Service" | "Ingress" => object["spec"].clone(),
        "ConfigMap" => ["data", "binaryData"].map(|field| object[field].clone()).into_iter().collect(),
        _ => object["metadata"]["resourceVersion"].clone(),
    })
}

fn of_containers(deployment: &Value, field: &str) -> Option<Value> {
    let pod = &deployment["spec"]["template"]["spec"];
    let containers = pod["initContainers"].items().iter().chain(pod["containers"].items());
    Some(containers.filter_map(|of| Some((Key::new(of["name"].str()), of.get(field)?.clone()))).collect())
}

/// Reads `name` and `nameRegex`, or their like.
pub(super) fn pattern(selector: &Value, field: &str) -> Result<Option<Regex>, String> {
    let pattern = match (selector[format!("{field}Regex").as_str()].str(), selector[field].str()) {
        ("", "") => return Ok(None),
        ("", name) => format!("^{}$", regex::escape(name)),
        (pattern, _) => pattern.to_owned(),
    };
    Regex::new(&pattern).map(Some).map_err(|_| format!("{field}Regex {pattern:?} is no regular expression"))
}

pub(super) fn selector(written: &Value) -> Result<Selector, String> {
    if written.is_null() {
        return Ok(Selector::everything());
    }
    Selector::from_label_selector(written).map_err(|error| error.to_string())
}

/// Reads a `TestTrigger`, which is one trigger for each kind.
pub(super) fn read(task: &str, object: &Value) -> Result<Vec<Rc<Trigger>>, String> {
    let (spec, wanted) = (&object["spec"], &object["spec"]["resourceSelector"]);
    for (field, known) in [("execution", "testworkflow"), ("action", "run")] {
        if let Some(other) = spec[field].as_str().filter(|given| *given != known) {
            return Err(format!("{field} is {other:?}, and only {known} is supported"));
        }
    }
    let name = spec["event"].str();
    let event = EVENTS.into_iter().find(|event| event.name == name);
    let event = event.ok_or_else(|| {
        format!("the event {name:?} is not supported; these are: {}", EVENTS.map(|of| of.name).join(", "))
    })?;
    let (by_event, by_labels) = (selector(&spec["selector"])?, selector(&wanted["labelSelector"])?);
    let is_unknown = |key: &&str| key.starts_with("testkube.io/agent-") || *key == "testkube.io/namespace";
    if let Some(key) = by_event.requirements().iter().map(Requirement::key).find(is_unknown) {
        return Err(format!("selector asks for {key}, and there is no agent here; leave that out"));
    }
    let (of_kind, others): (Vec<_>, Vec<_>) =
        by_event.requirements().iter().cloned().partition(|of| of.key() == KIND);
    let name = pattern(wanted, "name")?;
    let is_by_labels = name.is_none() && !(by_event.is_everything() && by_labels.is_everything());
    let namespace = match (wanted["namespaceRegex"].str(), wanted["namespace"].str()) {
        ("", "") if is_by_labels => by_event.exact("testkube.io/resource-namespace").unwrap_or_default(),
        ("", "") => object.namespace(),
        ("", namespace) => namespace,
        _ => "",
    };
    let narrowed: Value = [wanted, &spec["selector"], &spec["match"], &object["metadata"]["uid"]]
        .into_iter()
        .cloned()
        .collect();
    let one = |target: Target| {
        let mut trigger = Trigger::new(task, event, target, &narrowed);
        trigger.name = name.clone();
        trigger.namespace = pattern(wanted, "namespace")?.filter(|_| namespace.is_empty());
        trigger.selector = Selector::from_requirements([&others, by_labels.requirements()].concat());
        trigger.matches =
            spec["match"].items().iter().map(|of| read_match(of, event)).collect::<Result<_, _>>()?;
        read_waits(&mut trigger, spec)?;
        Ok(Rc::new(trigger))
    };
    targets(spec, &of_kind, namespace)?.into_iter().map(one).collect()
}

fn targets(spec: &Value, of_kind: &[Requirement], namespace: &str) -> Result<Vec<Target>, String> {
    if let Some(named) = spec.get("resourceRef") {
        let api_version = format!("{}/{}", named["group"].str(), named["version"].str());
        let api_version = api_version.trim_start_matches('/');
        if !is_api_version(api_version) {
            return Err("resourceRef needs group, version and kind".to_owned());
        }
        return Ok(vec![Target::new((api_version, named["kind"].str()), namespace)]);
    }
    let is_meant = |(_, kind): &(&str, &str)| {
        // Kinds are compared whatever their case.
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
    let targets: Vec<Target> =
        KINDS.into_iter().filter(is_meant).map(|kind| Target::new(kind, namespace)).collect();
    if targets.is_empty() {
        return Err(
            "no kind fits its resource, selector and event; other kinds are named by resourceRef".to_owned()
        );
    }
    Ok(targets)
}

fn read_match(written: &Value, event: Event) -> Result<Match, String> {
    let (operator, path) = (written["operator"].str(), written["path"].str());
    let test = TESTS.into_iter().find(|(name, _)| *name == operator).map(|(_, test)| test);
    let test = test.ok_or_else(|| unknown("operator", operator, &TESTS.map(|(name, _)| name)))?;
    if test.needs_past() && [CREATED.name, DELETED.name].contains(&event.name) {
        return Err(format!("the operator {operator} needs the event modified"));
    }
    let step = |key: &str| if key.parse::<usize>().is_ok() { format!("[{key}]") } else { format!(".{key}") };
    let read = JsonPath::parse(&path.trim_start_matches('.').split('.').map(step).collect::<String>());
    let path = read.ok_or_else(|| format!("{path:?} is no path; write it as in .spec.replicas"))?;
    Ok(Match { path, test, value: written.get("value").map(plain).unwrap_or_default() })
}

fn read_waits(trigger: &mut Trigger, spec: &Value) -> Result<(), String> {
    let (conditions, probes) = (&spec["conditionSpec"], spec["probeSpec"]["probes"].items());
    if !trigger.is_deletion() {
        trigger.conditions = conditions["conditions"].items().to_vec();
    }
    if trigger.conditions.iter().any(|of| !["True", "False", "Unknown"].contains(&of["status"].str())) {
        return Err("the status of a condition is \"True\", \"False\" or \"Unknown\", in quotes".to_owned());
    }
    trigger.timeout =
        Duration::from_secs(conditions["timeout"].as_i64().filter(|given| *given > 0).unwrap_or(60) as u64);
    if !["Pod", "Service"].contains(&trigger.target.kind.as_str())
        && probes.iter().any(|of| of["host"].str().is_empty())
    {
        return Err(format!("a probe of a {} needs a host", trigger.target.kind));
    }
    if !probes.is_empty() {
        trigger.probes = spec["probeSpec"].clone();
    }
    if let Some(delay) = spec.get("delay") {
        trigger.delay = GoDuration::parse(&plain(delay)).map_err(|error| format!("delay: {error}"))?.to_std();
    }
    Ok(())
}
