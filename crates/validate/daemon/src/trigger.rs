//! Triggers. Each reduces an object to a *generation*: a short digest that changes when the trigger's event
//! occurs. A list therefore detects the same events as a watch, and scaling a Deployment does not count as a
//! rollout.

mod target;

pub(crate) use target::KindError;

use document::{Fields, Node, Read};
use object::JsonPath;
use object::{ObjectExt, Selector, Time, Value, json, names, sha256, value};
use regex::Regex;
use std::time::Duration;
use view::Workload;

/// A kind and namespace to list and watch.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WatchTarget {
    pub api_version: String,
    pub kind: String,
    /// Empty for all namespaces.
    pub namespace: String,
}

impl WatchTarget {
    pub(crate) fn new((api_version, kind): (&str, &str), namespace: &str) -> Self {
        Self { api_version: api_version.to_owned(), kind: kind.to_owned(), namespace: namespace.to_owned() }
    }
}

/// A type of event, such as `rolled-out`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EventType {
    pub name: &'static str,
    /// The phrase that follows the object's name in a run's cause.
    pub words: &'static str,
    /// The kinds that the event applies to; empty for all.
    pub kinds: &'static [(&'static str, &'static str)],
    /// Returns the part of an object that determines its generation, or `None` while the object is in
    /// transition.
    pub of: fn(&Value) -> Option<Value>,
    /// Replaces `of` in a trigger's first list, so that an existing object that is unhealthy then does not
    /// count as new when it recovers.
    pub of_old: Option<fn(&Value) -> Option<Value>>,
    /// What earlier versions used instead of `of`. Their records must not cause an event.
    pub of_legacy: Option<fn(&Value) -> Option<Value>>,
    /// Whether an object's first generation causes an event.
    pub counts_first: bool,
}

impl EventType {
    /// Creates an event type for changes to one part of an object.
    pub(crate) const fn change(name: &'static str, of: fn(&Value) -> Option<Value>) -> Self {
        Self {
            name,
            words: "was modified",
            kinds: &[],
            of,
            of_old: None,
            of_legacy: None,
            counts_first: false,
        }
    }

    const fn plain(name: &'static str, words: &'static str) -> Self {
        Self { words, ..Self::change(name, |_| Some(Value::Null)) }
    }
}

pub(crate) const CREATED: EventType =
    EventType { counts_first: true, ..EventType::plain("created", "was created") };
pub(crate) const DELETED: EventType = EventType::plain("deleted", "was deleted");
const CHANGED: EventType = EventType::plain("changed", "changed");
const UPGRADED: EventType = EventType { kinds: &[("v1", "Node")], ..EventType::plain("upgraded", "") };
/// It has no object, and occurs when the server first loads its trigger.
const INSTALLED: EventType = EventType::plain("installed", "the task was installed");
const ROLLED_OUT: EventType = EventType {
    name: "rolled-out",
    words: "was rolled out",
    kinds: &[("apps/v1", "Deployment"), ("apps/v1", "StatefulSet"), ("apps/v1", "DaemonSet")],
    of: completed_rollout,
    of_old: Some(past_rollout),
    of_legacy: Some(|object| Some(Workload::of(object)?.template().value.clone())),
    counts_first: true,
};

const EVENTS: [EventType; 10] = [
    ROLLED_OUT,
    EventType {
        name: "node-added",
        words: "was added",
        kinds: &[("v1", "Node")],
        of: |node| node.is_ready().then_some(Value::Null),
        of_old: Some(|_| Some(Value::Null)),
        of_legacy: None,
        counts_first: true,
    },
    EventType {
        name: "claim-bound",
        words: "was bound",
        kinds: &[("v1", "PersistentVolumeClaim")],
        of: |claim| (claim.phase() == "Bound").then_some(Value::Null),
        of_old: None,
        of_legacy: None,
        counts_first: true,
    },
    EventType {
        name: "certificate-renewed",
        words: "was renewed",
        kinds: &[("cert-manager.io/v1", "Certificate"), ("v1", "Secret")],
        of: |of| {
            [&of["status"]["notAfter"], &of["data"]["tls.crt"]]
                .into_iter()
                .find(|it| !it.str().is_empty())
                .cloned()
        },
        of_old: None,
        of_legacy: None,
        counts_first: false,
    },
    UPGRADED,
    INSTALLED,
    CREATED,
    EventType::change("modified", without_status),
    DELETED,
    CHANGED,
];

/// Returns what a workload has rolled out. Without pods, there is nothing to test yet.
fn completed_rollout(object: &Value) -> Option<Value> {
    let workload = Workload::of(object)?;
    rollout_target(workload).filter(|_| workload.is_rolled_out() && workload.replicas().desired > 0)
}

/// Returns what a workload has rolled out if no pod remains to be replaced, even if some are missing or not Ready.
fn past_rollout(object: &Value) -> Option<Value> {
    let workload = Workload::of(object)?;
    let replicas = workload.replicas();

    let is_replaced = workload.is_observed() && replicas.current - replicas.updated <= workload.partition();
    rollout_target(workload).filter(|_| is_replaced || workload.is_rolled_out())
}

/// Returns the revision, and the partition if it holds pods back, because each stage of a rollout is an event.
fn rollout_target(workload: Workload<'_>) -> Option<Value> {
    let revision = workload.revision()?;
    let is_staged = workload.partition() > 0 && workload.has_two_revisions();
    let partition = if is_staged { workload.partition() } else { 0 };

    Some(value!({"revision": revision, "partition": partition}))
}

/// Removes null fields. Kubernetes 1.34 omits `creationTimestamp: null` from templates, which changes no object.
fn without_nulls(value: &Value) -> Value {
    match value {
        Value::Map(map) => {
            let kept = map.iter().filter(|(_, field)| !field.is_null());
            kept.map(|(key, field)| (key.clone(), without_nulls(field))).collect()
        }
        Value::List(items) => items.iter().map(without_nulls).collect(),
        other => other.clone(),
    }
}

fn without_status(object: &Value) -> Option<Value> {
    let mut rest = object.clone();
    rest.remove(&["status"]);
    rest.set(&["metadata"], object.labels().clone());
    Some(rest)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MatchOperator {
    Equals,
    NotEquals,
    Exists,
    NotExists,
    Changed,
    ChangedTo,
    ChangedFrom,
}

impl MatchOperator {
    pub(crate) fn needs_past(self) -> bool {
        matches!(self, Self::Changed | Self::ChangedTo | Self::ChangedFrom)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct FieldMatch {
    pub path: JsonPath,
    pub test: MatchOperator,
    pub value: String,
}

/// An event on the objects of one kind, and the conditions to wait for before the run.
#[derive(Clone, Debug)]
pub(crate) struct Trigger {
    /// The key of its stored records: the task's name and a digest. It is stable as long as the records keep
    /// their meaning.
    pub key: String,
    pub task: String,
    pub event: EventType,
    pub target: WatchTarget,
    pub name: Option<Regex>,
    pub namespace: Option<Regex>,
    pub selector: Selector,
    pub matches: Vec<FieldMatch>,
    /// The required conditions: `type`, `status`, `reason`, and the maximum age as `ttl`.
    pub conditions: Vec<Value>,
    /// How long to wait for the conditions, or for the kubelets of an upgrade.
    pub timeout: Duration,
    /// Testkube's `probeSpec`.
    pub probes: Value,
    pub delay: Duration,
}

pub(crate) fn digest(text: &str) -> String {
    sha256::sha256_hex(text.as_bytes())[..20].to_owned()
}

pub(crate) fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| json::to_string(value), str::to_owned)
}

/// Returns a field formatted as kubectl prints it.
pub(crate) fn text_at(path: &JsonPath, object: &Value) -> Option<String> {
    path.all(object).iter().filter(|value| !value.is_null()).map(plain).reduce(|all, next| all + " " + &next)
}

/// Reads a string or an integer as text. Other scalars are rejected, because YAML does not preserve their
/// spelling.
pub(crate) fn scalar(node: &Node<'_>) -> Read<String> {
    match node.value {
        Value::Map(_) | Value::List(_) => {
            Err(node.error("expected a string, found a list or a map; put the value in quotes"))
        }
        value if value.as_str().is_some() || value.as_i64().is_some() => Ok(plain(value)),
        _ => Err(node.error("put this value in quotes, because YAML reads 1.30 as 1.3 and True as true")),
    }
}

impl Trigger {
    /// Creates a trigger that matches every object and waits for nothing. `narrowed` holds all other settings
    /// that its records depend on.
    pub(crate) fn new(task: &str, event: EventType, target: WatchTarget, narrowed: &Value) -> Self {
        let WatchTarget { api_version, kind, namespace } = &target;
        let narrowed = json::to_string(narrowed);
        Self {
            key: format!(
                "{task} {}",
                digest(&format!("{} {api_version} {kind} {namespace} {narrowed}", event.name))
            ),
            task: task.to_owned(),
            event,
            target,
            name: None,
            namespace: None,
            selector: Selector::everything(),
            matches: Vec::new(),
            conditions: Vec::new(),
            timeout: Duration::from_mins(10),
            probes: Value::Null,
            delay: Duration::ZERO,
        }
    }

    pub(crate) fn is_upgrade(&self) -> bool {
        self.event.name == UPGRADED.name
    }

    pub(crate) fn is_installation(&self) -> bool {
        self.event.name == INSTALLED.name
    }

    pub(crate) fn is_rollout(&self) -> bool {
        self.event.name == ROLLED_OUT.name
    }

    pub(crate) fn is_deletion(&self) -> bool {
        self.event.name == DELETED.name
    }

    /// Returns whether an object gets a record. Labels are ignored here, because adding a label does not make
    /// an object new.
    pub(crate) fn covers(&self, object: &Value) -> bool {
        let fits =
            |pattern: &Option<Regex>, text| pattern.as_ref().is_none_or(|pattern| pattern.is_match(text));
        // The pods of a run must not trigger another run.
        let is_own =
            object.labels().entries().any(|(label, _)| label.as_str().ends_with(".seaworthy.dev/run"));
        !is_own && fits(&self.name, object.name()) && fits(&self.namespace, object.namespace())
    }

    /// Returns the digest of the event's input, followed by one digest per field match. Only digests are
    /// stored, never the values of a Secret.
    pub(crate) fn generation(&self, object: &Value, has_begun: bool) -> Option<String> {
        let of = self.event.of_old.filter(|_| !has_begun).unwrap_or(self.event.of);
        Some(self.digests(&without_nulls(&of(object)?), object))
    }

    /// Returns the generation that earlier versions would have stored.
    pub(crate) fn legacy_generation(&self, object: &Value) -> Option<String> {
        let of = self.event.of_legacy.unwrap_or(self.event.of);
        Some(self.digests(&of(object)?, object))
    }

    fn digests(&self, input: &Value, object: &Value) -> String {
        let own = digest(&json::to_string(input));
        let past = |of: &FieldMatch| {
            text_at(&of.path, object).filter(|_| of.test.needs_past()).map(|text| digest(&text))
        };
        self.matches.iter().fold(own, |all, of| format!("{all} {}", past(of).unwrap_or_default()))
    }

    /// Returns whether an object matches the selector.
    pub(crate) fn matches_labels(&self, object: &Value) -> bool {
        let mut labels = object.labels().clone();
        let kind = object.kind().to_lowercase();
        for (label, text) in
            [("kind", kind.as_str()), ("name", object.name()), ("namespace", object.namespace())]
        {
            labels.set(&[&format!("testkube.io/resource-{label}")], Value::from(text));
        }
        self.selector.matches(&labels)
    }

    /// Returns whether an object matches the selector and field matches, given its previous generation.
    pub(crate) fn selects(&self, object: &Value, before: &str) -> bool {
        let mut past = before.split(' ').skip(1);
        let holds = |of: &FieldMatch| {
            let now = text_at(&of.path, object);
            let before = past.next().unwrap_or_default();
            let is_equal = now.as_ref() == Some(&of.value);
            let has_changed = now.as_deref().map(digest).unwrap_or_default() != before;
            match of.test {
                MatchOperator::Equals => is_equal,
                MatchOperator::NotEquals => !is_equal,
                MatchOperator::Exists => now.is_some(),
                MatchOperator::NotExists => now.is_none(),
                MatchOperator::Changed => has_changed,
                MatchOperator::ChangedTo => has_changed && is_equal,
                MatchOperator::ChangedFrom => has_changed && before == digest(&of.value),
            }
        };
        self.matches_labels(object) && self.matches.iter().all(holds)
    }

    /// Returns whether the conditions hold. Conditions with an outdated `observedGeneration` do not count.
    pub(crate) fn is_met(&self, object: &Value, now: Time) -> bool {
        let is_current =
            |of: &Value| of["observedGeneration"].as_i64().is_none_or(|seen| seen >= object.generation());
        self.conditions.iter().all(|wanted| {
            let found = object.condition(wanted["type"].str());
            let updated = found["lastUpdateTime"].as_time().max(found["lastTransitionTime"].as_time());
            let age = updated.map_or(0, |time| now.since(time).as_secs() as i64);
            let age_max = wanted["ttl"].int();
            found["status"] == wanted["status"]
                && (wanted["reason"].str().is_empty() || found["reason"] == wanted["reason"])
                && (age_max == 0 || age <= age_max)
                && is_current(found)
                && is_current(&object["status"])
        })
    }

    /// Reads an entry of `triggers`, and returns one trigger per kind.
    pub(crate) fn read(task: &str, node: &Node<'_>) -> Read<Vec<Self>> {
        let mut fields = node.fields()?;
        let event = fields.require("event")?.word_for("event", &EVENTS.map(|event| (event.name, event)))?;
        let mut narrowed = node.value.clone();
        for field in ["delay", "timeout"] {
            narrowed.remove(&[field]);
        }
        let mut triggers = Vec::new();
        for target in targets(event, &mut fields)? {
            let mut trigger = Self::new(task, event, target, &narrowed);
            if trigger.is_upgrade() {
                (trigger.delay, trigger.timeout) = (Duration::from_mins(2), Duration::from_hours(1));
            } else if !trigger.is_installation() {
                trigger.narrow(&mut fields)?;
            }
            trigger.delay = fields.or("delay", trigger.delay, Node::duration)?;
            trigger.timeout = fields.or("timeout", trigger.timeout, Node::duration)?;
            triggers.push(trigger);
        }
        fields.finish()?;
        Ok(triggers)
    }

    fn narrow(&mut self, fields: &mut Fields<'_>) -> Read<()> {
        self.name = fields.maybe("name", crate::task::read_pattern)?;
        self.selector = fields.or("selector", Selector::everything(), |node| {
            Selector::parse(node.text()?).map_err(|error| node.error(error.to_string()))
        })?;
        if !self.is_deletion() {
            for condition in fields.or("conditions", Vec::new(), Node::items)? {
                let (name, status) = condition.text()?.split_once('=').unwrap_or((condition.text()?, "True"));
                if !["True", "False", "Unknown"].contains(&status) {
                    return Err(condition.error(
                        "invalid condition; expected TYPE or TYPE=STATUS, such as Ready or Degraded=False",
                    ));
                }
                self.conditions.push(value!({"type": name, "status": status}));
            }
        }
        if self.event.name == CHANGED.name {
            let field = fields.require("field")?;
            let path = JsonPath::parse(&format!(
                ".{}",
                field.text()?.trim_matches(['{', '}']).trim_start_matches('.')
            ));
            let path =
                path.ok_or_else(|| field.error("invalid JSONPath; expected a path such as .status.phase"))?;
            self.target.check_path(field.text()?).map_err(|error| field.error(error.to_string()))?;

            let from = fields.maybe("from", scalar)?;
            let to = fields.maybe("to", scalar)?;
            // An object may already have the target value when it is first observed.
            self.event.counts_first = to.is_some();
            for (test, value) in [
                (MatchOperator::Changed, Some(String::new())),
                (MatchOperator::ChangedFrom, from),
                (MatchOperator::ChangedTo, to),
            ] {
                self.matches.extend(value.map(|value| FieldMatch { path: path.clone(), test, value }));
            }
        }
        Ok(())
    }
}

fn targets(event: EventType, fields: &mut Fields<'_>) -> Read<Vec<WatchTarget>> {
    if event.name == INSTALLED.name {
        return Ok(vec![WatchTarget::new(("", ""), "")]);
    }
    if let [node @ (_, "Node")] = event.kinds {
        return Ok(vec![WatchTarget::new(*node, "")]);
    }
    let namespace = fields.or("namespace", String::new(), crate::task::read_name)?;
    if event.kinds.is_empty() {
        let api_version = fields.require("apiVersion")?;
        if !is_api_version(api_version.text()?) {
            return Err(api_version.error("invalid apiVersion; expected a value such as v1 or apps/v1"));
        }

        let kind = fields.require("kind")?;
        let target = WatchTarget::parse(api_version.text()?, kind.text()?, &namespace);
        return Ok(vec![target.map_err(|error| kind.error(error.to_string()))?]);
    }
    let known: Vec<(&str, &str)> = event.kinds.iter().map(|(_, kind)| (*kind, *kind)).collect();
    let only = fields.maybe("kind", |node| node.word_for("kind", &known))?;
    // Secrets are watched only if the trigger names that kind.
    let kinds = event.kinds.iter().filter(|(_, kind)| only.map_or(*kind != "Secret", |only| only == *kind));
    Ok(kinds.map(|kind| WatchTarget::new(*kind, &namespace)).collect())
}

pub(crate) fn is_api_version(text: &str) -> bool {
    let is_name = |part: &str| names::dns1123_subdomain_errors(part).is_empty();
    text.split_once('/').map_or(text == "v1", |(group, version)| is_name(group) && is_name(version))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_kubernetes_1_34_nor_an_old_record_changes_a_workload() {
        let new = object::yaml::parse(
            "{apiVersion: apps/v1, kind: Deployment, metadata: {generation: 1, annotations: {deployment.kubernetes.io/revision: '1'}},
              spec: {replicas: 1, template: {metadata: {labels: {app: web}}}},
              status: {observedGeneration: 1, replicas: 1, updatedReplicas: 1, readyReplicas: 1, availableReplicas: 1}}",
        )
        .unwrap();
        let old = new.clone().with(&["spec", "template", "metadata", "creationTimestamp"], Value::Null);
        assert_ne!(json::to_string(&old), json::to_string(&new));

        let trigger =
            |event| Trigger::new("t", event, WatchTarget::new(("apps/v1", "Deployment"), ""), &Value::Null);
        for trigger in [ROLLED_OUT, EventType::change("modified", without_status)].map(trigger) {
            assert_eq!(trigger.generation(&old, true).unwrap(), trigger.generation(&new, true).unwrap());
        }

        let stored = digest(&json::to_string(&old["spec"]["template"]));
        assert_eq!(trigger(ROLLED_OUT).legacy_generation(&old), Some(stored));
    }
}
