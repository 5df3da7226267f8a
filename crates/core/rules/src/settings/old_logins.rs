//! Finds a changed Secret that cannot be read. A probe pod logs in with the current values, so a running container whose
//! logins are rejected at the same time has others.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use object::{ObjectExt, Time, Value};
use report::{Action, Finding, Impact, ObjectRef, count_of};
use view::logs::{LogName, Logs};
use view::{PodSpec, ReferenceKind, View};

use super::old_values::{keeps_running, reads_once};
use crate::container::containers;
use crate::logs::{lines, patterns};
use crate::{codes, workload};

/// The entry of `log-patterns.yaml` for rejected logins.
const PATTERN: &str = "logins";
/// Logins are being rejected if this many lines within [`WINDOW`] say so, and the last one is within [`PAUSE_MAX`].
const REJECTIONS_MIN: usize = 2;
const WINDOW: Duration = Duration::from_mins(10);
const PAUSE_MAX: Duration = Duration::from_mins(2);

/// The oldest running instance of a workload's container that got values from unread Secrets at its start.
pub struct SecretReader<'a> {
    pub log: LogName,
    pub workload: ObjectRef,
    pod: &'a Value,
    started: Time,
    secrets: Vec<&'a str>,
    probed_at: Time,
}

impl<'a> SecretReader<'a> {
    /// Returns the readers among some workloads, each of which comes with the time at which a probe logged in for it.
    pub fn all(view: &'a View, logged_in: &BTreeMap<ObjectRef, Time>) -> Vec<Self> {
        let mut oldest: BTreeMap<(ObjectRef, &str), Self> = BTreeMap::new();

        for pod in view.list("pods").filter(|pod| keeps_running(pod)) {
            let workload = workload::of_pod(view, pod);
            let Some(&probed_at) = logged_in.get(&workload) else { continue };
            if view.readable_in("secrets", pod.namespace()).is_ok() {
                continue;
            }

            for container in containers(pod) {
                let Some(started) = container.running_since() else { continue };
                let secrets: BTreeSet<&str> = PodSpec::of_pod(pod)
                    .configuration()
                    .filter(|it| it.kind == ReferenceKind::Secret && reads_once(pod, &container, it))
                    .map(|it| it.name)
                    .collect();

                let key = (workload.clone(), container.name);
                if !secrets.is_empty() && oldest.get(&key).is_none_or(|known| started < known.started) {
                    let log = LogName::of(pod, container.name, false);
                    let secrets = Vec::from_iter(secrets);
                    oldest.insert(
                        key,
                        Self { log, workload: workload.clone(), pod, started, secrets, probed_at },
                    );
                }
            }
        }
        oldest.into_values().collect()
    }

    /// Returns a finding if the container's logins are being rejected. It quotes nothing, because the values that would
    /// have to be masked are unknown.
    pub fn judge(&self, logs: &Logs, now: Time) -> Option<Finding> {
        let log = logs.get(&self.log)?.as_ref().ok()?;

        let mut rejections: Vec<Time> = Vec::new();
        for line in lines::parse(log, now) {
            if patterns::find(line.text).is_some_and(|pattern| pattern.name == PATTERN) {
                rejections.extend(line.time.filter(|time| now.since(*time) <= WINDOW));
            }
        }

        let (first, last) = (*rejections.first()?, *rejections.last()?);
        // A probe from before the first rejection does not show that the Secret is still right.
        if rejections.len() < REJECTIONS_MIN || now.since(last) > PAUSE_MAX || self.probed_at < first.min(now)
        {
            return None;
        }

        let Self { workload, secrets, .. } = self;
        let names: Vec<String> = secrets.iter().map(|name| format!("{name:?}")).collect();
        let title = format!(
            "Secret {} has probably changed since container {:?} started: its log has {}, but a probe with the current \
             values logs in",
            names.join(" or "),
            self.log.container,
            count_of(rejections.len() as u64, "rejected login"),
        );
        let reason = "so that it reads the current values".to_owned();

        let mut finding = codes::SECRET_CHANGED
            .finding(workload.clone(), title)
            .about([workload.kind.as_str(), &workload.namespace, &workload.name, secrets[0]])
            .affecting([ObjectRef::of(self.pod)])
            .with_action(Action::Restart { workload: workload.clone(), reason });
        finding.impact = Some(Impact::Degraded);
        Some(finding)
    }
}
