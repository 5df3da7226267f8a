//! Computes a replica proposal for each metric (`computeReplicasForMetric` and what it calls).

use super::error::{CalculationError, MetricError, MetricFailure};
use super::replicas::{PodGroups, group, with_missing};
use object::{Format, ObjectExt, Quantity, Text, Time, Value, value};
use std::collections::BTreeMap;

/// By how much usage may differ from its target before anything is scaled (`--horizontal-pod-autoscaler-tolerance`).
const TOLERANCE: f64 = 0.1;

/// By how much usage may lie below and above its target.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Tolerance {
    down: f64,
    up: f64,
}

impl Tolerance {
    /// Reads the tolerances from `spec.behavior`.
    pub fn of(behavior: &Value) -> Self {
        let read = |rules: &Value| Quantity::of(&rules["tolerance"]).map_or(TOLERANCE, Quantity::approximate);
        Self { down: read(&behavior["scaleDown"]), up: read(&behavior["scaleUp"]) }
    }

    /// Returns whether usage is near enough to its target.
    pub fn covers(self, ratio: f64) -> bool {
        1.0 - self.down <= ratio && ratio <= 1.0 + self.up
    }
}

/// The inputs for all metrics of one HPA.
pub(super) struct MetricInputs<'a> {
    pub pods: &'a [Value],
    /// Returns each pod's value of a metric in milli-units; `None` if the metric is unknown.
    pub uses: &'a dyn Fn(&str) -> Option<BTreeMap<Text, i64>>,
    pub now: Time,
    pub replicas: i64,
    pub tolerance: Tolerance,
}

/// The replica count that one metric proposes.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Proposal {
    pub replicas: i64,
    /// The metric, as conditions name it.
    pub metric: String,
    /// The entry for `status.currentMetrics`.
    pub status: Value,
}

impl MetricInputs<'_> {
    /// Computes the replica count that a metric proposes.
    pub fn propose(&self, metric: &Value) -> Result<Proposal, MetricFailure> {
        let fail = |reason| move |error| MetricFailure { reason, error };
        match metric["type"].str() {
            "Resource" => {
                let name = metric["resource"]["name"].str();
                let measured = self.resource(name, "", &metric["resource"]["target"]);
                let (replicas, current) = measured.map_err(fail("FailedGetResourceMetric"))?;
                let status = value!({"type": "Resource", "resource": {"name": name, "current": &current}});
                Ok(Proposal { replicas, metric: describe_resource(name, "", &current), status })
            }
            "ContainerResource" => {
                let source = &metric["containerResource"];
                let name = source["name"].str();
                let container = source["container"].str();
                let measured = self.resource(name, container, &source["target"]);
                let (replicas, current) = measured.map_err(fail("FailedGetContainerResourceMetric"))?;
                let source_status = value!({"name": name, "container": container, "current": &current});
                let status = value!({"type": "ContainerResource", "containerResource": source_status});
                Ok(Proposal { replicas, metric: describe_resource(name, container, &current), status })
            }
            "Pods" => {
                let name = metric["pods"]["metric"]["name"].str();
                let usage =
                    (self.uses)(name).ok_or_else(|| MetricError::NoPodsMetric { metric: name.to_owned() });
                let usage = usage.map_err(fail("FailedGetPodsMetric"))?;
                let target = milli(&metric["pods"]["target"]["averageValue"]);
                let computed = self.plain(usage, target, "");
                let (replicas, average) =
                    computed.map_err(MetricError::from).map_err(fail("FailedGetPodsMetric"))?;
                let current = value!({"averageValue": quantity("", average)});
                let source_status = value!({"metric": &metric["pods"]["metric"], "current": current});
                let status = value!({"type": "Pods", "pods": source_status});
                Ok(Proposal { replicas, metric: format!("pods metric {name}"), status })
            }
            "Object" => {
                let described = &metric["object"]["describedObject"];
                let namespace = self.pods.first().map_or("", |pod| pod.namespace());
                let error = MetricError::NoObjectMetric {
                    metric: metric["object"]["metric"]["name"].str().to_owned(),
                    kind: described["kind"].str().to_owned(),
                    object: format!("{namespace}/{}", described["name"].str()),
                };
                Err(MetricFailure { reason: "FailedGetObjectMetric", error })
            }
            "External" => {
                let name = metric["external"]["metric"]["name"].str();
                let error = MetricError::NoExternalMetric { metric: name.to_owned() };
                Err(MetricFailure { reason: "FailedGetExternalMetric", error })
            }
            other => {
                let error = MetricError::UnknownType(other.to_owned());
                Err(MetricFailure { reason: "InvalidMetricSourceType", error })
            }
        }
    }

    /// Computes the replica count and the current value for a resource metric.
    fn resource(&self, name: &str, container: &str, target: &Value) -> Result<(i64, Value), MetricError> {
        let uses = (self.uses)(name);
        let uses = uses.ok_or_else(|| CalculationError::NoMetricsApi { resource: name.to_owned() });
        if !target["averageValue"].is_null() {
            let computed = uses.and_then(|uses| self.plain(uses, milli(&target["averageValue"]), name));
            let (replicas, average) =
                computed.map_err(|source| MetricError::Usage { resource: name.to_owned(), source })?;
            return Ok((replicas, value!({"averageValue": quantity(name, average)})));
        }
        let computed =
            uses.and_then(|uses| self.utilization(uses, name, container, target["averageUtilization"].int()));
        let (replicas, percent, average) =
            computed.map_err(|source| MetricError::Utilization { resource: name.to_owned(), source })?;
        Ok((replicas, value!({"averageUtilization": percent, "averageValue": quantity(name, average)})))
    }

    /// Compares usage with requests (`GetResourceReplicas`).
    fn utilization(
        &self,
        uses: BTreeMap<Text, i64>,
        name: &str,
        container: &str,
        target: i64,
    ) -> Result<(i64, i64, i64), CalculationError> {
        let grouped = group(self.pods, uses, name, self.now)?;
        let requests: BTreeMap<Text, i64> = self
            .pods
            .iter()
            .map(|pod| Ok((pod.name().into(), request(pod, container, name)?)))
            .collect::<Result<_, CalculationError>>()?;
        let ratio = |uses: &BTreeMap<Text, i64>| {
            let used: i64 = uses.values().sum();
            let requested: i64 = uses.keys().filter_map(|pod| requests.get(pod)).sum();
            let percent = (used * 100).checked_div(requested).ok_or(CalculationError::NoMatchingPods)?;
            Ok::<_, CalculationError>((
                percent as f64 / target as f64,
                percent,
                used / uses.len().max(1) as i64,
            ))
        };
        let (measured, percent, average) = ratio(&grouped.uses)?;
        let missing = |pod: &Text| requests.get(pod).map_or(0, |requested| requested * target.max(100) / 100);
        let replicas = self.settle(&grouped, measured, missing, |uses| Ok(ratio(uses)?.0))?;
        Ok((replicas, percent, average))
    }

    /// Compares usage with an absolute target (`calcPlainMetricReplicas`).
    fn plain(
        &self,
        uses: BTreeMap<Text, i64>,
        target: i64,
        name: &str,
    ) -> Result<(i64, i64), CalculationError> {
        let grouped = group(self.pods, uses, name, self.now)?;
        let average = |uses: &BTreeMap<Text, i64>| uses.values().sum::<i64>() / uses.len().max(1) as i64;
        let ratio = |uses: &BTreeMap<Text, i64>| average(uses) as f64 / target as f64;
        let replicas = self.settle(&grouped, ratio(&grouped.uses), |_| target, |uses| Ok(ratio(uses)))?;
        Ok((replicas, average(&grouped.uses)))
    }

    /// Converts a usage ratio into replicas, conservatively if pods are unready or lack metrics.
    fn settle(
        &self,
        grouped: &PodGroups,
        ratio: f64,
        missing: impl Fn(&Text) -> i64,
        again: impl Fn(&BTreeMap<Text, i64>) -> Result<f64, CalculationError>,
    ) -> Result<i64, CalculationError> {
        let grows_with_unready = !grouped.unready.is_empty() && ratio > 1.0;
        if !grows_with_unready && grouped.missing.is_empty() {
            let wanted = (ratio * grouped.ready as f64).ceil() as i64;
            return Ok(if self.tolerance.covers(ratio) { self.replicas } else { wanted });
        }
        let uses = with_missing(grouped, ratio, missing);
        let conservative = again(&uses)?;
        let turned = (ratio < 1.0 && conservative > 1.0) || (ratio > 1.0 && conservative < 1.0);
        if self.tolerance.covers(conservative) || turned {
            return Ok(self.replicas);
        }
        let wanted = (conservative * uses.len() as f64).ceil() as i64;
        let contradicts =
            (conservative < 1.0 && wanted > self.replicas) || (conservative > 1.0 && wanted < self.replicas);
        Ok(if contradicts { self.replicas } else { wanted })
    }
}

fn describe_resource(name: &str, container: &str, current: &Value) -> String {
    let of_container = if container.is_empty() { "" } else { "container " };
    if current["averageUtilization"].is_null() {
        format!("{name} resource")
    } else {
        format!("{name} {of_container}resource utilization (percentage of request)")
    }
}

/// Returns the resource request of a pod, or of one of its containers (`calculateRequests`).
fn request(pod: &Value, container: &str, name: &str) -> Result<i64, CalculationError> {
    let whole = &pod["spec"]["resources"]["requests"][name];
    if container.is_empty() && !whole.is_null() {
        return Ok(milli(whole));
    }
    let sidecars = pod["spec"]["initContainers"].items().iter().filter(|c| c["restartPolicy"] == "Always");
    let containers = pod["spec"]["containers"].items().iter().chain(sidecars);
    let mut counted = containers.filter(|c| container.is_empty() || c["name"] == container).peekable();
    if counted.peek().is_none() && !container.is_empty() {
        return Err(CalculationError::NoContainer {
            container: container.to_owned(),
            pod: pod.name().to_owned(),
        });
    }
    counted
        .map(|c| match &c["resources"]["requests"][name] {
            Value::Null => Err(CalculationError::MissingRequest {
                resource: name.to_owned(),
                container: c["name"].str().to_owned(),
                pod: pod.name().to_owned(),
            }),
            requested => Ok(milli(requested)),
        })
        .sum()
}

fn milli(value: &Value) -> i64 {
    Quantity::of(value).map_or(0, Quantity::milli_value)
}

/// Formats milli-units as upstream does, with binary suffixes for memory.
fn quantity(name: &str, milli: i64) -> String {
    let format = if name == "memory" { Format::BinarySi } else { Format::DecimalSi };
    Quantity::from_milli(milli, format).to_string()
}
