//! Reads the scenarios and run keys that the command line names, and the flags that override a scenario.

use calibrate::ObservedLoad;
use clap::Args;
use explore::bug_report::{KEY_FILE, SCENARIO_FILE};
use host::files::{ReadError, read_text};
use pipeline::failure::Failure;
use pipeline::files;
use rules::RuleSet;
use scenario::{Key, LoadError, ScenarioFile, Settings, library, observed_files};
use std::path::{Path, PathBuf};

/// The maximum size of a scenario file.
const BYTES_MAX: u64 = 16 << 20;

/// The most scenarios that are suggested for an unknown name.
const SUGGESTIONS_MAX: usize = 5;

/// The flag that adds the user's rules to a scenario.
#[derive(Args, Debug)]
pub(crate) struct ScenarioRules {
    /// Also check the rules in this file or directory. A simulated run fails if it violates a rule. Can be
    /// repeated
    #[arg(long, value_name = "PATH", help_heading = "Scenario overrides")]
    rules: Vec<PathBuf>,
}

impl ScenarioRules {
    pub(crate) fn read(&self) -> Result<RuleSet, Failure> {
        pipeline::rule_files::read(&self.rules)
    }
}

/// The flags that override a scenario.
#[derive(Args, Debug)]
#[command(next_help_heading = "Scenario overrides")]
pub(crate) struct Changes {
    /// Set a Kubernetes feature gate in each component that has it; can be repeated
    #[arg(long, value_name = "NAME=BOOL")]
    gate: Vec<String>,

    /// Set a parameter of the scenario; can be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    param: Vec<String>,

    /// Choose the program that runs as a cluster component, such as `my-operator=guest:operator.wasm`. Can be repeated
    #[arg(long, value_name = "NAME=WHAT")]
    component: Vec<String>,

    /// Skip one of the simulated failures (faults) in the scenario file. Pass the name of the fault. Can be repeated
    #[arg(long, value_name = "FAULT")]
    without: Vec<String>,

    /// Run a scenario that reproduces a bug, but with the fix for that bug applied
    #[arg(long)]
    fixed: bool,

    /// Run each simulation with and without injected failures, and compare the results
    #[arg(long)]
    faultless: bool,
}

impl Changes {
    /// Converts the flags to the settings of a run.
    pub(crate) fn settings(&self, file: &ScenarioFile) -> Result<Settings, Failure> {
        let mut settings = if self.fixed { library::fix(file) } else { Settings::default() };
        settings.faultless = self.faultless;
        for gate in &self.gate {
            let (name, value) = pair("--gate", gate, "NAME=BOOL")?;
            let on = value.parse::<bool>().map_err(|_| {
                Failure::usage(format!("--gate {gate}: expected true or false, not {value:?}"))
            })?;
            settings.gates.insert(name.to_owned(), on);
        }
        for param in &self.param {
            let (name, value) = pair("--param", param, "NAME=VALUE")?;
            settings.parameters.insert(name.to_owned(), value.to_owned());
        }
        for component in &self.component {
            let (name, what) = pair("--component", component, "NAME=guest:kubernetes@1.36.3")?;
            settings.components.insert(name.to_owned(), what.to_owned());
        }
        settings.without.extend(self.without.iter().cloned());
        Ok(settings)
    }
}

fn pair<'a>(option: &str, text: &'a str, form: &str) -> Result<(&'a str, &'a str), Failure> {
    text.split_once('=').ok_or_else(|| {
        Failure::usage(format!("{option} {text}: the name must be followed by `=` and a value"))
            .hint(format!("expected {form}"))
    })
}

/// Returns the name of a scenario if a later command needs it as `--file`; `None` for a built-in scenario.
pub(crate) fn path_of(name: &str) -> Option<&str> {
    (Path::new(name).exists() || observed_files(name).is_some()).then_some(name)
}

/// Reads a scenario from a file, a built-in one by name, or that of an observed load.
pub(crate) fn read(name: &str) -> Result<ScenarioFile, Failure> {
    read_with_rules(name, RuleSet::default())
}

/// Like [`read`], with rules that are checked in addition to the scenario's properties.
pub(crate) fn read_with_rules(name: &str, rules: RuleSet) -> Result<ScenarioFile, Failure> {
    if let Some(files) = observed_files(name) {
        let load =
            ObservedLoad::read(Path::new(""), &files).map_err(|error| Failure::usage(error.to_string()))?;
        return load
            .scenario(name)
            .map(|file| file.with_rules(rules))
            .map_err(|error| Failure::usage(error.to_string()));
    }

    let path = Path::new(name);
    if !path.exists() {
        return library::scenario(name).map(|file| file.with_rules(rules)).ok_or_else(|| not_found(name));
    }
    let text = files::read(path, BYTES_MAX)?;
    // The scenario of a search can contain a cluster's objects, including Secrets.
    redact::learn(&object::yaml::parse(&text).unwrap_or_default());
    let directory = path.parent().unwrap_or(Path::new(".")).to_owned();
    let load = |beside: &str| match observed_files(beside) {
        Some(files) => ObservedLoad::read(&directory, &files)
            .map(|load| load.text())
            .map_err(|error| LoadError::Read(error.into())),
        None => manifests(&directory.join(beside)).map_err(|error| LoadError::Read(error.into())),
    };
    ScenarioFile::parse_with_rules(name, &text, &load, rules).map_err(|error| {
        Failure::usage(error.to_string()).hint("the file format is described in docs/simulation/scenarios.md")
    })
}

fn not_found(name: &str) -> Failure {
    let hint = did_you_mean(&library::similar(name)).unwrap_or_else(|| {
        let others: Vec<&str> =
            library::names().filter(|name| library::corpus().all(|it| it != *name)).collect();
        format!(
            "the built-in scenarios are {}, and the known bugs that seaworthy corpus lists",
            others.join(", ")
        )
    });
    Failure::usage(format!("{name:?} is not a file or a built-in scenario")).hint(hint)
}

/// Suggests the first few of some scenarios.
pub(super) fn did_you_mean(names: &[&str]) -> Option<String> {
    Some(match names[..names.len().min(SUGGESTIONS_MAX)].split_last()? {
        (only, []) => format!("did you mean {only}?"),
        (last, others) => format!("did you mean {} or {last}?", others.join(", ")),
    })
}

/// Reads a manifest file, or all manifests in a directory in the order of their names.
pub(crate) fn manifests(path: &Path) -> Result<String, ReadError> {
    let read = |path: &Path| read_text(path, BYTES_MAX);
    let Ok(entries) = std::fs::read_dir(path) else { return read(path) };
    let mut paths: Vec<_> = entries.filter_map(|entry| Some(entry.ok()?.path())).collect();
    paths.sort();
    let is_manifest = |path: &&PathBuf| {
        let is_kustomization = path.file_stem().is_some_and(|stem| stem == "kustomization");
        !is_kustomization
            && path.extension().is_some_and(|end| ["yaml", "yml", "json"].iter().any(|known| end == *known))
    };
    let texts = paths.iter().filter(is_manifest).map(|path| read(path));
    Ok(texts.collect::<Result<Vec<_>, _>>()?.join("\n---\n"))
}

/// Resolves a run key or the directory of a bug. `file` overrides the scenario.
pub(crate) fn find_run(
    key: &str,
    file: Option<&str>,
    rules: RuleSet,
) -> Result<(Key, ScenarioFile), Failure> {
    let path = if Path::new(key).is_dir() { Path::new(key).join(KEY_FILE) } else { key.into() };
    let is_kept = path.ends_with(KEY_FILE);
    let text = if is_kept { files::read(&path, BYTES_MAX)? } else { key.to_owned() };
    let key = Key::parse(text.trim()).map_err(|error| {
        Failure::usage(error.to_string())
            .hint("pass the ID of the run (run key) that `seaworthy simulate` printed, or pass SCENARIO@SEED (a scenario name and a random seed)")
    })?;
    let beside = path.with_file_name(SCENARIO_FILE).display().to_string();
    let file = read_with_rules(file.unwrap_or(if is_kept { &beside } else { &key.scenario }), rules)?;
    Ok((key, file))
}
