//! Assembles the scenario: the operator, the objects that it needs, and samples for it to reconcile.

use crate::error::ScaffoldError;
use crate::manifests;
use crate::operator::{CRD_KIND, Operator};
use object::{ObjectExt, Value, value, yaml};
use scenario::ScenarioBuilder;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The maximum nesting depth of a generated sample.
const DEPTH_MAX: usize = 20;

/// Selects the operator and its samples.
#[derive(Clone, Debug)]
pub struct Options {
    /// A file or directory with the manifests that deploy the operator.
    pub manifests: PathBuf,
    /// The name of the operator's Deployment, if there are several.
    pub deployment: Option<String>,
    /// A file with the objects to create. By default a sample is taken from the manifests, or generated from a CRD.
    pub sample: Option<PathBuf>,
    pub keep_secrets: bool,
}

/// The contents of a generated scenario file and of the objects file that it includes.
#[derive(Clone, Debug)]
pub struct Generated {
    pub scenario: String,
    pub objects: String,
    /// Notes for the user on what was skipped, redacted or guessed.
    pub notes: Vec<String>,
}

/// Generates a scenario that creates the samples while the operator is subject to faults.
///
/// `program` is the operator's WebAssembly module, and `objects_file` the name under which the scenario includes
/// [`Generated::objects`]. `relative` converts a path so that it is relative to the scenario file.
pub fn generate(
    options: &Options,
    program: &Path,
    objects_file: &str,
    relative: &dyn Fn(&Path) -> String,
) -> Result<Generated, ScaffoldError> {
    let mut notes = Vec::new();
    let all = read(options, &options.manifests, &mut notes)?;
    let operator = Operator::find(&all, &options.manifests, options.deployment.as_deref())?;
    let component = operator.component(&relative(program), &mut notes);
    let (mut objects, samples) = contents(options, &operator, &all, &component, &mut notes)?;
    let mut scenario =
        with_faults(&operator, component, &samples).objects(vec![value!({"file": objects_file})]);
    // Unpatched CRDs are included from where they are generated, so that they stay up to date.
    let bases = options.manifests.join("crd/bases");
    let generated = manifests::read_directory(&bases, &mut Vec::new())?;
    if !generated.is_empty() && generated.iter().all(|it| it.kind() == CRD_KIND && objects.contains(it)) {
        objects.retain(|object| !generated.contains(object));
        scenario = scenario.section("crds", relative(&bases).into());
    }
    let scenario = scenario.to_text() + &example_property(&samples);
    Ok(Generated { scenario, objects: yaml::to_string_all(&objects), notes })
}

/// Reads manifests, and redacts their Secrets unless `--secrets` is given.
fn read(options: &Options, path: &Path, notes: &mut Vec<String>) -> Result<Vec<Value>, ScaffoldError> {
    let mut objects = manifests::read(path, notes)?;
    for object in &mut objects {
        let mut redacted = object.clone();
        source::redact::redact(&mut redacted);
        if ["data", "stringData"].iter().any(|field| redacted[*field] != object[*field]) {
            let name = format!("{} {}", object.kind(), object.name());
            notes.push(if options.keep_secrets {
                format!("the generated files contain the values of {name}")
            } else {
                format!("the values of {name} are redacted; pass --secrets if the operator needs them")
            });
        }
        if !options.keep_secrets {
            *object = redacted;
        }
    }
    Ok(objects)
}

/// Defaults the namespace of the samples, and adds the namespaces that they need.
fn place(samples: &mut [Value], namespace: &str, objects: &mut Vec<Value>) {
    let namespaces = objects.iter().chain(&*samples).filter(|object| object.kind() == "Namespace");
    let known = namespaces.map(ObjectExt::name).chain(controlplane::SYSTEM_NAMESPACES.iter().copied());
    let mut known: std::collections::BTreeSet<String> = known.chain([""]).map(str::to_owned).collect();
    for sample in samples {
        let is_cluster_scoped =
            |it: &Value| it["spec"]["names"]["kind"] == sample["kind"] && it["spec"]["scope"] == "Cluster";
        if sample.namespace().is_empty() && !objects.iter().any(is_cluster_scoped) {
            sample.set_or_omit(&["metadata", "namespace"], namespace);
        }
        if known.insert(sample.namespace().to_owned()) {
            objects.insert(
                0,
                value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": sample.namespace()}}),
            );
        }
    }
}

/// Returns an object to create. Prefers the largest CRD that has a sample, which is usually the main one.
fn sample(options: &Options, all: &[Value], notes: &mut Vec<String>) -> Result<Value, ScaffoldError> {
    let given = manifests::read_directory(&options.manifests.join("samples"), &mut Vec::new())?;
    let candidates = all.iter().filter(|object| object.kind() == CRD_KIND).filter_map(|definition| {
        let served = steps::crd_resources(definition);
        let sample = served.iter().find_map(|resource| {
            given
                .iter()
                .chain(all)
                .find(|it| it.kind() == &*resource.kind && it.api_version() == resource.api_version())
        });
        Some((definition, served.into_iter().next()?, sample))
    });
    let Some((definition, resource, sample)) =
        candidates.max_by_key(|(definition, _, sample)| (sample.is_some(), definition.to_string().len()))
    else {
        return Err(ScaffoldError::NoCrd { path: options.manifests.clone() });
    };
    if let Some(sample) = sample.filter(|sample| sample.get("spec") != Some(&Value::Null)) {
        return Ok(sample.clone());
    }
    notes.push(format!(
        "no sample was found, so a minimal {} was generated from its CRD; use --sample FILE to provide one",
        resource.kind
    ));
    let version =
        definition["spec"]["versions"].items().iter().find(|version| version["name"] == *resource.version);
    let spec =
        example(&version.unwrap_or(&Value::Null)["schema"]["openAPIV3Schema"]["properties"]["spec"], 0);
    Ok(
        value!({"apiVersion": resource.api_version(), "kind": &resource.kind, "metadata": {"name": "example"}, "spec": spec}),
    )
}

/// Returns a value that a schema accepts: its default, or a minimal one.
fn example(schema: &Value, depth: usize) -> Value {
    let given =
        [&schema["default"], &schema["enum"][0], &schema["minimum"]].into_iter().find(|it| !it.is_null());
    match (given, schema["type"].str()) {
        (Some(given), _) => given.clone(),
        (None, "object") if depth < DEPTH_MAX => {
            let mut object = value!({});
            for name in schema["required"].items() {
                object.set(&[name.str()], example(&schema["properties"][name.str()], depth + 1));
            }
            object
        }
        (None, "array") => Value::from(Vec::<Value>::new()),
        (None, "integer" | "number") => Value::from(1),
        (None, "boolean") => Value::from(false),
        (None, "string") => Value::from("example"),
        (None, _) => value!({}),
    }
}

/// Returns a scenario that creates the samples while the operator meets faults.
fn with_faults(operator: &Operator<'_>, component: Value, samples: &[Value]) -> ScenarioBuilder {
    let processes: Value = operator.processes().into_iter().map(Value::from).collect();
    let faults = value!([{"name": "disturbance", "draw": {
        "count": {"min": 1, "max": 3}, "between": {"from": "10s", "to": "30s"}, "for": {"min": "5s", "max": "20s"},
        "of": [
            {"delayWatch": {"client": &processes, "resource": "*", "delay": {"min": "100ms", "max": "5s"}}},
            {"loseResponse": {"client": &processes, "resource": "*", "probability": 0.3}},
            {"crash": {"process": &processes}},
        ],
    }}]);
    let title = format!("{} under faults", samples.last().map_or("", ObjectExt::kind));
    ScenarioBuilder::new(&operator.name, &title)
        .nodes(3)
        .fast_paths()
        .component(&operator.name, component)
        .plan(&value!([{"name": "create", "at": "20s", "create": samples.to_vec()}]), &faults)
        .property("no-orphans")
        .property("quiescent")
        .property("replicas-converge")
}

/// Returns a comment for the end of the file, with a property that users can adapt.
fn example_property(samples: &[Value]) -> String {
    let kind = samples.last().map_or("", ObjectExt::kind).escape_debug();
    format!(
        "# Add your own under `properties`, for example:
# - name: ready
#   rule: holds
#   kind: eventually
#   parameters: {{kind: {kind}, expression: object.status.phase == 'Ready'}}
"
    )
}

/// Returns the initial objects, and the samples for the operator to reconcile.
fn contents(
    options: &Options,
    operator: &Operator<'_>,
    all: &[Value],
    component: &Value,
    notes: &mut Vec<String>,
) -> Result<(Vec<Value>, Vec<Value>), ScaffoldError> {
    let mut objects = operator.objects(notes);
    let mut samples = match &options.sample {
        Some(path) => read(options, path, notes)?,
        None => vec![sample(options, all, notes)?],
    };
    // An operator with `WATCH_NAMESPACE` sees no other namespace.
    let watched = component["env"]["WATCH_NAMESPACE"].str().split(',').next().unwrap_or_default();
    place(&mut samples, watched, &mut objects);
    Ok((objects, samples))
}

/// Returns a scenario without steps or faults, and the operator's samples. `command` starts the operator, as
/// in `guest:operator.wasm`.
pub fn for_search(
    options: &Options,
    command: &str,
    notes: &mut Vec<String>,
) -> Result<(ScenarioBuilder, Vec<Value>), ScaffoldError> {
    let all = read(options, &options.manifests, notes)?;
    let operator = Operator::find(&all, &options.manifests, options.deployment.as_deref())?;
    let component = operator.component("", notes).with(&["program"], command);
    let (objects, samples) = contents(options, &operator, &all, &component, notes)?;
    let scenario = ScenarioBuilder::new(&operator.name, "")
        .objects(objects)
        .nodes(3)
        .component(&operator.name, component)
        .liveness(Duration::from_mins(3))
        .property("no-orphans")
        .property("replicas-converge");
    Ok((scenario, samples))
}
