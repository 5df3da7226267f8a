//! What a metrics pipeline tells of pods: how much of something each of them uses.
//!
//! This is given by the scenario, as the weather is, or by annotations of the pods themselves. Where nothing is given
//! there is no pipeline, as in a cluster without a metrics server. The horizontal autoscaler asks, and `kubectl top`.

use object::{ObjectExt, Quantity, Text, Value};
use std::collections::BTreeMap;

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
