//! Finds or generates a sample of a kind.

use crate::kinds::kind_of;
use crate::project::File;
use explore::search::changes::{Rejected, Validator, example, references, schema_of};
use object::{ObjectExt, OrderBy, Value, value};
use std::collections::BTreeSet;
use std::path::Path;

/// Words in the path of a sample that do not name a special feature.
const PLAIN_WORDS: [&str; 18] = [
    "basic",
    "minimal",
    "simple",
    "default",
    "hello",
    "world",
    "getting",
    "started",
    "quickstart",
    "sample",
    "samples",
    "example",
    "examples",
    "cr",
    "crds",
    "base",
    "manifest",
    "manifests",
];
/// The kinds that are created with a sample if they are in its file.
const COMPANIONS: [&str; 4] = ["Namespace", "ServiceAccount", "ConfigMap", "Secret"];
/// Fields that make a sample depend on something that a new cluster lacks.
const DEPENDENCIES: [&str; 6] =
    ["runtimeClassName", "nodeSelector", "claimName", "storageClassName", "nvidia.com/gpu", "schedulerName"];
/// Optional fields without which an operator has nowhere to put its work.
const OUTPUTS: [&str; 3] = ["target", "destination", "output"];
/// A self-signed CA certificate whose key was not kept.
const CERTIFICATE: &str = include_str!("../data/example.crt");
/// The maximum number of samples, or of variants of a generated sample, that are validated.
const ATTEMPTS_MAX: usize = 100;

/// Returns whether an object is of a served version of a CRD.
pub(crate) fn is_instance(object: &Value, crd: &Value) -> bool {
    object.kind() == kind_of(crd)
        && steps::crd_resources(crd).iter().any(|it| it.api_version() == object.api_version())
}

/// Returns the simplest valid sample in the files, preceded by the objects that it needs.
pub(crate) fn find(crd: &Value, files: &[File], notes: &mut Vec<String>) -> Option<Vec<Value>> {
    let all = files.iter().flat_map(|file| file.objects.iter().map(move |object| (file, object)));
    // Kubebuilder's placeholder has `spec:` with only a comment below it.
    let mut found: Vec<_> =
        all.filter(|(_, it)| is_instance(it, crd) && it.get("spec") != Some(&Value::Null)).collect();
    found.order_by_key(|(file, object)| {
        let size = object["spec"].to_string().len();
        let text = object.to_string();
        let dependencies = DEPENDENCIES.iter().filter(|field| text.contains(&format!("{field:?}:"))).count();
        let is_unfinished = object["spec"].is_empty() || placeholder(object).is_some();
        (is_unfinished, file.distance, dependencies, special_words(&file.path, object), size)
    });
    found.truncate(ATTEMPTS_MAX);
    let check = |object: &Value| Validator::new(crd, object.api_version())?.check(object);
    // A sample in the usual place may rely on the defaults of a webhook, so it is used even if the CRD rejects it.
    let (file, sample) = found
        .iter()
        .find(|(_, it)| check(it).is_ok())
        .or(found.first().filter(|(file, _)| file.distance == 0))?;
    notes.push(format!("the sample is {} {} from {}", sample.kind(), sample.name(), file.path.display()));
    notes.extend(
        placeholder(sample).map(|text| {
            format!("the sample has the placeholder {text:.60}; replace it, or use --sample FILE")
        }),
    );
    let text = sample.to_string();
    let is_needed =
        |it: &&Value| COMPANIONS.contains(&it.kind()) && text.contains(&format!("{:?}", it.name()));
    Some(file.objects.iter().filter(is_needed).chain([*sample]).cloned().collect())
}

/// Returns a value that the user of a sample is expected to replace, such as `${IMAGE}` or `<your-bucket>`.
pub(crate) fn placeholder(value: &Value) -> Option<&str> {
    let Some(text) = value.as_str() else {
        // Scripts have variables of their own.
        let members =
            value.entries().filter(|(key, _)| !matches!(key.as_str(), "command" | "args")).map(|(_, it)| it);
        return members.chain(value.items()).find_map(placeholder);
    };

    let upper = text.to_uppercase().replace(['-', '_'], "");
    let is_marked = ["${", "{{", "REPLACEME", "CHANGEME", "<YOUR"].iter().any(|mark| upper.contains(mark));
    let is_bracketed = text.starts_with('<') && text.contains('>');
    Some(text).filter(|text| !text.contains('\n') && (is_marked || is_bracketed))
}

/// Returns made-up ConfigMaps and Secrets for the keys that the samples read, unless the objects are among the `known`.
/// A reference without a key may name an object that the operator creates.
///
/// `namespaces` are the default of the samples, and those in which the operator may look for the inputs of a cluster-scoped one.
pub(crate) fn missing_inputs(
    samples: &[Value],
    crds: &[Value],
    namespaces: (&str, &BTreeSet<&str>),
    known: &[&[Value]],
    notes: &mut Vec<String>,
) -> Vec<Value> {
    let mut inputs: Vec<Value> = Vec::new();
    for (sample, crd) in
        samples.iter().filter_map(|sample| Some((sample, crds.iter().find(|crd| is_instance(sample, crd))?)))
    {
        let own = Some(sample.namespace()).filter(|it| !it.is_empty()).unwrap_or(namespaces.0);
        let places =
            if crd["spec"]["scope"] == "Cluster" { namespaces.1.clone() } else { BTreeSet::from([own]) };
        let reads_certificates =
            crd["spec"].to_string().contains("CA bundle") || crd["spec"].to_string().contains(" PEM");

        for reference in references(sample) {
            let exists = |it: &Value| it.kind() == reference.kind && it.name() == reference.name;
            let Some(key) =
                reference.key.as_ref().filter(|_| !known.concat().iter().chain(samples).any(exists))
            else {
                continue;
            };
            notes.push(format!(
                "{} {} is made up, because the sample reads its key {key}",
                reference.kind, reference.name
            ));

            for namespace in &places {
                let mut object = reference.object(namespace);
                if reads_certificates && reference.kind == "ConfigMap" {
                    object.set(&["data", key], CERTIFICATE);
                }

                match inputs.iter_mut().find(|it| exists(it) && it.namespace() == *namespace) {
                    Some(earlier) => earlier.set(&["data", key], &object["data"][&**key]),
                    None => inputs.push(object),
                }
            }
        }
    }
    inputs
}

/// Returns a Deployment for an operator to act on.
pub(crate) fn deployment(namespace: &str) -> Value {
    let labels = value!({"app": "example"});
    let pod = value!({"containers": [{"name": "app", "image": "registry.example/app:1.0.0"}]});

    let mut deployment = value!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "example", "labels": &labels},
        "spec": {"replicas": 2, "selector": {"matchLabels": &labels}, "template": {"metadata": {"labels": &labels}, "spec": pod}},
    });
    deployment.set_or_omit(&["metadata", "namespace"], namespace);
    deployment
}

/// Adds a field to each object whose CEL rule asks for one of several, and that has none of them.
fn with_alternatives(schema: &Value, value: &Value) -> Value {
    if value.as_list().is_some() {
        return value.items().iter().map(|item| with_alternatives(&schema["items"], item)).collect();
    }

    let mut value = value.clone();
    let rules = schema["x-kubernetes-validations"].items().iter().map(|it| it["rule"].str());
    for rule in rules.filter(|rule| !rule.contains("!has(") && !rule.contains("oldSelf")) {
        let fields = rule.split("has(self.").skip(1).filter_map(|rest| rest.split(')').next());
        let fields: Vec<&str> = fields.filter(|name| schema["properties"].get(name).is_some()).collect();
        if let Some(first) = fields.first().filter(|_| fields.iter().all(|name| value[*name].is_null())) {
            value.set(&[first], example(first, &schema["properties"][*first]));
        }
    }

    for (name, member) in value.clone().entries() {
        value.set(&[name.as_str()], with_alternatives(&schema["properties"][name.as_str()], member));
    }
    value
}

/// Counts the words in a sample's path, below the directory of examples, that suggest a special feature, such as `tls`.
fn special_words(path: &Path, sample: &Value) -> usize {
    let own = format!("{} {}", sample.api_version(), sample.kind()).to_lowercase();
    let path = path.with_extension("").to_string_lossy().to_lowercase();
    let parts: Vec<&str> = path.split('/').collect();
    let top =
        parts[..parts.len() - 1].iter().rposition(|part| part.contains("sample") || part.contains("example"));
    let names = parts[top.unwrap_or(parts.len().saturating_sub(2))..].join(" ");
    names
        .split(|it: char| !it.is_alphanumeric())
        .filter(|word| !own.contains(word) && !PLAIN_WORDS.contains(word))
        .count()
}

/// Generates a sample from the schema of the storage version. Returns `None` if the CRD serves no version.
pub(crate) fn generate(crd: &Value, notes: &mut Vec<String>) -> Option<Value> {
    let kind = kind_of(crd);
    let api_version = steps::crd_resources(crd).first()?.api_version();
    let schema = schema_of(crd, &api_version);
    let mut minimal = example("", schema).with(&["spec"], example("spec", &schema["properties"]["spec"]));
    minimal.remove(&["status"]);
    for (name, output) in
        schema["properties"]["spec"]["properties"].entries().map(|(name, it)| (name.as_str(), it))
    {
        if OUTPUTS.contains(&name) && minimal["spec"][name].is_null() {
            minimal.set(&["spec", name], example(name, output));
        }
    }
    for (name, value) in
        value!({"apiVersion": &api_version, "kind": kind, "metadata": {"name": "example"}}).entries()
    {
        minimal.set(&[name.as_str()], value);
    }
    notes.push(format!(
        "no sample was found, so a minimal {kind} was generated from its CRD; use --sample FILE to provide one"
    ));
    let repaired = || -> Result<Value, Rejected> {
        let validator = Validator::new(crd, &api_version)?;
        let Err(rejected) = validator.check(&minimal) else { return Ok(minimal.clone()) };
        // A CEL rule often requires one of several optional fields.
        let optional = schema["properties"]["spec"]["properties"].entries().take(ATTEMPTS_MAX);
        let variants = optional
            .map(|(name, it)| minimal.clone().with(&["spec", name.as_str()], example(name.as_str(), it)));
        let mut variants = std::iter::once(with_alternatives(schema, &minimal)).chain(variants);
        variants.find(|variant| validator.check(variant).is_ok()).ok_or(rejected)
    };
    Some(repaired().unwrap_or_else(|rejected| {
        notes.push(format!("the generated {kind} is not valid, so edit it or use --sample FILE: {rejected}"));
        minimal.clone()
    }))
}
