//! A scenario file: its text, its parameters, and the scenarios it stands for.

use super::expression::Scalar;
use super::model::Scenario;
use super::read::{read_metadata, read_scenario};
use super::substitute::Substitution;
use super::{API_VERSION, Loader};
use super::{components, rewrite};
use controlplane::Component;
use document::{Document, DocumentError as ScenarioError, Node, Read, unknown};
use object::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use steps::Step;

/// The most settings that a matrix may stand for.
const MATRIX_MAX: usize = 1000;
/// Sections in which `${…}` is not replaced.
const FIXED: [&str; 5] = ["apiVersion", "kind", "metadata", "parameters", "matrix"];

/// A parameter of a scenario file.
#[derive(Clone, Debug, PartialEq)]
pub struct Parameter {
    /// The value when nobody gives one.
    pub default: Scalar,
    /// What it means.
    pub meaning: String,
}

/// The past that runs share: up to a time they are the run of one seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Past {
    /// How long, in whole milliseconds.
    pub until: Duration,
    /// The seed.
    pub seed: u64,
}

/// Is told how far one run is and how long it lasts; gives a reason if the run is to be broken off.
pub type Timekeeper = Box<dyn FnMut(Duration, Duration) -> Option<String>>;

/// Whoever watches runs from outside, with a clock of their own.
#[derive(Clone, Default)]
pub struct Watch(Option<Arc<dyn Fn(u64) -> Timekeeper + Send + Sync>>);

impl Watch {
    /// Has runs watched: `begin` is called with the seed of each when it begins.
    pub fn new(begin: impl Fn(u64) -> Timekeeper + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(begin)))
    }

    pub(crate) fn begin(&self, seed: u64) -> Option<Timekeeper> {
        self.0.as_ref().map(|begin| begin(seed))
    }
}

impl std::fmt::Debug for Watch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Watch({})", self.0.is_some())
    }
}

/// Who watches changes nothing about a run.
impl PartialEq for Watch {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// What a run changes about a scenario.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Settings {
    /// Parameters and their values, as texts.
    pub parameters: BTreeMap<String, String>,
    /// Feature gates.
    pub gates: BTreeMap<String, bool>,
    /// What processes and components are, by name: `model`, `guest:kubernetes@1.36.3`, `guest:operator.wasm`.
    pub components: BTreeMap<String, String>,
    /// The programs that `components`, here and in the scenario, stand for.
    pub programs: controlplane::Programs,
    /// Faults that are left out, by name.
    pub without: BTreeSet<String>,
    /// Choices that are not drawn.
    pub overrides: Vec<sim::Override>,
    /// Deliberate errors of the models.
    pub mutants: controlplane::Mutants,
    /// What the run has in common with others; nothing if it has a past of its own.
    pub past: Option<Past>,
    /// Whether the run without faults judges, whatever the scenario's properties.
    pub faultless: bool,
    /// Whether the models are without the scenario's bugs.
    pub fixed: bool,
    /// So many requests a second are added, and work takes time.
    pub load: Option<u32>,
    /// Who watches the run.
    pub watch: Watch,
}

/// A scenario file that was read and found right.
#[derive(Clone, Debug)]
pub struct ScenarioFile {
    document: Document,
    value: Value,
    name: String,
    title: String,
    digest: u64,
    parameters: BTreeMap<String, Parameter>,
    matrix: Vec<Settings>,
    /// The texts of the files it names, so that it can be read again without them.
    included: BTreeMap<String, String>,
    /// Whether `${…}` in it was replaced before, and is text now.
    is_flat: bool,
    /// The steps that a program added as typed values.
    steps: Vec<Step>,
}

impl ScenarioFile {
    /// Reads a file; `file` is what messages call it, `load` gives the text of the files it names.
    ///
    /// # Errors
    /// [`ScenarioError`] when anything about it is wrong.
    pub fn parse(file: &str, text: &str, load: Loader<'_>) -> Result<Self, ScenarioError> {
        let (document, value) = Document::parse(file, text)?;
        let (name, title) = read_front(&document, &value)?;
        let parameters = read_parameters(&document, &value)?;
        let mut read = Self {
            matrix: Vec::new(),
            digest: object::fnv::digest(text.as_bytes()),
            document,
            value,
            name,
            title,
            parameters,
            included: BTreeMap::new(),
            is_flat: false,
            steps: Vec::new(),
        };
        let included = std::cell::RefCell::new(BTreeMap::new());
        let remember = |path: &str| {
            let text = load(path)?;
            included.borrow_mut().insert(path.to_owned(), text.clone());
            Ok(text)
        };
        let (_, _, used) = read.read(&Settings::default(), &remember)?;
        read.refuse_unused(&used)?;
        read.included = included.into_inner();
        read.matrix = read.read_matrix()?;
        Ok(read)
    }

    /// Returns the file of a [`super::ScenarioBuilder`].
    pub(super) fn built(value: Value, steps: Vec<Step>) -> Result<Self, ScenarioError> {
        let document = Document::without_text(value["metadata"]["name"].str());
        let (name, title) = read_front(&document, &value)?;
        // A search stores this text, and its run keys must also be valid for the stored file.
        let digest = object::fnv::digest(rewrite::scenario_text(&value).as_bytes());
        let (parameters, matrix, included) = Default::default();
        let file =
            Self { document, value, name, title, digest, parameters, matrix, included, is_flat: true, steps };
        file.resolve(&Settings::default())?;
        Ok(file)
    }

    /// Gives the name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Gives the title.
    pub fn title(&self) -> &str {
        &self.title
    }

    /// Gives what messages call the file.
    pub fn file(&self) -> &str {
        &self.document.file
    }

    /// Gives a number that changes with the text.
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Gives the parameters.
    pub fn parameters(&self) -> &BTreeMap<String, Parameter> {
        &self.parameters
    }

    /// Gives the settings that the file's own matrix stands for: all combinations of the values it lists.
    pub fn matrix(&self) -> &[Settings] {
        &self.matrix
    }

    /// Gives the scenario under some settings.
    ///
    /// # Errors
    /// [`ScenarioError`] when a setting does not exist, or the scenario makes no sense with it.
    pub fn resolve(&self, settings: &Settings) -> Result<Scenario, ScenarioError> {
        self.resolve_written(settings).map(|(scenario, _)| scenario)
    }

    /// Gives the scenario under some settings as it is written when it stands alone: without parameters and other files.
    ///
    /// # Errors
    /// As [`Self::resolve`].
    pub fn flatten(&self, settings: &Settings) -> Result<Value, ScenarioError> {
        let (scenario, mut written) = self.resolve_written(settings)?;
        rewrite::stop_faults_at(&mut written, scenario.deadlines.faults_stop, &scenario);
        Ok(rewrite::flatten(written, &scenario, settings, &self.included))
    }

    /// Gives a file like this one that says what a scenario that stands alone says. It is read when it is resolved.
    #[must_use]
    pub fn saying(&self, value: Value) -> Self {
        let (parameters, matrix, included, steps) = Default::default();
        let (document, name, title) = (self.document.clone(), self.name.clone(), self.title.clone());
        Self { document, value, name, title, digest: 0, parameters, matrix, included, is_flat: true, steps }
    }

    fn resolve_written(&self, settings: &Settings) -> Read<(Scenario, Value)> {
        let load = |path: &str| {
            self.included.get(path).cloned().ok_or_else(|| format!("{path} was not read before"))
        };
        let (mut scenario, mut written, _) = self.read(settings, &load)?;
        if settings.faultless || settings.load.is_some() {
            rewrite::extend(&mut written, &scenario, settings);
            scenario = read_scenario(&self.document, &written, scenario.parameters, &load)?;
        }
        scenario.steps.extend(self.steps.iter().cloned());
        if settings.fixed && std::mem::take(&mut scenario.topology.bugs).is_empty() {
            return Err(
                self.refuse("no fix is known: it is not of the corpus, and has no topology.bugs".to_owned())
            );
        }
        let mut known = controlplane::Gates::of(scenario.version);
        for (name, on) in &settings.gates {
            known.set(name, *on).map_err(|error| self.refuse(unknown("feature gate", name, &error.known)))?;
            scenario.gates.insert(name.clone(), *on);
        }
        scenario.topology.mutants = settings.mutants;
        for (name, what) in &settings.components {
            let (name, what) =
                components::check(name, what).map_err(|error| self.refuse(error.to_string()))?;
            if scenario.steps.iter().any(|step| step.actor == name) {
                return Err(
                    self.refuse(format!("{name} does the steps of this file; give the program another name"))
                );
            }
            let replica = format!("{name}-0");
            if scenario.topology.places.contains_key(&replica) {
                return Err(self.refuse(format!("{name} has replicas; name each of them, such as {replica}")));
            }
            if Component::of(&name).is_none() {
                scenario.topology.places.entry(name.clone()).or_insert_with(components::deployed);
            }
            scenario.topology.components.insert(name, what);
        }
        let end = scenario.deadlines.run_length;
        if let Some(past) = settings.past.filter(|past| past.until >= end) {
            let [until, end] = [past.until, end].map(|time| time.as_secs_f64());
            return Err(self.refuse(format!("a run of {end} s cannot be forked at {until} s")));
        }
        let programs = || {
            scenario
                .topology
                .components
                .iter()
                .filter(|(_, what)| *what != super::MODEL)
                .map(|(name, _)| name)
        };
        let mut bugs =
            controlplane::BUGS.iter().filter(|bug| scenario.topology.bugs.iter().any(|name| name == bug.0));
        if let Some((bug, process, _)) = bugs.find(|bug| programs().any(|name| name.starts_with(bug.1))) {
            return Err(self.refuse(format!(
                "bug {bug} is a switch of the model of {process}, which is a program here; add --fixed"
            )));
        }
        if settings.past.is_some()
            && programs().next().is_some()
            && scenario.properties.iter().any(|it| it.rule == rules::faultless::RULE)
        {
            return Err(self.refuse(
                "programs cannot share their past with a run without faults; leave out --fork-at".to_owned(),
            ));
        }
        Ok((scenario, written))
    }

    fn refuse(&self, message: String) -> ScenarioError {
        ScenarioError { file: self.document.file.clone(), position: None, message }
    }

    /// Gives the values of all parameters.
    fn values(&self, settings: &Settings) -> Read<BTreeMap<String, Scalar>> {
        let mut values: BTreeMap<String, Scalar> = self
            .parameters
            .iter()
            .map(|(name, parameter)| (name.clone(), parameter.default.clone()))
            .collect();
        for (name, text) in &settings.parameters {
            let known: Vec<&str> = self.parameters.keys().map(String::as_str).collect();
            let Some(value) = values.get_mut(name) else {
                return Err(self.refuse(unknown("parameter", name, &known)));
            };
            let given = value.parse_like(text);
            *value = given
                .ok_or_else(|| self.refuse(format!("parameter {name} is {}, not {text:?}", value.kind())))?;
        }
        Ok(values)
    }

    fn read(&self, settings: &Settings, load: Loader<'_>) -> Read<(Scenario, Value, BTreeSet<String>)> {
        let values = self.values(settings)?;
        let mut substitution =
            Substitution { document: &self.document, parameters: &values, used: BTreeSet::new() };
        let mut value = self.value.clone();
        for (key, section) in
            self.value.entries().filter(|(key, _)| !self.is_flat && !FIXED.contains(&key.as_str()))
        {
            let replaced = substitution.apply(section, &format!("/{key}"))?;
            value.set(&[key.as_str()], replaced);
        }
        let used = substitution.used;
        let scenario = read_scenario(&self.document, &value, values, load)?;
        Ok((scenario, value, used))
    }

    fn refuse_unused(&self, used: &BTreeSet<String>) -> Read<()> {
        match self.parameters.keys().find(|name| !used.contains(*name)) {
            Some(name) => {
                let pointer = format!("/parameters/{name}");
                Err(self.document.key_error(&pointer, format!("parameter {name} is never used")))
            }
            None => Ok(()),
        }
    }

    fn read_matrix(&self) -> Read<Vec<Settings>> {
        let root = self.document.root(&self.value);
        let Some(node) = root.fields()?.get("matrix") else { return Ok(Vec::new()) };
        let mut fields = node.fields()?;
        let mut all = vec![Settings::default()];
        for (name, values) in fields.get("gates").map_or(Ok(Vec::new()), |node| node.entries())? {
            all = multiply(&values, all, |settings, value| {
                settings.gates.insert(name.to_owned(), value.bool()?);
                Ok(())
            })?;
        }
        for (name, values) in fields.get("parameters").map_or(Ok(Vec::new()), |node| node.entries())? {
            all = multiply(&values, all, |settings, value| {
                let scalar = Scalar::of(value.value)
                    .ok_or_else(|| value.error("a parameter is no list and no map"))?;
                settings.parameters.insert(name.to_owned(), scalar.to_string());
                Ok(())
            })?;
        }
        fields.finish()?;
        for settings in &all {
            self.resolve(settings)
                .map_err(|error| node.error(format!("in the matrix: {}", error.message)))?;
        }
        Ok(all)
    }
}

/// Gives each of `all` once for each of the listed values.
fn multiply(
    values: &Node<'_>,
    all: Vec<Settings>,
    set: impl Fn(&mut Settings, &Node<'_>) -> Read<()>,
) -> Read<Vec<Settings>> {
    let values_listed = values.items()?;
    if values_listed.len().saturating_mul(all.len()) > MATRIX_MAX {
        return Err(values.error(format!("the matrix stands for more than {MATRIX_MAX} settings")));
    }
    let mut product = Vec::new();
    for settings in all {
        for value in &values_listed {
            let mut settings = settings.clone();
            set(&mut settings, value)?;
            product.push(settings);
        }
    }
    Ok(product)
}

/// Reads what must be there whatever else is wrong: that it is a scenario, and its name and title.
fn read_front(document: &Document, value: &Value) -> Read<(String, String)> {
    let root = document.root(value);
    let mut fields = root.fields()?;
    let version = fields.require("apiVersion")?;
    if version.value.str() != API_VERSION {
        return Err(version.error(format!("apiVersion must be {API_VERSION}")));
    }
    let (name, title, _, _) = read_metadata(&fields.require("metadata")?)?;
    Ok((name, title))
}

fn read_parameters(document: &Document, value: &Value) -> Read<BTreeMap<String, Parameter>> {
    let root = document.root(value);
    let Some(node) = root.fields()?.get("parameters") else { return Ok(BTreeMap::new()) };
    let mut parameters = BTreeMap::new();
    for (name, entry) in node.entries()? {
        if matches!(name, "true" | "false") {
            let message = format!(
                "YAML takes this name for {name}: give the parameter another one, or put it in quotes"
            );
            return Err(entry.document.key_error(&entry.pointer, message));
        }
        let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
        if !name.starts_with(|c: char| c.is_ascii_alphabetic()) || !name.chars().all(is_name) {
            return Err(entry
                .document
                .key_error(&entry.pointer, "a parameter's name is made of letters and digits"));
        }
        let (default, meaning) = match entry.value {
            Value::Map(_) => {
                let mut fields = entry.fields()?;
                let default = fields.require("default")?;
                let meaning = fields.text("meaning")?;
                fields.finish()?;
                (default, meaning)
            }
            _ => (entry.clone(), String::new()),
        };
        let scalar =
            Scalar::of(default.value).ok_or_else(|| default.error("a parameter is no list and no map"))?;
        parameters.insert(name.to_owned(), Parameter { default: scalar, meaning });
    }
    Ok(parameters)
}
