//! Compares two clusters, and explains what a rehearsal on one does not show about the other.

use crate::codes;
use object::diff::changes;
use object::{ObjectExt, Quantity, Value, json};
use report::{Chapter, Examined, Finding, ObjectRef, Outcome, Table, plural};
use source::Loaded;
use std::collections::{BTreeMap, BTreeSet};
use view::{PodTemplate, Replicas, Workload};

/// The maximum number of differences that are listed per aspect.
const NAMED_MAX: usize = 8;
const VALUE_CHARS_MAX: usize = 60;

/// Maps the name of each item to the text that is compared.
type Inventory = BTreeMap<String, String>;

/// One respect in which clusters are compared.
struct Aspect {
    /// The subject of its finding, on which the identity depends.
    name: &'static str,
    /// Returns `None` if the source lacks this information.
    inventory: fn(&Loaded) -> Option<Inventory>,
    /// What a rehearsal cannot test if this aspect differs.
    not_covered: &'static str,
}

/// The resources that have pod templates.
const WORKLOADS: [&str; 4] = ["daemonsets.apps", "deployments.apps", "statefulsets.apps", "cronjobs.batch"];
const WEBHOOKS: [&str; 2] = [
    "mutatingwebhookconfigurations.admissionregistration.k8s.io",
    "validatingwebhookconfigurations.admissionregistration.k8s.io",
];
const POLICIES: [&str; 2] = [
    "mutatingadmissionpolicies.admissionregistration.k8s.io",
    "validatingadmissionpolicies.admissionregistration.k8s.io",
];

impl Aspect {
    /// Returns the name in reports, which is the Kubernetes term.
    fn label(&self) -> &'static str {
        match self.name {
            "release" => "Kubernetes version",
            "kubelets" => "kubelet versions",
            "custom resources" => "CRDs",
            "storage classes" => "StorageClasses",
            "ingress classes" => "IngressClasses",
            "priority classes" => "PriorityClasses",
            "disruption budgets" => "PDBs",
            "images of kube-system" => "images in kube-system",
            name => name,
        }
    }
}

const NOT_READY: &str = "workloads that are not ready";

/// The aspects, most important first.
const ASPECTS: &[Aspect] = &[
    Aspect {
        name: "release",
        inventory: |of| Some(Inventory::from([(of.view.kubernetes_version()?.to_owned(), String::new())])),
        not_covered: "the behavior of the other Kubernetes version",
    },
    Aspect { name: "API versions", inventory: served, not_covered: "APIs that only one cluster serves" },
    Aspect {
        name: "kubelets",
        inventory: |of| nodes(of, "kubeletVersion"),
        not_covered: "the other kubelet versions",
    },
    Aspect {
        name: "operating systems",
        inventory: |of| nodes(of, "osImage"),
        not_covered: "the other operating systems",
    },
    Aspect { name: "kernels", inventory: |of| nodes(of, "kernelVersion"), not_covered: "the other kernels" },
    Aspect {
        name: "container runtimes",
        inventory: |of| nodes(of, "containerRuntimeVersion"),
        not_covered: "the other container runtimes",
    },
    Aspect { name: "kubelet settings", inventory: settings, not_covered: "the other kubelet settings" },
    Aspect {
        name: "webhooks",
        inventory: |of| each(of, &WEBHOOKS, |webhook| written(&webhook["webhooks"])),
        not_covered: "which requests are rejected at admission",
    },
    Aspect {
        name: "admission policies",
        inventory: |of| each(of, &POLICIES, |policy| written(&policy["spec"])),
        not_covered: "which requests are rejected at admission",
    },
    Aspect {
        name: "custom resources",
        inventory: |of| {
            each(of, &["customresourcedefinitions.apiextensions.k8s.io"], |of| written(&of["spec"]))
        },
        not_covered: "the custom resources of these CRDs",
    },
    Aspect {
        name: "storage classes",
        inventory: |of| each(of, &["storageclasses.storage.k8s.io"], |of| of["provisioner"].str().to_owned()),
        not_covered: "how these volumes move between nodes",
    },
    Aspect {
        name: "ingress classes",
        inventory: |of| {
            each(of, &["ingressclasses.networking.k8s.io"], |of| of["spec"]["controller"].str().to_owned())
        },
        not_covered: "how these Ingresses are served",
    },
    Aspect {
        name: "priority classes",
        inventory: |of| each(of, &["priorityclasses.scheduling.k8s.io"], |of| written(&of["value"])),
        not_covered: "which pods are preempted",
    },
    Aspect {
        name: "disruption budgets",
        inventory: |of| each(of, &["poddisruptionbudgets.policy"], |of| written(&of["spec"])),
        not_covered: "which drains are blocked",
    },
    Aspect { name: "images of kube-system", inventory: add_ons, not_covered: "the other add-on versions" },
    Aspect { name: NOT_READY, inventory: not_ready, not_covered: "workloads that are not running" },
    Aspect {
        name: "workloads",
        inventory: |of| each(of, &WORKLOADS, template),
        not_covered: "the workloads that differ",
    },
];

/// Compares two clusters, each with its display name.
pub fn compare([one, other]: [(&str, &Loaded); 2]) -> Chapter {
    let mut chapter = Chapter::new(
        "copy-diff",
        &format!("Differences between {} and {}", one.0, other.0),
        Examined::NOTHING,
    );
    let mut alike = Vec::new();
    let mut unknown = Vec::new();
    let mut differing = Vec::new();
    for aspect in ASPECTS {
        let (Some(here), Some(there)) = ((aspect.inventory)(one.1), (aspect.inventory)(other.1)) else {
            unknown.push(aspect.label());
            continue;
        };
        if here == there {
            alike.push(aspect.label());
            continue;
        }
        let title = differences([(one.0, &here), (other.0, &there)]);
        let consequence = format!("a rehearsal on {} does not test {}", other.0, aspect.not_covered);
        let object = ObjectRef::new("", aspect.name, "", "");
        let finding = Finding::new(codes::COPY_DIFFERS, Outcome::Warn, object, title);
        chapter.findings.push(finding.shown_as(aspect.label()).because(consequence));
        differing.push(aspect.label());
    }

    chapter.examined = Examined::count(alike.len() + differing.len(), "aspect");
    chapter.tables.push(sizes([one, other]));
    let sentence =
        |what: &str, names: &[&str]| (!names.is_empty()).then(|| format!("{what} {}.", names.join(", ")));
    chapter.prose.extend(sentence("Identical:", &alike));
    chapter.prose.extend(sentence("Not compared, because one side lacks the data:", &unknown));
    chapter.judge();
    chapter.headline = match chapter.findings.len() {
        0 if unknown.is_empty() => "the clusters match in everything that affects a rehearsal".to_owned(),
        0 => "no differences found in the data that both sides have".to_owned(),
        _ => format!("the clusters differ in {}", differing.join(", ")),
    };
    chapter
}

/// Describes the items that only one cluster has, and the first differing field of the others.
fn differences([one, other]: [(&str, &Inventory); 2]) -> String {
    let only = |(cluster, own): (&str, &Inventory), others: &Inventory| {
        let alone = own.iter().filter(|(name, _)| !others.contains_key(*name));
        // JSON content is compared, but too long to show.
        let named = alone.map(|(name, of)| {
            if of.is_empty() || of.starts_with(['{', '[']) { name.clone() } else { format!("{name} ({of})") }
        });
        Some(report::first_items(named, NAMED_MAX).join(", "))
            .filter(|named| !named.is_empty())
            .map(|named| format!("only in {cluster}: {named}"))
    };
    let changed = one.1.iter().filter_map(|(name, here)| {
        let there = other.1.get(name).filter(|there| *there != here)?;
        let trees =
            [here, there].map(|text| json::parse(text.as_bytes()).unwrap_or_else(|_| text.as_str().into()));
        let changes = changes(&trees[0], &trees[1]);
        let first = changes.first()?;
        let shown = redact::ShownChange::of(first, &trees[0], &trees[1], VALUE_CHARS_MAX, unquoted);
        let field = if first.path.is_empty() { name.clone() } else { format!("{name}: {}", first.place()) };
        let more = if changes.len() > 1 {
            format!(" (and {})", plural(changes.len() - 1, "more field"))
        } else {
            String::new()
        };

        if shown.old == shown.new {
            return Some(format!("{field} differs in a hidden value{more}"));
        }
        let [old, new] = [&shown.old, &shown.new].map(|value| value.as_deref().unwrap_or("absent"));
        Some(format!("{field} is {old} in {} and {new} in {}{more}", one.0, other.0))
    });
    let changed =
        Some(report::first_items(changed, NAMED_MAX).join("; ")).filter(|changed| !changed.is_empty());
    [only(one, other.1), only(other, one.1), changed].into_iter().flatten().collect::<Vec<_>>().join("; ")
}

fn unquoted(value: &Value) -> String {
    value.as_str().map_or_else(|| json::to_string(value), str::to_owned)
}

fn not_ready(of: &Loaded) -> Option<Inventory> {
    let resources = ["daemonsets.apps", "deployments.apps", "statefulsets.apps"];
    resources
        .iter()
        .try_for_each(|resource| {
            of.view.listed(*resource).or_else(|unread| if unread.is_not_given { Ok(()) } else { Err(()) })
        })
        .ok()?;
    // Manifests have no status.
    let workloads =
        resources.iter().flat_map(|resource| of.view.list(*resource)).filter(|it| !it.uid().is_empty());
    let named = |workload: Workload<'_>| {
        let Replicas { ready, desired, .. } = workload.replicas();
        let name = format!("{} {}", workload.object.kind(), workload.object.full_name());
        (name, format!("{ready}/{} pods ready", desired.max(1)))
    };
    Some(workloads.filter_map(Workload::of).filter(|workload| !workload.is_ready()).map(named).collect())
}

/// Returns a table of object counts and allocatable resources.
fn sizes(clusters: [(&str, &Loaded); 2]) -> Table {
    let mut table = Table::new("Sizes", ["", clusters[0].0, clusters[1].0]);
    let count = |resource: &'static str| clusters.map(|(_, of)| of.view.count(resource).to_string());
    for resource in ["nodes", "namespaces", "pods", "services", "persistentvolumeclaims"] {
        let [one, other] = count(resource);
        table.row([resource, &one, &other]);
    }
    for (resource, unit) in [("cpu", "cores"), ("memory", "GiB")] {
        let sums = clusters.map(|(_, of)| {
            let amounts = of.view.list("nodes").map(|node| amount(&node["status"]["allocatable"][resource]));
            let sum = amounts.fold(0.0, |sum, amount| sum + amount);
            let sum = if unit == "GiB" { sum / f64::from(1 << 30) } else { sum };
            format!("{sum:.0} {unit}")
        });
        table.row([resource, &sums[0], &sums[1]]);
    }
    table
}

fn amount(quantity: &Value) -> f64 {
    let text = quantity.as_str().map_or_else(|| json::to_string(quantity), str::to_owned);
    Quantity::parse(&text).map_or(0.0, Quantity::approximate)
}

fn served(of: &Loaded) -> Option<Inventory> {
    let served = &of.record.as_ref()?.served;
    (!served.is_empty()).then(|| served.iter().map(|version| (version.clone(), String::new())).collect())
}

/// Returns the distinct values of a `nodeInfo` field. The number of nodes with each value is ignored.
fn nodes(of: &Loaded, field: &str) -> Option<Inventory> {
    let values = of.view.list("nodes").map(|node| node["status"]["nodeInfo"][field].str().to_owned());
    let values: Inventory =
        values.filter(|values| !values.is_empty()).map(|values| (values, String::new())).collect();
    (!values.is_empty()).then_some(values)
}

/// Returns each kubelet setting with its distinct values.
fn settings(of: &Loaded) -> Option<Inventory> {
    let mut settings: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for config in of.record.as_ref()?.kubelets.keys() {
        for (field, value) in json::parse(config.as_bytes()).ok()?.entries() {
            settings.entry(field.as_str().to_owned()).or_default().insert(json::to_string(value));
        }
    }
    let all = |(field, values): (String, BTreeSet<String>)| {
        (field, values.into_iter().collect::<Vec<_>>().join(" or "))
    };
    (!settings.is_empty()).then(|| settings.into_iter().map(all).collect())
}

/// Returns a text for each object of the resources, or `None` if one of them could not be read.
fn each(of: &Loaded, resources: &[&str], describe: fn(&Value) -> String) -> Option<Inventory> {
    if resources.iter().any(|resource| of.view.listed(*resource).is_err()) {
        return None;
    }
    let objects = resources.iter().flat_map(|resource| of.view.list(*resource));
    Some(objects.map(|object| (object.full_name(), describe(object))).collect())
}

/// Formats a value as JSON without `caBundle` fields, which differ in every cluster.
fn written(value: &Value) -> String {
    fn without_identity(value: &Value) -> Value {
        match value {
            Value::List(list) => list.iter().map(without_identity).collect(),
            Value::Map(map) => {
                let kept = map.iter().filter(|(key, _)| key.as_str() != "caBundle");
                kept.map(|(key, value)| (key.clone(), without_identity(value))).collect()
            }
            other => other.clone(),
        }
    }
    json::to_string(&without_identity(value))
}

/// Returns the images of the workloads in `kube-system`.
fn add_ons(of: &Loaded) -> Option<Inventory> {
    let workloads = WORKLOADS.iter().flat_map(|kind| of.view.list_in(*kind, "kube-system"));
    let images = workloads.flat_map(|workload| workload["spec"]["template"]["spec"]["containers"].items());
    Some(images.map(|container| (container["image"].str().to_owned(), String::new())).collect())
}

fn template(workload: &Value) -> String {
    written(PodTemplate::in_spec(&workload["spec"]).spec().value)
}
