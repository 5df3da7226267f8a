//! The instance sizes that the requirements of a NodePool allow, and which of them the input shows to exist.
//!
//! Sources: <https://karpenter.sh/docs/reference/instance-types/> and the well-known labels in
//! <https://karpenter.sh/docs/concepts/scheduling/>.

use super::model::{INSTANCE_TYPE, Model};
use super::template::{allows, listed};
use object::{OrderBy, Value};
use view::placement::Resources;

const GIB: i64 = 1 << 30;
/// The usual numbers of CPUs, up to the largest machines.
const CPUS: [i64; 12] = [2, 4, 8, 16, 32, 48, 64, 96, 128, 192, 448, 896];
/// A pool that does not restrict the size is taken to have machines with this many CPUs.
const ORDINARY_CPUS: i64 = 4;
/// The memory per CPU of EC2's categories without accelerators.
const GIB_PER_CPU: [(&str, i64); 3] = [("c", 2), ("m", 4), ("r", 8)];
/// The same for an unknown category: what may be assumed, and the most that is possible.
const OTHER_GIB_PER_CPU: (i64, i64) = (2, 64);
/// The share of the memory that is allocatable, roughly.
const ALLOCATABLE_PERCENT: i64 = 85;
/// The prefixes of the other resources for which Karpenter chooses a machine, each with whether it is an accelerator.
const OTHER_RESOURCES: [(&str, bool); 7] = [
    ("amd.com/gpu", true),
    ("aws.amazon.com/neuron", true),
    ("ephemeral-storage", false),
    ("habana.ai/gaudi", true),
    ("hugepages-", false),
    ("nvidia.com/gpu", true),
    ("vpc.amazonaws.com/", false),
];

/// The label suffixes of EC2, EKS Auto Mode and AKS.
const CPU_LABELS: [&str; 2] = ["/instance-cpu", "/sku-cpu"];
const MEMORY_LABELS: [&str; 2] = ["/instance-memory", "/sku-memory"];
const NAME_LABELS: [&str; 3] = ["/instance-type", "/sku-name", "/instance-size"];
const CATEGORY_LABELS: [&str; 2] = ["/instance-category", "/instance-family"];

/// A size of machine, which no node needs to have.
#[derive(Clone, Debug)]
pub(super) struct Size {
    /// The label that names it, if any.
    pub(super) labels: Value,
    pub(super) cpus: i64,
    /// The memory that it has at least and at most.
    memory: (i64, i64),
    /// Whether the input shows that such a machine exists.
    is_shown: bool,
    may_have_accelerators: bool,
}

pub(super) fn is_cpu_label(key: &str) -> bool {
    CPU_LABELS.iter().any(|suffix| key.ends_with(suffix))
}

/// Returns the sizes that the requirements allow, smallest first. `models` are the nodes of the cluster.
pub(super) fn sizes(requirements: &[Value], models: &[Model]) -> Vec<Size> {
    let keys = || requirements.iter().map(|rule| rule["key"].str());
    let key_for = |suffixes: &[&str]| {
        suffixes.iter().find_map(|suffix| {
            keys().find(|key| key.ends_with(suffix) && !listed(requirements, key).is_empty())
        })
    };
    let categories = key_for(&CATEGORY_LABELS).map(|key| listed(requirements, key)).unwrap_or_default();

    let mut sizes = Vec::new();
    match key_for(&NAME_LABELS) {
        None => sizes = by_cpus(requirements, &categories),
        Some(key) => {
            for name in listed(requirements, key) {
                let labels = Value::map().with(&[key], name);
                let named = by_name(requirements, name, &categories, models).into_iter();
                sizes.extend(named.map(|size| Size { labels: labels.clone(), ..size }));
            }
        }
    }

    for key in keys().filter(|key| MEMORY_LABELS.iter().any(|suffix| key.ends_with(suffix))) {
        let Some(most_mib) = upper_bound(requirements, key) else { continue };
        let most = most_mib.saturating_mul(1 << 20);
        for size in &mut sizes {
            size.memory = (size.memory.0.min(most), size.memory.1.min(most));
        }
    }
    sizes.retain(|size| allows_cpus(requirements, size.cpus));
    sizes.order_by_key(|size| (size.cpus, size.memory));
    sizes
}

fn allows_cpus(requirements: &[Value], cpus: i64) -> bool {
    let mut keys = requirements.iter().map(|rule| rule["key"].str()).filter(|key| is_cpu_label(key));
    keys.all(|key| allows(requirements, key, Some(&cpus.to_string())))
}

/// Returns the largest number that the requirements allow in a label, if there is one.
fn upper_bound(requirements: &[Value], key: &str) -> Option<i64> {
    let bounds = requirements.iter().filter(|rule| rule["key"] == key).filter_map(|rule| {
        let largest =
            rule["values"].items().iter().filter_map(|value| value.str().parse::<i64>().ok()).max()?;
        match rule["operator"].str() {
            "In" => Some(largest),
            "Lt" => Some(largest.saturating_sub(1)),
            _ => None,
        }
    });
    bounds.min()
}

/// Returns the sizes of a pool that names no instance types.
fn by_cpus(requirements: &[Value], categories: &[&str]) -> Vec<Size> {
    let key = requirements.iter().map(|rule| rule["key"].str()).find(|key| is_cpu_label(key));
    let key = key.unwrap_or_default();
    let is_bounded = upper_bound(requirements, key).is_some();

    let named = listed(requirements, key).into_iter().filter_map(|cpus| cpus.parse::<u16>().ok());
    let mut allowed: Vec<i64> = named.map(i64::from).chain(CPUS).collect();
    allowed.retain(|cpus| allows_cpus(requirements, *cpus));
    allowed.sort_unstable();
    allowed.dedup();

    let is_shown = |cpus: i64| is_bounded || cpus <= ORDINARY_CPUS || Some(&cpus) == allowed.first();
    allowed.iter().map(|cpus| Size::new(*cpus, categories, is_shown(*cpus))).collect()
}

/// Returns the sizes that a name such as `m5.2xlarge` or `2xlarge` may stand for.
fn by_name(requirements: &[Value], name: &str, categories: &[&str], models: &[Model]) -> Vec<Size> {
    let (family, size) = name.split_once('.').unwrap_or(("", name));
    let own_category = [family];
    let categories = if family.is_empty() { categories } else { &own_category[..] };

    if let Some(model) = models.iter().find(|model| model.labels[INSTANCE_TYPE] == name) {
        let memory = model.capacity.get("memory");
        let size = Size::new(model.capacity.get("cpu") / 1_000, categories, true);
        return vec![Size { memory: (memory, memory), ..size }];
    }

    let multiple = size.strip_suffix("xlarge").and_then(|factor| factor.parse::<u16>().ok());
    match (size, multiple) {
        (_, Some(factor)) => vec![Size::new(4 * i64::from(factor), categories, true)],
        ("xlarge", _) => vec![Size::new(4, categories, true)],
        ("large", _) => vec![Size::new(2, categories, true)],
        // These have one or two CPUs, depending on the family.
        ("nano" | "micro" | "small" | "medium", _) => vec![Size::new(2, categories, false)],
        _ => {
            let any = by_cpus(requirements, categories).into_iter();
            any.map(|size| Size { is_shown: false, ..size }).collect()
        }
    }
}

impl Size {
    /// `families` are the allowed categories or families, such as `m` or `m5`.
    fn new(cpus: i64, families: &[&str], is_shown: bool) -> Self {
        let gib_per_cpu = |family: &&str| {
            let category = family.split(|letter: char| letter.is_ascii_digit()).next();
            GIB_PER_CPU.iter().find(|(known, _)| Some(*known) == category).map(|(_, gib)| *gib)
        };
        let is_known = !families.is_empty() && families.iter().all(|family| gib_per_cpu(family).is_some());
        let least = families.iter().filter_map(gib_per_cpu).max().unwrap_or(OTHER_GIB_PER_CPU.0);
        let most = if is_known { least } else { OTHER_GIB_PER_CPU.1 };

        let memory = [least, most].map(|gib| cpus.saturating_mul(gib * GIB)).into();
        Self { labels: Value::map(), cpus, memory, is_shown, may_have_accelerators: !is_known }
    }

    /// Gives a model the resources of this size, with room for `needed`. Returns whether the input shows that such a
    /// machine exists, or `None` if there is none. With `has_any_resource`, the machine may have any extended resource.
    pub(super) fn equip(
        &self,
        model: &mut Model,
        needed: &Resources,
        has_any_resource: bool,
    ) -> Option<bool> {
        let memory = self.memory.0.max(needed.get("memory").saturating_mul(100) / ALLOCATABLE_PERCENT + 100);
        // The kubelet reserves 60m and a little for each CPU.
        let allocatable_cpu = self.cpus * 990 - 60;
        if memory > self.memory.1 || needed.get("cpu") > allocatable_cpu {
            return None;
        }

        let mut is_shown = self.is_shown && memory == self.memory.0;
        let mut set = |name: &str, capacity: i64, allocatable: i64| {
            model.capacity.0.insert(name.into(), capacity);
            model.allocatable.0.insert(name.into(), allocatable);
        };
        set("cpu", self.cpus * 1_000, allocatable_cpu);
        set("memory", memory, memory / 100 * ALLOCATABLE_PERCENT);

        for (name, amount) in &needed.0 {
            if *amount <= model.allocatable.get(name.as_str()) {
                continue;
            }
            let is_offered = OTHER_RESOURCES.iter().any(|(prefix, is_accelerator)| {
                name.as_str().starts_with(prefix) && (!is_accelerator || self.may_have_accelerators)
            });
            if !is_offered && !has_any_resource {
                return None;
            }
            model.capacity.0.insert(name.clone(), *amount);
            model.allocatable.0.insert(name.clone(), *amount);
            is_shown = false;
        }
        Some(is_shown)
    }
}
