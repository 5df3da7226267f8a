//! The flags of the cluster's own kube-apiserver and kube-controller-manager, read from their pods.
//!
//! A flag's value may be an address, a file or a cloud provider, so most flags are tested only by name. The values of the few
//! flags in [`FORWARDED`] are passed to the local processes.

use crate::binaries::{InstalledVersion, query};
use crate::error::{ControlPlaneError, Result};
use object::{ObjectExt, Value};
use report::ObjectRef;
use std::collections::BTreeMap;
use view::View;

/// The flags whose values only select features. Each value is a list with commas.
const FORWARDED: [&str; 6] = [
    "controllers",
    "disable-admission-plugins",
    "emulated-version",
    "enable-admission-plugins",
    "feature-gates",
    "runtime-config",
];
/// The admission plugins that never run. They call other servers, need a configuration file, or depend on a controller that
/// does not run.
pub(crate) const EXCLUDED_PLUGINS: [&str; 5] = [
    "EventRateLimit",
    "ImagePolicyWebhook",
    "MutatingAdmissionWebhook",
    "ResourceQuota",
    "ValidatingAdmissionWebhook",
];
/// The maximum number of flags and list items of one component. Each may cost one start of a process.
const FLAGS_MAX: usize = 500;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Component {
    ApiServer,
    ControllerManager,
}

impl Component {
    pub(crate) const ALL: [Self; 2] = [Self::ApiServer, Self::ControllerManager];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::ApiServer => "kube-apiserver",
            Self::ControllerManager => "kube-controller-manager",
        }
    }
}

/// A flag, or one item of a forwarded flag.
#[derive(Clone, Debug)]
pub(crate) struct Flag {
    pub name: String,
    /// `None` if only the name is tested.
    pub item: Option<String>,
    /// The first pod that has the flag.
    pub pod: ObjectRef,
}

impl Flag {
    pub(crate) fn text(&self) -> String {
        self.item
            .as_ref()
            .map_or_else(|| format!("--{}", self.name), |item| format!("--{}={item}", self.name))
    }

    /// Returns whether an error message names the item.
    fn is_named_in(&self, message: &str) -> bool {
        // A panic may name a controller that has nothing to do with the flag.
        let Some(item) = self.item.as_ref().filter(|_| !message.starts_with("panic: ")) else { return false };
        let (key, value) = item.split_once('=').unwrap_or((item, item));
        let name = if self.name == "emulated-version" { value } else { key.trim_start_matches('-') };
        // An unknown API group is reported without its version.
        let group = name.split('/').next().filter(|group| group.contains('.'));
        let words = message.split(|letter: char| !is_in_name(letter));
        words.map(|word| word.trim_matches(['.', '-'])).any(|word| word == name || Some(word) == group)
    }
}

/// A flag with which a component does not start.
#[derive(Debug)]
pub(crate) struct RefusedFlag {
    pub component: Component,
    pub flag: Flag,
    pub reason: String,
}

/// The flags of one component that no version has refused so far.
#[derive(Clone, Debug)]
pub(crate) struct Flags {
    pub component: Component,
    flags: Vec<Flag>,
}

/// Returns the containers in kube-system that run a component, each with its pod.
pub(crate) fn containers_of(view: &View, component: Component) -> impl Iterator<Item = (&Value, &Value)> {
    let pods = view.list_in("pods", "kube-system");
    let containers = pods.flat_map(|pod| pod["spec"]["containers"].items().iter().map(move |it| (pod, it)));
    containers.filter(move |(pod, container)| !pod.is_finished() && container["name"] == component.name())
}

fn is_in_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "-_./".contains(letter)
}

impl Flags {
    pub(crate) fn none(component: Component) -> Self {
        Self { component, flags: Vec::new() }
    }

    pub(crate) fn of(view: &View, component: Component) -> Self {
        let mut flags = BTreeMap::new();
        for (pod, container) in containers_of(view, component) {
            let arguments = container["command"].items().iter().chain(container["args"].items());
            // A shell script has several flags in one argument.
            let words: Vec<&str> = arguments.flat_map(|argument| argument.str().split_whitespace()).collect();
            // Earlier flags belong to a wrapper such as go-runner.
            let program = words.iter().position(|word| word.rsplit('/').next() == Some(component.name()));
            for (at, word) in words.iter().enumerate().skip(program.unwrap_or(0)) {
                let Some(flag) = word.strip_prefix("--") else { continue };
                let next = words.get(at + 1).copied().filter(|next| !next.starts_with("--"));
                let (name, value) = flag.split_once('=').unwrap_or((flag, next.unwrap_or_default()));
                if name.is_empty() || !name.chars().all(is_in_name) {
                    continue;
                }
                let items =
                    value.trim_matches(['"', '\'']).split(',').filter_map(|item| forwarded(name, item));
                for item in items.map(Some).chain([None]) {
                    let flag = Flag { name: name.to_owned(), item, pod: ObjectRef::of(pod) };
                    flags.entry(flag.text()).or_insert(flag);
                }
            }
        }
        Self { component, flags: flags.into_values().collect() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.flags.is_empty()
    }

    /// Returns the arguments for the local process.
    pub(crate) fn arguments(&self) -> impl Iterator<Item = String> {
        self.flags.iter().filter(|flag| flag.item.is_some()).map(Flag::text)
    }

    /// Removes and returns the flags whose names a version does not know.
    pub(crate) fn remove_unknown(&mut self, installed: &InstalledVersion) -> Result<Vec<RefusedFlag>> {
        let component = self.component;
        if self.flags.len() > FLAGS_MAX {
            return Err(ControlPlaneError::TooManyFlags { program: component.name(), limit: FLAGS_MAX });
        }
        if self.is_empty() {
            return Ok(Vec::new());
        }
        let run = |arguments: &[&str]| {
            let output = query(installed.path(component), arguments);
            output.map_err(|source| ControlPlaneError::Spawn { program: component.name(), source })
        };
        let help = String::from_utf8_lossy(&run(&["--help"])?.stdout).into_owned();
        // Descriptions also mention flags that no longer exist, so only the start of a line counts.
        let is_listed = |name: &str| help.contains(&format!("\n      {name} "));
        let mut refused = Vec::new();
        for flag in self.flags.iter().filter(|flag| flag.item.is_none() && !is_listed(&flag.text())) {
            // The help omits deprecated flags. With --help, the binary parses its flags and never starts.
            let reason = format!("unknown flag: {}", flag.text());
            if String::from_utf8_lossy(&run(&["--help", &flag.text()])?.stderr).contains(&reason) {
                refused.push(RefusedFlag { component, flag: flag.clone(), reason });
            }
        }
        self.flags.retain(|flag| refused.iter().all(|it| it.flag.name != flag.name));
        Ok(refused)
    }

    /// Calls `start` until the component runs. After each exit, the items that its error names move to `refused`.
    pub(crate) async fn start_without_refused<T>(
        &mut self,
        refused: &mut Vec<RefusedFlag>,
        start: impl AsyncFn(&Self) -> Result<T>,
    ) -> Result<T> {
        let component = self.component;
        loop {
            match start(self).await {
                Err(ControlPlaneError::Exited { program, reason })
                    if program == component.name() && self.flags.iter().any(|it| it.is_named_in(&reason)) =>
                {
                    let named = self.flags.extract_if(.., |flag| flag.is_named_in(&reason));
                    refused.extend(named.map(|flag| RefusedFlag { component, flag, reason: reason.clone() }));
                }
                other => return other,
            }
        }
    }
}

/// Returns a list item in the form in which it is passed on, or `None` if it must not be passed on.
fn forwarded(flag: &str, item: &str) -> Option<String> {
    let is_plain = !item.is_empty() && item.chars().all(|letter| is_in_name(letter) || letter == '=');
    if !FORWARDED.contains(&flag) || !is_plain || EXCLUDED_PLUGINS.contains(&item) {
        return None;
    }
    // The name of a disabled controller is validated too, and the controller does not run.
    Some(if flag == "controllers" { format!("-{}", item.trim_start_matches('-')) } else { item.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{Time, value};

    fn flags(component: Component, command: &[&str]) -> Flags {
        let container = value!({"name": component.name(), "command": command.to_vec()});
        let pod = value!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "kube-system", "name": "a"},
            "spec": {"containers": [container]},
        });
        Flags::of(&View::from_objects([pod], Time::UNIX_EPOCH), component)
    }

    #[test]
    fn only_values_that_select_features_are_passed_on() {
        let script = "/go-runner --log-file=/log /bin/kube-apiserver --etcd-servers=https://etcd.example:2379 \
            --cloud-provider aws --feature-gates A=true,B=false --runtime-config=$(CONFIG) \
            --enable-admission-plugins=NodeRestriction,ImagePolicyWebhook";
        let server = flags(Component::ApiServer, &["sh", "-c", script]);
        assert_eq!(
            server.arguments().collect::<Vec<_>>(),
            [
                "--enable-admission-plugins=NodeRestriction",
                "--feature-gates=A=true",
                "--feature-gates=B=false"
            ]
        );
        let has = |name: &str| server.flags.iter().any(|flag| flag.name == name);
        assert!(has("cloud-provider") && has("etcd-servers") && !has("log-file"));

        let manager = flags(Component::ControllerManager, &["--controllers=*,route,-ttl"]);
        assert_eq!(manager.arguments().collect::<Vec<_>>(), ["--controllers=-route", "--controllers=-ttl"]);
    }

    #[test]
    fn an_error_blames_only_the_item_that_it_names() {
        let command = ["--feature-gates=Foo=true,FooBar=true", "--runtime-config=a.k8s.io/v1=true"];
        let server = flags(Component::ApiServer, &command);
        let blamed = |message: &str| -> Vec<String> {
            server.flags.iter().filter(|flag| flag.is_named_in(message)).map(Flag::text).collect()
        };
        assert_eq!(blamed("unrecognized feature gate: FooBar"), ["--feature-gates=FooBar=true"]);
        assert_eq!(blamed("unknown api groups a.k8s.io"), ["--runtime-config=a.k8s.io/v1=true"]);
        assert!(blamed("panic: true is not false").is_empty());
    }
}
