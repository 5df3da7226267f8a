//! Judges the pods on the upgraded nodes: they must become ready, and must not restart.

use super::results::Trial;
use super::{Canary, Nodes, POLL, STUCK_MAX, snapshot};
use crate::codes;
use crate::live::{LiveClient, UpgradeError, pods};
use object::{ObjectExt, Value};
use report::{Evidence, Finding, ObjectRef, Outcome};
use std::collections::BTreeMap;
use view::View;

/// How many events a finding quotes.
const EVENTS_MAX: usize = 3;

impl<C: LiveClient> Canary<'_, C> {
    /// Waits until the pods of healthy workloads are ready, and returns a failure for each other one on an upgraded node.
    ///
    /// The pods elsewhere matter too, because a workload cannot spare a replica while one that a drain has evicted still starts.
    /// The pods in `arrived` are judged even if a kubelet has rejected them. Other failed pods may be old.
    pub(super) async fn wait_until_ready(
        &mut self,
        view: &View,
        arrived: &[Value],
    ) -> Result<Vec<Finding>, UpgradeError> {
        let nodes = Nodes::of(view, self.release);
        let deadline = self.cluster.elapsed() + self.plan.drain_timeout;
        let has_arrived = |pod: &Value| arrived.iter().any(|other| other.uid() == pod.uid());

        let mut failures: Vec<(Finding, Value)> = Vec::new();
        let mut stuck_since = BTreeMap::new();
        loop {
            let pods = pods::list(self.cluster, "").await?;
            let now = self.cluster.elapsed();
            let mut is_waiting = false;

            for pod in pods.iter().filter(|pod| !pod.is_finished() || has_arrived(pod)) {
                let workload = rules::workload_of(view, pod);
                if !self.watched.contains(&workload) && !has_arrived(pod)
                    || self.results.has_failed(&workload)
                {
                    continue;
                }

                if pod.is_ready() {
                    if nodes.hosts(pod) {
                        self.restarts.entry(pod.uid().to_owned()).or_insert(pods::restarts(pod));
                    }
                    if has_arrived(pod) {
                        self.results.set(workload, Trial::Ready);
                    }
                    continue;
                }

                let is_stuck = (pods::is_stuck(pod) || pods::unschedulable(pod).is_some())
                    && now
                        >= *stuck_since.entry((pod.uid().to_owned(), nodes.hosts(pod))).or_insert(now)
                            + STUCK_MAX;
                if !is_stuck && !pod.is_finished() && now < deadline {
                    is_waiting = true;
                } else if nodes.hosts(pod) {
                    failures.push((self.fail_for_pod(workload, pod, "does not become ready"), pod.clone()));
                }
            }

            if !is_waiting {
                return self.with_events(failures).await;
            }
            self.cluster.sleep(POLL).await;
        }
    }

    /// Judges the pods on the upgraded nodes again after the soak time, in which they must not have crashed.
    pub(in crate::live) async fn check_after_soak(&mut self) -> Result<Vec<Finding>, UpgradeError> {
        if !self.plan.has_canary {
            return Ok(Vec::new());
        }

        let view = self.observe().await?;
        let restarts = std::mem::take(&mut self.restarts);

        let mut failures = Vec::new();
        for pod in view.list("pods").filter(|pod| !pod.is_deleting()) {
            let workload = rules::workload_of(&view, pod);
            let has_crashed = restarts.get(pod.uid()).is_some_and(|before| pods::restarts(pod) > *before);
            if has_crashed && !self.results.has_failed(&workload) {
                failures.push((self.fail_for_pod(workload, pod, "has restarted"), pod.clone()));
            }
        }

        let mut findings = self.with_events(failures).await?;
        findings.extend(self.wait_until_ready(&view, &[]).await?);
        Ok(findings)
    }

    fn fail_for_pod(&mut self, workload: ObjectRef, pod: &Value, what: &str) -> Finding {
        let title =
            format!("pod {} {what} on upgraded node {}: {}", pod.name(), pod.node_name(), pods::problem(pod));
        self.fail(workload, title).affecting([ObjectRef::new("v1", "Pod", pod.namespace(), pod.name())])
    }

    pub(super) fn fail(&mut self, workload: ObjectRef, title: String) -> Finding {
        self.results.set(workload.clone(), Trial::Failed);
        self.state.remove_starts(&workload);

        Finding::new(codes::UPGRADE_CANARY_FAILED, Outcome::Fail, workload, title)
            .because("draining the other nodes would take this workload down")
            .remedy("fix the workload or choose another release, then resume; or roll back")
    }

    /// Adds the warnings about each pod to its finding.
    async fn with_events(&self, failures: Vec<(Finding, Value)>) -> Result<Vec<Finding>, UpgradeError> {
        if failures.is_empty() {
            return Ok(Vec::new());
        }

        let view = snapshot(self.cluster).await?;
        let add_events = |(finding, pod): (Finding, Value)| {
            let warnings = view.events_about(pod.uid()).filter(|event| event["type"] == "Warning");
            warnings.take(EVENTS_MAX).fold(finding, |finding, event| {
                let message = event["message"].as_str().unwrap_or(event["note"].str());
                finding.evidence(Evidence::new(format!("event {}", event["reason"].str()), message))
            })
        };
        Ok(failures.into_iter().map(add_events).collect())
    }
}
