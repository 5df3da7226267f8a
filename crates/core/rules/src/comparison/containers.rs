//! Observes the exit codes, restarts and logged errors of containers.

use super::{Behavior, Observations, Observed, Recurrence, Subject};
use crate::container::{Container, ContainerRole, containers};
use crate::logs::errors::Log;
use crate::logs::level::Level;
use crate::logs::templates::Fingerprint;
use crate::logs::{patterns, without_colors};
use crate::rule_file::upgrade_data::version_range::Version;
use object::{ObjectExt, OrderBy, Time, Value};
use report::ObjectRef;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use view::View;
use view::logs::{LogName, Logs};

/// The errors of one template in a log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LoggedError {
    pub(super) template: Fingerprint,
    /// `None` if the container has finished.
    pub(super) recurrence: Option<Recurrence>,
    /// Whether the lines are only warnings.
    #[serde(default, rename = "isWarning")]
    pub(super) is_warning: bool,
}

/// Sorts pods so that those on the newest kubelets come first, and among them the newest pods.
pub fn upgraded_first(view: &View, pods: &mut [&Value]) {
    pods.order_by_key(|pod| {
        let node = view.get("nodes", "", pod.node_name()).unwrap_or(&Value::Null);
        let version = Version::find(node["status"]["nodeInfo"]["kubeletVersion"].str());

        Reverse((version, pod["metadata"]["creationTimestamp"].as_time()))
    });
}

/// Returns the logs that [`Observations::add_finished`] needs.
pub fn logs_of_run(pod: &Value) -> Vec<LogName> {
    finished(pod).map(|container| LogName::of(pod, container.name, false)).collect()
}

/// A sidecar is killed when the work is done, so its end says nothing.
fn finished(pod: &Value) -> impl Iterator<Item = Container<'_>> {
    let all = containers(pod).into_iter();
    all.filter(|it| it.role != ContainerRole::Sidecar && !it.status["state"]["terminated"].is_null())
}

impl Observations {
    /// Adds the exit codes and the errors of a pod that runs to completion.
    pub fn add_finished(&mut self, workload: &ObjectRef, pod: &Value, logs: &Logs) {
        for container in finished(pod) {
            let code = container.status["state"]["terminated"]["exitCode"].int();
            let source = Source { workload, pod, container };

            self.0.push(source.of_container(Behavior::ExitCode(code)));
            self.0.extend(source.of_log(logs, Time::default(), None));
        }
    }

    /// Adds the restarts and the errors that a running pod has had between `since` and `now`.
    pub fn add_running(&mut self, workload: &ObjectRef, pod: &Value, logs: &Logs, since: Time, now: Time) {
        for container in
            containers(pod).into_iter().filter(|it| it.role != ContainerRole::Init && !it.is_done(pod))
        {
            let source = Source { workload, pod, container };
            let running = container.is_running().then_some(Behavior::Works);

            self.0.extend(restarts(&container, since, now).or(running).map(|it| source.of_container(it)));
            self.0.extend(source.of_log(logs, since, Some(now)));
        }
    }
}

/// Judges the last run that has ended. One that began before `since` may have been ended by the change itself.
fn restarts(container: &Container<'_>, since: Time, now: Time) -> Option<Behavior> {
    let (end, _) = container.last_end()?;
    let finished = end["finishedAt"].as_time()?;

    // A process that could not be started has the start time 0.
    let started = end["startedAt"].as_time().filter(|time| time.unix_seconds() > 0).unwrap_or(finished);

    // The back-off does not count as a time without crashes.
    let has_run = container.running_since().map(|start| now.since(start)).unwrap_or_default();
    let recurrence = Recurrence::of(&[started, finished], finished + has_run)?;

    (started >= since).then(|| Behavior::Restarts { code: end["exitCode"].int(), recurrence })
}

struct Source<'a> {
    workload: &'a ObjectRef,
    pod: &'a Value,
    container: Container<'a>,
}

impl Source<'_> {
    fn place(&self) -> String {
        format!("pod {} on {}", self.pod.name(), self.pod.node_name())
    }

    fn of_container(&self, behavior: Behavior) -> Observed {
        let subject =
            Subject::Container { workload: self.workload.clone(), name: self.container.name.to_owned() };
        Observed::new(subject, behavior).at(self.place())
    }

    /// `now` is `None` if the container has finished.
    fn of_log(&self, logs: &Logs, since: Time, now: Option<Time>) -> Vec<Observed> {
        let subject =
            Subject::Log { workload: self.workload.clone(), container: self.container.name.to_owned() };
        let text = match logs.get(&LogName::of(self.pod, self.container.name, false)) {
            Some(Ok(text)) => without_colors(text),
            Some(Err(reason)) => return vec![Observed::unknown(subject, reason)],
            None => return vec![Observed::unknown(subject, "the container has no log")],
        };

        let mut log = Log::parse(&text, now.unwrap_or_default(), false);
        log.messages.retain(|message| message.time.is_none_or(|time| time >= since));

        let mut observed = vec![Observed::new(subject.clone(), Behavior::Works)];
        let errors = log.by_template(Level::Error);
        log.messages.retain(|message| message.level == Level::Warning);

        for (template, alike) in errors.into_iter().chain(log.by_template(Level::Warning)) {
            let is_warning = alike[0].level == Level::Warning;
            let times: Vec<Time> = alike.iter().filter_map(|message| message.time).collect();
            let recurrence = now.and_then(|now| Recurrence::of(&times, now));

            // The line is not quoted, because it may have personal data.
            let what = patterns::find(alike[0].text).map_or("a new error", |pattern| &pattern.what);
            observed.push(Observed {
                subject: subject.clone(),
                behavior: Behavior::Logs(LoggedError {
                    template: template.fingerprint(),
                    recurrence,
                    is_warning,
                }),
                body: None,
                place: self.place(),
                reason: what.to_owned(),
            });
        }
        observed
    }
}
