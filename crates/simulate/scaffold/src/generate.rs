//! `seaworthy guest new`: a scenario for an operator, from the manifests that it is deployed by.

use super::manifests;
use super::operator::{DEFINITION, Operator};
use crate::commands::{Answer, scenario_input};
use crate::failure::Failure;
use crate::files;
use clap::Args;
use object::{ObjectExt, Value, value, yaml};
use scenario::ScenarioBuilder;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How deep the example of an object goes.
const DEPTH_MAX: usize = 20;

/// Write a scenario for an operator, from the manifests that deploy it
///
/// They are its definitions, roles, webhooks and its Deployment, as kubebuilder has them in config, or as one file for
/// kubectl apply. The scenario creates an object, has things go wrong, and says what must hold.
#[derive(Args, Debug)]
pub(super) struct NewArgs {
    /// The file or the folder with the manifests, or -; a kustomization in it or in its folder default is built
    #[arg(value_name = "PATH", default_value = "config")]
    manifests: PathBuf,

    /// The Deployment that is the operator, if there are several
    #[arg(long, value_name = "NAME")]
    deployment: Option<String>,

    /// A file with the objects to create; by default one of PATH/samples, or the least that a definition allows
    #[arg(long, value_name = "FILE")]
    sample: Option<PathBuf>,

    /// Keep the values of Secrets; by default they are replaced with "redacted"
    #[arg(long)]
    secrets: bool,

    /// The program, as guest build makes it
    #[arg(long, value_name = "FILE", default_value = "operator.wasm")]
    program: String,

    /// Where the scenario is written; what it takes from the manifests comes beside it
    #[arg(long, short, value_name = "FILE", default_value = "scenario.yaml")]
    out: PathBuf,
}

/// Runs the command.
pub(super) fn run(args: &NewArgs) -> Result<Answer, Failure> {
    let beside = args.out.with_extension("objects.yaml");
    if let Some(taken) = [&args.out, &beside].into_iter().find(|path| path.exists()) {
        let message = format!("{} is there already", taken.display());
        return Err(Failure::usage(message).hint("--out names another file"));
    }
    let (mut notes, out) = (Vec::new(), args.out.to_string_lossy());
    let all = read(args, &args.manifests, &mut notes)?;
    let operator = Operator::find(&all, &args.manifests.to_string_lossy(), args.deployment.as_deref())?;
    let component = operator.component(&from_scenario(Path::new(&args.program), args), &mut notes);
    let (mut objects, samples) = contents(args, &operator, &all, &component, &mut notes)?;
    let name = beside.file_name().unwrap_or_default().to_string_lossy();
    let mut scenario = with_faults(&operator, component, &samples).objects(vec![value!({"file": &*name})]);
    // Definitions that nothing patches are read from where they are generated, and so stay up to date.
    let bases = args.manifests.join("crd/bases");
    let generated = manifests::read_folder(&bases, &mut Vec::new())?;
    if !generated.is_empty() && generated.iter().all(|it| it.kind() == DEFINITION && objects.contains(it)) {
        objects.retain(|object| !generated.contains(object));
        scenario = scenario.section("crds", from_scenario(&bases, args).into());
    }
    files::write_private(&beside, &yaml::to_string_all(&objects))?;
    files::write_private(&args.out, &(scenario.to_text() + &example_property(&samples)))?;
    scenario_input::read(&out).map_err(|failure| {
        failure
            .hint(format!("{out} and {} are written, and do not run until that is mended", beside.display()))
    })?;
    let notes: String = notes.iter().map(|note| format!("note: {note}\n")).collect();
    Ok(Answer::Text(format!(
        "{notes}{out} is written. Build the operator, then run it:\n  seaworthy guest build ./cmd -o {}\n  seaworthy simulate \
         {out} --seeds 20\n",
        args.program
    )))
}

/// Reads manifests, and redacts their Secrets unless `--secrets` is given.
fn read(args: &NewArgs, path: &Path, notes: &mut Vec<String>) -> Result<Vec<Value>, Failure> {
    let mut objects = manifests::read(path, notes)?;
    for object in &mut objects {
        let mut redacted = object.clone();
        source::redact::redact(&mut redacted);
        if ["data", "stringData"].iter().any(|field| redacted[*field] != object[*field]) {
            let name = format!("{} {}", object.kind(), object.name());
            notes.push(if args.secrets {
                format!("the values of {name} are in the files that were written")
            } else {
                format!("the values of {name} are redacted; pass --secrets if the operator needs them")
            });
        }
        if !args.secrets {
            *object = redacted;
        }
    }
    Ok(objects)
}

/// Gives a path that begins here as one that begins beside the scenario.
fn from_scenario(path: &Path, args: &NewArgs) -> String {
    files::relative(path, &args.out.with_file_name("."))
}

/// Puts samples without a namespace into one, and adds the namespaces that they need.
fn place(samples: &mut [Value], namespace: &str, objects: &mut Vec<Value>) {
    let namespaces = objects.iter().chain(&*samples).filter(|object| object.kind() == "Namespace");
    let known = namespaces.map(ObjectExt::name).chain(controlplane::SYSTEM_NAMESPACES.iter().copied());
    let mut known: std::collections::BTreeSet<String> = known.chain([""]).map(str::to_owned).collect();
    for sample in samples {
        let is_global =
            |it: &Value| it["spec"]["names"]["kind"] == sample["kind"] && it["spec"]["scope"] == "Cluster";
        if sample.namespace().is_empty() && !objects.iter().any(is_global) {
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

/// Gives an object to create, of the kind with the longest definition that has a sample: that is the main one as a rule.
fn sample(args: &NewArgs, all: &[Value], notes: &mut Vec<String>) -> Result<Value, Failure> {
    let given = manifests::read_folder(&args.manifests.join("samples"), &mut Vec::new())?;
    let candidates = all.iter().filter(|object| object.kind() == DEFINITION).filter_map(|definition| {
        let served = scenario::defined(definition);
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
        let message = format!("{} holds no definition of a custom resource", args.manifests.display());
        return Err(Failure::usage(message).hint("--sample names a file with what the operator works on"));
    };
    if let Some(sample) = sample.filter(|sample| sample.get("spec") != Some(&Value::Null)) {
        return Ok(sample.clone());
    }
    notes.push(format!(
        "the {} that is created is made up from its definition; --sample names a real one",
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

/// Makes a value that a schema allows: its default, or the least that it wants.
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

/// Gives what is there from the beginning, and what the operator is to work on.
fn contents(
    args: &NewArgs,
    operator: &Operator<'_>,
    all: &[Value],
    component: &Value,
    notes: &mut Vec<String>,
) -> Result<(Vec<Value>, Vec<Value>), Failure> {
    let mut objects = operator.objects(notes);
    let mut samples = match &args.sample {
        Some(path) => read(args, path, notes)?,
        None => vec![sample(args, all, notes)?],
    };
    // An operator that is told which namespace to watch sees no other.
    let watched = component["env"]["WATCH_NAMESPACE"].str().split(',').next().unwrap_or_default();
    place(&mut samples, watched, &mut objects);
    Ok((objects, samples))
}

/// Gives a scenario without steps and faults for an operator that is started by a command, and its samples.
pub(crate) fn for_search(
    manifests: PathBuf,
    sample: Option<PathBuf>,
    secrets: bool,
    command: &str,
    notes: &mut Vec<String>,
) -> Result<(ScenarioBuilder, Vec<Value>), Failure> {
    let args =
        NewArgs { manifests, sample, secrets, deployment: None, program: String::new(), out: PathBuf::new() };
    let all = read(&args, &args.manifests, notes)?;
    let operator = Operator::find(&all, &args.manifests.to_string_lossy(), None)?;
    let component = operator.component("", notes).with(&["program"], command);
    let (objects, samples) = contents(&args, &operator, &all, &component, notes)?;
    let scenario = ScenarioBuilder::new(&operator.name, "")
        .objects(objects)
        .nodes(3)
        .component(&operator.name, component)
        .liveness(Duration::from_mins(3))
        .property("no-orphans")
        .property("replicas-converge");
    Ok((scenario, samples))
}
