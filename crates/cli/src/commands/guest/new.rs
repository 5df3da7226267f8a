//! `seaworthy guest new`: a scenario for an operator, from the manifests that it is deployed by.

use crate::commands::Answer;
use crate::failure::Failure;
use crate::files;
use clap::Args;
use object::{ObjectExt, Value, value, yaml};
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// The largest manifest that is read, and how many are.
const BYTES_MAX: u64 = 16 << 20;
const FILES_MAX: usize = 10_000;
/// How deep the example of an object goes.
const DEPTH_MAX: usize = 20;

/// Write a scenario for an operator, from the manifests that deploy it
///
/// They are its definitions, roles, webhooks and its Deployment, as kubebuilder has them in config, or as one file for
/// kubectl apply. The scenario creates an object, has things go wrong, and says what must hold.
#[derive(Args, Debug)]
pub(super) struct NewArgs {
    /// The file or the folder with the manifests
    #[arg(value_name = "PATH", default_value = "config")]
    manifests: PathBuf,

    /// The program, as guest build makes it
    #[arg(long, value_name = "FILE", default_value = "operator.wasm")]
    program: String,

    /// Where the scenario is written; what it takes from the manifests comes beside it
    #[arg(long, short, value_name = "FILE", default_value = "scenario.yaml")]
    out: PathBuf,
}

/// A manifest with what it holds.
struct Manifest {
    path: PathBuf,
    objects: Vec<Value>,
}

/// Runs the command.
pub(super) fn run(args: &NewArgs) -> Result<Answer, Failure> {
    let beside = args.out.with_extension("objects.yaml");
    if let Some(taken) = [&args.out, &beside].into_iter().find(|path| path.exists()) {
        let message = format!("{} is there already", taken.display());
        return Err(Failure::usage(message).hint("--out names another file"));
    }
    let manifests = read(&args.manifests)?;
    let deployment = operator(&manifests).ok_or_else(|| {
        let message = format!("{} holds no Deployment with an image", args.manifests.display());
        Failure::usage(message).hint("name the folder or the file by which the operator is deployed")
    })?;
    let (crds, definitions) = definitions(&manifests, &args.out);
    if definitions.is_empty() {
        let message = format!("{} holds no definition of a custom resource", args.manifests.display());
        return Err(
            Failure::usage(message).hint("without one, docs/GUESTS.md says how a scenario is written")
        );
    }
    let objects = taken_along(&manifests, deployment);
    let sample = sample(&manifests, &definitions);
    let text =
        scenario(args, &crds, (!objects.is_empty()).then_some(&beside), deployment, &manifests, &sample);
    if !objects.is_empty() {
        files::write(&beside, &yaml::to_string_all(&objects))?;
    }
    files::write(&args.out, &text)?;
    let out = args.out.display();
    Ok(Answer::Text(format!(
        "{out} is written. Build the operator, then run it:\n  seaworthy guest build ./cmd -o {}\n  seaworthy simulate \
         {out} --seeds 20\n",
        args.program
    )))
}

/// Reads all manifests below a path; what is no manifest is passed over.
fn read(path: &Path) -> Result<Vec<Manifest>, Failure> {
    let (mut waiting, mut found) = (vec![path.to_owned()], Vec::new());
    while let Some(path) = waiting.pop() {
        if let Ok(entries) = std::fs::read_dir(&path) {
            waiting.extend(entries.filter_map(|entry| Some(entry.ok()?.path())));
        } else if waiting.is_empty() && found.is_empty()
            || path.extension().is_some_and(|end| ["yaml", "yml", "json"].iter().any(|known| end == *known))
        {
            let text = files::read(&path, BYTES_MAX)?;
            found.push(Manifest { objects: yaml::parse_all(&text).unwrap_or_default(), path });
        }
        if found.len() + waiting.len() > FILES_MAX {
            return Err(Failure::usage(format!(
                "more than {FILES_MAX} files; name the folder with the manifests"
            )));
        }
    }
    found.sort_by(|a, b| a.path.cmp(&b.path));
    Ok(found)
}

fn all(manifests: &[Manifest]) -> impl Iterator<Item = &Value> {
    manifests.iter().flat_map(|manifest| &manifest.objects)
}

/// Finds the Deployment of the operator; patches of it name no image.
fn operator(manifests: &[Manifest]) -> Option<&Value> {
    let has_image = |object: &&Value| {
        object.kind() == "Deployment"
            && object["spec"]["template"]["spec"]["containers"]
                .items()
                .iter()
                .any(|it| !it["image"].is_null())
    };
    all(manifests).find(has_image)
}

/// Gives the paths of definitions, of whole folders where nothing else lies there, and the definitions themselves.
fn definitions<'a>(manifests: &'a [Manifest], out: &Path) -> (Vec<String>, Vec<&'a Value>) {
    let is_definition =
        |object: &Value| object.kind() == "CustomResourceDefinition" && !object["spec"]["names"].is_null();
    let is_pure =
        |manifest: &&Manifest| !manifest.objects.is_empty() && manifest.objects.iter().all(is_definition);
    let base = out.parent().unwrap_or(Path::new(""));
    let shown = |path: &Path| path.strip_prefix(base).unwrap_or(path).display().to_string();
    let pure: Vec<&Manifest> = manifests.iter().filter(is_pure).collect();
    let folders: BTreeSet<&Path> = pure.iter().filter_map(|manifest| manifest.path.parent()).collect();
    let mut paths = Vec::new();
    for folder in folders {
        let within = |manifest: &&Manifest| {
            manifest.path.parent() == Some(folder)
                && manifest.path.file_stem().is_none_or(|stem| stem != "kustomization")
        };
        if manifests.iter().filter(within).all(|manifest| is_pure(&manifest)) {
            paths.push(shown(folder));
        } else {
            paths.extend(
                pure.iter()
                    .copied()
                    .filter(|manifest| within(manifest))
                    .map(|manifest| shown(&manifest.path)),
            );
        }
    }
    (paths, all(manifests).filter(|object| is_definition(object)).collect())
}

/// Gives what the cluster needs beside the operator: its webhooks, with their Services, its account and its roles. What
/// kustomize puts into a namespace is put into that of the Deployment.
fn taken_along(manifests: &[Manifest], deployment: &Value) -> Vec<Value> {
    const KINDS: [(&str, bool); 10] = [
        ("Namespace", false),
        ("Service", true),
        ("ServiceAccount", true),
        ("Role", true),
        ("RoleBinding", true),
        ("ConfigMap", true),
        ("ClusterRole", false),
        ("ClusterRoleBinding", false),
        ("MutatingWebhookConfiguration", false),
        ("ValidatingWebhookConfiguration", false),
    ];
    let mixed = manifests.iter().filter(|manifest| {
        let is_definition = |object: &Value| object.kind() == "CustomResourceDefinition";
        !manifest.objects.iter().all(is_definition)
    });
    let mut taken: Vec<Value> = Vec::new();
    for object in mixed.flat_map(|manifest| &manifest.objects) {
        let known = KINDS.iter().find(|(kind, _)| object.kind() == *kind);
        let is_definition = object.kind() == "CustomResourceDefinition" && !object["spec"]["names"].is_null();
        let in_namespace = match known {
            Some((_, namespaced)) => *namespaced && object.namespace().is_empty(),
            None if is_definition => false,
            None => continue,
        };
        let mut object = object.clone();
        if in_namespace && !deployment.namespace().is_empty() {
            object.set(&["metadata", "namespace"], deployment.namespace());
        }
        let is_same =
            |other: &Value| (other.kind(), other.full_name()) == (object.kind(), object.full_name());
        if !object.name().is_empty() && !taken.iter().any(is_same) {
            taken.push(object);
        }
    }
    taken
}

/// Gives an object to create: a sample of the manifests, or one made by the definition.
fn sample(manifests: &[Manifest], definitions: &[&Value]) -> Value {
    let groups: BTreeSet<&str> =
        definitions.iter().map(|definition| definition["spec"]["group"].str()).collect();
    let is_sample =
        |object: &&Value| groups.contains(object.api_version().split('/').next().unwrap_or_default());
    if let Some(sample) = all(manifests).find(|object| is_sample(object) && !object.name().is_empty()) {
        return sample.clone();
    }
    let spec = &definitions[0]["spec"];
    let version = spec["versions"].items().iter().find(|version| version["storage"].bool());
    let version = version.unwrap_or(&Value::Null);
    let schema = &version["schema"]["openAPIV3Schema"]["properties"]["spec"];
    value!({
        "apiVersion": format!("{}/{}", spec["group"].str(), version["name"].str()),
        "kind": &spec["names"]["kind"],
        "metadata": {"name": "example"},
        "spec": example(schema, 0),
    })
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

fn scenario(
    args: &NewArgs,
    crds: &[String],
    objects: Option<&PathBuf>,
    deployment: &Value,
    manifests: &[Manifest],
    sample: &Value,
) -> String {
    let name = deployment.name().to_owned();
    let title = format!("{} under faults", sample.kind());
    let mut head = value!({
        "apiVersion": "seaworthy.dev/v1alpha1", "kind": "Scenario", "metadata": {"name": &*name, "title": title},
    });
    if !crds.is_empty() {
        head.set(&["crds"], crds.iter().map(|path| Value::from(path.as_str())).collect::<Value>());
    }
    if let Some(name) = objects.and_then(|path| path.file_name()) {
        head.set(&["objects"], value!([{"file": name.to_string_lossy().into_owned()}]));
    }
    let place = place(args, deployment, manifests);
    let mut topology = value!({"nodes": 3});
    topology.set(&["components", &name], place.clone());
    let client = if place["replicas"].int() > 1 { format!("{name}-0") } else { name };
    let late =
        value!({"delayWatch": {"client": &*client, "resource": "*", "delay": {"min": "100ms", "max": "5s"}}});
    let lost = value!({"loseResponse": {"client": &*client, "resource": "*", "probability": 0.2}});
    let crash = value!({"crash": {"process": &*client}});
    let faults = value!([{"name": "something", "draw": {
        "count": {"min": 1, "max": 3}, "between": {"from": "10s", "to": "60s"}, "for": {"min": "1s", "max": "20s"},
        "of": [late, lost, crash],
    }}]);
    let step = value!([{"name": format!("create a {}", sample.kind()), "at": "20s", "create": sample}]);
    let mut text = String::new();
    // Each section stands alone, so that people can find their way.
    for section in [
        head,
        value!({"topology": topology}),
        value!({"faults": faults}),
        value!({"steps": step}),
        value!({"properties": [{"rule": "no-orphans"}, {"rule": "quiescent"}, {"rule": "replicas-converge"}]}),
    ] {
        let _ = writeln!(text, "{}", yaml::to_string(&section));
    }
    let kind = sample.kind();
    text.truncate(text.trim_end().len());
    let _ = write!(
        text,
        "\n# What else must hold of a {kind}, for example:\n# - name: ready\n#   rule: holds\n#   kind: eventually\n#   \
         parameters: {{kind: {kind}, expression: object.status.phase == 'Ready'}}\n"
    );
    text
}

/// Says how the operator runs, as its Deployment does.
fn place(args: &NewArgs, deployment: &Value, manifests: &[Manifest]) -> Value {
    let pod = &deployment["spec"]["template"]["spec"];
    let container = pod["containers"].items().iter().find(|container| !container["image"].is_null());
    let container = container.unwrap_or(&Value::Null);
    // Certificates of metrics and the like are for others to ask for; what a program is told stands behind it.
    let arguments: Vec<&str> = container["args"].items().iter().map(Value::str).collect();
    let program = format!("guest:{} {}", args.program, arguments.join(" "));
    let mut place = value!({"program": program.trim_end()});
    let replicas = deployment["spec"]["replicas"].as_i64().unwrap_or(1);
    if replicas > 1 {
        place.set(&["replicas"], replicas);
    }
    let namespace = if deployment.namespace().is_empty() { "default" } else { deployment.namespace() };
    let account = pod["serviceAccountName"].str();
    if !account.is_empty() {
        place.set(&["account"], format!("{namespace}/{account}"));
    }
    for variable in container["env"].items() {
        let text = match variable["valueFrom"]["fieldRef"]["fieldPath"].str() {
            "metadata.namespace" => Value::from(namespace),
            "metadata.name" => Value::from(deployment.name()),
            _ => variable["value"].clone(),
        };
        if !text.is_null() {
            place.set(&["env", variable["name"].str()], text);
        }
    }
    for mount in container["volumeMounts"].items() {
        let path = mount["mountPath"].str();
        let volume = pod["volumes"].items().iter().find(|volume| volume["name"] == mount["name"]);
        let volume = volume.unwrap_or(&Value::Null);
        if !volume["secret"].is_null() && path != "/tmp/k8s-webhook-server/serving-certs" {
            place.push(&["certificates"], path);
        }
        let named = volume["configMap"]["name"].str();
        let map = all(manifests).find(|object| object.kind() == "ConfigMap" && object.name() == named);
        for (key, text) in map.into_iter().flat_map(|map| map["data"].entries()) {
            place.set(&["files", &format!("{path}/{}", key.as_str())], text.clone());
        }
    }
    let webhooks = all(manifests).filter(|object| object.kind().ends_with("WebhookConfiguration"));
    let service = webhooks.flat_map(|of| of["webhooks"].items()).map(|hook| &hook["clientConfig"]["service"]);
    if let Some(service) = service.into_iter().find(|service| !service.is_null()) {
        place.set(&["service"], format!("{}/{}", service["namespace"].str(), service["name"].str()));
    }
    place
}
