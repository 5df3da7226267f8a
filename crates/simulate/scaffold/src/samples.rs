//! Finds or generates a sample of a kind.

use crate::kinds::kind_of;
use crate::project::File;
use explore::search::changes::{Rejected, Validator, example, schema_of};
use object::{ObjectExt, Value, value};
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
    found.sort_by_cached_key(|(file, object)| {
        let size = object["spec"].to_string().len();
        (object["spec"].is_empty(), file.distance, special_words(&file.path, object), size)
    });
    found.truncate(ATTEMPTS_MAX);
    let check = |object: &Value| Validator::new(crd, object.api_version())?.check(object);
    // A sample in the usual place may rely on the defaults of a webhook, so it is used even if the CRD rejects it.
    let (file, sample) = found
        .iter()
        .find(|(_, it)| check(it).is_ok())
        .or(found.first().filter(|(file, _)| file.distance == 0))?;
    notes.push(format!("the sample is {} {} from {}", sample.kind(), sample.name(), file.path.display()));
    let text = sample.to_string();
    let is_needed =
        |it: &&Value| COMPANIONS.contains(&it.kind()) && text.contains(&format!("{:?}", it.name()));
    Some(file.objects.iter().filter(is_needed).chain([*sample]).cloned().collect())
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
        let mut variants = optional
            .map(|(name, it)| minimal.clone().with(&["spec", name.as_str()], example(name.as_str(), it)));
        variants.find(|variant| validator.check(variant).is_ok()).ok_or(rejected)
    };
    Some(repaired().unwrap_or_else(|rejected| {
        notes.push(format!("the generated {kind} is not valid, so edit it or use --sample FILE: {rejected}"));
        minimal.clone()
    }))
}
