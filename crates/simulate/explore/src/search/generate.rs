//! Generates faults at the events of a run. Each is something that can happen to a client in a real cluster.

use super::coverage::phase;
use controlplane::{ReceiptKind, SPARE_SERVER, Trigger};
use object::{FieldPath, ObjectExt, Text, Value, value};
use scenario::History;
use scenario::rewrite::span;
use scenario::write_trigger;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;
use store::{Event, EventKind};

/// Fault durations in seconds. The longest lasts until all faults stop.
const LENGTHS: [u64; 6] = [1, 5, 20, 20, 90, 3_600];
/// The duration of a fault that targets only the write that triggers it.
const ONE_WRITE: &str = "10ms";

/// The random number generator of one attempt.
pub(super) struct Rng(u64);

impl Rng {
    pub(super) fn new(number: u64) -> Self {
        Self(number << 20)
    }

    pub(super) fn below(&mut self, n: u64) -> u64 {
        self.0 += 1;
        let digest = object::sha256::sha256(&self.0.to_le_bytes());
        digest.iter().take(8).fold(0, |sum, byte| sum << 8 | u64::from(*byte)) % n.max(1)
    }

    fn pick<T>(&mut self, items: impl IntoIterator<Item = T>) -> Option<T> {
        let items: Vec<T> = items.into_iter().collect();
        let at = self.below(items.len() as u64) as usize;
        items.into_iter().nth(at)
    }
}

pub(super) struct TriggerPoint {
    pub(super) at: Duration,
    pub(super) event: Event,
    pub(super) writer: String,
    /// The processes under test that saw it.
    pub(super) watchers: BTreeSet<Text>,
}

/// The changes of a run.
pub(super) struct TriggerPoints {
    pub(super) all: Vec<TriggerPoint>,
    /// The changes that can trigger a fault, grouped by class, so that a thousand pods get no more faults
    /// than one Job.
    classes: BTreeMap<String, Vec<usize>>,
    pub(super) processes: Vec<String>,
    /// The processes of the programs that play containers.
    pub(super) pods: Vec<String>,
    pub(super) window: Range<Duration>,
}

/// The inputs for generating a fault.
struct FaultContext<'a> {
    moments: &'a TriggerPoints,
    at: usize,
    name: &'a str,
    resource: String,
    length: Duration,
    rng: &'a mut Rng,
}

/// Generates a fault, or a list of faults. Missing `name`, `when` and `for` fields are filled in later.
type FaultGenerator = fn(&mut FaultContext<'_>) -> Option<Value>;

const TEMPLATES: &[(&str, FaultGenerator)] = &[
    ("crash", |it| Some(value!({"for": "1s", "crash": {"process": it.writer()?}}))),
    ("crash", |it| Some(value!({"crash": {"process": it.watcher()?}}))),
    ("pause", |it| Some(value!({"pause": {"process": it.writer()?}}))),
    ("isolate", |it| Some(value!({"isolate": {"process": it.watcher()?}}))),
    ("loseResponse", |it| {
        Some(value!({"for": ONE_WRITE, "loseResponse": {"client": it.writer()?, "resource": &it.resource}}))
    }),
    ("delayResponse", |it| {
        Some(
            value!({"for": ONE_WRITE, "delayResponse": {"client": it.writer()?, "resource": &it.resource, "delay": it.delay()}}),
        )
    }),
    ("delayRequest", |it| {
        let delay = it.delay();
        it.before_write("delayRequest", value!({"delay": delay}))
    }),
    ("refuse", |it| {
        let code = it.rng.pick([500, 504])?;
        it.before_write("refuse", value!({"code": code}))
    }),
    ("pauseWatch", |it| {
        Some(value!({"pauseWatch": {"client": it.watcher()?, "resource": &it.resource, "relist": "fresh"}}))
    }),
    ("delayWatch", |it| {
        Some(value!({"delayWatch": {"client": it.watcher()?, "resource": &it.resource, "delay": it.delay()}}))
    }),
    ("holdObject", |it| Some(value!({"holdObject": {"client": it.watcher()?, "resource": &it.resource}}))),
    ("stallCache", restart_in_the_past),
    ("changeField", change_field),
];

/// The faults of connections to programs in pods. A search without such programs does not draw them.
const POD_TEMPLATES: &[(&str, FaultGenerator)] = &[
    ("partition", |it| Some(value!({"partition": {"from": it.watcher()?, "to": it.pod()?}}))),
    ("isolate", |it| Some(value!({"isolate": {"process": it.pod()?}}))),
    ("crash", |it| Some(value!({"for": "1s", "crash": {"process": it.pod()?}}))),
];

/// Returns the kinds of faults that a search can generate.
pub fn fault_names() -> impl Iterator<Item = &'static str> {
    TEMPLATES
        .iter()
        .chain(POD_TEMPLATES)
        .map(|(name, _)| *name)
        .chain(["reorder"])
        .collect::<BTreeSet<_>>()
        .into_iter()
}

/// An API server stalls just before or after a change. Once it lags, the client restarts and connects to it.
fn restart_in_the_past(it: &mut FaultContext<'_>) -> Option<Value> {
    let process = it.watcher()?;
    let TriggerPoints { all, window, .. } = it.moments;
    let event = &all[it.at].event;
    let stall = it.at.checked_sub(usize::from(it.rng.below(3) == 0))?;
    let behind = (stall + 1..all.len())
        .find(|at| all[*at].event.key == event.key && all[*at].event.resource == event.resource)?;
    let is_fit = |at: &usize| {
        *all[*at].writer == *process
            && window.contains(&all[*at].at)
            && all[*at].event.object.kind() != "Lease"
    };
    let restart = it.rng.pick((behind..all.len()).filter(is_fit))?;
    let lasts = span(Duration::from_secs(all[restart].at.saturating_sub(all[stall].at).as_secs() + 40));
    Some(value!([
        {"when": it.moments.trigger(stall), "for": lasts, "stallCache": {"apiserver": SPARE_SERVER, "resource": &it.resource}},
        {
            "name": format!("{}-restart", it.name), "when": it.moments.trigger(restart), "for": "1s",
            "crash": {"process": process, "apiserver": SPARE_SERVER},
        },
    ]))
}

/// Slightly alters one value in the spec, labels or owner references (Barletta et al., "Mutiny!", DSN 2024).
fn change_field(it: &mut FaultContext<'_>) -> Option<Value> {
    let event = Some(&it.moments.all[it.at].event)
        .filter(|event| event.kind != EventKind::Deleted && event.object.kind() != "Lease")?;
    let object = &event.object;
    let mut field = FieldPath::parse(it.rng.pick([
        "spec",
        "spec",
        "data",
        "metadata.labels",
        "metadata.ownerReferences",
    ])?);
    let to = loop {
        field = match field.get(object) {
            Value::Map(map) => field.child(it.rng.pick(map.iter())?.0.as_str()),
            Value::List(list) => field.child(&it.rng.pick(0..list.len())?.to_string()),
            Value::Bool(is) => break Value::from(!is),
            // Altered quantities, timestamps and encoded data would no longer parse.
            Value::Str(text)
                if object.kind() == "Secret" || text.starts_with(|c: char| c.is_ascii_digit()) =>
            {
                return None;
            }
            Value::Str(text) => break Value::from(format!("{text}x")),
            number => break Value::from(number.as_i64()? ^ it.rng.pick([1, 16])?),
        };
    };
    let change = value!({"kind": object.kind(), "namespace": object.namespace(), "name": object.name(), "field": field.to_string(), "to": to});
    Some(value!({"changeField": change}))
}

impl FaultContext<'_> {
    fn writer(&self) -> Option<&str> {
        Some(&self.moments.all[self.at].writer)
            .filter(|writer| self.moments.processes.contains(writer))
            .map(String::as_str)
    }

    fn watcher(&mut self) -> Option<Text> {
        self.rng.pick(&self.moments.all[self.at].watchers).cloned()
    }

    fn pod(&mut self) -> Option<String> {
        self.rng.pick(&self.moments.pods).cloned()
    }

    /// Returns a delay below the timeouts of clients and servers.
    fn delay(&self) -> Value {
        span(self.length.min(Duration::from_secs(20)))
    }

    /// Returns a fault that targets the write of this change, so an earlier change must trigger it.
    fn before_write(&mut self, kind: &str, details: Value) -> Option<Value> {
        let all = &self.moments.all;
        let write = &self.moments.all[self.at];
        let before = self.at.checked_sub(1)?;
        let mut details = details.with(&["client"], self.writer()?).with(&["resource"], &self.resource);
        let Event { kind: what, object, previous, .. } = &write.event;
        let is_deletion = (*what == EventKind::Deleted || object.is_deleting())
            && !previous.iter().any(ObjectExt::is_deleting);
        // A commit does not record whether it was an update or a patch.
        let verb = match what {
            _ if is_deletion => "delete",
            EventKind::Created if object["metadata"]["managedFields"][0]["operation"] == "Apply" => "patch",
            EventKind::Created => "create",
            _ => self.rng.pick(["", "", "update", "patch"])?,
        };
        details.set_or_omit(&["verb"], verb);
        let lasts = self.length.min(Duration::from_secs(20))
            + Duration::from_secs(write.at.saturating_sub(all[before].at).as_secs());
        Some(value!({"when": self.moments.trigger(before), "for": span(lasts)}).with(&[kind], details))
    }
}

impl TriggerPoints {
    pub(super) fn of(
        history: &History,
        processes: &[String],
        pods: Vec<String>,
        window: Range<Duration>,
    ) -> Self {
        let mut seen: BTreeMap<u64, BTreeSet<Text>> = BTreeMap::new();
        for (_, receipt) in
            history.receipts().filter(|(_, it)| processes.iter().any(|name| **name == *it.client))
        {
            if let ReceiptKind::Event(event) = &receipt.what
                && !event.object.name().is_empty()
            {
                seen.entry(event.object.revision()).or_default().insert(receipt.client.clone());
            }
        }
        let mut moments =
            Self { all: Vec::new(), classes: BTreeMap::new(), processes: processes.to_vec(), pods, window };
        // Writes by faults and load have a user agent in parentheses.
        for (_, commit) in history.commits().filter(|(_, it)| !it.user_agent.starts_with('(')) {
            for event in commit.events.iter().filter(|event| event.object.kind() != "Event") {
                let at = commit.at.elapsed();
                let writer = commit.process().into_owned();
                let watchers = seen.get(&event.revision).cloned().unwrap_or_default();
                let is_routine = event.object.kind() == "ServiceAccount" && event.name() == "default";
                if moments.window.contains(&at)
                    && !is_routine
                    && (processes.contains(&writer) || !watchers.is_empty())
                {
                    let who = if writer.starts_with("kubelet-") { "kubelet" } else { &commit.user_agent };
                    moments
                        .classes
                        .entry(format!("{} by {who}", phase(event)))
                        .or_default()
                        .push(moments.all.len());
                }
                moments.all.push(TriggerPoint { at, event: event.clone(), writer, watchers });
            }
        }
        moments
    }

    /// Returns a trigger that still matches the change in a slightly different run.
    pub(super) fn trigger(&self, at: usize) -> Value {
        let TriggerPoint { event, writer, .. } = &self.all[at];
        let object = &event.object;
        let stem = event.object["metadata"]["generateName"].str();
        let name = match object.kind() {
            "PersistentVolume" | "VolumeAttachment" => String::new(),
            _ if stem.is_empty() || object.controller_of().is_some_and(|it| it.kind == "StatefulSet") => {
                object.name().to_owned()
            }
            _ => format!("{stem}*"),
        };
        let mut trigger = Trigger {
            namespace: event.namespace().to_owned(),
            event: Some(event.kind),
            ..Trigger::new(object.kind(), &name)
        };
        trigger.field = event
            .previous
            .as_ref()
            .filter(|_| event.kind == EventKind::Updated)
            .and_then(|_| crate::story::changed_fields(event).into_iter().next());
        // The kubelet that writes varies by seed, and the user agent of an API server differs from its
        // process name.
        trigger.by = if self.processes.contains(writer) { writer.clone() } else { String::new() };
        trigger.nth =
            self.all[..=at].iter().filter(|it| trigger.matches(&it.event, &it.writer)).count() as u64;
        write_trigger(&trigger)
    }

    /// Generates one fault of the given kinds, or two related ones. Also returns what it targets.
    pub(super) fn invent(&self, kinds: &[String], name: &str, rng: &mut Rng) -> Option<(String, Vec<Value>)> {
        let templates = TEMPLATES.iter().chain(POD_TEMPLATES.iter().filter(|_| !self.pods.is_empty()));
        let template = rng.pick(templates.filter(|(kind, _)| kinds.iter().any(|it| it == kind)))?;
        let (class, members) = rng.pick(&self.classes)?;
        // Favour the first change of a class, when the controller has not seen one like it yet.
        let at = if rng.below(3) == 0 { members[0] } else { *rng.pick(members)? };
        let left = self.window.end.saturating_sub(self.all[at].at).as_secs() + 1;
        let length = Duration::from_secs(rng.pick(LENGTHS)?.min(left));
        Some((format!("{} at {class}", template.0), self.make(template, at, length, name, rng)?))
    }

    /// Generates the first kind of fault with this name at a change.
    pub(super) fn fault_at(
        &self,
        kind: &str,
        at: usize,
        length: Duration,
        name: &str,
        rng: &mut Rng,
    ) -> Option<Vec<Value>> {
        self.make(TEMPLATES.iter().find(|(own, _)| *own == kind)?, at, length, name, rng)
    }

    fn make(
        &self,
        (kind, template): &(&str, FaultGenerator),
        at: usize,
        length: Duration,
        name: &str,
        rng: &mut Rng,
    ) -> Option<Vec<Value>> {
        let made = template(&mut FaultContext {
            moments: self,
            at,
            name,
            resource: self.all[at].event.resource.to_string(),
            length,
            rng,
        })?;
        let mut faults = if made.as_list().is_some() { made.items().to_vec() } else { vec![made] };
        let lasts = Value::from((*kind != "changeField").then(|| span(length)));
        for (key, default) in [("name", name.into()), ("when", self.trigger(at)), ("for", lasts)] {
            if faults[0][key].is_null() {
                faults[0].set_or_omit(&[key], default);
            }
        }
        Some(faults)
    }

    /// Returns a fault that reorders the messages of a process under test by a strategy, from some change on.
    pub(super) fn order(&self, strategy: &str, name: &str, rng: &mut Rng) -> Option<Value> {
        let at = *rng.pick(self.classes.values())?.first()?;
        let TriggerPoint { writer, watchers, .. } = &self.all[at];
        let client = rng.pick(watchers).map_or(writer.as_str(), |watcher| watcher);
        let strategy = if strategy == "fork" { "random" } else { strategy };
        let mut order = value!({"client": client, "strategy": strategy, "within": rng.pick(["2s", "2s", "5s"])?, "seed": rng.below(1 << 20)});
        order.set_or_omit(&["changePoints"], (strategy == "priority").then(|| rng.below(4)));
        Some(value!({"name": name, "when": self.trigger(at), "reorder": order}))
    }
}
