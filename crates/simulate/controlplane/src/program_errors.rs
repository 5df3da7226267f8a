//! Records what fails for users' programs: API requests, commands in pods, connections, and errors in their logs.
//!
//! Recording never affects a run. An error is forgotten when the same operation succeeds.

mod log;
mod open_requests;

pub use log::error_in;
pub use open_requests::{OpenRequest, RequestEvent};

use crate::world::World;
use apiserver::{ContainerStream, HttpBody, HttpRequest, HttpResponse, Request, Verb};
use object::{ObjectExt, Text, Time, json};
use sim::Ctx;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The maximum number of errors that are kept. Beyond it, the error that is least likely to matter is dropped.
const ERRORS_MAX: usize = 1000;
/// The maximum length of a quoted message.
const DETAIL_BYTES_MAX: usize = 400;
/// Errors that are closer together than this belong to the same attempt.
const SAME_ATTEMPT: Duration = Duration::from_millis(200);

/// What failed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ErrorCause {
    /// RBAC denied a request. `resource` includes the subresource, or is a path such as `/metrics`.
    Denied { verb: String, group: Text, resource: String, namespace: Text },
    /// The API server rejected a request for an object for another reason, with this status code.
    Rejected { verb: Verb, resource: String, object: String, code: u16 },
    /// The API server does not serve a resource.
    NotServed { api_version: String, resource: Text },
    /// No rule answers a command. `prefix` is its start, up to the name of the program and without arguments.
    Exec { program: String, prefix: String, container: Text },
    /// No rule answers an HTTP request to a pod.
    Http { port: i64, path: String },
    /// A connection failed. `host` is `None` for a pod or Service.
    Connection { host: Option<String>, port: i64 },
    /// A pod or Service does not respond to an attempt to connect, or to the bytes that were written after it.
    Unanswered { host: String, port: i64, is_connected: bool },
    /// A TCP connection went to a container that no program plays.
    NoProgram { container: Text, port: i64 },
    /// The program that plays a container crashed.
    PodProgram { container: Text },
    /// The program logged an error. The text has no numbers or IDs.
    Log(String),
}

impl ErrorCause {
    /// Returns whether a retry cannot help, so that a single occurrence matters.
    pub fn is_permanent(&self) -> bool {
        match self {
            // Programs request a path such as `/version/openshift` to find out which platform they run on.
            Self::Denied { resource, .. } => !resource.starts_with('/'),
            Self::Exec { .. } | Self::Http { .. } | Self::NoProgram { .. } | Self::PodProgram { .. } => true,
            Self::Rejected { code, .. } => *code == 403,
            Self::Connection { host, .. } => host.is_some(),
            // Programs also request a resource to find out whether it is served.
            Self::NotServed { .. } | Self::Unanswered { .. } | Self::Log(_) => false,
        }
    }
}

/// The occurrences of an error. Times are since the start of the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProgramError {
    /// The process that had the error first.
    pub process: Text,
    /// The message of the last occurrence.
    pub detail: String,
    pub count: u64,
    pub first: Duration,
    pub last: Duration,
    /// The time between the last two attempts.
    pub interval: Duration,
    /// The start of a command just before the last occurrence, if only the rule for any command answered it.
    pub after_guess: Option<String>,
}

/// The errors that were not followed by a success.
#[derive(Clone, Debug, Default)]
pub struct ProgramErrors {
    errors: BTreeMap<ErrorCause, ProgramError>,
    /// The time and the start of the last command that only the rule for any command answered.
    last_guess: Option<(Duration, String)>,
    /// The open HTTP requests and TCP connections to pods.
    open: BTreeMap<open_requests::RequestKey, open_requests::RequestState>,
    /// The ports of connections that a program closed some time after it last received anything.
    closed_in_silence: BTreeSet<i64>,
}

impl ProgramErrors {
    pub fn iter(&self) -> impl Iterator<Item = (&ErrorCause, &ProgramError)> {
        self.errors.iter()
    }

    /// Records a line of a program's log if it reports an error.
    pub fn logged(&mut self, ctx: &Ctx, line: &str) {
        // A conflict that is never resolved is recorded with its request.
        if let Some(text) = log::error_in(line).filter(|text| !text.contains(apiserver::OPTIMISTIC_LOCK)) {
            self.add(ctx, ErrorCause::Log(log::pattern(&text)), &text);
        }
    }

    /// Records an occurrence of an error.
    pub fn add(&mut self, ctx: &Ctx, cause: ErrorCause, detail: &str) {
        if self.errors.len() >= ERRORS_MAX && !self.errors.contains_key(&cause) {
            let least =
                self.errors.iter().min_by_key(|(cause, it)| (cause.is_permanent(), it.count, it.last));
            let least = least.map(|(cause, _)| cause.clone());
            self.errors.retain(|cause, _| Some(cause) != least.as_ref());
        }
        let now = ctx.now().elapsed();
        let error = self.errors.entry(cause).or_insert_with(|| ProgramError {
            process: Text::from(&*ctx.process_name()),
            detail: String::new(),
            count: 0,
            first: now,
            last: now,
            interval: Duration::ZERO,
            after_guess: None,
        });
        let since = now.saturating_sub(error.last);
        if since > SAME_ATTEMPT {
            error.interval = since;
        }
        (error.count, error.last) = (error.count + 1, now);
        let guess = self.last_guess.as_ref().filter(|(at, _)| now <= *at + SAME_ATTEMPT);
        error.after_guess = guess.map(|(_, prefix)| prefix.clone());
        error.detail = shortened(detail, DETAIL_BYTES_MAX);
    }

    pub(crate) fn remove(&mut self, cause: &ErrorCause) {
        self.errors.remove(cause);
    }

    /// Forgets the errors that a successful request resolves.
    fn succeeded(&mut self, request: &Request) {
        let own_resource = resource_of(request);
        let own_object = object_of(request);
        let is_read = |verb: Verb| matches!(verb, Verb::Get | Verb::List | Verb::Watch);
        self.errors.retain(|cause, _| match cause {
            // Clients that are denied a WebSocket, which is a GET, fall back to a POST.
            ErrorCause::Denied { verb, group, resource, namespace } => {
                (group, resource, namespace) != (&request.group, &own_resource, &request.namespace)
                    || *verb != request.verb.as_str() && &*request.subresource != "exec"
            }
            // A program may delete and recreate an object that it cannot update.
            ErrorCause::Rejected { verb, resource, object, .. } => {
                (resource, object) != (&own_resource, &own_object) || is_read(*verb) != is_read(request.verb)
            }
            ErrorCause::NotServed { resource, .. } => *resource != request.resource,
            _ => true,
        });
    }
}

impl World {
    /// Records the outcome of an API request of a user's program. `request` needs only its method and target.
    pub fn program_received(&self, ctx: &Ctx, request: &HttpRequest, response: &HttpResponse) {
        let mut errors = self.program_errors.borrow_mut();
        if let HttpBody::Container(call, _) = &response.body
            && let ContainerStream::Command(words) = &call.wants
            && self.pod_programs.container(&call.pod, &call.container).is_none()
        {
            let words: Vec<&str> = words.iter().map(|word| &**word).collect();
            let now = Time::from_nanos(ctx.wall());
            let (program, prefix) = describe_command(&words);
            match self.behaviours.borrow().answer(&call.pod, call.spec(), &words, now) {
                None => {
                    let cause = ErrorCause::Exec { program, prefix, container: call.container.clone() };
                    errors.add(ctx, cause, &call.pod.full_name());
                }
                Some(script) => errors.last_guess = script.is_guess.then(|| (ctx.now().elapsed(), prefix)),
            }
        }
        if response.code < 400 && errors.errors.is_empty() {
            return;
        }
        let parsed = apiserver::parse_request(&request.method, &request.target, "", None).ok();
        if response.code < 400 {
            if let Some(request) = &parsed {
                errors.succeeded(request);
            }
            return;
        }
        let message = match &response.body {
            HttpBody::Object(status) => status["message"].str().to_owned(),
            HttpBody::Bytes(bytes) => json::parse(bytes).map_or_else(
                |_| String::from_utf8_lossy(bytes).into_owned(),
                |status| status["message"].str().to_owned(),
            ),
            HttpBody::List(_) | HttpBody::Watch(..) | HttpBody::Container(..) => return,
        };
        if let Some(cause) = cause_of(&request.target, parsed.as_ref(), response.code, &message) {
            errors.add(ctx, cause, &message);
        }
    }
}

/// Classifies an error response; `None` if programs get it in normal operation.
fn cause_of(target: &str, request: Option<&Request>, code: u16, message: &str) -> Option<ErrorCause> {
    // As in `User "x" cannot list resource "pods"`.
    let denied = message.split_once("forbidden: User \"").and_then(|(_, rest)| rest.split_once("\" cannot "));
    if let Some((_, rest)) = denied.filter(|_| code == 403) {
        let path = || target.split('?').next().unwrap_or_default().to_owned();
        return Some(ErrorCause::Denied {
            verb: rest.split(' ').next().unwrap_or_default().to_owned(),
            group: request.map(|it| it.group.clone()).unwrap_or_default(),
            resource: request.map_or_else(path, resource_of),
            namespace: request.map(|it| it.namespace.clone()).unwrap_or_default(),
        });
    }
    let request = request?;
    let has = |text: &str| message.contains(text);
    match code {
        404 if has("404 page not found") || has("could not find the requested resource") => {
            Some(ErrorCause::NotServed {
                api_version: request.api_version(),
                resource: request.resource.clone(),
            })
        }
        404 if request.verb != Verb::Create => None,
        409 if !has(apiserver::OPTIMISTIC_LOCK) => None,
        410 | 429 => None,
        _ if &*request.resource == "events" || has("because it is being terminated") => None,
        _ => Some(ErrorCause::Rejected {
            verb: request.verb,
            resource: resource_of(request),
            object: object_of(request),
            code,
        }),
    }
}

/// Returns the resource as RBAC names it: `pods/exec`.
fn resource_of(request: &Request) -> String {
    match &*request.subresource {
        "" => request.resource.to_string(),
        subresource => format!("{}/{subresource}", request.resource),
    }
}

fn object_of(request: &Request) -> String {
    format!("{}/{}", request.namespace, request.name)
}

/// Returns the program of a command, and the command up to it. Arguments and variables may contain passwords.
fn describe_command(command: &[&str]) -> (String, String) {
    let name = |word: &str| word.rsplit('/').next().unwrap_or_default().to_owned();
    let is_shell = matches!(command, [shell, option, _, ..]
        if name(shell).ends_with("sh") && option.starts_with('-') && option.ends_with('c'));
    let (shell, rest) = command.split_at(if is_shell { 2 } else { 0 });
    let script = rest.first().copied().unwrap_or_default();
    let program = script.split_whitespace().next().filter(|word| !word.contains('='));
    let prefix = shell.iter().copied().chain(program.filter(|word| script.starts_with(word)));
    let prefix = prefix.collect::<Vec<_>>().join(" ");
    (name(program.or(shell.first().copied()).unwrap_or_default()), prefix)
}

/// Returns the words of a text that fit into a length, on one line.
fn shortened(text: &str, bytes_max: usize) -> String {
    let mut short = String::new();
    for word in text.split_whitespace() {
        let separator = if short.is_empty() { "" } else { " " };
        if short.len() + word.len() > bytes_max {
            return format!("{short}{separator}…");
        }
        short.extend([separator, word]);
    }
    short
}
