//! What a metrics pipeline tells of pods: how much of something each of them uses.
//!
//! This is given by the scenario, as the weather is, or by annotations of the pods themselves. Where nothing is given
//! there is no pipeline, as in a cluster without a metrics server. The horizontal autoscaler asks, and `kubectl top`.

use crate::world::World;
use object::{Format, ObjectExt, Quantity, Text, Time, Value, value};
use std::collections::BTreeMap;
use std::time::Duration;

/// What an annotation of a pod begins with that says how much it uses: `metrics.seaworthy.dev/cpu: 250m`.
pub const ANNOTATION_PREFIX: &str = "metrics.seaworthy.dev/";

/// The most loads.
const LOADS_MAX: usize = 10_000;

/// Work that pods share: the more there are, the less each of them uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Load {
    /// The namespace of the pods.
    pub namespace: Text,
    /// A label that the pods have, as key and value.
    pub label: (Text, Text),
    /// What is used: `cpu`, `memory`, or the name of a metric of pods.
    pub metric: Text,
    /// How much of it all pods use together, in thousandths.
    pub total_milli: i64,
}

/// All that the pipeline knows.
#[derive(Clone, Debug, Default)]
pub struct Metrics(Vec<Load>);

impl Metrics {
    /// Sets a load, in place of an earlier one on the same pods.
    pub fn set(&mut self, load: Load) {
        let same = |known: &Load| {
            (&known.namespace, &known.label, &known.metric) == (&load.namespace, &load.label, &load.metric)
        };
        self.0.retain(|known| !same(known));
        assert!(self.0.len() < LOADS_MAX, "more than {LOADS_MAX} loads");
        self.0.push(load);
    }

    /// Gives how much each running pod uses, in thousandths, by name; none if nothing is known of the metric.
    pub fn of(&self, pods: &[Value], metric: &str) -> Option<BTreeMap<Text, i64>> {
        let annotation = format!("{ANNOTATION_PREFIX}{metric}");
        let given = |pod: &Value| {
            let text = pod.annotation(&annotation)?;
            Quantity::parse(text).ok().map(Quantity::milli_value)
        };
        let load = |pod: &Value| {
            self.0.iter().find(|load| {
                *load.metric == *metric
                    && *load.namespace == *pod.namespace()
                    && pod.label(&load.label.0) == Some(&load.label.1)
            })
        };
        let is_known = pods.iter().any(|pod| load(pod).is_some() || given(pod).is_some());
        let running: Vec<&Value> = pods.iter().filter(|pod| pod.phase() == "Running").collect();
        let share = |pod: &Value| {
            let load = load(pod)?;
            let sharing = running.iter().filter(|other| other.label(&load.label.0) == Some(&load.label.1));
            Some(load.total_milli / i64::try_from(sharing.count()).unwrap_or(i64::MAX).max(1))
        };
        let uses =
            running.iter().filter_map(|pod| Some((pod.name().into(), given(pod).or_else(|| share(pod))?)));
        is_known.then(|| uses.collect())
    }
}

/// Gives how long a container has run; nothing if it does not.
fn running(pod: &Value, container: &Value, now: Time) -> Option<Duration> {
    let mut statuses = pod["status"]["containerStatuses"].items().iter();
    let status = statuses.find(|status| status["name"] == container["name"])?;
    status["state"]["running"]["startedAt"].as_time().map(|since| now.since(since))
}

impl World {
    /// Gives how much of a resource each container of a pod uses, in thousandths, as far as the scenario says it.
    fn used_by_containers(&self, pod: &Value, resource: &str, now: Time) -> Vec<Option<i64>> {
        let behaviours = self.behaviours.borrow();
        let used = |container: &Value| {
            running(pod, container, now)
                .and_then(|running| behaviours.used(pod, container, resource, running))
        };
        pod["spec"]["containers"].items().iter().map(used).collect()
    }

    /// Gives how much of something each running pod of a namespace uses, in thousandths, by name; none if nothing is known
    /// of it.
    pub(crate) fn used(&self, pods: &[Value], metric: &str, now: Time) -> Option<BTreeMap<Text, i64>> {
        let told = self.metrics.borrow().of(pods, metric);
        if !self.behaviours.borrow().are_measured() {
            return told;
        }
        let by_programs = pods.iter().filter_map(|pod| {
            let used = self.used_by_containers(pod, metric, now);
            let is_known = used.iter().any(Option::is_some);
            is_known.then(|| (pod.name().into(), used.into_iter().flatten().sum()))
        });
        let mut uses: BTreeMap<Text, i64> = by_programs.collect();
        let is_known = told.is_some() || !uses.is_empty();
        uses.extend(told.unwrap_or_default());
        is_known.then_some(uses)
    }

    /// Gives what the metrics API shows of the containers of running pods, by the places of the pods; nothing where there
    /// is no pipeline.
    pub(crate) fn measure(&self, pods: &[Value], now: Time) -> Vec<(usize, Value)> {
        let mut measured = Vec::new();
        let mut begin = 0;
        for pods in pods.chunk_by(|a, b| a.namespace() == b.namespace()) {
            let [cpu, memory] = ["cpu", "memory"].map(|name| self.used(pods, name, now).unwrap_or_default());
            for (at, pod) in pods.iter().enumerate() {
                if cpu.contains_key(pod.name()) || memory.contains_key(pod.name()) {
                    let shares = [("cpu", &cpu), ("memory", &memory)]
                        .map(|(name, uses)| self.shares(pod, name, uses.get(pod.name()).copied(), now));
                    let containers =
                        pod["spec"]["containers"].items().iter().enumerate().map(|(at, container)| {
                            let cpu = Quantity::from_milli(shares[0][at], Format::DecimalSi);
                            let memory = Quantity::from_units(shares[1][at] / 1000, Format::BinarySi);
                            let usage = value!({"cpu": cpu.to_string(), "memory": memory.to_string()});
                            value!({"name": &container["name"], "usage": usage})
                        });
                    measured.push((begin + at, containers.collect()));
                }
            }
            begin += pods.len();
        }
        measured
    }

    /// Gives how much of what a pod uses falls to each of its containers: what is known of them, or like parts.
    fn shares(&self, pod: &Value, resource: &str, total: Option<i64>, now: Time) -> Vec<i64> {
        let own = self.used_by_containers(pod, resource, now);
        let total = total.unwrap_or_default();
        if own.iter().flatten().sum::<i64>() == total {
            return own.into_iter().map(Option::unwrap_or_default).collect();
        }
        vec![total / i64::try_from(own.len()).unwrap_or(1).max(1); own.len()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod(name: &str, phase: &str) -> Value {
        value!({
            "metadata": {"name": name, "namespace": "shop", "labels": {"app": "web"}}, "status": {"phase": phase},
        })
    }

    #[test]
    fn running_pods_share_a_load_unless_they_say_what_they_use() {
        let pods = [pod("a", "Running"), pod("b", "Running"), pod("c", "Pending")];
        let mut metrics = Metrics::default();
        assert_eq!(metrics.of(&pods, "cpu"), None);
        let load = Load {
            namespace: "shop".into(),
            label: ("app".into(), "web".into()),
            metric: "cpu".into(),
            total_milli: 900,
        };
        metrics.set(load.clone());
        metrics.set(Load { total_milli: 1000, ..load });
        let uses =
            |pods: &[Value]| metrics.of(pods, "cpu").unwrap_or_default().into_values().collect::<Vec<_>>();
        assert_eq!(uses(&pods), [500, 500]);
        let annotated = pods[0].clone().with(&["metadata", "annotations", "metrics.seaworthy.dev/cpu"], "2");
        assert_eq!(uses(&[annotated, pods[1].clone()]), [2000, 500]);
        assert_eq!(metrics.of(&pods, "memory"), None);
    }
}
