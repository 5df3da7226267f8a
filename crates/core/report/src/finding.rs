//! Findings: one root cause each, with its object, evidence and remedy.

use std::cmp::Reverse;
use std::fmt;

use object::{ObjectExt, Value};
use serde::{Deserialize, Serialize};

use crate::codes;
use crate::{Action, Code, Fix, LastResort, Observation, Outcome, Protection};

/// A reference to a Kubernetes object.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ObjectRef {
    /// Group and version, such as `apps/v1`; empty when unknown.
    #[serde(default)]
    pub api_version: String,
    pub kind: String,
    /// Empty for a cluster-scoped object.
    #[serde(default)]
    pub namespace: String,
    pub name: String,
}

impl ObjectRef {
    pub fn new(api_version: &str, kind: &str, namespace: &str, name: &str) -> Self {
        Self {
            api_version: api_version.to_owned(),
            kind: kind.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        }
    }

    pub fn of(object: &Value) -> Self {
        Self::new(object.api_version(), object.kind(), object.namespace(), object.name())
    }

    /// Returns `namespace/name`, or only the name of a cluster-scoped object.
    pub fn full_name(&self) -> String {
        if self.namespace.is_empty() {
            self.name.clone()
        } else {
            format!("{}/{}", self.namespace, self.name)
        }
    }
}

impl fmt::Display for ObjectRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.full_name())
    }
}

/// An observed value and the expected one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Evidence {
    /// The object with the value, if it is not the finding's object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<ObjectRef>,
    /// JSON pointer (RFC 6901) into the object; empty for the object as a whole.
    #[serde(default)]
    pub path: String,
    /// The value that was read, or `absent`.
    pub observed: String,
    /// The value that a healthy object would have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<String>,
    /// The field manager that wrote the value and the time, if known and relevant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
}

impl Evidence {
    pub fn new(path: impl Into<String>, observed: impl Into<String>) -> Self {
        Self { path: path.into(), observed: observed.into(), ..Self::default() }
    }

    #[must_use]
    pub fn expected(mut self, expected: impl Into<String>) -> Self {
        self.expected = Some(expected.into());
        self
    }

    #[must_use]
    pub fn by(mut self, by: impl Into<String>) -> Self {
        self.by = Some(by.into());
        self
    }

    /// Sets the object with the value.
    #[must_use]
    pub fn on(mut self, object: ObjectRef) -> Self {
        self.object = Some(object);
        self
    }
}

/// Whether a finding counts towards the verdict.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Standing {
    #[default]
    Counted,
    /// The problem was injected, or a scenario expects it.
    Expected,
    /// The baseline already has it.
    Baseline,
    /// A waiver accepts it.
    Waived,
    /// The run tests a change, and the cluster has the problem without it.
    Existing,
}

impl Standing {
    /// Returns the name used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Counted => "counted",
            Self::Expected => "expected",
            Self::Baseline => "baseline",
            Self::Waived => "waived",
            Self::Existing => "existing",
        }
    }
}

/// How badly a finding affects the users of a cluster. The worst is first, so `min` returns it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Impact {
    /// A route or a Service is down.
    Outage,
    /// A workload has no ready pods.
    Unavailable,
    /// Something works, but with fewer replicas or less capacity than desired.
    Degraded,
    /// Everything works now, but the next restart, drain or expiry may break it.
    AtRisk,
}

impl Impact {
    pub const WORST_FIRST: [Self; 4] = [Self::Outage, Self::Unavailable, Self::Degraded, Self::AtRisk];

    /// Returns the name used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Outage => "outage",
            Self::Unavailable => "unavailable",
            Self::Degraded => "degraded",
            Self::AtRisk => "at_risk",
        }
    }

    /// Returns the text for people.
    pub fn words(self) -> &'static str {
        if self == Self::AtRisk { "at risk" } else { self.as_str() }
    }
}

/// How a finding of an upgrade test was established.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Basis {
    /// It occurred in a simulation.
    Simulated,
    /// It occurred on a real control plane that ran over a copy of the cluster.
    RealBinaries,
    /// It occurred on the cluster itself.
    LiveCluster,
    /// It follows from the objects and from known facts. Nothing was run.
    LookedUp,
}

impl Basis {
    pub const ALL: [Self; 4] = [Self::Simulated, Self::RealBinaries, Self::LiveCluster, Self::LookedUp];

    /// Returns the name used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Simulated => "simulated",
            Self::RealBinaries => "real_binaries",
            Self::LiveCluster => "live_cluster",
            Self::LookedUp => "looked_up",
        }
    }

    /// Returns the text for people.
    pub fn words(self) -> &'static str {
        match self {
            Self::Simulated => "simulated",
            Self::RealBinaries => "observed on real binaries",
            Self::LiveCluster => "observed on the cluster",
            Self::LookedUp => "looked up",
        }
    }
}

/// A line of an input file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Location {
    /// The path, relative to the working directory if the file is inside it.
    pub file: String,
    /// The first line is 1.
    pub line: usize,
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

/// The field that a finding is about, if its evidence does not name it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FieldRef {
    /// A JSON pointer into the finding's object.
    Pointer(String),
    /// The message with which the API server rejects the object.
    Rejection(String),
    /// A JSON pointer into the values of a Helm release.
    HelmValue(String),
}

/// A rule that a policy lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingRule {
    pub policy: ObjectRef,
    /// The JSON pointer of the list to which the rule belongs.
    pub path: String,
    pub rule: Value,
}

/// One root cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// The stable code, such as `POD_CRASH_LOOP`.
    pub code: String,
    /// Warn or fail.
    pub outcome: Outcome,
    /// Whether it is a warning about an explicit error whose grace period has not ended.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub too_new: bool,
    /// The affected object; of several, the first by name.
    pub object: ObjectRef,
    /// The workload or other owner of the object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<ObjectRef>,
    /// All affected objects, including `object`, if there are several.
    #[serde(default)]
    pub affected: Vec<ObjectRef>,
    /// One sentence: what is wrong.
    pub title: String,
    #[serde(default)]
    pub evidence: Vec<Evidence>,
    /// What explains the problem, the most decisive first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub diagnosis: Vec<Observation>,
    /// Why it matters.
    #[serde(default)]
    pub why: String,
    /// The steps of the fix. A command is a step of its own.
    #[serde(default)]
    pub remedy: Vec<String>,
    /// What to do first, with which `remedy` begins. A symptom has the fix of its cause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fix: Option<Fix>,
    /// The changes that would each repair the problem. The first that is possible becomes the fix.
    #[serde(skip)]
    pub actions: Vec<Action>,
    /// Advice that has yet to be appended to `remedy`.
    #[serde(skip)]
    pub last_resorts: Vec<LastResort>,
    /// The rules that the remedy names, from which `trial --fixes` writes a patch.
    #[serde(skip)]
    pub missing_rules: Vec<MissingRule>,
    /// What the finding is about. It is stable between runs, so it has no counts, pod suffixes or times.
    pub subject: String,
    /// 16 hexadecimal digits: FNV-1a (64 bit) over the code, a zero byte and the subject.
    pub identity: String,
    /// When the problem began, in RFC 3339, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// The stages of its rule: `provisioning`, `drift`, `dependency`, `post-upgrade`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stages: Vec<String>,
    #[serde(default)]
    pub standing: Standing,
    /// The waiver's reason, the baseline, or the injected fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standing_reason: Option<String>,
    /// The name that is displayed instead of the object, such as `Zone zone-b`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shown_as: Option<String>,
    /// The worst impact of the finding and of what it breaks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub impact: Option<Impact>,
    /// What the finding breaks, one sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub consequences: Vec<String>,
    /// The calls that an outage breaks. Each path leads from a route or a workload to what is down.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<Vec<String>>,
    /// The identity of the finding that causes this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caused_by: Option<String>,
    /// Names a cause that has no finding of its own, such as an image. Findings with the same one become one entry.
    #[serde(skip)]
    pub shared_cause: Option<String>,
    /// Where the object was read, if the input is a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<Location>,
    #[serde(skip)]
    pub field: Option<FieldRef>,
    /// Where the field at fault is set. That may be another file than the object's, such as a patch or a values file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field_location: Option<Location>,
    /// How the finding was established. Only `rehearse` sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub basis: Option<Basis>,
    /// The position among the bugs of a search or the problems of a fleet; 1 is the most severe.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rank: Option<usize>,
}

impl Finding {
    /// Creates a finding whose subject is the object. Use [`Finding::about`] if the object's name changes
    /// between runs.
    pub fn new(code: Code, outcome: Outcome, object: ObjectRef, title: impl Into<String>) -> Self {
        Self::unregistered(code.as_str(), outcome, object, title)
    }

    /// Like [`Finding::new`], for a code that is not in the registry, such as one read from stored data.
    pub fn unregistered(code: &str, outcome: Outcome, object: ObjectRef, title: impl Into<String>) -> Self {
        let subject = object.to_string();
        Self {
            identity: identity(code, &subject),
            code: code.to_owned(),
            outcome,
            too_new: false,
            object,
            owner: None,
            affected: Vec::new(),
            title: title.into(),
            evidence: Vec::new(),
            diagnosis: Vec::new(),
            why: String::new(),
            remedy: Vec::new(),
            fix: None,
            actions: Vec::new(),
            last_resorts: Vec::new(),
            missing_rules: Vec::new(),
            subject,
            since: None,
            stages: Vec::new(),
            standing: Standing::Counted,
            standing_reason: None,
            shown_as: None,
            impact: None,
            consequences: Vec::new(),
            paths: Vec::new(),
            caused_by: None,
            shared_cause: None,
            location: None,
            field: None,
            field_location: None,
            basis: None,
            rank: None,
        }
    }

    /// Sets the subject, and with it the identity, from parts that are stable between runs.
    #[must_use]
    pub fn about<'a>(mut self, parts: impl IntoIterator<Item = &'a str>) -> Self {
        self.subject = parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ");
        self.identity = identity(&self.code, &self.subject);
        self
    }

    /// Sets the owner, unless it is the object itself.
    #[must_use]
    pub fn owned_by(mut self, owner: ObjectRef) -> Self {
        self.owner = Some(owner).filter(|owner| *owner != self.object);
        self
    }

    /// Sets the name that is displayed instead of the object. The object and the identity do not change.
    #[must_use]
    pub fn shown_as(mut self, name: impl Into<String>) -> Self {
        self.shown_as = Some(name.into());
        self
    }

    /// Returns the name to display: that of [`Finding::shown_as`], or else the owner, or else the object.
    pub fn shown_object(&self) -> String {
        // A finding on a volume describes the volume, and would mislead under the name of its workload.
        let owner = self.owner.as_ref().filter(|_| !self.object.kind.starts_with("PersistentVolume"));
        self.shown_as.clone().unwrap_or_else(|| owner.unwrap_or(&self.object).to_string())
    }

    #[must_use]
    pub fn affecting(mut self, objects: impl IntoIterator<Item = ObjectRef>) -> Self {
        self.affected.extend(objects);
        self
    }

    #[must_use]
    pub fn evidence(mut self, evidence: Evidence) -> Self {
        self.evidence.push(evidence);
        self
    }

    /// Names the field at fault by its JSON pointer in the object.
    #[must_use]
    pub fn at_field(mut self, pointer: impl Into<String>) -> Self {
        self.field = Some(FieldRef::Pointer(pointer.into()));
        self
    }

    /// Names the field at fault by the API server's message about it.
    #[must_use]
    pub fn at_rejected_field(mut self, message: impl Into<String>) -> Self {
        self.field = Some(FieldRef::Rejection(message.into()));
        self
    }

    /// Names the field at fault by its JSON pointer in the values of a Helm release.
    #[must_use]
    pub fn at_helm_value(mut self, pointer: impl Into<String>) -> Self {
        self.field = Some(FieldRef::HelmValue(pointer.into()));
        self
    }

    /// Returns the line to display: that of the field, or else the first of the object.
    pub fn shown_location(&self) -> Option<&Location> {
        self.field_location.as_ref().or(self.location.as_ref())
    }

    /// Sets why it matters.
    #[must_use]
    pub fn because(mut self, why: impl Into<String>) -> Self {
        self.why = why.into();
        self
    }

    /// Appends a step to the remedy.
    #[must_use]
    pub fn remedy(mut self, step: impl Into<String>) -> Self {
        self.remedy.push(step.into());
        self
    }

    #[must_use]
    pub fn with_action(mut self, action: Action) -> Self {
        self.actions.push(action);
        self
    }

    /// Adds advice that removes a protection. The finding also needs a step that does not.
    #[must_use]
    pub fn last_resort(mut self, removes: Protection, step: impl Into<String>) -> Self {
        self.last_resorts.push(LastResort { removes, step: step.into() });
        self
    }

    /// Moves the last resorts to the end of the remedy, each with its risk.
    pub fn append_last_resorts(&mut self) {
        if self.remedy.is_empty() && !self.last_resorts.is_empty() {
            self.remedy.push(format!("seaworthy explain {}", self.code));
        }
        self.remedy.extend(self.last_resorts.drain(..).map(|advice| advice.to_string()));
    }

    #[must_use]
    pub fn since(mut self, time: impl Into<String>) -> Self {
        self.since = Some(time.into());
        self
    }

    pub fn set_standing(&mut self, standing: Standing, reason: impl Into<String>) {
        self.standing = standing;
        self.standing_reason = Some(reason.into());
    }

    /// Returns whether the finding counts towards the verdict.
    pub fn counts(&self) -> bool {
        self.standing == Standing::Counted
    }

    /// Returns whether every cluster of a Kubernetes version has this warning. Its object is only the one that was
    /// used to demonstrate it.
    pub fn follows_from_version(&self) -> bool {
        self.code == codes::REPLICASET_RUNAWAY && self.outcome == Outcome::Warn
    }

    /// See [`Rule::concerns_all_objects`](crate::Rule::concerns_all_objects).
    pub fn concerns_all_objects(&self) -> bool {
        Code::parse(&self.code).is_some_and(|code| code.rule().concerns_all_objects)
    }

    /// Returns the sort key: the most urgent first, then by object.
    pub(crate) fn urgency(&self) -> impl Ord + '_ {
        let object = &self.object;
        (
            !self.counts(),
            Reverse(self.outcome),
            self.rank,
            (self.impact.is_none(), self.impact),
            Reverse(self.consequences.len()),
            &object.namespace,
            &object.kind,
            &object.name,
            &self.code,
            &self.subject,
        )
    }
}

pub(crate) fn identity(code: &str, subject: &str) -> String {
    let bytes = code.as_bytes().iter().chain(&[0]).chain(subject.as_bytes());
    format!("{:016x}", object::fnv::digest(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finding(code: &str, pod: &str) -> Finding {
        Finding::unregistered(code, Outcome::Fail, ObjectRef::new("v1", "Pod", "shop", pod), "it crashes")
            .about(["Deployment", "shop", "cart", "container app"])
    }

    #[test]
    fn identity_survives_a_new_pod_but_not_another_code() {
        let first = finding("POD_CRASH_LOOP", "cart-1-a");
        let later = finding("POD_CRASH_LOOP", "cart-2-b");
        assert_eq!(first.identity, later.identity);
        assert_ne!(first.identity, finding("POD_OOM_KILLED", "cart-1-a").identity);
    }

    #[test]
    fn identity_is_the_documented_hash() {
        // FNV-1a's published test vector for "a\0b" would prove only the constants; this pins the whole rule.
        assert_eq!(identity("", ""), format!("{:016x}", 0xaf63_bd4c_8601_b7df_u64));
    }
}
