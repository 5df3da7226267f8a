//! What a workflow must keep to before others run it in their clusters: judged on what was read, not on the text.

use crate::expression::text;
use crate::library::{Library, Written};
use object::Value;
use regex::Regex;
use std::sync::LazyLock;

/// The repositories whose images are taken: each by its whole name, or all below a name that ends in a slash.
pub const REPOSITORIES: [&str; 9] = [
    "docker.io/library/",
    "docker.io/apache/",
    "docker.io/chainguard/",
    "gcr.io/distroless/",
    "quay.io/prometheus/",
    "docker.io/grafana/",
    "docker.io/curlimages/curl",
    "docker.io/confluentinc/",
    "nvcr.io/nvidia/",
];
/// The annotation that says why a workflow may do more than others.
pub const REASON: &str = "seaworthy.dev/privileges";
/// What every entry of a catalogue says of itself, as in Testkube's marketplace.
pub const LABELS: [&str; 3] = [
    "marketplace.testkube.io/category",
    "marketplace.testkube.io/component",
    "marketplace.testkube.io/validation-type",
];
/// Likewise.
pub const ANNOTATIONS: [&str; 2] =
    ["marketplace.testkube.io/display-name", "marketplace.testkube.io/description"];

/// What is held against a workflow.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Objection {
    /// Its code.
    pub code: &'static str,
    /// What it is about.
    pub message: String,
}

/// Gives all that a workflow does not keep to, templates that it uses included.
pub fn object_to(library: &Library, workflow: &Written) -> Vec<Objection> {
    let mut judge = Judge { library, objections: Vec::new(), is_excused: false };
    let metadata = &workflow.value["metadata"];
    judge.is_excused = !metadata["annotations"][REASON].str().trim().is_empty();
    for (field, wanted) in [("labels", &LABELS[..]), ("annotations", &ANNOTATIONS)] {
        for key in wanted.iter().filter(|key| metadata[field][**key].str().is_empty()) {
            judge.refuse("LABEL_MISSING", format!("it has no {key} among its {field}"));
        }
    }
    judge.parameters(&workflow.value["spec"]["config"]);
    judge.look(&workflow.value["spec"], "spec");
    judge.objections.sort();
    judge.objections.dedup();
    judge.objections
}

struct Judge<'a> {
    library: &'a Library,
    objections: Vec<Objection>,
    is_excused: bool,
}

/// What installs something, or runs what it has just fetched.
static INSTALLS: LazyLock<Regex> = LazyLock::new(|| {
    let managers = r"\b(apk\s+(-\S+\s+)*add|(apt|apt-get|yum|dnf|microdnf|tdnf|zypper)\s+(-\S+\s+)*install|pip3?\s+install|npm\s+(i|install|ci)\b|gem\s+install|go\s+install|cargo\s+install|krew\s+install)";
    let fetched = r"\b(curl|wget)\b[^\n|;]*\|\s*(sudo\s+)?(ba|da|a)?sh\b|\b(ba|da|a)?sh\s+<\(|\beval\b";
    Regex::new(&format!("{managers}|{fetched}")).expect("it is tested")
});
/// What fetches files whose content nobody has fixed.
static FETCHES: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\b(wget\b.*\s(-O|--output-document)|curl\b.*\s(-[a-zA-Z]*[oO]|--output))")
        .expect("it is tested")
});
static DIGEST: LazyLock<Regex> = LazyLock::new(|| Regex::new("^sha256:[0-9a-f]{64}$").expect("it is tested"));
/// A part of a repository's name (`distribution/reference`).
static PART: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*$").expect("it is tested"));

impl Judge<'_> {
    fn refuse(&mut self, code: &'static str, message: String) {
        self.objections.push(Objection { code, message });
    }

    fn parameters(&mut self, parameters: &Value) {
        for (name, parameter) in parameters.entries() {
            for field in ["type", "description"] {
                if parameter[field].str().is_empty() {
                    self.refuse("PARAMETER_UNTOLD", format!("parameter {} has no {field}", name.as_str()));
                }
            }
            if parameter["sensitive"].bool() && !text(&parameter["default"]).is_empty() {
                self.refuse(
                    "SECRET_WRITTEN",
                    format!("parameter {} is sensitive, and its default stands in the file", name.as_str()),
                );
            }
        }
    }

    /// Looks at everything below a value.
    fn look(&mut self, value: &Value, at: &str) {
        for (key, below) in value.entries() {
            let place = format!("{at}.{}", key.as_str());
            match (key.as_str(), below) {
                ("image", Value::Str(image)) => self.image(image, &place),
                ("shell", Value::Str(script)) => self.script(script, &place),
                ("command" | "args", Value::List(words)) => {
                    let words: Vec<String> = words.iter().map(text).collect();
                    self.script(&words.join(" "), &place);
                }
                (
                    "privileged" | "allowPrivilegeEscalation" | "hostNetwork" | "hostPID" | "hostIPC",
                    Value::Bool(true),
                ) => {
                    self.privilege(&place);
                }
                ("runAsUser", user) if text(user) == "0" => self.privilege(&place),
                ("hostPath", Value::Map(_)) => self.privilege(&place),
                ("add", Value::List(capabilities))
                    if at.ends_with("capabilities") && !capabilities.is_empty() =>
                {
                    self.privilege(&place)
                }
                ("tarball", Value::List(tarballs)) if !tarballs.is_empty() => {
                    self.refuse(
                        "FETCHES_UNFIXED",
                        format!("{place}: what is fetched there may be another thing tomorrow"),
                    );
                }
                ("use", Value::List(used)) => used.iter().for_each(|used| self.template(used, &place)),
                ("template", Value::Map(_)) => self.template(below, &place),
                _ => {}
            }
            self.look(below, &place);
        }
        for (index, below) in value.items().iter().enumerate() {
            self.look(below, &format!("{at}[{index}]"));
        }
    }

    fn template(&mut self, used: &Value, at: &str) {
        let name = used["name"].str().to_owned();
        match self.library.template(&name) {
            Ok(template) => {
                let spec = template.value["spec"].clone();
                self.look(&spec, &format!("{at}: template {name}"));
            }
            Err(why) => self.refuse("TEMPLATE_UNKNOWN", format!("{at}: {why}")),
        }
    }

    fn privilege(&mut self, at: &str) {
        if !self.is_excused {
            self.refuse(
                "PRIVILEGED",
                format!(
                    "{at} gives it more than others have; if it must, say why in the annotation {REASON}"
                ),
            );
        }
    }

    fn script(&mut self, script: &str, at: &str) {
        if let Some(found) = INSTALLS.find(script) {
            let what = found.as_str().split_whitespace().collect::<Vec<_>>().join(" ");
            self.refuse("INSTALLS_WHILE_IT_RUNS", format!("{at}: {what:?} brings what no digest fixes"));
        } else if FETCHES.is_match(script) && !script.contains("sha256sum") {
            self.refuse("FETCHES_UNFIXED", format!("{at} fetches a file and never compares its digest"));
        }
    }

    fn image(&mut self, image: &str, at: &str) {
        let mut refuse = |code, why: &str| self.refuse(code, format!("{at}: {image}: {why}"));
        if image.contains("{{") {
            return refuse("IMAGE_OPEN", "which image runs must stand in the file");
        }
        let Some((name, digest)) = image.split_once('@') else {
            return refuse("IMAGE_NOT_FIXED", "it has no digest: write NAME@sha256:…");
        };
        if !DIGEST.is_match(digest) {
            refuse("IMAGE_NOT_FIXED", "a digest is sha256: and 64 hexadecimal digits");
        }
        let (host, path) = match name.split_once('/') {
            Some((host, path)) if host.contains(['.', ':']) || host == "localhost" => (host, path),
            _ => ("docker.io", name),
        };
        let path = path.rsplit_once(':').map_or(path, |(path, _)| path);
        if !path.split('/').all(|part| PART.is_match(part)) {
            return refuse("IMAGE_INVALID", "that is no name of a repository");
        }
        let path = if host == "docker.io" && !path.contains('/') {
            format!("library/{path}")
        } else {
            path.to_owned()
        };
        let whole = format!("{host}/{path}");
        if !REPOSITORIES
            .iter()
            .any(|known| whole == *known || known.ends_with('/') && whole.starts_with(known))
        {
            refuse("IMAGE_FROM_ELSEWHERE", "its repository is none of those that are looked after");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIGEST: &str = "@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

    fn codes(steps: &str) -> Vec<&'static str> {
        let mut library = Library::default();
        let head =
            "apiVersion: testworkflows.testkube.io/v1\nkind: TestWorkflow\nmetadata:\n  name: a\n  labels:\n";
        let labels: String = LABELS.iter().map(|label| format!("    {label}: x\n")).collect();
        let told: String = ANNOTATIONS.iter().map(|label| format!("    {label}: x\n")).collect();
        let text = format!(
            "{head}{labels}  annotations:\n{told}spec:\n  config: {{image: {{type: string, description: x, default: x}}}}\n  steps:\n{}",
            steps.replace("DIGEST", DIGEST)
        );
        library.add("a.yaml", &text);
        assert_eq!(library.errors, [], "{text}");
        object_to(&library, library.workflow("a").unwrap())
            .into_iter()
            .map(|objection| objection.code)
            .collect()
    }

    /// Each of these was let through, or wrongly refused, by rules that search the text of files.
    #[test]
    fn what_searching_the_text_misses_is_seen() {
        let cases = [
            ("  - run: {image: 'alpineDIGEST'}", vec![]),
            ("  - run: {image: '{{ config.image }}DIGEST'}", vec!["IMAGE_OPEN"]),
            ("  - run: {image: 'alpine@sha256:nothex'}", vec!["IMAGE_NOT_FIXED"]),
            ("  - run: {image: 'alpine@sha256:00'}", vec!["IMAGE_NOT_FIXED"]),
            ("  - run: {image: 'docker.io/library/../evilDIGEST'}", vec!["IMAGE_INVALID"]),
            ("  - run: {image: 'curlimages/curlDIGEST'}", vec![]),
            ("  - run: {image: 'curlimages/curl-evilDIGEST'}", vec!["IMAGE_FROM_ELSEWHERE"]),
            ("  - run:\n      image : alpine", vec!["IMAGE_NOT_FIXED"]),
            ("  - run:\n      \"image\": alpine", vec!["IMAGE_NOT_FIXED"]),
            ("  - run: {\"image\" : alpine}", vec!["IMAGE_NOT_FIXED"]),
            ("  - parallel: {services: {db: {image: postgres}}, shell: 'true'}", vec!["IMAGE_NOT_FIXED"]),
            ("  - shell: apk --no-cache add curl", vec!["INSTALLS_WHILE_IT_RUNS"]),
            ("  - shell: curl -s https://example.com/install | sh", vec!["INSTALLS_WHILE_IT_RUNS"]),
            ("  - shell: curl -sLo yq https://example.com/yq", vec!["FETCHES_UNFIXED"]),
            ("  - shell: curl -sLo yq https://example.com/yq && sha256sum -c yq.sum", vec![]),
            ("  - shell: 'true'\n    container: {securityContext: {privileged: true}}", vec!["PRIVILEGED"]),
            ("  - shell: 'true'\n    use: [{name: elsewhere}]", vec!["TEMPLATE_UNKNOWN"]),
        ];
        for (steps, wanted) in cases {
            assert_eq!(codes(steps), wanted, "{steps}");
        }
    }
}
