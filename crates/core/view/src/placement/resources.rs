//! Amounts of resources, in a form that is cheap to compare on many nodes.

use super::profile::{Behavior, Profile};
use super::{Resources, has_pod_level_requests, requests, requests_by};
use object::{Key, Value};

/// The defaults for missing requests (`pkg/scheduler/util/pod_resources.go`).
const DEFAULT_CPU_MILLI: i64 = 100;
const DEFAULT_MEMORY_BYTES: i64 = 200 * 1024 * 1024;

/// CPU in millicores, and memory and other resources in whole units.
#[derive(Clone, Debug, Default)]
pub struct Amounts {
    pub(super) cpu: i64,
    pub(super) memory: i64,
    pub(super) others: Vec<(Key, i64)>,
}

impl From<Resources> for Amounts {
    fn from(resources: Resources) -> Self {
        let cpu = resources.get("cpu");
        let memory = resources.get("memory");
        let others = resources.0.into_iter().filter(|(name, _)| !matches!(name.as_str(), "cpu" | "memory"));
        Self { cpu, memory, others: others.collect() }
    }
}

impl Amounts {
    pub fn get(&self, name: &str) -> i64 {
        match name {
            "cpu" => self.cpu,
            "memory" => self.memory,
            _ => self.other(name),
        }
    }

    /// Returns the amount of a resource other than CPU and memory.
    pub(super) fn other(&self, name: &str) -> i64 {
        self.others.iter().find(|(other, _)| other.as_str() == name).map_or(0, |(_, amount)| *amount)
    }

    /// Adds a multiple of other amounts.
    pub fn add(&mut self, more: &Self, times: i64) {
        self.cpu += more.cpu * times;
        self.memory += more.memory * times;
        for (name, amount) in &more.others {
            match self.others.iter_mut().find(|(other, _)| other == name) {
                Some((_, sum)) => *sum += amount * times,
                None => self.others.push((name.clone(), amount * times)),
            }
        }
    }
}

/// What a pod requests, or all pods of a node.
#[derive(Clone, Debug, Default)]
pub struct Requests {
    pub stated: Amounts,
    /// CPU and memory for scoring, with defaults for containers that request none.
    pub(super) non_zero: (i64, i64),
}

impl Requests {
    pub(super) fn of(pod: &Value, profile: &Profile) -> Self {
        if has_pod_level_requests(pod) && !profile.has(Behavior::PodLevelRequests) {
            return Self::of(&pod.clone().with(&["spec", "resources"], Value::map()), profile);
        }

        let non_zero = requests_by(pod, |container| {
            let mut requested = Resources::of(&container["resources"]["requests"]);
            requested.0.entry(Key::new("cpu")).or_insert(DEFAULT_CPU_MILLI);
            requested.0.entry(Key::new("memory")).or_insert(DEFAULT_MEMORY_BYTES);
            requested
        });
        Self { stated: requests(pod).into(), non_zero: (non_zero.get("cpu"), non_zero.get("memory")) }
    }

    /// Returns whether two pods request the same.
    pub(super) fn are_equal(one: &Value, other: &Value) -> bool {
        let one = &one["spec"];
        let other = &other["spec"];
        let is_equal = |(a, b): (&Value, &Value)| {
            a.same(b) || a["resources"] == b["resources"] && a["restartPolicy"] == b["restartPolicy"]
        };
        let are_equal = |a: &[Value], b: &[Value]| a.len() == b.len() && a.iter().zip(b).all(is_equal);
        are_equal(one["containers"].items(), other["containers"].items())
            && are_equal(one["initContainers"].items(), other["initContainers"].items())
            && one["overhead"] == other["overhead"]
            && one["resources"] == other["resources"]
    }

    /// Adds a multiple of other requests.
    pub fn add(&mut self, more: &Self, times: i64) {
        self.stated.add(&more.stated, times);
        self.non_zero.0 += more.non_zero.0 * times;
        self.non_zero.1 += more.non_zero.1 * times;
    }
}
