//! The catalogue: every rule there is, by the check that judges it, and how checks are run together.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use report::{CheckResult, Code, Finding, ObjectRef, Rule};
use view::View;

use crate::facts::Facts;
use crate::look::Look;
use crate::{
    Parameter, Parameters, advice, api, capacity, devices, gateways, manifests, nodes, operators, pods,
    routes, services, settings, upgrade, volumes, workloads,
};

/// The layer of a cluster that a check looks at.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Layer {
    /// Nodes and workloads.
    Compute,
    /// Claims, volumes, attachments.
    Storage,
    /// Services, routes, policies, names.
    Networking,
    /// What the cluster needs from outside.
    Dependencies,
    /// GPUs and other devices.
    Accelerators,
}

impl Layer {
    /// Every layer.
    pub const ALL: [Self; 5] =
        [Self::Compute, Self::Storage, Self::Networking, Self::Dependencies, Self::Accelerators];

    /// Gives the layer as reports write it.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Compute => "compute",
            Self::Storage => "storage",
            Self::Networking => "networking",
            Self::Dependencies => "dependencies",
            Self::Accelerators => "accelerators",
        }
    }
}

/// A point in a cluster's life at which something goes wrong that nobody looks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Stage {
    /// It was made, and is not yet what it should be.
    Provisioning,
    /// It was well, and changes little by little.
    Drift,
    /// Something that it needs goes away or changes.
    Dependency,
    /// Its version, or that of a part, was changed.
    PostUpgrade,
}

impl Stage {
    /// Every stage.
    pub const ALL: [Self; 4] = [Self::Provisioning, Self::Drift, Self::Dependency, Self::PostUpgrade];

    /// Gives the stage as it is written.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Provisioning => "provisioning",
            Self::Drift => "drift",
            Self::Dependency => "dependency",
            Self::PostUpgrade => "post-upgrade",
        }
    }
}

/// One check: a family of rules that are judged together, what it needs, and how it looks.
pub struct Check {
    /// The stable name, as in `pod-health`.
    pub name: &'static str,
    /// The page of Kubernetes's documentation that says what holds.
    pub(crate) source: &'static str,
    /// The layer it looks at.
    pub layer: Layer,
    /// The stages at which its rules are asked for, but for those that tell of drift.
    pub stages: &'static [Stage],
    /// What it proves, in one sentence.
    pub description: &'static str,
    /// What can be set.
    pub parameters: &'static [Parameter],
    /// The resources it reads; a source that offers all of them gives it the whole picture.
    pub reads: &'static [&'static str],
    /// The codes of other checks that any of its findings explains for the objects it concerns.
    pub explains: &'static [Code],
    /// Its rules, by code.
    pub rules: &'static [Rule],
    pub(crate) look: fn(&mut Look<'_>),
}

impl Check {
    /// Looks at a view. With the view of an earlier moment, rates are counted instead of inferred.
    pub fn run(&self, view: &View, previous: Option<&View>, parameters: &Parameters) -> CheckResult {
        self.judge(view, Rc::new(Facts::of(view)), previous, parameters)
    }

    fn judge<'a>(
        &self,
        view: &'a View,
        facts: Rc<Facts<'a>>,
        previous: Option<&'a View>,
        parameters: &Parameters,
    ) -> CheckResult {
        let mut look = Look::new(self, view, facts, previous, parameters.of(self));
        (self.look)(&mut look);
        look.finish(self)
    }

    /// Gives the stages at which one of its rules is asked for.
    pub fn stages_of(&self, rule: &Rule) -> &'static [Stage] {
        if rule.is_drift { &[Stage::Drift] } else { self.stages }
    }

    /// Gives the address of the page that says what holds for one of its rules.
    pub fn source_of(&self, rule: &Rule) -> String {
        let page = if rule.source.is_empty() { self.source } else { rule.source };
        if page.starts_with("https://") {
            page.to_owned()
        } else {
            format!("https://kubernetes.io/docs/{page}/")
        }
    }

    /// Tells whether it only advises.
    pub fn is_advice(&self) -> bool {
        self.name == advice::CHECK.name
    }

    /// Tells whether it runs only when it is named: it advises, needs manifests, or is about a future release.
    pub fn waits_to_be_named(&self) -> bool {
        self.is_advice() || [manifests::CHECK.name, upgrade::CHECK.name].contains(&self.name)
    }

    /// Gives its rule of a code.
    pub fn rule(&self, code: &str) -> Option<&'static Rule> {
        self.rules.iter().find(|rule| rule.code.as_str() == code)
    }
}

/// Every check, in the order in which they are run and shown. A static, so that no other crate compiles them again.
pub static ALL: &[Check] = &[
    pods::CHECK,
    volumes::CHECK,
    routes::CHECK,
    nodes::CHECK,
    capacity::CHECK,
    workloads::CHECK,
    services::CHECK,
    gateways::CHECK,
    api::CHECK,
    settings::CHECK,
    operators::CHECK,
    devices::CHECK,
    manifests::CHECK,
    upgrade::CHECK,
    advice::CHECK,
];

/// Finds a check by name.
pub fn find(name: &str) -> Option<&'static Check> {
    ALL.iter().find(|check| check.name == name)
}

/// Finds a rule by its code, with the check that judges it.
pub fn find_rule(code: &str) -> Option<(&'static Check, &'static Rule)> {
    ALL.iter().find_map(|check| Some((check, check.rule(code)?)))
}

/// Runs every check that `wanted` names by name, layer or code; if it is empty, all but those that wait to be named.
///
/// What one finding explains is not told again: a pod that waits for its volume is told of once, by the check that
/// knows why.
pub fn run_all(
    view: &View,
    previous: Option<&View>,
    parameters: &Parameters,
    wanted: &[&str],
) -> Vec<CheckResult> {
    let names = |check: &Check, wanted: &str| {
        wanted == check.name || !check.waits_to_be_named() && wanted == check.layer.as_str()
    };
    let is_wanted = |check: &&Check| {
        wanted.is_empty() && !check.waits_to_be_named()
            || wanted.iter().any(|w| names(check, w) || check.rule(w).is_some())
    };
    let checks: Vec<&Check> = ALL.iter().filter(is_wanted).collect();
    let facts = Rc::new(Facts::of(view));
    let mut results: Vec<CheckResult> =
        checks.iter().map(|check| check.judge(view, facts.clone(), previous, parameters)).collect();
    explain(&mut results);
    for (check, result) in checks.iter().zip(&mut results) {
        if !wanted.is_empty() && !wanted.iter().any(|w| names(check, w)) {
            result.findings.retain(|finding| wanted.contains(&finding.code.as_str()));
            result.judge();
        }
    }
    results
}

/// Leaves what follows from another finding to that one, with a note.
fn explain(results: &mut [CheckResult]) {
    // By the code that is explained, the objects, each with the check that knows why.
    let mut explained: BTreeMap<&str, BTreeMap<ObjectRef, &'static str>> = BTreeMap::new();
    for finding in results.iter().flat_map(|result| &result.findings) {
        let Some((check, rule)) = find_rule(&finding.code) else { continue };
        for code in rule.explains.iter().chain(check.explains) {
            let concerned = finding.affected.iter().chain([&finding.object]).chain(&finding.owner);
            let concerned = concerned.map(|object| (object.clone(), check.name));
            explained.entry(code.as_str()).or_default().extend(concerned);
        }
    }
    for result in results {
        let explains = |finding: &Finding| {
            let known = explained.get(finding.code.as_str())?;
            let own = std::slice::from_ref(&finding.object);
            let shown = if finding.affected.is_empty() { own } else { &finding.affected };
            let whys: BTreeSet<&str> =
                shown.iter().map(|object| known.get(object).copied()).collect::<Option<_>>()?;
            whys.first().copied()
        };
        let mut notes = Vec::new();
        result.findings.retain(|finding| {
            let why = explains(finding);
            notes.extend(why.map(|why| format!("{}: {}; {why} says why", finding.object, finding.title)));
            why.is_none()
        });
        if !notes.is_empty() {
            result.notes.extend(notes);
            result.judge();
        }
    }
}
