//! Decides which of an operator's kinds is the main one.

use crate::operator::{Operator, allows};
use explore::search::changes::schema_of;
use object::Value;
use std::collections::BTreeSet;

/// Words in the names of operators that say nothing about their kinds.
const FILLERS: [&str; 6] = ["operator", "controller", "manager", "system", "k8s", "kube"];
/// Fields that only a kind with pods of its own has.
const WORKLOAD_FIELDS: [&str; 6] = ["replicas", "instances", "nodes", "resources", "image", "template"];
/// How the name of a field ends if the field refers to an object of another kind.
const REFERENCE_ENDS: [&str; 4] = ["", "ref", "name", "reference"];
/// The maximum number of kinds whose references to a kind count.
const REFERRERS_MAX: usize = 3;

/// What is known about the operator.
pub(crate) struct Evidence<'a> {
    pub(crate) operator: &'a Operator<'a>,
    pub(crate) crds: &'a [Value],
    /// The kinds in kubebuilder's `PROJECT` file.
    pub(crate) project_kinds: Vec<String>,
}

pub(crate) fn kind_of(crd: &Value) -> &str {
    crd["spec"]["names"]["kind"].str()
}

/// Returns whether `name` is the kind, the plural, the singular, a short name or the full name of a CRD.
pub(crate) fn is_called(crd: &Value, name: &str) -> bool {
    let names = &crd["spec"]["names"];
    let all = [&names["kind"], &names["plural"], &names["singular"], &crd["metadata"]["name"]];
    all.into_iter().chain(names["shortNames"].items()).any(|it| it.str().eq_ignore_ascii_case(name))
}

/// Returns the names of the fields of `spec`, in lower case.
fn fields(crd: &Value) -> BTreeSet<String> {
    let served = steps::crd_resources(crd);
    let schema = served.first().map_or(&Value::Null, |resource| schema_of(crd, &resource.api_version()));
    schema["properties"]["spec"]["properties"]
        .entries()
        .map(|(name, _)| name.as_str().to_lowercase())
        .collect()
}

impl<'a> Evidence<'a> {
    /// Returns the CRD with the highest score and, among equals, the shortest kind.
    pub(crate) fn main_crd(&self, has_sample: impl Fn(&Value) -> bool) -> Option<&'a Value> {
        let fields: Vec<_> = self.crds.iter().map(fields).collect();
        let rules = self.operator.rules();
        let score = |(crd, own): &(&Value, &BTreeSet<String>)| {
            let kind = kind_of(crd).to_lowercase();
            let may =
                |verbs: &[&str], subresource| rules.iter().any(|rule| allows(rule, verbs, crd, subresource));
            let refers = |other: &&BTreeSet<String>| {
                REFERENCE_ENDS.iter().any(|end| other.contains(&format!("{kind}{end}")))
            };
            let referrers = fields.iter().filter(|other| other != own).filter(refers).count();
            let signs = [
                (20, may(&["watch", "list"], "")),
                (3, may(&["update", "patch"], "/status")),
                (1, may(&["update", "patch"], "/finalizers")),
                (4, self.project_kinds.first().is_some_and(|first| first == kind_of(crd))),
                (4, has_sample(crd)),
                (2, WORKLOAD_FIELDS.iter().any(|name| own.contains(*name))),
            ];
            let signs: usize = signs.iter().filter(|(_, is_seen)| *is_seen).map(|(weight, _)| weight).sum();
            let score = signs + referrers.min(REFERRERS_MAX) + self.name_score(crd);
            (std::cmp::Reverse(score), kind.len(), kind)
        };
        self.crds.iter().zip(&fields).min_by_key(score).map(|(crd, _)| crd)
    }

    /// Compares a kind with the words in the operator's name and in the API group.
    fn name_score(&self, crd: &Value) -> usize {
        let kind = kind_of(crd).to_lowercase();
        let initials = kind_of(crd).matches(char::is_uppercase).collect::<String>().to_lowercase();
        let group = crd["spec"]["group"].str().split('.').next().unwrap_or_default();
        let score = |word: &str| match word {
            _ if word.len() < 3 || FILLERS.contains(&word) => 0,
            _ if word == kind || word == initials => 6,
            _ if kind.starts_with(word) => 4,
            _ => 0,
        };
        let best = |name: &str| name.split('-').map(score).max().unwrap_or(0);
        best(&self.operator.name) + best(group) / 2
    }
}
