//! What the programs inside containers do: how long they take, when they are ready, how they end.
//!
//! This is given by the scenario, as the weather is: kubelets ask it, nobody else does.

use crate::command::{Script, words};
use object::{ObjectExt, Text, Time, Value};
use std::time::Duration;

/// A span of time that is drawn anew for each occurrence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// The least.
    pub min: Duration,
    /// The most.
    pub max: Duration,
}

impl Span {
    /// Makes a span.
    pub const fn new(min: Duration, max: Duration) -> Self {
        Self { min, max }
    }

    /// Makes a span in milliseconds.
    pub const fn millis(min: u64, max: u64) -> Self {
        Self::new(Duration::from_millis(min), Duration::from_millis(max))
    }

    /// Makes a span in seconds.
    pub const fn secs(min: u64, max: u64) -> Self {
        Self::new(Duration::from_secs(min), Duration::from_secs(max))
    }
}

/// How a container's program runs once it is started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Course {
    /// It runs until it is stopped.
    Forever,
    /// It ends by itself.
    Exits {
        /// After this long.
        after: Span,
        /// With this exit code.
        code: i32,
    },
    /// It grows until the kernel kills it.
    OomKilled {
        /// After this long.
        after: Span,
    },
    /// It stops answering; a liveness probe finds out, if there is one.
    Hangs {
        /// After this long.
        after: Span,
    },
}

/// How much of something a program uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Use {
    /// In bytes, when the program starts.
    pub start_bytes: i64,
    /// By how many bytes it grows in a second.
    pub growth_bytes_per_s: i64,
    /// How many bytes it grows to.
    pub bytes_max: i64,
}

impl Use {
    /// Gives an amount that does not change.
    pub const fn steady(bytes: i64) -> Self {
        Self { start_bytes: bytes, growth_bytes_per_s: 0, bytes_max: bytes }
    }

    /// Gives how many bytes are used so long after the start.
    pub fn after(&self, running: Duration) -> i64 {
        let seconds = i64::try_from(running.as_secs()).unwrap_or(i64::MAX);
        let grown = self.start_bytes.saturating_add(self.growth_bytes_per_s.saturating_mul(seconds));
        grown.min(self.bytes_max.max(self.start_bytes))
    }

    /// Gives how long after the start so many bytes are used, if ever.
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

/// What of its node a program uses; nothing unless a scenario says so.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Processor time, in thousandths of a core.
    pub cpu_milli: i64,
    /// Memory. A container that reaches its limit is killed.
    pub memory: Use,
    /// The node's disk: the container's own layer, its logs and its `emptyDir` volumes.
    pub disk: Use,
}

/// What a command answers that is run in a container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reply {
    /// What the command begins with, its words joined by spaces.
    pub command: Text,
    /// What it writes.
    pub output: Text,
    /// Its exit code.
    pub code: u8,
}

/// What a program answers over HTTP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// What the path begins with.
    pub path: Text,
    /// The status.
    pub code: u16,
    /// The body.
    pub output: Text,
}

/// What containers do that a rule matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Behaviour {
    /// Whether the image does not exist.
    pub image_missing: bool,
    /// From start to the first successful readiness probe; none if it never succeeds.
    pub ready_after: Option<Span>,
    /// How it runs.
    pub course: Course,
    /// From the order to stop to the end.
    pub stop: Span,
    /// What of its node it uses.
    pub usage: Usage,
    /// What it writes to its log when it starts; nothing said is what its command plainly says.
    pub log: Text,
    /// What commands answer that are run beside it.
    pub replies: Vec<Reply>,
    /// What it answers over HTTP, by the beginning of the path; the last that fits.
    pub pages: Vec<Page>,
}

impl Default for Behaviour {
    fn default() -> Self {
        Self {
            image_missing: false,
            ready_after: Some(Span::millis(500, 2000)),
            course: Course::Forever,
            stop: Span::millis(100, 1500),
            usage: Usage::default(),
            log: Text::default(),
            replies: Vec::new(),
            pages: Vec::new(),
        }
    }
}

/// Which containers a rule is about; what is empty matches all.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    /// The namespace.
    pub namespace: Text,
    /// A label that the pod must have, as key and value.
    pub label: Option<(Text, Text)>,
    /// What the pod's name must begin with.
    pub name_prefix: Text,
    /// What the image must be; without one, containers that `kubectl debug` adds are not meant.
    pub image: Text,
}

impl Target {
    fn covers(&self, pod: &Value, container: &Value) -> bool {
        // What is added to look into a pod is none of its programs.
        let is_added = || {
            let mut added = pod["spec"]["ephemeralContainers"].items().iter();
            added.any(|added| added["name"] == container["name"])
        };
        (self.namespace.is_empty() || *self.namespace == *pod.namespace())
            && self.label.as_ref().is_none_or(|(key, value)| pod.label(key) == Some(value))
            && pod.name().starts_with(&*self.name_prefix)
            && (if self.image.is_empty() { !is_added() } else { container["image"] == *self.image })
    }
}

/// The rules in force; the last that matches holds.
#[derive(Clone, Debug, Default)]
pub struct Behaviours {
    rules: Vec<(Target, Behaviour)>,
    are_measured: bool,
}

/// The most rules.
pub const RULES_MAX: usize = 10_000;

impl Behaviours {
    /// Adds a rule, before which older ones give way.
    pub fn add(&mut self, target: Target, behaviour: Behaviour) {
        assert!(self.rules.len() < RULES_MAX, "more than {RULES_MAX} rules of behaviour");
        self.are_measured |= behaviour.usage != Usage::default();
        self.rules.push((target, behaviour));
    }

    /// Tells whether anything was said about what programs use.
    pub(crate) fn are_measured(&self) -> bool {
        self.are_measured
    }

    /// Gives what a container does. Without a rule, one whose command only sleeps and exits does that; a container of a
    /// pod that is to end (`restartPolicy` other than Always) ends well after a few seconds, and any other runs for ever.
    pub fn of(&self, pod: &Value, container: &Value, is_init: bool) -> Behaviour {
        if let Some(behaviour) = self.rule(pod, container) {
            return behaviour.clone();
        }
        let image = container["image"].str();
        let ends = !is_pause(image)
            && (is_init && container["restartPolicy"] != "Always"
                || pod["spec"]["restartPolicy"] != "Always");
        let course = if ends { Course::Exits { after: Span::secs(1, 5), code: 0 } } else { Course::Forever };
        let told = Script::of(&words(container), Time::default()).and_then(|script| script.course());
        let image_missing = is_plainly_missing(image);
        Behaviour { course: told.unwrap_or(course), image_missing, ..Behaviour::default() }
    }

    /// Gives the rule that holds for a container.
    fn rule(&self, pod: &Value, container: &Value) -> Option<&Behaviour> {
        let found = self.rules.iter().rev().find(|(target, _)| target.covers(pod, container));
        found.map(|(_, behaviour)| behaviour)
    }

    /// Gives how much of a resource a container uses that has run for so long, in thousandths; none if nobody said so.
    pub(crate) fn used(
        &self,
        pod: &Value,
        container: &Value,
        resource: &str,
        running: Duration,
    ) -> Option<i64> {
        let usage = self.rule(pod, container)?.usage;
        match resource {
            _ if usage == Usage::default() => None,
            "cpu" => Some(usage.cpu_milli),
            "memory" => Some(usage.memory.after(running).saturating_mul(1000)),
            _ => None,
        }
    }

    /// Gives what a container writes to its log that started at a moment, each text with how long after that.
    pub(crate) fn log(&self, pod: &Value, container: &Value, started: Time) -> Vec<(Duration, String)> {
        match self.rule(pod, container).filter(|behaviour| !behaviour.log.is_empty()) {
            Some(behaviour) => vec![(Duration::ZERO, behaviour.log.to_string())],
            None => Script::of(&words(container), started).unwrap_or_default().output,
        }
    }

    /// Gives what a command does that is run in a container; none if nobody said so.
    pub(crate) fn answer(
        &self,
        pod: &Value,
        container: &Value,
        command: &[&str],
        now: Time,
    ) -> Option<Script> {
        let line = command.join(" ");
        let replies = self.rule(pod, container).map_or(&[][..], |behaviour| &behaviour.replies);
        match replies.iter().rev().find(|reply| line.starts_with(&*reply.command)) {
            Some(reply) => Some(Script::replying(&reply.output, reply.code)),
            None => Script::of(command, now),
        }
    }
}

/// Tells whether an image is the one that does nothing but wait, `registry.k8s.io/pause:3.10`.
fn is_pause(image: &str) -> bool {
    let name = image.rsplit('/').next().unwrap_or_default();
    name.split([':', '@']).next() == Some("pause")
}

/// Tells whether an image's name says itself that there is no such image: `registry.invalid/web`, which no name server
/// knows (RFC 2606), or a word such as `does-not-exist`.
fn is_plainly_missing(image: &str) -> bool {
    let parts = image.split(['/', ':', '.']).map(|part| part.replace(['-', '_'], "").to_ascii_lowercase());
    parts.into_iter().any(|part| {
        part.starts_with("invalid")
            || ["doesnotexist", "nonexist", "nosuchimage"].iter().any(|word| part.contains(word))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_image_only_waits() {
        assert!(is_pause("registry.k8s.io/pause:3.10") && is_pause("pause"));
        assert!(!is_pause("shop/pause-button:1") && !is_pause("pause/web"));
    }

    #[test]
    fn some_images_say_that_they_do_not_exist() {
        for image in [
            "registry.invalid/web:1",
            "invalid.registry.k8s.io/invalid/alpine:3.1",
            "nginx:does-not-exist",
            "nonexistent/app",
            "this_image_does_not_exist",
            "invalid-image",
        ] {
            assert!(is_plainly_missing(image), "{image}");
        }
        for image in
            ["nginx", "registry.example/web:1", "validator:1.2", "shop/existing:v2", "not-found-page"]
        {
            assert!(!is_plainly_missing(image), "{image}");
        }
    }
}
