//! The list of all checks, and running them together.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use report::{CheckResult, Code, Finding, Note, ObjectRef, Rule};
use view::View;

use crate::context::CheckContext;
use crate::indexes::ViewIndexes;
use crate::{
    Parameter, Parameters, advice, api, capacity, devices, gateways, impact, manifests, nodes, operators,
    pods, routes, services, settings, upgrade, volumes, workloads,
};

/// The layer of a cluster that a check covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Layer {
    /// Nodes and workloads.
    Compute,
    /// PVCs, PVs and VolumeAttachments.
    Storage,
    /// Services, routes, NetworkPolicies and DNS.
    Networking,
    /// External services.
    Dependencies,
    /// GPUs and other devices.
    Accelerators,
}

impl Layer {
    pub const ALL: [Self; 5] =
        [Self::Compute, Self::Storage, Self::Networking, Self::Dependencies, Self::Accelerators];

    /// Returns the name used in reports.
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

/// The stage of a cluster's life at which a rule is most relevant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Stage {
    /// The cluster was just created.
    Provisioning,
    /// A healthy cluster changes over time.
    Drift,
    /// A dependency fails or changes.
    Dependency,
    /// Kubernetes or an add-on was upgraded.
    PostUpgrade,
}

impl Stage {
    pub const ALL: [Self; 4] = [Self::Provisioning, Self::Drift, Self::Dependency, Self::PostUpgrade];

    /// Returns the name used in reports and in `--stage`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Provisioning => "provisioning",
            Self::Drift => "drift",
            Self::Dependency => "dependency",
            Self::PostUpgrade => "post-upgrade",
        }
    }
}

/// A group of rules that are evaluated together.
pub struct Check {
    /// The stable name, as in `pod-health`.
    pub name: &'static str,
    /// The default page of the Kubernetes documentation for its rules.
    pub(crate) source: &'static str,
    pub layer: Layer,
    /// The stages of its rules, except for drift rules.
    pub stages: &'static [Stage],
    /// What it proves, in one sentence.
    pub description: &'static str,
    pub parameters: &'static [Parameter],
    /// The resources that it reads.
    pub reads: &'static [&'static str],
    /// Codes of other checks that any of its findings suppresses on the affected objects.
    pub explains: &'static [Code],
    pub rules: &'static [Rule],
    pub(crate) evaluate: fn(&mut CheckContext<'_>),
}

impl Check {
    /// Runs the check. With a `previous` view, restart rates are counted instead of estimated.
    pub fn run(&self, view: &View, previous: Option<&View>, parameters: &Parameters) -> CheckResult {
        self.judge(view, Rc::new(ViewIndexes::of(view)), previous, parameters)
    }

    fn judge<'a>(
        &self,
        view: &'a View,
        indexes: Rc<ViewIndexes<'a>>,
        previous: Option<&'a View>,
        parameters: &Parameters,
    ) -> CheckResult {
        let mut context = CheckContext::new(self, view, indexes, previous, parameters);
        (self.evaluate)(&mut context);
        context.finish(self)
    }

    pub fn stages_of(&self, rule: &Rule) -> &'static [Stage] {
        if rule.is_drift { &[Stage::Drift] } else { self.stages }
    }

    /// Returns the URL of a rule's documentation page.
    pub fn source_of(&self, rule: &Rule) -> String {
        let page = if rule.source.is_empty() { self.source } else { rule.source };
        if page.starts_with("https://") {
            page.to_owned()
        } else {
            format!("https://kubernetes.io/docs/{page}/")
        }
    }

    pub fn is_advice(&self) -> bool {
        self.name == advice::CHECK.name
    }

    /// Returns whether the check runs only on request: advice, manifest validation and upgrade readiness.
    pub fn waits_to_be_named(&self) -> bool {
        self.is_advice() || [manifests::CHECK.name, upgrade::CHECK.name].contains(&self.name)
    }

    pub fn rule(&self, code: &str) -> Option<&'static Rule> {
        self.rules.iter().find(|rule| rule.code.as_str() == code)
    }
}

/// All checks, in report order. A static, so that other crates do not compile them again.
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

pub fn find(name: &str) -> Option<&'static Check> {
    ALL.iter().find(|check| check.name == name)
}

/// Finds a rule and its check by code.
pub fn find_rule(code: &str) -> Option<(&'static Check, &'static Rule)> {
    ALL.iter().find_map(|check| Some((check, check.rule(code)?)))
}

/// Runs the checks that `wanted` names by name, layer or code. If it is empty, runs all default checks.
/// The user's rules in `parameters` run too, with one result per code.
///
/// Symptoms are suppressed: a pod that waits for a volume is reported once, by the check that knows the
/// cause.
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
    let indexes = Rc::new(ViewIndexes::of(view));
    let mut results: Vec<CheckResult> =
        checks.iter().map(|check| check.judge(view, indexes.clone(), previous, parameters)).collect();
    explain(&mut results);
    for (check, result) in checks.iter().zip(&mut results) {
        if !wanted.is_empty() && !wanted.iter().any(|w| names(check, w)) {
            result.findings.retain(|finding| wanted.contains(&finding.code.as_str()));
            result.judge();
        }
    }
    let mut of_user = parameters.rules().run_wanted(view, &indexes, parameters, wanted);
    // A user's rule may repeat a built-in operator rule.
    let built_in = results.iter().flat_map(|result| &result.findings);
    let known: BTreeSet<&str> = built_in.map(|finding| finding.identity.as_str()).collect();
    for result in &mut of_user {
        result.findings.retain(|finding| !known.contains(finding.identity.as_str()));
        result.judge();
    }
    results.append(&mut of_user);
    impact::assess(view, &indexes, &mut results);
    results
}

/// Replaces each finding that another one explains with a note.
fn explain(results: &mut [CheckResult]) {
    // For each suppressed code: the objects, and the check that found the cause.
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
            let checks: BTreeSet<&str> =
                shown.iter().map(|object| known.get(object).copied()).collect::<Option<_>>()?;
            checks.first().copied()
        };
        let mut notes = Vec::new();
        result.findings.retain(|finding| {
            let cause = explains(finding);
            notes.extend(cause.map(|cause| {
                let text =
                    format!("{}: {} (the check {cause} reports the cause)", finding.object, finding.title);
                Note::about([finding.object.clone()], text)
            }));
            cause.is_none()
        });
        if !notes.is_empty() {
            result.notes.extend(notes);
            result.judge();
        }
    }
}
