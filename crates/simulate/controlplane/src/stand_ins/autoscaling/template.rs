//! Chooses the labels of a node that is made for a pod, as Karpenter does: they satisfy both the pool's requirements and
//! the pod's (<https://karpenter.sh/docs/concepts/scheduling/>).

use super::instance_sizes::{Size, is_cpu_label, sizes};
use super::model::{HOSTNAME, Model, ZONE, is_location};
use object::{Value, value};
use std::collections::BTreeSet;
use view::placement::{Resources, matches_term};

const ARCH: &str = "kubernetes.io/arch";
const OS: &str = "kubernetes.io/os";
const CAPACITY_TYPE: &str = "karpenter.sh/capacity-type";
/// The domains of the labels that Karpenter and its providers know before a node exists.
const PROVIDER_DOMAINS: [&str; 5] = [
    "eks.amazonaws.com/",
    "karpenter.azure.com/",
    "karpenter.k8s.aws/",
    "karpenter.sh/",
    "kubernetes.azure.com/",
];
/// What a machine of unknown type has; the disk is what remains of EC2NodeClass's default of 20 GiB.
const DEFAULT_RESOURCES: [(&str, i64); 3] = [("ephemeral-storage", 17 << 30), ("nodes", 1), ("pods", 110)];
/// The most combinations of labels that are tried for one pod and pool.
const ALTERNATIVES_MAX: usize = 32;

/// What all nodes of a pool have in common.
#[derive(Clone, Debug, Default)]
pub(super) struct Template {
    /// Node selector requirements, which include the pool's fixed labels.
    requirements: Vec<Value>,
    pub(super) taints: Value,
    pub(super) sizes: Vec<Size>,
    /// A machine without CPUs and memory.
    blank: Model,
    /// Whether the pool is unknown, so that its nodes may have any label and resource.
    pub(super) is_open: bool,
    /// Whether its labels are limited to those that GKE gives a new pool.
    is_of_gke: bool,
}

/// GKE gives a new pool a label of the user's own only if the pod also tolerates a taint with that key (GKE's documentation,
/// "Configure workload separation"). It chooses the name of the pool itself.
fn gke_can_meet(requirement: &Value, pod: &Value) -> bool {
    let key = requirement["key"].str();
    let domain = key.split_once('/').map_or("", |(domain, _)| domain);
    let is_known =
        ["cloud.google.com", "gke.io", "kubernetes.io"].iter().any(|known| domain.ends_with(known));

    is_known && key != "cloud.google.com/gke-nodepool"
        || matches!(requirement["operator"].str(), "NotIn" | "DoesNotExist")
        || pod["spec"]["tolerations"].items().iter().any(|toleration| toleration["key"] == key)
}

/// Returns whether the requirements on one label allow a value, or its absence.
pub(super) fn allows(requirements: &[Value], key: &str, label: Option<&str>) -> bool {
    let own: Value = requirements.iter().filter(|rule| rule["key"] == key).cloned().collect();
    own.is_empty()
        || matches_term(&value!({"matchExpressions": own}), &value!({"metadata": {"labels": {key: label}}}))
}

/// Returns the values of a label that the requirements both list and allow.
pub(super) fn listed<'a>(requirements: &'a [Value], key: &str) -> Vec<&'a str> {
    let lists = requirements.iter().filter(|rule| rule["key"] == key && rule["operator"] == "In");
    let values = lists.flat_map(|rule| rule["values"].items()).map(Value::str);
    values.filter(|value| allows(requirements, key, Some(value))).collect()
}

/// Returns whether a label follows from the instance type.
fn describes_machine(key: &str) -> bool {
    key == ARCH
        || key.contains("/instance-") && is_well_known(key)
        || key.starts_with("karpenter.azure.com/sku-")
}

fn is_well_known(key: &str) -> bool {
    key.ends_with("kubernetes.io/instance-type")
        || [ARCH, OS].contains(&key)
        || PROVIDER_DOMAINS.iter().any(|domain| key.starts_with(domain))
}

fn is_one_of(key: &str, label: &str) -> Value {
    value!({"key": key, "operator": "In", "values": [label]})
}

impl Template {
    /// `models` are the nodes of the cluster, those of this pool first.
    pub(super) fn new(mut requirements: Vec<Value>, labels: &Value, taints: Value, models: &[Model]) -> Self {
        // Another operating system needs its own node class, so the pool would name it.
        if requirements.iter().all(|rule| rule["key"] != OS) && labels[OS].is_null() {
            requirements.push(is_one_of(OS, "linux"));
        }
        for (key, label) in labels.entries() {
            requirements.push(is_one_of(key.as_str(), label.str()));
        }

        let sizes = sizes(&requirements, models);
        Self { requirements, taints, sizes, blank: blank(models), ..Self::default() }
    }

    pub(super) fn open() -> Self {
        Self { sizes: sizes(&[], &[]), blank: blank(&[]), is_open: true, ..Self::default() }
    }

    pub(super) fn of_gke() -> Self {
        Self { is_of_gke: true, ..Self::open() }
    }

    /// Returns the sets of requirements under which a node of this pool would suit a pod.
    pub(super) fn alternatives(&self, pod: &Value) -> Vec<Vec<Value>> {
        let spec = &pod["spec"];
        let selector =
            spec["nodeSelector"].entries().map(|(key, label)| is_one_of(key.as_str(), label.str()));
        let common: Vec<Value> = self.requirements.iter().cloned().chain(selector).collect();

        let affinity = &spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
        let terms = affinity["nodeSelectorTerms"].items().iter();
        let mut alternatives: Vec<Vec<Value>> =
            terms.map(|term| [&common[..], term["matchExpressions"].items()].concat()).collect();
        if alternatives.is_empty() {
            alternatives.push(common);
        }
        if self.is_of_gke {
            alternatives.retain(|rules| rules.iter().all(|rule| gke_can_meet(rule, pod)));
        }

        // A pod that is spread over a label, such as the capacity type, may need any of the pool's values.
        let apart = &spec["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
        let spread = spec["topologySpreadConstraints"].items().iter().chain(apart.items());
        for key in spread.map(|of| of["topologyKey"].str()).filter(|key| !is_location(key)) {
            let labels = listed(&self.requirements, key);
            if labels.len() > 1 {
                let each = alternatives.iter().flat_map(|rules| {
                    labels.iter().map(move |label| [&rules[..], &[is_one_of(key, label)]].concat())
                });
                alternatives = each.take(ALTERNATIVES_MAX).collect();
            }
        }
        alternatives.truncate(ALTERNATIVES_MAX);
        alternatives
    }

    /// Returns whether the pool names a zone, which shows that it has a subnet there.
    pub(super) fn names_zone(&self, zone: &str) -> bool {
        listed(&self.requirements, ZONE).contains(&zone)
    }

    /// Returns a node of this pool with the instance type of a model, before its labels are completed.
    pub(super) fn like(&self, model: &Model) -> Option<Model> {
        let largest = self.sizes.last()?;
        if model.capacity.get("cpu") > largest.cpus * 1_000 {
            return None;
        }

        let is_kept =
            |key: &str| describes_machine(key) || key == OS || model.is_member && is_well_known(key);
        let labels = model.labels.entries().filter(|(key, _)| is_kept(key.as_str()));
        let labels = labels.map(|(key, label)| (key.clone(), label.clone())).collect();
        Some(Model { labels, taints: self.taints.clone(), ..model.clone() })
    }

    /// Returns a node of this pool with a size, before it gets its resources and its labels are completed.
    pub(super) fn of_size(&self, size: &Size) -> Model {
        let mut model = Model { taints: self.taints.clone(), ..self.blank.clone() };
        model.capacity.0.insert("cpu".into(), size.cpus * 1_000);
        for (key, label) in size.labels.entries() {
            model.labels.set(&[key.as_str()], label);
        }
        model
    }

    /// Sets the labels that `requirements` ask for. `is_new_type` says that no node has this instance type, which may
    /// therefore have any properties. Returns whether the input shows that such a node exists, or `None` if there is none.
    pub(super) fn complete(
        &self,
        model: &mut Model,
        requirements: &[Value],
        is_new_type: bool,
    ) -> Option<bool> {
        let mut is_shown = true;
        let defaults = [(ARCH, "amd64"), (OS, "linux"), (CAPACITY_TYPE, "on-demand")];
        let mut keys: BTreeSet<&str> = requirements.iter().map(|rule| rule["key"].str()).collect();
        keys.extend(
            defaults.iter().map(|(key, _)| *key).filter(|key| !self.is_open || *key != CAPACITY_TYPE),
        );

        for key in keys {
            if is_cpu_label(key) && model.labels[key].is_null() {
                model.labels.set(&[key], (model.capacity.get("cpu") / 1_000).to_string());
            }

            let present = model.labels[key].as_str();
            let default = defaults.iter().find(|(known, _)| *known == key).map(|(_, label)| *label);
            if allows(requirements, key, present.or(default)) {
                if let (None, Some(default)) = (present, default) {
                    model.labels.set(&[key], default);
                }
                continue;
            }

            let is_required = self.requirements.iter().any(|rule| rule["key"] == key);
            let is_free = match key {
                HOSTNAME => false,
                CAPACITY_TYPE => true,
                _ if is_location(key) => present.is_none() && is_required,
                _ if describes_machine(key) => {
                    present.is_none() && (is_new_type || model.is_member && is_required)
                }
                OS => is_new_type,
                _ => is_required || self.is_open,
            };
            if !is_free {
                return None;
            }

            let label = choose(requirements, key)?;
            // No list of the cloud's instance types is at hand, so only the pool can vouch for a property.
            is_shown &= key == ARCH
                || !describes_machine(key)
                || requirements
                    .iter()
                    .filter(|rule| rule["key"] == key)
                    .all(|rule| self.requirements.contains(rule))
                || listed(&self.requirements, key).contains(&label.as_str());
            model.labels.set(&[key], label);
        }

        for key in [ARCH, OS] {
            let label = model.labels[key].clone();
            model.labels.set(&[format!("beta.{key}").as_str()], label);
        }
        Some(is_shown)
    }
}

/// Returns a value that satisfies the requirements on a label.
fn choose(requirements: &[Value], key: &str) -> Option<String> {
    let own = requirements.iter().filter(|rule| rule["key"] == key);
    let choices = own.flat_map(|rule| {
        rule["values"].items().iter().map(move |label| {
            match (rule["operator"].str(), label.str().parse::<i64>()) {
                ("Gt", Ok(bound)) => bound.saturating_add(1).to_string(),
                ("Lt", Ok(bound)) => bound.saturating_sub(1).to_string(),
                _ => label.str().to_owned(),
            }
        })
    });
    let fallback = match key {
        ARCH => "arm64",
        CAPACITY_TYPE => "spot",
        _ => "any",
    };
    choices.chain([fallback.to_owned()]).find(|label| allows(requirements, key, Some(label)))
}

/// Returns what a machine of a new type has in common with the pool's own nodes, or else with any other node.
fn blank(models: &[Model]) -> Model {
    let blank = models.first().cloned().unwrap_or_default();

    let resources = DEFAULT_RESOURCES.iter().map(|(name, default)| {
        let own = Some(blank.allocatable.get(name)).filter(|amount| blank.is_member && *amount > 0);
        ((*name).into(), own.unwrap_or(*default))
    });
    let resources = Resources(resources.collect());

    let is_kept = |key: &str| blank.is_member && is_well_known(key) && !describes_machine(key);
    let labels = blank.labels.entries().filter(|(key, _)| is_kept(key.as_str()));
    let labels = labels.map(|(key, label)| (key.clone(), label.clone())).collect();

    Model { labels, capacity: resources.clone(), allocatable: resources, ..blank }
}
