//! Requests for container logs, `attach` and `exec`.
//!
//! This module validates them against the pod's status. The caller of the server streams the output, as it
//! does for a watch. Upstream: `validateContainerLogStatus`, `GetExec` and `GetAttach` in
//! `pkg/kubelet/kubelet_pods.go`.

use crate::options::boolean;
use crate::status::StatusError;
use crate::watch::{WatchEvent, WatchEventKind};
use api::Options;
use object::{ObjectExt, Text, Time, Value, value};
use std::time::Duration;

/// A validated log, attach or exec request, with the pod as it was at that time.
#[derive(Clone, Debug, PartialEq)]
pub struct ContainerRequest {
    pub pod: Value,
    pub container: Text,
    pub wants: ContainerStream,
}

/// The requested output of a container.
#[derive(Clone, Debug, PartialEq)]
pub enum ContainerStream {
    /// The log.
    Log(LogOptions),
    /// Output from now on (`attach`).
    Output,
    /// The output and exit status of a command (`exec`).
    Command(Vec<Text>),
}

/// The options of a log request.
#[derive(Clone, Debug, PartialEq)]
pub struct LogOptions {
    /// The start time of the container run.
    pub started: Time,
    /// The `follow` option.
    pub follows: bool,
    /// The `timestamps` option.
    pub shows_times: bool,
    /// The time of the oldest line to return.
    pub since: Time,
    /// The `tailLines` option.
    pub lines_max: usize,
    /// The `limitBytes` option.
    pub bytes_max: usize,
}

/// A channel of the `v4.channel.k8s.io` protocol (`k8s.io/apimachinery/pkg/util/remotecommand`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Channel {
    /// Standard output.
    Output = 1,
    /// The exit status, as a `Status`.
    End = 3,
}

impl ContainerRequest {
    pub fn spec(&self) -> &Value {
        let lists = ["containers", "initContainers", "ephemeralContainers"];
        let mut all = lists.iter().flat_map(|list| self.pod["spec"][*list].items());
        all.find(|container| container["name"] == *self.container).unwrap_or(&Value::Null)
    }

    /// Returns the container's status in a pod.
    pub fn status<'a>(&self, pod: &'a Value) -> &'a Value {
        status(pod, &self.container)
    }
}

impl WatchEvent {
    /// Wraps container output as an event.
    pub fn output(channel: Channel, text: &str) -> Self {
        Self { kind: WatchEventKind::Added, object: value!({"channel": channel as i64, "text": text}) }
    }

    /// Wraps the exit code of a command as an event (`pkg/util/exec` and
    /// `remotecommand.NonZeroExitCodeReason`).
    pub fn end(code: u8) -> Self {
        let mut status = value!({"metadata": {}, "status": "Success"});
        if code != 0 {
            let message = format!("command terminated with non-zero exit code: exit status {code}");
            let cause = value!({"reason": "ExitCode", "message": code.to_string()});
            status = value!({
                "metadata": {}, "status": "Failure", "message": message, "reason": "NonZeroExitCode",
                "details": {"causes": [cause]},
            });
        }
        Self::output(Channel::End, &status.to_string())
    }
}

fn status<'a>(pod: &'a Value, container: &str) -> &'a Value {
    let lists = ["containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses"];
    let mut all = lists.iter().flat_map(|list| pod["status"][*list].items());
    all.find(|status| status["name"] == *container).unwrap_or(&Value::Null)
}

/// Parses the options of a log request.
///
/// # Errors
/// Status 400 if the container has no such log.
pub(crate) fn log_options(
    pod: &Value,
    container: &str,
    options: &Options,
    now: Time,
) -> Result<LogOptions, StatusError> {
    let is_on = |name: &str| options.other(name).is_some_and(boolean);
    let number = |name: &str| options.other(name).and_then(|text| text.parse::<u64>().ok());
    let size =
        |name: &str| number(name).map_or(usize::MAX, |number| usize::try_from(number).unwrap_or(usize::MAX));
    let run = run(pod, container, is_on("previous"))?;
    let since = options.other("sinceTime").and_then(|text| Time::parse(text).ok());
    let since = since.or_else(|| number("sinceSeconds").map(|seconds| now - Duration::from_secs(seconds)));
    Ok(LogOptions {
        started: run["startedAt"].as_time().unwrap_or(now),
        follows: is_on("follow"),
        shows_times: is_on("timestamps"),
        since: since.unwrap_or(Time::UNIX_EPOCH),
        lines_max: size("tailLines"),
        bytes_max: size("limitBytes"),
    })
}

/// Returns the state of the container run whose log is requested.
fn run<'a>(pod: &'a Value, container: &str, previous: bool) -> Result<&'a Value, StatusError> {
    let status = status(pod, container);
    let state = &status["state"];
    let last = &status["lastState"]["terminated"];
    let name = format!("container {container:?} in pod {:?}", pod.name());
    let message = match () {
        () if status.is_null() => format!("{name} is not available"),
        () if previous && last.is_null() => format!("previous terminated {name} not found"),
        () if previous => return Ok(last),
        () if !state["running"].is_null() => return Ok(&state["running"]),
        () if !state["terminated"].is_null() => return Ok(&state["terminated"]),
        () if !last.is_null() => return Ok(last),
        () => match state["waiting"]["reason"].str() {
            "ErrImagePull" => format!("{name} is waiting to start: image can't be pulled"),
            "ImagePullBackOff" => format!("{name} is waiting to start: trying and failing to pull image"),
            reason => format!("{name} is waiting to start: {reason}"),
        },
    };
    Err(StatusError::bad_request(message))
}

pub(crate) fn is_running(pod: &Value, container: &str) -> bool {
    !status(pod, container)["state"]["running"].is_null()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_require_a_started_container() {
        let log = |state: Value, last: Value, query: &str| {
            let statuses = value!([{"name": "web", "state": state, "lastState": last}]);
            let pod = value!({"metadata": {"name": "a"}, "status": {"containerStatuses": statuses}});
            let mut options = Options::default();
            if let Some((name, text)) = query.split_once('=') {
                crate::options::set_query(&mut options, name, text).expect("an option");
            }
            let read = log_options(&pod, "web", &options, Time::from_unix_seconds(100));
            read.map(|log| log.started.unix_seconds())
                .map_err(|error| error.to_status()["message"].str().to_owned())
        };
        let at = |second: i64| value!({"startedAt": Time::from_unix_seconds(second)});
        let running = value!({"running": at(10)});
        let ended = value!({"terminated": at(5)});
        assert_eq!(log(running.clone(), ended.clone(), ""), Ok(10));
        assert_eq!(log(running.clone(), ended.clone(), "previous=true"), Ok(5));
        assert_eq!(log(value!({"waiting": {"reason": "CrashLoopBackOff"}}), ended, ""), Ok(5));
        let refused = |error: &str| Err(error.to_owned());
        assert_eq!(
            log(running, Value::map(), "previous=true"),
            refused("previous terminated container \"web\" in pod \"a\" not found")
        );
        assert_eq!(
            log(value!({"waiting": {"reason": "ImagePullBackOff"}}), Value::map(), ""),
            refused("container \"web\" in pod \"a\" is waiting to start: trying and failing to pull image")
        );
    }

    #[test]
    fn exec_reports_the_exit_status() {
        let end =
            |code| object::json::parse(WatchEvent::end(code).object["text"].str().as_bytes()).expect("JSON");
        assert_eq!(end(0)["status"], "Success");
        assert_eq!(end(3)["details"]["causes"][0]["message"], "3");
    }
}
