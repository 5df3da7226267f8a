//! Decides which custom resources are not loaded, because their operators would act on the systems of the source cluster.
//!
//! A NetworkPolicy is no protection against these, since the operator may already run elsewhere in the target cluster.

use super::custom::{self, OutsideTarget};
use crate::codes;
use object::{GroupResource, ObjectExt, Value};
use report::{Chapter, Finding, ObjectRef, Outcome, Table, abbreviate};
use rules::calls::Resolver;
use rules::glob;
use std::collections::BTreeMap;
use std::fmt;
use view::View;

/// An address below a field with one of these words receives data or commands.
const WRITING: [&str; 6] = ["backup", "destination", "push", "sink", "upload", "write"];

/// A field that starts like this selects another cluster or a cloud account (the API references at docs.crossplane.io,
/// cluster-api.sigs.k8s.io and fluxcd.io).
const REMOTE_FIELDS: [&str; 4] = ["forprovider", "infrastructureref", "kubeconfig", "providerconfigref"];

/// The resources that need no address, because their operator has a default target.
const IMPLICIT: [&str; 9] = [
    // Machines (cluster-api.sigs.k8s.io)
    "*.cluster.x-k8s.io",
    // Cloud resources (GoogleCloudPlatform/k8s-config-connector, aws-controllers-k8s/community)
    "*.cnrm.cloud.google.com",
    "*.services.k8s.aws",
    // Backups (velero.io)
    "*.velero.io",
    // Secret stores (external-secrets.io)
    "*pushsecrets.external-secrets.io",
    // Other clusters (argoproj/argo-cd)
    "applications.argoproj.io",
    "applicationsets.argoproj.io",
    // DNS records (kubernetes-sigs/external-dns)
    "dnsendpoints.externaldns.k8s.io",
    // Git commits (fluxcd.io)
    "imageupdateautomations.image.toolkit.fluxcd.io",
];

/// The most addresses that a reason lists.
const LISTED_MAX: usize = 5;

#[derive(Debug, thiserror::Error)]
#[error(
    "--include {pattern} matches no custom resource of the archive; expected KIND/NAMESPACE/NAME, or KIND/NAME without a namespace"
)]
pub struct UnmatchedInclude {
    pattern: String,
}

#[derive(Clone, Debug)]
enum Reason {
    Targets(Vec<String>),
    Field(String),
    LoadBalancer(String),
    Kind,
    Needs(ObjectRef),
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Targets(addresses) => write!(f, "it names {}", abbreviate(addresses, LISTED_MAX)),
            Self::Field(field) => write!(f, "its {field} selects another cluster or a cloud account"),
            Self::LoadBalancer(field) => write!(f, "its {field} asks for a load balancer"),
            Self::Kind => f.write_str("its kind can act outside the cluster"),
            Self::Needs(other) => write!(f, "it depends on {other}"),
        }
    }
}

/// The custom resources of a copy that are not loaded.
#[derive(Clone, Debug, Default)]
pub struct HeldBack(BTreeMap<String, Held>);

#[derive(Clone, Debug)]
struct Held {
    object: Value,
    reason: Reason,
}

impl HeldBack {
    /// Selects the objects that would change something outside the cluster. With `blocks_egress`, any outside address is enough.
    pub fn select(copy: &View, blocks_egress: bool, included: &[String]) -> Result<Self, UnmatchedInclude> {
        for pattern in included {
            if pattern != "*" && !custom::resources(copy).any(|(_, object)| matches(pattern, object)) {
                return Err(UnmatchedInclude { pattern: pattern.clone() });
            }
        }

        let resolver = Resolver::of(copy);
        let mut pending = Vec::new();
        let mut dependents: BTreeMap<&str, Vec<Mention<'_>>> = BTreeMap::new();
        for (resource, object) in custom::resources(copy) {
            if included.iter().any(|pattern| matches(pattern, object)) {
                continue;
            }

            let targets = custom::outside_targets(object, &resolver);
            if let Some(reason) = own_reason(resource, object, targets, blocks_egress) {
                pending.push(Held { object: object.clone(), reason });
                continue;
            }
            for mention in mentions(object) {
                dependents.entry(mention.name).or_default().push(mention);
            }
        }

        let mut all = Self::default();
        while let Some(held) = pending.pop() {
            if all.contains(&held.object) {
                continue;
            }

            for mention in dependents.get(held.object.name()).into_iter().flatten() {
                if mention.may_mean(&held.object) {
                    let reason = Reason::Needs(ObjectRef::of(&held.object));
                    pending.push(Held { object: mention.by.clone(), reason });
                }
            }
            all.0.insert(key(&held.object), held);
        }
        Ok(all)
    }

    pub(super) fn contains(&self, object: &Value) -> bool {
        !self.0.is_empty() && self.0.contains_key(&key(object))
    }

    pub(super) fn has_owner_of(&self, object: &Value) -> bool {
        object.owners().any(|owner| self.0.values().any(|held| held.object.uid() == owner.uid))
    }

    pub(crate) fn table(&self, title: &str) -> Option<Table> {
        let mut table = Table::new(title, ["object", "because"]);
        for held in self.0.values() {
            table.row([ObjectRef::of(&held.object).to_string(), held.reason.to_string()]);
        }

        (!self.0.is_empty()).then_some(table)
    }

    pub(crate) fn describe(&self, chapter: &mut Chapter) {
        chapter.tables.extend(self.table("Held back"));

        for Held { object, reason } in self.0.values() {
            let title = format!("was held back, because {reason}");
            let finding = Finding::new(codes::COPY_OBJECT_HELD_BACK, Outcome::Warn, ObjectRef::of(object), title)
                .because("its operator could act on the original cluster's systems, and the copy is incomplete without it")
                .remedy(format!("if it is harmless, load again with --include {}", redact::shell_word(&argument(object))));
            chapter.findings.push(finding);
        }
    }
}

/// Returns an object's name as `--include` takes it.
fn argument(object: &Value) -> String {
    format!("{}/{}", object.kind(), object.full_name())
}

fn key(object: &Value) -> String {
    format!("{} {}", argument(object), object.api_version())
}

fn matches(pattern: &str, object: &Value) -> bool {
    glob::matches(&pattern.to_lowercase(), &argument(object).to_lowercase())
}

fn own_reason(
    resource: &GroupResource,
    object: &Value,
    mut targets: Vec<OutsideTarget>,
    blocks_egress: bool,
) -> Option<Reason> {
    // The pods of a custom workload are treated like those of a Deployment.
    targets.retain(|target| !target.is_in_pod);
    let is_written = |target: &OutsideTarget| {
        target.is_bucket || WRITING.iter().any(|word| target.field.to_lowercase().contains(word))
    };
    let is_implicit = IMPLICIT.iter().any(|pattern| glob::matches(pattern, &resource.to_string()));

    if targets.iter().any(|target| blocks_egress || is_implicit || is_written(target)) {
        return Some(Reason::Targets(targets.into_iter().map(|target| target.address).collect()));
    }

    for section in custom::sections(object).iter().filter(|section| !section.is_in_pod) {
        for (key, value) in section.fields.entries() {
            let key = key.as_str();
            if !value.is_empty() && REMOTE_FIELDS.iter().any(|start| key.to_lowercase().starts_with(start)) {
                return Some(Reason::Field(format!("{}{key}", section.path)));
            }
            if value.items().iter().chain([value]).any(is_load_balancer) && !key.eq_ignore_ascii_case("name")
            {
                return Some(Reason::LoadBalancer(format!("{}{key}", section.path)));
            }
        }
    }
    is_implicit.then_some(Reason::Kind)
}

/// The operator's Service would publish the copy, and could claim the address or the DNS name of the original.
fn is_load_balancer(value: &Value) -> bool {
    let is_type = |text: &str| {
        let text = text.trim().trim_matches(['"', '\'']);
        text.trim_end_matches("Service").eq_ignore_ascii_case("LoadBalancer")
    };

    // A string may hold YAML, such as the values of a chart.
    let mut lines = value.str().lines().filter_map(|line| line.split('#').next());
    lines.any(|line| is_type(line.split_once(": ").map_or(line, |(_, setting)| setting)))
}

/// A string in a custom resource that may be the name of another one.
struct Mention<'a> {
    by: &'a Value,
    namespace: &'a str,
    name: &'a str,
    /// The end of the other's kind in lowercase, such as `store` for the field `storeRef`.
    kind: String,
}

impl Mention<'_> {
    fn may_mean(&self, other: &Value) -> bool {
        ["", self.namespace].contains(&other.namespace())
            && !self.kind.is_empty()
            && other.kind().to_lowercase().ends_with(&self.kind)
    }
}

fn mentions(by: &Value) -> Vec<Mention<'_>> {
    let mut mentions = Vec::new();
    for owner in by.owners() {
        mentions.push(Mention {
            by,
            namespace: by.namespace(),
            name: owner.name,
            kind: owner.kind.to_lowercase(),
        });
    }

    for section in custom::sections(by) {
        let fields = section.fields;
        let namespace = fields["namespace"].as_str().unwrap_or(by.namespace());
        let parent = section.path.rsplit('.').nth(1).unwrap_or_default();

        for (key, value) in fields.entries() {
            let Some(name) = value.as_str() else { continue };
            let kind =
                if key.as_str() == "name" { fields["kind"].as_str().unwrap_or(parent) } else { key.as_str() };
            let kind = kind.trim_end_matches("Refs").trim_end_matches("Ref").trim_end_matches("Name");
            mentions.push(Mention { by, namespace, name, kind: kind.to_lowercase() });
        }
    }
    mentions
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{Time, yaml};

    fn reason(spec: &str) -> Option<String> {
        let text = format!(
            "{{apiVersion: example.com/v1, kind: Broker, metadata: {{namespace: a, name: b}}, spec: {spec}}}"
        );
        let copy = View::from_objects([yaml::parse(&text).unwrap()], Time::default());

        HeldBack::select(&copy, false, &[]).unwrap().0.values().next().map(|held| held.reason.to_string())
    }

    #[test]
    fn a_custom_resource_that_asks_for_a_load_balancer_is_held_back() {
        for (spec, field) in [
            ("{serviceType: LoadBalancer}", "serviceType"),
            ("{listeners: [{type: loadbalancer}]}", "listeners.type"),
            (r#"{values: "service:\n  type: LoadBalancer\n"}"#, "values"),
        ] {
            assert_eq!(reason(spec), Some(format!("its spec.{field} asks for a load balancer")));
        }

        assert_eq!(reason("{type: ClusterIP, name: loadbalancer, loadBalancer: {simple: RANDOM}}"), None);
    }
}
