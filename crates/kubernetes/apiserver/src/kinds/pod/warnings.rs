//! Warnings for pods and pod templates.
//!
//! Upstream: `pkg/api/pod/warnings.go`, in its order.

use super::annotations::{self, APP_ARMOR, CONTAINER_SECCOMP, SECCOMP};
use super::environment;
use crate::kinds::path::PathRef;
use crate::kinds::{addresses, resource_lists, storage};
use object::{Value, names};

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

/// Deprecated node labels.
const OLD_LABELS: [(&str, &str); 8] = [
    ("beta.kubernetes.io/arch", "deprecated since v1.14; use \"kubernetes.io/arch\" instead"),
    ("beta.kubernetes.io/os", "deprecated since v1.14; use \"kubernetes.io/os\" instead"),
    (
        "failure-domain.beta.kubernetes.io/region",
        "deprecated since v1.17; use \"topology.kubernetes.io/region\" instead",
    ),
    (
        "failure-domain.beta.kubernetes.io/zone",
        "deprecated since v1.17; use \"topology.kubernetes.io/zone\" instead",
    ),
    (
        "beta.kubernetes.io/instance-type",
        "deprecated since v1.17; use \"node.kubernetes.io/instance-type\" instead",
    ),
    ("app.kubernetes.io/created-by", "deprecated since v1.9"),
    (
        "scheduler.alpha.kubernetes.io/preferAvoidPods",
        "deprecated since v1.22; use Taints and Tolerations instead",
    ),
    ("node-role.kubernetes.io/master", "use \"node-role.kubernetes.io/control-plane\" instead"),
];

const OLD_ANNOTATIONS: [(&str, &str); 3] = [
    (
        "scheduler.alpha.kubernetes.io/critical-pod",
        "non-functional in v1.16+; use the \"priorityClassName\" field instead",
    ),
    ("security.alpha.kubernetes.io/sysctls", "non-functional in v1.11+; use the \"sysctls\" field instead"),
    (
        "security.alpha.kubernetes.io/unsafe-sysctls",
        "non-functional in v1.11+; use the \"sysctls\" field instead",
    ),
];

/// Volume sources that no longer work: the field, its name in the message, and the version.
pub const OLD_VOLUMES: [(&str, &str, &str); 9] = [
    ("photonPersistentDisk", "photonPersistentDisk", "deprecated in v1.11, non-functional in v1.16+"),
    ("gitRepo", "gitRepo", "deprecated in v1.11, and disabled by default in v1.33+"),
    ("scaleIO", "scaleIO", "deprecated in v1.16, non-functional in v1.22+"),
    ("flocker", "flocker", "deprecated in v1.22, non-functional in v1.25+"),
    ("storageos", "storageOS", "deprecated in v1.22, non-functional in v1.25+"),
    ("quobyte", "quobyte", "deprecated in v1.22, non-functional in v1.25+"),
    ("glusterfs", "glusterfs", "deprecated in v1.25, non-functional in v1.26+"),
    ("cephfs", "cephfs", "deprecated in v1.28, non-functional in v1.31+"),
    ("rbd", "rbd", "deprecated in v1.28, non-functional in v1.31+"),
];

/// Returns the replacement of a deprecated node label.
pub fn old_label(key: &str) -> Option<&'static str> {
    OLD_LABELS.iter().find(|(old, _)| *old == key).map(|(_, text)| *text)
}

/// Adds the warnings for a node selector term.
pub fn node_term(term: &Value, with_values: bool, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let at = at.field("matchExpressions");
    for (index, rule) in term["matchExpressions"].items().iter().enumerate() {
        let key = rule["key"].str();
        let at = at.index(index);
        if let Some(text) = old_label(key) {
            warnings.push(format!("{}: {key} is {text}", at.field("key")));
        }
        let values = at.field("values");
        for (index, found) in rule["values"].items().iter().enumerate().filter(|_| with_values) {
            for detail in names::label_value_errors(found.str()) {
                warnings.push(format!("{}: {} is invalid, {detail}", values.index(index), found.str()));
            }
        }
    }
}

/// Adds the warnings for a new pod.
pub fn of_pod(pod: &Value, warnings: &mut Vec<String>) {
    let messages = names::dns1123_label_errors(pod["metadata"]["name"].str());
    if !messages.is_empty() {
        warnings.push(format!(
            "metadata.name: this is used in the Pod's hostname, which can result in surprising behavior; a DNS label \
             is recommended: [{}]",
            messages.join(" ")
        ));
    }
    all(&pod["spec"], &pod["metadata"], false, &PathRef::root(""), warnings);
}

/// Adds the warnings for a pod template.
pub fn of_template(template: &Value, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    all(&template["spec"], &template["metadata"], true, at, warnings);
}

fn all(spec: &Value, metadata: &Value, is_template: bool, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let spec_at = at.field("spec");
    let metadata_at = at.field("metadata");
    let annotations_at = metadata_at.field("annotations");
    let annotations = &metadata["annotations"];

    placing(spec, &spec_at, warnings);
    for (key, text) in OLD_ANNOTATIONS {
        if annotations.get(key).is_some() {
            warnings.push(format!("{}: {text}", annotations_at.key(key)));
        }
    }

    volumes(spec, &spec_at, warnings);
    super::overlaps::warn(&spec["volumes"], warnings);

    repeated(&spec["hostAliases"], "ip", &spec_at.field("hostAliases"), warnings);
    repeated(&spec["imagePullSecrets"], "name", &spec_at.field("imagePullSecrets"), warnings);
    let secrets_at = spec_at.field("imagePullSecrets");
    for (index, secret) in spec["imagePullSecrets"].items().iter().enumerate() {
        if secret["name"].is_empty() {
            warnings.push(format!("{}: invalid empty name \"\"", secrets_at.index(index).field("name")));
        }
    }

    let overhead = spec_at.field("overhead");
    for name in ["memory", "ephemeral-storage"] {
        resource_lists::warn_fraction(&spec["overhead"][name], &overhead.key(name), warnings);
    }

    if spec["securityContext"]["seccompProfile"].is_null() && annotations.get(SECCOMP).is_some() {
        let at = annotations_at.key(SECCOMP);
        warnings.push(format!("{at}: non-functional in v1.27+; use the \"seccompProfile\" field instead"));
    }

    annotations::containers(spec, &spec_at, |container, at| {
        profile_annotations(container, spec, annotations, is_template, &annotations_at, warnings);

        let resources_at = at.field("resources");
        for name in ["memory", "ephemeral-storage"] {
            for list in ["limits", "requests"] {
                let at = resources_at.field(list);
                resource_lists::warn_fraction(&container["resources"][list][name], &at.key(name), warnings);
            }
        }
        environment::warn_hidden(&container["env"], &at.field("env"), warnings);
    });

    ports(spec, &spec_at, warnings);
    if spec["terminationGracePeriodSeconds"].int() < 0 {
        let at = spec_at.field("terminationGracePeriodSeconds");
        warnings.push(format!("{at}: must be >= 0; negative values are invalid and will be treated as 1"));
    }
    pod_terms(spec, &spec_at, warnings);
    written_addresses(spec, &spec_at, warnings);
}

/// Warns about the seccomp and AppArmor annotations of a container, which fields have replaced.
fn profile_annotations(
    container: &Value,
    spec: &Value,
    annotations: &Value,
    is_template: bool,
    annotations_at: &PathRef<'_>,
    warnings: &mut Vec<String>,
) {
    let context = &container["securityContext"];
    if let Some((key, _)) = annotations::of_container(annotations, CONTAINER_SECCOMP, container)
        && context["seccompProfile"].is_null()
    {
        let at = annotations_at.key(key);
        warnings.push(format!("{at}: non-functional in v1.27+; use the \"seccompProfile\" field instead"));
    }

    let unset = context["appArmorProfile"].is_null() && spec["securityContext"]["appArmorProfile"].is_null();
    if is_template
        && unset
        && let Some((key, _)) = annotations::of_container(annotations, APP_ARMOR, container)
    {
        let at = annotations_at.key(key);
        warnings.push(format!("{at}: deprecated since v1.30; use the \"appArmorProfile\" field instead"));
    }
}

fn placing(spec: &Value, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let selector_at = at.field("nodeSelector");
    for (key, _) in spec["nodeSelector"].entries() {
        if let Some(text) = old_label(key.as_str()) {
            warnings.push(format!("{}: {text}", selector_at.key(key.as_str())));
        }
    }
    let node = &spec["affinity"]["nodeAffinity"];
    let node_at = at.field("affinity");
    let node_at = node_at.field("nodeAffinity");
    let required_at = node_at.field(REQUIRED);
    let preferred_at = node_at.field(PREFERRED);
    let terms_at = required_at.field("nodeSelectorTerms");
    for (index, term) in node[REQUIRED]["nodeSelectorTerms"].items().iter().enumerate() {
        node_term(term, false, &terms_at.index(index), warnings);
    }
    for (index, term) in node[PREFERRED].items().iter().enumerate() {
        let at = preferred_at.index(index);
        node_term(&term["preference"], true, &at.field("preference"), warnings);
    }
    let spread_at = at.field("topologySpreadConstraints");
    for (index, rule) in spec["topologySpreadConstraints"].items().iter().enumerate() {
        let key = rule["topologyKey"].str();
        let at = spread_at.index(index);
        if let Some(text) = old_label(key) {
            warnings.push(format!("{}: {key} is {text}", at.field("topologyKey")));
        }
        lacking_selector(rule, &at, warnings);
    }
}

fn lacking_selector(term: &Value, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    if term["labelSelector"].is_null() {
        let at = at.field("labelSelector");
        warnings.push(format!("{at}: a null labelSelector results in matching no pod"));
    }
}

fn volumes(spec: &Value, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let at = at.field("volumes");
    for (index, volume) in spec["volumes"].items().iter().enumerate() {
        let at = at.index(index);
        for (field, shown, text) in OLD_VOLUMES {
            if !volume[field].is_null() {
                warnings.push(format!("{}: {text}", at.field(shown)));
            }
        }
        let claim = &volume["ephemeral"]["volumeClaimTemplate"];
        if !claim.is_null() {
            let at = at.field("ephemeral");
            let at = at.field("volumeClaimTemplate");
            storage::warn_of_claim_spec(&claim["spec"], &at.field("spec"), warnings);
        }
    }
}

fn repeated(list: &Value, field: &str, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let items = list.items();
    for (index, item) in items.iter().enumerate() {
        let text = item[field].str();
        if items[..index].iter().any(|other| other[field].str() == text) {
            warnings.push(format!("{}: duplicate {field} {text:?}", at.index(index).field(field)));
        }
    }
}

/// Warns about duplicate ports.
fn ports(spec: &Value, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let mut count = 0;
    annotations::containers(spec, at, |container, _| count += container["ports"].items().len());
    if count < 2 {
        return;
    }

    let mut seen: Vec<(&Value, String)> = Vec::new();
    annotations::containers(spec, at, |container, at| {
        let at = at.field("ports");
        for (index, port) in container["ports"].items().iter().enumerate() {
            let here = at.index(index).to_string();
            let host_port = port["hostPort"].int();
            let address = port["hostIP"].str();
            let is_same_port = |other: &Value| {
                other["containerPort"].int() == port["containerPort"].int()
                    && other["protocol"].str() == port["protocol"].str()
            };
            for (other, there) in seen.iter().filter(|(other, _)| is_same_port(other)) {
                let other_host_port = other["hostPort"].int();
                let other_address = other["hostIP"].str();
                let what = if address == other_address && host_port == other_host_port {
                    "duplicate"
                } else if host_port == 0 || other_host_port == 0 {
                    "overlapping"
                } else if host_port == other_host_port && address.is_empty() != other_address.is_empty() {
                    "dangerously ambiguous"
                } else {
                    continue;
                };
                warnings.push(format!("{here}: {what} port definition with {there}"));
            }
            seen.push((port, here));
        }
    });

    for (index, (port, here)) in seen.iter().enumerate() {
        let name = port["name"].str();
        let first = seen[..index].iter().find(|(other, _)| !name.is_empty() && other["name"] == name);
        if let Some((_, first)) = first {
            warnings.push(format!(
                "{here}: duplicate port name {name:?} with {first}, services and probes that select ports by name will \
                 use {first}"
            ));
        }
    }
}

fn pod_terms(spec: &Value, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let at = at.field("affinity");
    for kind in ["podAffinity", "podAntiAffinity"] {
        let terms = &spec["affinity"][kind];
        let at = at.field(kind);
        let required_at = at.field(REQUIRED);
        let preferred_at = at.field(PREFERRED);
        for (index, term) in terms[REQUIRED].items().iter().enumerate() {
            lacking_selector(term, &required_at.index(index), warnings);
        }
        for (index, term) in terms[PREFERRED].items().iter().enumerate() {
            let at = preferred_at.index(index);
            lacking_selector(&term["podAffinityTerm"], &at.field("podAffinityTerm"), warnings);
        }
    }
}

fn written_addresses(spec: &Value, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let servers = at.field("dnsConfig");
    let servers = servers.field("nameservers");
    for (index, server) in spec["dnsConfig"]["nameservers"].items().iter().enumerate() {
        addresses::warn_address(server.str(), &servers.index(index), warnings);
    }
    let aliases = at.field("hostAliases");
    for (index, alias) in spec["hostAliases"].items().iter().enumerate() {
        addresses::warn_address(alias["ip"].str(), &aliases.index(index).field("ip"), warnings);
    }
}
