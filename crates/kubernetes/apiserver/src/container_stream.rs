//! What clients ask of a container: its log, what it writes from now on, and a command that is run in it.
//!
//! What is wrong with that is found here, by what the pod's status shows; what the container writes, whoever drives the
//! server sends, as it does the events of a watch. Upstream: `validateContainerLogStatus`, `GetExec` and `GetAttach` of
//! `pkg/kubelet/kubelet_pods.go`.

use crate::options::boolean;
use crate::status::StatusError;
use crate::watch::{WatchEvent, WatchEventKind};
use api::Options;
use object::{ObjectExt, Text, Time, Value, value};
use std::time::Duration;

/// What a client asks of a container.
#[derive(Clone, Debug, PartialEq)]
pub struct ContainerRequest {
    /// The pod, as it was then.
    pub pod: Value,
    /// The container's name.
    pub container: Text,
    /// What is asked.
    pub wants: ContainerStream,
}

/// What is wanted of a container.
#[derive(Clone, Debug, PartialEq)]
pub enum ContainerStream {
    /// What it has written to its log.
    Log(LogOptions),
    /// What it writes from now on.
    Output,
    /// What a command writes that is run in it, and how that ends.
    Command(Vec<Text>),
}

/// Which part of a log is wanted, and how it is written.
#[derive(Clone, Debug, PartialEq)]
pub struct LogOptions {
    /// When the run began that wrote it.
    pub started: Time,
    /// Whether what is written from now on is wanted, too.
    pub follows: bool,
    /// Whether each line begins with its time.
    pub shows_times: bool,
    /// The oldest line that is wanted.
    pub since: Time,
    /// How many of the last lines are wanted.
    pub lines_max: usize,
    /// How many bytes are wanted.
    pub bytes_max: usize,
}

/// What a container's output travels in: the numbers of `v4.channel.k8s.io`
/// (`k8s.io/apimachinery/pkg/util/remotecommand`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Channel {
    /// What is written.
    Output = 1,
    /// How it ended, as a Status.
    End = 3,
}

impl ContainerRequest {
    /// Gives the container as the pod declares it.
    pub fn spec(&self) -> &Value {
        let lists = ["containers", "initContainers", "ephemeralContainers"];
        let mut all = lists.iter().flat_map(|list| self.pod["spec"][*list].items());
        all.find(|container| container["name"] == *self.container).unwrap_or(&Value::Null)
    }

    /// Gives what a pod's status shows of the container.
    pub fn status<'a>(&self, pod: &'a Value) -> &'a Value {
        status(pod, &self.container)
    }
}

impl WatchEvent {
    /// Carries what a container writes.
    pub fn output(channel: Channel, text: &str) -> Self {
        Self { kind: WatchEventKind::Added, object: value!({"channel": channel as i64, "text": text}) }
    }

    /// Carries how a command ended (`pkg/util/exec` and `remotecommand.NonZeroExitCodeReason`).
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

/// Reads which part of a log is wanted.
///
/// # Errors
/// When there is none.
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
    let (state, last) = (&status["state"], &status["lastState"]["terminated"]);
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

/// Tells whether a container runs.
pub(crate) fn is_running(pod: &Value, container: &str) -> bool {
    !status(pod, container)["state"]["running"].is_null()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_is_that_of_a_run_or_there_is_none() {
        let log = |state: Value, last: Value, query: &str| {
            let statuses = value!([{"name": "web", "state": state, "lastState": last}]);
            let pod = value!({"metadata": {"name": "a"}, "status": {"containerStatuses": statuses}});
            let mut options = Options::default();
            if let Some((name, text)) = query.split_once('=') {
                crate::options::set_query(&mut options, name, text).expect("an option");
            }
            let read = log_options(&pod, "web", &options, Time::from_unix_seconds(100));
            read.map(|log| log.started.unix_seconds())
                .map_err(|why| why.to_status()["message"].str().to_owned())
        };
        let at = |second: i64| value!({"startedAt": Time::from_unix_seconds(second)});
        let running = value!({"running": at(10)});
        let ended = value!({"terminated": at(5)});
        assert_eq!(log(running.clone(), ended.clone(), ""), Ok(10));
        assert_eq!(log(running.clone(), ended.clone(), "previous=true"), Ok(5));
        assert_eq!(log(value!({"waiting": {"reason": "CrashLoopBackOff"}}), ended, ""), Ok(5));
        let refused = |why: &str| Err(why.to_owned());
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
    fn a_command_tells_how_it_ended() {
        let end =
            |code| object::json::parse(WatchEvent::end(code).object["text"].str().as_bytes()).expect("JSON");
        assert_eq!(end(0)["status"], "Success");
        assert_eq!(end(3)["details"]["causes"][0]["message"], "3");
    }
}
