//! The ClusterRole that `--rbac` prints.

use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::input::Input;
use api::rbac::{PolicyRule, Role};
use object::names::{dns1123_label_errors, dns1123_subdomain_errors};
use object::{GroupResource, ObjectExt, Value};
use rules::{KindName, RuleSet};
use schema::{KubernetesVersion, Schema, Verb};
use source::{CUSTOM, Origin};
use std::collections::BTreeSet;

const CRDS: &str = "customresourcedefinitions.apiextensions.k8s.io";

/// The API groups that well-known operators install besides those that their rule files name. RBAC has no wildcard
/// for subgroups.
const FURTHER_GROUPS: [&str; 21] = [
    "acme.cert-manager.io",
    "addons.cluster.x-k8s.io",
    "apiextensions.crossplane.io",
    "autoscaling.k8s.elastic.co",
    "bootstrap.cluster.x-k8s.io",
    "core.strimzi.io",
    "eventing.keda.sh",
    "eventing.knative.dev",
    "extensions.istio.io",
    "flows.knative.dev",
    "image.toolkit.fluxcd.io",
    "infrastructure.cluster.x-k8s.io",
    "ipam.cluster.x-k8s.io",
    "messaging.knative.dev",
    "notification.toolkit.fluxcd.io",
    "objectbucket.io",
    "runtime.cluster.x-k8s.io",
    "snapshot.kubevirt.io",
    "sources.knative.dev",
    "stackconfigpolicy.k8s.elastic.co",
    "sts.min.io",
];

/// Returns the least role that can list these resources.
pub fn role<'a>(resources: impl Iterator<Item = &'a str>) -> Role {
    Role::new("seaworthy-check", "", PolicyRule::to_list(resources))
}

/// Returns the role for the entries of [`source::Options::resources`] that the checks and the user's rules read.
/// `installed` is the source of the CRDs, for `--operators`.
pub(crate) fn check_role(
    has_operators: bool,
    reads: &BTreeSet<&str>,
    installed: Option<&Input>,
    frontend: &dyn Frontend,
) -> Result<Role, Failure> {
    let kinds = if has_operators { RuleSet::operators().kinds() } else { BTreeSet::new() };
    let of_operators: Vec<String> =
        kinds.iter().filter(|kind| !kind.is_built_in()).map(ToString::to_string).collect();
    if let Some(source) = installed {
        return for_installed(reads, &of_operators, source, frontend);
    }
    let (resources, kinds): (Vec<&str>, Vec<&str>) =
        reads.iter().copied().partition(|entry| is_resource(entry));
    let kinds = kinds.into_iter().chain(of_operators.iter().map(String::as_str));
    let further = FURTHER_GROUPS.iter().filter(|_| has_operators).map(|group| format!("*.{group}"));
    let guessed: Vec<String> = kinds.filter_map(without_discovery).chain(further).collect();
    // These rules come last and separately, so that a user or the chart can remove them.
    let mut role = role(resources.into_iter());
    role.rules.extend(PolicyRule::to_list(guessed.iter().map(String::as_str)));
    Ok(role)
}

/// Returns the Role with those rules of a ClusterRole that have an effect in a namespace.
pub(crate) fn in_namespace(role: &Role, namespace: &str) -> Role {
    let schema = Schema::for_version(KubernetesVersion::LATEST);
    let is_cluster_scoped = |group: &str, plural: &str| {
        let mut resources = schema.resources().iter();
        resources.any(|known| !known.namespaced && *known.group == *group && *known.plural == *plural)
    };

    let mut rules = role.rules.clone();
    for rule in &mut rules {
        rule.resources.retain(|plural| !is_cluster_scoped(&rule.api_group, plural));
    }
    Role::new(&role.name, namespace, rules.into_iter().filter(|rule| !rule.resources.is_empty()))
}

/// Returns the built-in resources that can be listed in any supported version. A simulated copy has all of them.
pub(crate) fn built_in_resources() -> BTreeSet<String> {
    let schemas = KubernetesVersion::SUPPORTED.iter().map(|version| Schema::for_version(*version));
    let resources =
        schemas.flat_map(Schema::resources).filter(|resource| resource.verbs.contains(Verb::List));
    resources.map(|resource| resource.group_resource().to_string()).collect()
}

/// Returns whether an entry names one resource by its plural.
fn is_resource(entry: &str) -> bool {
    let (plural, group) = entry.split_once('.').unwrap_or((entry, ""));
    dns1123_label_errors(plural).is_empty()
        && (group.is_empty() || dns1123_subdomain_errors(group).is_empty())
}

/// Returns whether a CRD can have this API group. That excludes wildcards, and the core group with its Secrets.
fn is_crd_group(group: &str) -> bool {
    group.contains('.') && dns1123_subdomain_errors(group).is_empty() && source::is_custom_group(group)
}

/// Returns the resources to grant for `Kind.group` or `*.group`. Only the CRD tells the plural of a kind, so the result
/// is the whole API group, unless the group contains credentials.
fn without_discovery(entry: &str) -> Option<String> {
    let (kind, group) = entry.split_once('.').filter(|(_, group)| is_crd_group(group))?;
    if !source::has_credentials(group) {
        return Some(format!("*.{group}"));
    }
    let guess = KindName { group: group.to_owned(), kind: kind.to_owned() }.resource().to_string();
    is_resource(&guess).then_some(guess)
}

/// Returns the role with exactly those custom resources that are installed and would be read.
fn for_installed(
    reads: &BTreeSet<&str>,
    of_operators: &[String],
    source: &Input,
    frontend: &dyn Frontend,
) -> Result<Role, Failure> {
    if source.is_fleet() {
        return Err(crate::clusters::needs_one_cluster("--operators"));
    }

    let loaded = source.in_namespace(None).load(frontend, Some(&[CRDS]))?;
    let view = &loaded.view;
    let is_live = matches!(loaded.origin, Origin::Cluster { .. });
    if let Some(unread) = view.listed(CRDS).err().filter(|unread| !unread.is_not_given) {
        return Err(Failure::unchecked(format!("--operators needs the CRDs, but {unread}"))
            .hint("run the command as a user who may list CRDs, or pass the CRDs with -f"));
    }
    if let Some(problem) = loaded.problems.first() {
        return Err(Failure::unchecked(format!("--operators cannot read all of the input: {problem}")));
    }
    if !is_live && view.count(CRDS) == 0 {
        return Err(Failure::usage("--operators needs CRDs, but the input has none").hint(
            "export the CRDs with `kubectl get crds -o yaml > crds.yaml`, and pass that file with -f",
        ));
    }

    let mut granted: Vec<String> = Vec::new();
    for crd in view.list(CRDS) {
        let (resource, kind) = names_of(crd)?;
        let aliases = view::KnownKind::of_crd(crd).aliases;
        let mut names = aliases.iter().map(|alias| &**alias).chain([kind]);
        let is_named = names.any(|name| reads.iter().any(|entry| source::is_named(entry, &resource, name)));
        let is_read = is_named || reads.contains(CUSTOM) && source::is_read_as_custom(&resource);
        if is_read && is_crd_group(&resource.group) {
            granted.push(resource.to_string());
        }
    }

    for entry in reads.iter().copied().chain(of_operators.iter().map(String::as_str)) {
        let (name, group) = entry.split_once('.').unwrap_or((entry, ""));
        let resource =
            if is_resource(entry) { GroupResource::new(group, name) } else { view.resource_of(group, name) };
        // An aggregated API, such as OpenShift's Routes, has no CRD. A view has a served resource as not requested.
        let is_served = is_live && view.listed(&resource).is_err_and(|unread| unread.is_not_given);
        let is_granted = if is_crd_group(group) { is_served } else { is_resource(entry) };
        granted.extend(Some(resource.to_string()).filter(|resource| is_granted && is_resource(resource)));
    }

    Ok(role(granted.iter().map(String::as_str)))
}

/// Returns the resource and the kind of a CRD. The CRD may come from a file that no API server has validated.
fn names_of(crd: &Value) -> Result<(GroupResource, &str), Failure> {
    let group = crd["spec"]["group"].str();
    let names = &crd["spec"]["names"];
    let plural = names["plural"].str();
    if !group.contains('.') || plural.contains('.') || !is_resource(&format!("{plural}.{group}")) {
        return Err(Failure::usage(format!(
            "the CRD {} is invalid: spec.group {group:?} and spec.names.plural {plural:?} do not name a \
             custom resource",
            crd.name()
        )));
    }
    Ok((GroupResource::new(group, plural), names["kind"].str()))
}

/// Formats a role. Resources that YAML would not read as strings, such as `*`, are quoted.
pub(crate) fn to_yaml(role: &Role, reads_metrics: bool) -> String {
    let mut quoted = role.clone();
    for resource in quoted.rules.iter_mut().flat_map(|rule| &mut rule.resources) {
        if !object::yaml::parse(resource).is_ok_and(|plain| plain.as_str().is_some()) {
            *resource = format!("{resource:?}");
        }
    }

    // No check fails without this permission.
    let metrics = if reads_metrics { "- nonResourceURLs: [/metrics]\n  verbs: [get]\n" } else { "" };
    quoted.to_compact_yaml() + metrics
}
