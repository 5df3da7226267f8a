//! Parses `topology.components`, which selects a model or a real program for each process.

use super::model::ProgramConfig;
use controlplane::behaviour::ContainerSelector;
use controlplane::{Component, expand_variables};
use document::{Fields, Node, Read};
use object::CollectMap;
use std::collections::BTreeMap;
use std::time::Duration;
use steps::Loader;

/// The component value that selects the built-in model.
pub const MODEL: &str = "model";
/// The prefix of a component value that selects a real program.
const GUEST: &str = "guest:";

/// A program with its environment and arguments, in shell syntax: `NAMESPACE=shop guest:operator.wasm
/// --leader-elect=false`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GuestCommand<'a> {
    pub environment: Vec<(&'a str, &'a str)>,
    /// `kubernetes@1.36.3`, or the path of a module.
    pub program: &'a str,
    pub args: Vec<&'a str>,
}

impl<'a> GuestCommand<'a> {
    /// Parses a component value; `None` if it names no program. Words are split at whitespace, and there is
    /// no quoting.
    pub fn parse(what: &'a str) -> Option<Self> {
        let mut words = what.split_whitespace().peekable();
        let mut environment = Vec::new();
        while let Some(pair) = words.next_if(|word| !word.starts_with(GUEST)) {
            environment.push(pair.split_once('=').filter(|(name, _)| !name.is_empty())?);
        }
        let program = words.next()?.strip_prefix(GUEST).filter(|program| !program.is_empty())?;
        Some(Self { environment, program, args: words.collect() })
    }
}

/// The maximum number of replicas of a program.
pub const REPLICAS_MAX: u32 = 20;

/// The contents of `topology.components`.
#[derive(Default)]
pub(super) struct Components {
    /// The component value of each name.
    pub(super) values: BTreeMap<String, String>,
    /// The configuration of the user's controllers.
    pub(super) places: BTreeMap<String, ProgramConfig>,
    /// The containers that the other programs play.
    pub(super) pods: BTreeMap<String, ContainerSelector>,
}

/// Parses the components by name. Each is a string, or a map that also configures the program.
pub(super) fn read(node: &Node<'_>, load: Loader<'_>) -> Read<Components> {
    let mut components = BTreeMap::new();
    let mut places = BTreeMap::new();
    let mut pods = BTreeMap::new();
    for (name, what) in node.entries()? {
        if what.value.as_map().is_none() {
            let (name, text) = check(name, what.text()?).map_err(|error| what.error(error.to_string()))?;
            if Component::of(&name).is_none() {
                places.insert(name.clone(), deployed());
            }
            components.insert(name, text);
            continue;
        }
        let mut fields = what.fields()?;
        let program = fields.require("program")?;
        let (name, text) = check(name, program.text()?).map_err(|error| program.error(error.to_string()))?;
        if Component::of(&name).is_some() {
            return Err(what.error(format!(
                "{name} is a Kubernetes component; write it as a string, and set its replicas with topology.controllerManagers or topology.schedulers"
            )));
        }

        // Such a program gets its configuration from the pod.
        if let Some(selector) = fields.maybe("pods", super::behaviour::read_target)? {
            fields.finish()?;
            pods.insert(name.clone(), selector);
            components.insert(name, text);
            continue;
        }

        let replicas = fields.or("replicas", 1, |node| node.int(1, REPLICAS_MAX.into()))?;
        let config = read_program_config(&mut fields, load)?;
        fields.finish()?;
        for number in 0..replicas {
            let name = if replicas == 1 { name.clone() } else { format!("{name}-{number}") };
            components.insert(name.clone(), text.clone());
            places.insert(name.clone(), expanded(&config, &name));
        }
    }
    Ok(Components { values: components, places, pods })
}

/// Expands `$(NAME)` in the environment and the arguments, as the kubelet does. `HOSTNAME` is the process
/// name.
fn expanded(config: &ProgramConfig, process: &str) -> ProgramConfig {
    let mut known = BTreeMap::from([("HOSTNAME".to_owned(), process.to_owned())]);
    known.extend(
        config.environment.iter().map(|(name, text)| (name.clone(), text.replace("$(HOSTNAME)", process))),
    );
    let environment: BTreeMap<_, _> = config
        .environment
        .iter()
        .map(|(name, text)| (name.clone(), expand_variables(text, &known)))
        .collect_map();
    known.extend(environment.clone());
    ProgramConfig {
        args: config.args.iter().map(|text| expand_variables(text, &known)).collect(),
        environment,
        ..config.clone()
    }
}

/// Returns the default configuration of a program.
pub(super) fn deployed() -> ProgramConfig {
    let hosting = controlplane::Hosting { is_restarted: true, ..controlplane::Hosting::default() };
    ProgramConfig { hosting, ..ProgramConfig::default() }
}

fn read_program_config(fields: &mut Fields<'_>, load: Loader<'_>) -> Read<ProgramConfig> {
    let start_at = fields.or("startAt", Duration::ZERO, Node::duration)?;
    let named = |node: &Node<'_>| {
        let pair = node.text()?.split_once('/');
        let pair = pair.filter(|(namespace, name)| !namespace.is_empty() && !name.is_empty());
        pair.map(|(namespace, name)| (namespace.to_owned(), name.to_owned()))
            .ok_or_else(|| node.error("expected NAMESPACE/NAME"))
    };
    let service = fields.maybe("service", named)?;
    let account = fields.maybe("account", named)?;
    let text = |(name, node): (&str, Node<'_>)| {
        if name.is_empty() || name.contains(['=', '\0']) {
            return Err(node
                .document
                .key_error(&node.pointer, format!("invalid environment variable name {name:?}")));
        }
        Ok((name.to_owned(), plain(&node)?))
    };
    let environment = fields.get("env").map_or(Ok(Vec::new()), |node| node.entries())?;
    let file = |(path, node): (&str, Node<'_>)| {
        if !path.starts_with('/') {
            return Err(node.document.key_error(&node.pointer, format!("path {path:?} must be absolute")));
        }
        let Some(from) = node.value["file"].as_str() else { return Ok((path.to_owned(), plain(&node)?)) };
        Ok((path.to_owned(), load(from).map_err(|error| node.error(error.to_string()))?))
    };
    let files = fields.get("files").map_or(Ok(Vec::new()), |node| node.entries())?;
    let mut texts = |name| fields.or(name, Vec::new(), |node| node.items()?.iter().map(plain).collect());
    Ok(ProgramConfig {
        hosting: controlplane::Hosting { start_at, service, ..deployed().hosting },
        environment: environment.into_iter().map(text).collect::<Read<_>>()?,
        files: files.into_iter().map(file).collect::<Read<_>>()?,
        args: texts("args")?,
        directories: texts("folders")?,
        certificates: texts("certificates")?,
        account,
    })
}

/// Converts a scalar to the string that an environment variable or a file contains.
fn plain(node: &Node<'_>) -> Read<String> {
    if node.value.is_null() || node.value.as_map().is_some() || node.value.as_list().is_some() {
        return Err(node.error("expected a string; write \"\" for an empty one"));
    }
    Ok(node.value.as_str().map_or_else(|| node.value.to_string(), str::to_owned))
}

/// A process cannot be the given component.
#[derive(Debug, thiserror::Error)]
pub(super) enum ComponentError {
    #[error("invalid process name {name:?}: use at most 63 lowercase letters, digits, '-' and '.'")]
    InvalidName { name: String },
    #[error(
        "Seaworthy has no built-in simulation of {name}; compile the controller to a .wasm file with `seaworthy guest build`, then specify `guest:path/to/module.wasm`"
    )]
    NoModel { name: String },
    #[error(
        "invalid controller implementation {value:?}: expected `model` (simulated controllers), `guest:kubernetes@VERSION` (real Kubernetes controllers) or `guest:path/to/module.wasm` (your controller)"
    )]
    InvalidValue { value: String },
}

/// Validates a process name and its component value, and expands a short name to the full one.
pub(super) fn check(name: &str, what: &str) -> Result<(String, String), ComponentError> {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '.';
    if name.is_empty() || name.len() > 63 || !name.chars().all(is_plain) {
        return Err(ComponentError::InvalidName { name: name.to_owned() });
    }
    // The prefix `kube-` is optional.
    let full = ["controller-manager", "scheduler"]
        .into_iter()
        .any(|short| name.strip_prefix(short).is_some_and(|rest| rest.is_empty() || rest.starts_with('-')));
    let name = if full { format!("kube-{name}") } else { name.to_owned() };
    let is_component = Component::of(&name).is_some();
    match what {
        MODEL if is_component => {}
        MODEL => return Err(ComponentError::NoModel { name }),
        _ if GuestCommand::parse(what).is_some() => {}
        _ => return Err(ComponentError::InvalidValue { value: what.to_owned() }),
    }
    Ok((name, what.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_are_started_as_in_a_shell() {
        let command = GuestCommand::parse("A=1 B=x=y guest:a.wasm --v=4 C=2").expect("a program");
        assert_eq!(command.environment, [("A", "1"), ("B", "x=y")]);
        assert_eq!((command.program, &command.args[..]), ("a.wasm", &["--v=4", "C=2"][..]));
        for wrong in ["", "model", "a.wasm", "guest:", "A guest:a.wasm", "guest: a.wasm"] {
            assert_eq!(GuestCommand::parse(wrong), None, "{wrong}");
        }
    }
}
