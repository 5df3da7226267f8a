//! The files of the patches, and the commands that apply them.

use super::edit::{Body, Patch};
use object::{ObjectExt, Value, value, yaml};
use redact::shell_word;
use report::ObjectRef;
use view::View;

/// The subdirectory of the patches that change intent.
pub const NEEDS_DECISION: &str = "needs-decision";
pub const KUSTOMIZATION: &str = "kustomization.yaml";

/// File systems allow 255 bytes, and the name of an object may have 253.
const STEM_LENGTH_MAX: usize = 160;

/// Where the patches are written, and how kubectl reaches the cluster.
#[derive(Clone, Debug)]
pub struct Destination {
    pub directory: String,
    /// The program with the flags that select the cluster, quoted for a shell.
    pub kubectl: String,
}

/// A file to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatchFile {
    /// The path below the directory.
    pub path: String,
    pub text: String,
    /// Set in the files of the patches, which are in the order of the report.
    pub change: Option<ObjectChange>,
}

/// What a patch does to its object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ObjectChange {
    /// The operations of a JSON patch.
    Patch(Vec<Value>),
    /// Creates an object that belongs with a workload.
    Create {
        object: Value,
        workload: ObjectRef,
    },
    Delete,
}

impl Destination {
    /// Returns the path of a patch's file, and the command that applies it.
    pub(super) fn locate(&self, patch: &Patch) -> (String, String) {
        let Patch { object, resource, .. } = patch;
        let path = format!("{}/{}", self.directory.trim_end_matches('/'), relative_path(patch));
        let file = shell_word(&path);

        // After the resource, a name that starts with a dash cannot become a flag.
        let target = shell_word(&format!("{}/{}", resource.group_resource(), object.name()));
        let arguments = match patch.body {
            Body::Json { .. } => format!("patch {target} --type json --patch-file {file}"),
            // kubectl splits the value of -f at commas.
            Body::Create if path.contains([',', '"']) => format!("create -f - < {file}"),
            Body::Create => format!("create -f {file}"),
            Body::Delete => format!("delete {target}"),
        };

        let namespace = Some(object.namespace()).filter(|namespace| !namespace.is_empty());
        let namespace =
            namespace.map(|namespace| format!(" -n {}", shell_word(namespace))).unwrap_or_default();
        (path, format!("{}{namespace} {arguments}", self.kubectl))
    }
}

fn needs_decision(patch: &Patch) -> bool {
    patch.edits.iter().any(|edit| edit.decision.is_some())
}

fn relative_path(patch: &Patch) -> String {
    let name = file_name(&patch.target());
    if needs_decision(patch) { format!("{NEEDS_DECISION}/{name}") } else { name }
}

/// Returns `KIND_NAMESPACE_NAME.yaml`. If that needs other characters or is too long, a hash keeps the name unique.
fn file_name(object: &ObjectRef) -> String {
    let kind = object.kind.to_ascii_lowercase();
    let parts = [&kind, &object.namespace, &object.name].into_iter().filter(|part| !part.is_empty());

    let is_safe = |letter: char| matches!(letter, 'a'..='z' | '0'..='9' | '-' | '.');
    let safe: Vec<String> = parts.clone().map(|part| part.replace(|letter| !is_safe(letter), "-")).collect();
    let mut stem = safe.join("_");

    if stem.len() > STEM_LENGTH_MAX || !parts.eq(&safe) {
        stem.truncate(STEM_LENGTH_MAX);
        stem += &format!("_{:016x}", object::fnv::digest(object.to_string().as_bytes()));
    }
    stem + ".yaml"
}

/// Returns the file of a patch, with a comment that repeats what the report says about it.
pub(super) fn of_patch(patch: &Patch, described: &report::Patch) -> PatchFile {
    let mut lines = vec![format!("{}: {}", described.object, described.title)];
    lines.extend(described.facts().into_iter().map(|(name, text)| format!("{name}: {text}")));
    lines.extend(described.apply.iter().map(|command| format!("Apply: {command}")));

    let object = &patch.object;
    let body = match &patch.body {
        Body::Json { operations, .. } => operations.clone().into(),
        Body::Create => object.clone(),
        Body::Delete => value!({
            "$patch": "delete",
            "apiVersion": object.api_version(),
            "kind": object.kind(),
            "metadata": {"name": object.name(), "namespace": object.namespace()},
        }),
    };

    let change = match &patch.body {
        Body::Json { operations, .. } => ObjectChange::Patch(operations.clone()),
        Body::Create => ObjectChange::Create { object: object.clone(), workload: patch.edits[0].owned() },
        Body::Delete => ObjectChange::Delete,
    };
    PatchFile {
        path: relative_path(patch),
        text: comment(&lines) + &yaml::to_string(&body),
        change: Some(change),
    }
}

/// Returns a Kustomize component for the patches that keep the intent, and one for the others if there are any.
pub(super) fn components(patches: &[Patch], input: &View) -> Vec<PatchFile> {
    let (deciding, safe): (Vec<&Patch>, Vec<&Patch>) =
        patches.iter().partition(|patch| needs_decision(patch));

    let about =
        format!("The patches that keep the intent of their objects. Any others are in {NEEDS_DECISION}/.");
    let mut files = vec![PatchFile {
        path: KUSTOMIZATION.to_owned(),
        text: comment(&[about]) + &component(&safe, input),
        change: None,
    }];

    if !deciding.is_empty() {
        let about = "Each of these patches needs a decision. Its file says why.".to_owned();
        let path = format!("{NEEDS_DECISION}/{KUSTOMIZATION}");
        files.push(PatchFile { path, text: comment(&[about]) + &component(&deciding, input), change: None });
    }
    files
}

fn component(patches: &[&Patch], input: &View) -> String {
    let mut component =
        value!({"apiVersion": "kustomize.config.k8s.io/v1alpha1", "kind": "Component", "patches": []});

    for patch in patches {
        let name = file_name(&patch.target());
        match patch.body {
            Body::Create => component.push(&["resources"], name),
            _ => component.push(&["patches"], value!({"path": name, "target": target(patch, input)})),
        }
    }
    yaml::to_string(&component)
}

/// Returns the selector of a patch's object. Kustomize reads its fields as regular expressions.
fn target(patch: &Patch, input: &View) -> Value {
    let Patch { object, resource, .. } = patch;
    let mut target = value!({"kind": object.kind(), "name": escaped(object.name())});
    target.set_or_omit(&["group"], &resource.group);

    // A component runs before `namespace:` of its kustomization, when a manifest without a namespace counts as in `default`.
    let namesakes =
        input.list(&resource.group_resource()).filter(|other| other.name() == object.name()).count();
    let namespace = match object.namespace() {
        namespace @ ("" | "default") => namespace.to_owned(),
        namespace if namesakes > 1 => escaped(namespace),
        namespace => format!("{}|default", escaped(namespace)),
    };
    target.set_or_omit(&["namespace"], namespace);
    target
}

fn escaped(name: &str) -> String {
    let escape = |letter: char| {
        (letter.is_ascii_punctuation() && letter != '-').then_some('\\').into_iter().chain([letter])
    };
    name.chars().flat_map(escape).collect()
}

/// Writes lines as YAML comments. No text of the cluster can end one.
fn comment(lines: &[String]) -> String {
    lines
        .iter()
        .map(|line| {
            format!("# {}\n", redact::Audience::Anyone.resolve(&redact::free_text(line)).replace('\n', " "))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_are_safe_and_unique_for_any_object_name() {
        let name = |name: &str| file_name(&ObjectRef::new("v1", "Service", "shop", name));
        assert_eq!(name("web.v2"), "service_shop_web.v2.yaml");

        let long = "a".repeat(252);
        let odd = ["../x", "..-x", "A", "a", "a\nb", "a b", "é", &format!("{long}b"), &format!("{long}c")]
            .map(name);
        for (at, file) in odd.iter().enumerate() {
            assert!(file.len() < 255 && !file.contains(['/', '\n', ' ']) && file.is_ascii(), "{file}");
            assert!(!odd[..at].iter().any(|other| other.eq_ignore_ascii_case(file)), "{file}");
        }
    }

    #[test]
    fn a_line_break_cannot_end_a_comment() {
        let text = comment(&["release a\n- op: remove\u{2028}- op: add\r- op: copy".to_owned()]);
        assert_eq!(text.matches(['\n', '\r', '\u{2028}']).count(), 1);
    }
}
