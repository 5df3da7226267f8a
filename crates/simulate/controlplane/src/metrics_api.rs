//! Pod metrics as the HPA and `kubectl top` see them: configured loads combined with the usage of containers.

use crate::world::World;
use object::{CollectMap, Format, ObjectExt, Quantity, Text, Time, Value, value};
use std::collections::BTreeMap;
use std::time::Duration;

/// Returns how long a container has run; `None` if it does not.
fn running(pod: &Value, container: &Value, now: Time) -> Option<Duration> {
    let mut statuses = pod["status"]["containerStatuses"].items().iter();
    let status = statuses.find(|status| status["name"] == container["name"])?;
    status["state"]["running"]["startedAt"].as_time().map(|since| now.since(since))
}

impl World {
    /// Returns each container's usage of a resource in milli-units, where the scenario sets it.
    fn used_by_containers(&self, pod: &Value, resource: &str, now: Time) -> Vec<Option<i64>> {
        let behaviours = self.behaviours.borrow();
        let used = |container: &Value| {
            running(pod, container, now)
                .and_then(|running| behaviours.used(pod, container, resource, running))
        };
        pod["spec"]["containers"].items().iter().map(used).collect()
    }

    /// Returns each running pod's value of a metric in milli-units, by name; `None` if the metric is unknown.
    pub(crate) fn used(&self, pods: &[Value], metric: &str, now: Time) -> Option<BTreeMap<Text, i64>> {
        let configured = self.metrics.borrow().of(pods, metric);
        if !self.behaviours.borrow().are_measured() {
            return configured;
        }
        let by_programs = pods.iter().filter_map(|pod| {
            let used = self.used_by_containers(pod, metric, now);
            let is_known = used.iter().any(Option::is_some);
            is_known.then(|| (pod.name().into(), used.into_iter().flatten().sum()))
        });
        let mut uses: BTreeMap<Text, i64> = by_programs.collect_map();
        let is_known = configured.is_some() || !uses.is_empty();
        uses.extend(configured.unwrap_or_default());
        is_known.then_some(uses)
    }

    /// Returns the container metrics of running pods, each with the pod's index. Empty without a pipeline.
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

    /// Splits a pod's usage among its containers: by their known usage, or else equally.
    fn shares(&self, pod: &Value, resource: &str, total: Option<i64>, now: Time) -> Vec<i64> {
        let own = self.used_by_containers(pod, resource, now);
        let total = total.unwrap_or_default();
        if own.iter().flatten().sum::<i64>() == total {
            return own.into_iter().map(Option::unwrap_or_default).collect();
        }
        vec![total / i64::try_from(own.len()).unwrap_or(1).max(1); own.len()]
    }
}
