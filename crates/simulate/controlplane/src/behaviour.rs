//! Simulated behaviour of the programs in containers: readiness, run time, exit code, resource usage and
//! output.
//!
//! The scenario configures it. Controllers never read it.

use crate::command::{Script, words};
use crate::hashed::Map;
use crate::stand_ins::ObservedImages;
use object::{ObjectExt, Text, Time, Value};
use std::sync::Arc;
use std::time::Duration;

/// A range from which a duration is drawn at each use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DurationRange {
    pub min: Duration,
    pub max: Duration,
}

impl DurationRange {
    pub const fn new(min: Duration, max: Duration) -> Self {
        Self { min, max }
    }

    pub const fn millis(min: u64, max: u64) -> Self {
        Self::new(Duration::from_millis(min), Duration::from_millis(max))
    }

    pub const fn secs(min: u64, max: u64) -> Self {
        Self::new(Duration::from_secs(min), Duration::from_secs(max))
    }
}

/// Whether and how a started container exits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitBehaviour {
    /// It runs until it is stopped.
    Forever,
    /// It exits by itself.
    Exits { after: DurationRange, code: i32 },
    /// Its memory grows until it is OOMKilled.
    OomKilled { after: DurationRange },
    /// It stops responding, which a liveness probe detects if there is one.
    Hangs { after: DurationRange },
}

/// Memory or disk usage that grows linearly up to a maximum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ByteUsage {
    /// Usage when the program starts.
    pub start_bytes: i64,
    pub growth_bytes_per_s: i64,
    pub bytes_max: i64,
}

impl ByteUsage {
    /// Returns a constant usage.
    pub const fn steady(bytes: i64) -> Self {
        Self { start_bytes: bytes, growth_bytes_per_s: 0, bytes_max: bytes }
    }

    /// Returns the usage in bytes after running for the given time.
    pub fn after(&self, running: Duration) -> i64 {
        let seconds = i64::try_from(running.as_secs()).unwrap_or(i64::MAX);
        let grown = self.start_bytes.saturating_add(self.growth_bytes_per_s.saturating_mul(seconds));
        grown.min(self.bytes_max.max(self.start_bytes))
    }

    /// Returns how long after the start the usage reaches `bytes`, if it ever does.
    pub fn reaches(&self, bytes: i64) -> Option<Duration> {
        if self.start_bytes >= bytes {
            return Some(Duration::ZERO);
        }
        let grows = self.growth_bytes_per_s > 0 && self.bytes_max >= bytes;
        let seconds =
            (bytes - self.start_bytes).unsigned_abs().div_ceil(self.growth_bytes_per_s.max(1).unsigned_abs());
        grows.then(|| Duration::from_secs(seconds))
    }
}

/// The node resources that a container uses. Zero unless the scenario sets them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResourceUsage {
    /// CPU usage in millicores.
    pub cpu_milli: i64,
    /// Memory. A container that reaches its limit is killed.
    pub memory: ByteUsage,
    /// Ephemeral storage: the container's writable layer, its logs and its `emptyDir` volumes.
    pub disk: ByteUsage,
}

/// The command of an [`ExecStub`] that applies if no other stub matches and the command is not trivial.
pub const ANY_COMMAND: &str = "*";

/// A canned result for a command run with `kubectl exec`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExecStub {
    /// The prefix to match against the command's arguments, joined by spaces, or [`ANY_COMMAND`].
    pub command: Text,
    pub output: Text,
    pub stderr: Text,
    pub code: u8,
}

/// A canned HTTP response of a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpStub {
    /// The prefix to match against the request path.
    pub path: Text,
    /// The HTTP status code.
    pub code: u16,
    pub output: Text,
}

/// The behaviour of the containers that a rule matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Behaviour {
    /// Whether the image does not exist.
    pub image_missing: bool,
    /// From start to the first successful readiness probe; `None` if it never succeeds.
    pub ready_after: Option<DurationRange>,
    pub course: ExitBehaviour,
    /// The time from SIGTERM to exit.
    pub stop: DurationRange,
    pub usage: ResourceUsage,
    /// The log output at startup. If empty, it is derived from the container's command.
    pub log: Text,
    /// Results of `kubectl exec` commands.
    pub replies: Vec<ExecStub>,
    /// HTTP responses by path prefix. The last match wins.
    pub pages: Vec<HttpStub>,
}

impl Default for Behaviour {
    fn default() -> Self {
        Self {
            image_missing: false,
            ready_after: Some(DurationRange::millis(500, 2000)),
            course: ExitBehaviour::Forever,
            stop: DurationRange::millis(100, 1500),
            usage: ResourceUsage::default(),
            log: Text::default(),
            replies: Vec::new(),
            pages: Vec::new(),
        }
    }
}

/// The fields of a [`Behaviour`] that a rule sets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BehaviourPatch {
    pub image_missing: Option<bool>,
    pub ready_after: Option<Readiness>,
    pub course: Option<ExitBehaviour>,
    pub stop: Option<DurationRange>,
    pub cpu_milli: Option<i64>,
    pub memory: Option<ByteUsage>,
    pub disk: Option<ByteUsage>,
    pub log: Option<Text>,
    /// Added after the existing ones, over which they take precedence.
    pub replies: Vec<ExecStub>,
    /// Added after the existing ones, over which they take precedence.
    pub pages: Vec<HttpStub>,
}

/// The value of [`Behaviour::ready_after`].
pub type Readiness = Option<DurationRange>;

impl BehaviourPatch {
    /// Returns a behaviour with the fields of this patch.
    pub fn applied_to(&self, mut base: Behaviour) -> Behaviour {
        base.replies.extend_from_slice(&self.replies);
        base.pages.extend_from_slice(&self.pages);
        Behaviour {
            image_missing: self.image_missing.unwrap_or(base.image_missing),
            ready_after: self.ready_after.unwrap_or(base.ready_after),
            course: self.course.unwrap_or(base.course),
            stop: self.stop.unwrap_or(base.stop),
            usage: ResourceUsage {
                cpu_milli: self.cpu_milli.unwrap_or(base.usage.cpu_milli),
                memory: self.memory.unwrap_or(base.usage.memory),
                disk: self.disk.unwrap_or(base.usage.disk),
            },
            log: self.log.clone().unwrap_or(base.log),
            replies: base.replies,
            pages: base.pages,
        }
    }
}

/// Selects the containers that a rule applies to. Empty fields match everything.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ContainerSelector {
    pub namespace: Text,
    /// A label that the pod must have, as key and value.
    pub label: Option<(Text, Text)>,
    /// A prefix of the pod's name.
    pub name_prefix: Text,
    /// The exact image. Without one or a container name, ephemeral containers (`kubectl debug`) do not match.
    pub image: Text,
    /// The exact name of the container.
    pub container: Text,
}

impl ContainerSelector {
    pub(crate) fn covers(&self, pod: &Value, container: &Value) -> bool {
        // Ephemeral containers are debugging tools and not part of the workload.
        let is_added = || {
            let mut added = pod["spec"]["ephemeralContainers"].items().iter();
            added.any(|added| added["name"] == container["name"])
        };
        (self.namespace.is_empty() || *self.namespace == *pod.namespace())
            && self.label.as_ref().is_none_or(|(key, value)| pod.label(key) == Some(value))
            && pod.name().starts_with(&*self.name_prefix)
            && (self.image.is_empty() || container["image"] == *self.image)
            && (self.container.is_empty() || container["name"] == *self.container)
            && !(self.image.is_empty() && self.container.is_empty() && is_added())
    }
}

/// The configured rules. The last matching rule wins, and then all matching patches are applied in order.
#[derive(Clone, Debug, Default)]
pub struct Behaviours {
    rules: Vec<(ContainerSelector, Behaviour)>,
    /// The positions of the rules, by the namespace of their selector.
    by_namespace: Map<Text, Vec<usize>>,
    patches: Vec<(ContainerSelector, BehaviourPatch)>,
    are_measured: bool,
    /// Present if pod statuses decide about images.
    images: Option<Arc<ObservedImages>>,
}

/// The maximum number of rules.
pub const RULES_MAX: usize = 10_000;

impl Behaviours {
    /// Returns the behaviours of a copy, whose `images`, if given, replace the guesses from image names.
    pub(crate) fn for_copy(images: Option<Arc<ObservedImages>>) -> Self {
        Self { images, ..Self::default() }
    }

    /// Adds a rule that takes precedence over earlier ones.
    pub fn add(&mut self, target: ContainerSelector, behaviour: Behaviour) {
        assert!(self.rules.len() < RULES_MAX, "more than {RULES_MAX} rules of behaviour");
        self.are_measured |= behaviour.usage != ResourceUsage::default();
        self.by_namespace.entry(target.namespace.clone()).or_default().push(self.rules.len());
        self.rules.push((target, behaviour));
    }

    /// Adds a rule that changes only the fields that it sets.
    pub fn merge(&mut self, target: ContainerSelector, patch: BehaviourPatch) {
        assert!(self.patches.len() < RULES_MAX, "more than {RULES_MAX} rules of behaviour");
        self.are_measured |= patch.applied_to(Behaviour::default()).usage != ResourceUsage::default();
        self.patches.push((target, patch));
    }

    /// Returns whether any rule sets resource usage.
    pub(crate) fn are_measured(&self) -> bool {
        self.are_measured
    }

    /// Returns the behaviour of a container. Without a matching rule, a command that only sleeps and exits is
    /// interpreted. Otherwise the container succeeds after a few seconds if the pod's `restartPolicy` is not
    /// Always, and runs forever if it is.
    pub fn of(&self, pod: &Value, container: &Value, is_init: bool) -> Behaviour {
        if let Some(behaviour) = self.rule(pod, container) {
            return self.patched(pod, container, behaviour.clone());
        }
        let image = container["image"].str();
        let may_guess = self.images.as_ref().is_none_or(|images| images.allows_guess(image));
        let image_missing = may_guess && is_obviously_missing(image)
            || self.images.as_ref().is_some_and(|images| images.fails_to_pull(pod, container));

        let only_waits = may_guess && is_pause(image);
        let ends = !only_waits
            && (is_init && container["restartPolicy"] != "Always"
                || pod["spec"]["restartPolicy"] != "Always");
        let course = if ends {
            ExitBehaviour::Exits { after: DurationRange::secs(1, 5), code: 0 }
        } else {
            ExitBehaviour::Forever
        };
        let scripted = Script::of(&words(container), Time::default()).and_then(|script| script.course());
        let usual = Behaviour { course: scripted.unwrap_or(course), image_missing, ..Behaviour::default() };
        self.patched(pod, container, usual)
    }

    fn patched(&self, pod: &Value, container: &Value, base: Behaviour) -> Behaviour {
        let matching = self.patches.iter().filter(|(target, _)| target.covers(pod, container));
        matching.fold(base, |behaviour, (_, patch)| patch.applied_to(behaviour))
    }

    /// Returns what the rules say about a container, without interpreting its command.
    fn configured(&self, pod: &Value, container: &Value) -> Behaviour {
        self.patched(pod, container, self.rule(pod, container).cloned().unwrap_or_default())
    }

    /// Returns the rule that applies to a container.
    fn rule(&self, pod: &Value, container: &Value) -> Option<&Behaviour> {
        let last_in = |namespace: &str| {
            self.by_namespace.get(namespace)?.iter().rfind(|at| self.rules[**at].0.covers(pod, container))
        };
        last_in("").max(last_in(pod.namespace())).map(|at| &self.rules[*at].1)
    }

    /// Returns a container's usage of a resource after the given run time, in milli-units; `None` if no rule
    /// sets it.
    pub(crate) fn used(
        &self,
        pod: &Value,
        container: &Value,
        resource: &str,
        running: Duration,
    ) -> Option<i64> {
        let usage = self.configured(pod, container).usage;
        match resource {
            _ if usage == ResourceUsage::default() => None,
            "cpu" => Some(usage.cpu_milli),
            "memory" => Some(usage.memory.after(running).saturating_mul(1000)),
            _ => None,
        }
    }

    /// Returns the log output of a container, each piece with its offset from the start time.
    pub(crate) fn log(&self, pod: &Value, container: &Value, started: Time) -> Vec<(Duration, String)> {
        match &*self.configured(pod, container).log {
            "" => Script::of(&words(container), started).unwrap_or_default().output,
            log => vec![(Duration::ZERO, log.to_owned())],
        }
    }

    /// Returns the result of an exec command in a container; `None` if it is not configured.
    pub(crate) fn answer(
        &self,
        pod: &Value,
        container: &Value,
        command: &[&str],
        now: Time,
    ) -> Option<Script> {
        let line = command.join(" ");
        let replies = self.configured(pod, container).replies;
        let reply = replies.iter().rfind(|reply| line.starts_with(&*reply.command));
        let fallback = || replies.iter().rfind(|reply| *reply.command == *ANY_COMMAND).map(Script::replying);
        reply.map(Script::replying).or_else(|| Script::of(command, now)).or_else(fallback)
    }
}

/// Returns whether an image is the pause image, such as `registry.k8s.io/pause:3.10`.
fn is_pause(image: &str) -> bool {
    let name = image.rsplit('/').next().unwrap_or_default();
    name.split([':', '@']).next() == Some("pause")
}

/// Returns whether an image name is obviously nonexistent: `registry.invalid/web` (RFC 2606), or one
/// containing a word such as `does-not-exist`.
pub(crate) fn is_obviously_missing(image: &str) -> bool {
    let mut name = image.to_ascii_lowercase();
    name.retain(|c| !matches!(c, '-' | '_'));
    name.split(['/', ':', '.']).any(|part| part.starts_with("invalid"))
        || ["doesnotexist", "nonexist", "nosuchimage"].iter().any(|word| name.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_pause_image_is_treated_as_idle() {
        assert!(is_pause("registry.k8s.io/pause:3.10") && is_pause("pause"));
        assert!(!is_pause("shop/pause-button:1") && !is_pause("pause/web"));
    }

    #[test]
    fn obviously_missing_images_are_recognized_by_name() {
        for image in [
            "registry.invalid/web:1",
            "invalid.registry.k8s.io/invalid/alpine:3.1",
            "nginx:does-not-exist",
            "nonexistent/app",
            "this_image_does_not_exist",
            "invalid-image",
        ] {
            assert!(is_obviously_missing(image), "{image}");
        }
        for image in
            ["nginx", "registry.example/web:1", "validator:1.2", "shop/existing:v2", "not-found-page"]
        {
            assert!(!is_obviously_missing(image), "{image}");
        }
    }
}
