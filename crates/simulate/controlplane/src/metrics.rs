//! The simulated metrics pipeline, used by the HPA and `kubectl top`.
//!
//! Values come from the scenario or from pod annotations. Without either there is no pipeline, as in a
//! cluster without metrics-server.

use object::{ObjectExt, Quantity, Text, Value};
use std::collections::BTreeMap;

/// The prefix of pod annotations that set a metric: `metrics.seaworthy.dev/cpu: 250m`.
pub const ANNOTATION_PREFIX: &str = "metrics.seaworthy.dev/";

/// The maximum number of loads.
const LOADS_MAX: usize = 10_000;

/// A total load that is shared equally among the matching pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetricLoad {
    /// The namespace of the pods.
    pub namespace: Text,
    /// A label that the pods have, as key and value.
    pub label: (Text, Text),
    /// `cpu`, `memory`, or the name of a Pods metric.
    pub metric: Text,
    /// The total over all pods, in milli-units.
    pub total_milli: i64,
}

/// The configured loads.
#[derive(Clone, Debug, Default)]
pub struct Metrics(Vec<MetricLoad>);

impl Metrics {
    /// Sets a load, in place of an earlier one on the same pods.
    pub fn set(&mut self, load: MetricLoad) {
        let same = |known: &MetricLoad| {
            (&known.namespace, &known.label, &known.metric) == (&load.namespace, &load.label, &load.metric)
        };
        self.0.retain(|known| !same(known));
        assert!(self.0.len() < LOADS_MAX, "more than {LOADS_MAX} loads");
        self.0.push(load);
    }

    /// Returns each running pod's value in milli-units, by name; `None` if the metric is unknown.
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

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn pod(name: &str, phase: &str) -> Value {
        value!({
            "metadata": {"name": name, "namespace": "shop", "labels": {"app": "web"}}, "status": {"phase": phase},
        })
    }

    #[test]
    fn running_pods_share_a_load_unless_they_declare_their_usage() {
        let pods = [pod("a", "Running"), pod("b", "Running"), pod("c", "Pending")];
        let mut metrics = Metrics::default();
        assert_eq!(metrics.of(&pods, "cpu"), None);
        let load = MetricLoad {
            namespace: "shop".into(),
            label: ("app".into(), "web".into()),
            metric: "cpu".into(),
            total_milli: 900,
        };
        metrics.set(load.clone());
        metrics.set(MetricLoad { total_milli: 1000, ..load });
        let uses =
            |pods: &[Value]| metrics.of(pods, "cpu").unwrap_or_default().into_values().collect::<Vec<_>>();
        assert_eq!(uses(&pods), [500, 500]);
        let annotated = pods[0].clone().with(&["metadata", "annotations", "metrics.seaworthy.dev/cpu"], "2");
        assert_eq!(uses(&[annotated, pods[1].clone()]), [2000, 500]);
        assert_eq!(metrics.of(&pods, "memory"), None);
    }
}
