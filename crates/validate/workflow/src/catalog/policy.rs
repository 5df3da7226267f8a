//! The security policy that a workflow must meet before it is published in a catalog. The checks apply to the
//! parsed workflow, not to its text.

use crate::codes;
use crate::expression::text;
use crate::library::{Library, Manifest};
use object::Value;
use regex::Regex;
use report::Code;
use std::sync::LazyLock;

/// The allowed image repositories. A name that ends in a slash allows every repository below it.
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
/// The annotation that justifies a workflow's elevated privileges.
pub const PRIVILEGE_REASON: &str = "seaworthy.dev/privileges";
/// The labels that every entry must have, as in Testkube's marketplace.
pub const LABELS: [&str; 3] = [
    "marketplace.testkube.io/category",
    "marketplace.testkube.io/component",
    "marketplace.testkube.io/validation-type",
];
/// The annotations that every entry must have.
pub const ANNOTATIONS: [&str; 2] =
    ["marketplace.testkube.io/display-name", "marketplace.testkube.io/description"];

/// A violation of the policy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Violation {
    pub code: Code,
    pub message: String,
}

/// Returns all violations in a workflow and in the templates that it uses.
pub fn check(library: &Library, workflow: &Manifest) -> Vec<Violation> {
    let mut checker = PolicyChecker { library, violations: Vec::new(), has_privilege_reason: false };
    let metadata = &workflow.value["metadata"];
    checker.has_privilege_reason = !metadata["annotations"][PRIVILEGE_REASON].str().trim().is_empty();
    for (field, wanted) in [("labels", &LABELS[..]), ("annotations", &ANNOTATIONS)] {
        for key in wanted.iter().filter(|key| metadata[field][**key].str().is_empty()) {
            checker.report(codes::LABEL_MISSING, format!("metadata.{field} has no {key}"));
        }
    }
    checker.parameters(&workflow.value["spec"]["config"]);
    checker.visit(&workflow.value["spec"], "spec");
    checker.violations.sort();
    checker.violations.dedup();
    checker.violations
}

struct PolicyChecker<'a> {
    library: &'a Library,
    violations: Vec<Violation>,
    has_privilege_reason: bool,
}

/// Matches commands that install packages or execute a downloaded script.
static INSTALLS: LazyLock<Regex> = LazyLock::new(|| {
    let managers = r"\b(apk\s+(-\S+\s+)*add|(apt|apt-get|yum|dnf|microdnf|tdnf|zypper)\s+(-\S+\s+)*install|pip3?\s+install|npm\s+(i|install|ci)\b|gem\s+install|go\s+install|cargo\s+install|krew\s+install)";
    let fetched = r"\b(curl|wget)\b[^\n|;]*\|\s*(sudo\s+)?(ba|da|a)?sh\b|\b(ba|da|a)?sh\s+<\(|\beval\b";
    Regex::new(&format!("{managers}|{fetched}")).expect("it is tested")
});
/// Matches commands that download to a file.
static FETCHES: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\b(wget\b.*\s(-O|--output-document)|curl\b.*\s(-[a-zA-Z]*[oO]|--output))")
        .expect("it is tested")
});
static DIGEST: LazyLock<Regex> = LazyLock::new(|| Regex::new("^sha256:[0-9a-f]{64}$").expect("it is tested"));
/// One path component of a repository name (`distribution/reference`).
static PATH_COMPONENT: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*$").expect("it is tested"));

impl PolicyChecker<'_> {
    fn report(&mut self, code: Code, message: String) {
        self.violations.push(Violation { code, message });
    }

    fn parameters(&mut self, parameters: &Value) {
        for (name, parameter) in parameters.entries() {
            for field in ["type", "description"] {
                if parameter[field].str().is_empty() {
                    self.report(
                        codes::PARAMETER_UNTOLD,
                        format!("parameter {} has no {field}", name.as_str()),
                    );
                }
            }
            if parameter["sensitive"].bool() && !text(&parameter["default"]).is_empty() {
                self.report(
                    codes::SECRET_WRITTEN,
                    format!(
                        "parameter {} is sensitive but has a default value; remove the default",
                        name.as_str()
                    ),
                );
            }
        }
    }

    /// Checks a value recursively.
    fn visit(&mut self, value: &Value, at: &str) {
        for (key, child) in value.entries() {
            let field_path = format!("{at}.{}", key.as_str());
            match (key.as_str(), child) {
                ("image", Value::Str(image)) => self.image(image, &field_path),
                ("shell", Value::Str(script)) => self.script(script, &field_path),
                ("command" | "args", Value::List(words)) => {
                    let words: Vec<String> = words.iter().map(text).collect();
                    self.script(&words.join(" "), &field_path);
                }
                (
                    "privileged" | "allowPrivilegeEscalation" | "hostNetwork" | "hostPID" | "hostIPC",
                    Value::Bool(true),
                ) => {
                    self.privilege(&field_path);
                }
                ("runAsUser", user) if text(user) == "0" => self.privilege(&field_path),
                ("hostPath", Value::Map(_)) => self.privilege(&field_path),
                ("add", Value::List(capabilities))
                    if at.ends_with("capabilities") && !capabilities.is_empty() =>
                {
                    self.privilege(&field_path)
                }
                ("tarball", Value::List(tarballs)) if !tarballs.is_empty() => {
                    self.report(
                        codes::FETCHES_UNFIXED,
                        format!(
                            "{field_path}: the tarball is not pinned by a digest, so its content can change"
                        ),
                    );
                }
                ("use", Value::List(used)) => used.iter().for_each(|used| self.template(used, &field_path)),
                ("template", Value::Map(_)) => self.template(child, &field_path),
                _ => {}
            }

            self.visit(child, &field_path);
        }

        for (index, child) in value.items().iter().enumerate() {
            self.visit(child, &format!("{at}[{index}]"));
        }
    }

    fn template(&mut self, used: &Value, at: &str) {
        let name = used["name"].str().to_owned();
        match self.library.template(&name) {
            Ok(template) => {
                let spec = template.value["spec"].clone();
                self.visit(&spec, &format!("{at}: template {name}"));
            }
            Err(reason) => self.report(codes::TEMPLATE_UNKNOWN, format!("{at}: {reason}")),
        }
    }

    fn privilege(&mut self, at: &str) {
        if !self.has_privilege_reason {
            self.report(
                codes::PRIVILEGED,
                format!(
                    "{at} grants elevated privileges; remove it, or give the reason in the annotation {PRIVILEGE_REASON}"
                ),
            );
        }
    }

    fn script(&mut self, script: &str, at: &str) {
        if let Some(found) = INSTALLS.find(script) {
            let what = found.as_str().split_whitespace().collect::<Vec<_>>().join(" ");
            self.report(
                codes::INSTALLS_WHILE_IT_RUNS,
                format!("{at}: {what:?} installs or runs unpinned code; put the tool in the image instead"),
            );
        } else if FETCHES.is_match(script) && !script.contains("sha256sum") {
            self.report(
                codes::FETCHES_UNFIXED,
                format!("{at} downloads a file without verifying it with sha256sum"),
            );
        }
    }

    fn image(&mut self, image: &str, at: &str) {
        let mut report = |code, reason: &str| self.report(code, format!("{at}: image {image:?} {reason}"));
        if image.contains("{{") {
            return report(codes::IMAGE_OPEN, "contains an expression; write the image name in the file");
        }
        let Some((name, digest)) = image.split_once('@') else {
            return report(codes::IMAGE_NOT_FIXED, "has no digest; use NAME@sha256:DIGEST");
        };
        if !DIGEST.is_match(digest) {
            report(
                codes::IMAGE_NOT_FIXED,
                "has an invalid digest; expected sha256: and 64 hexadecimal digits",
            );
        }
        let (host, path) = match name.split_once('/') {
            Some((host, path)) if host.contains(['.', ':']) || host == "localhost" => (host, path),
            _ => ("docker.io", name),
        };
        let path = path.rsplit_once(':').map_or(path, |(path, _)| path);
        if !path.split('/').all(|part| PATH_COMPONENT.is_match(part)) {
            return report(codes::IMAGE_INVALID, "has an invalid repository name");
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
            report(codes::IMAGE_FROM_ELSEWHERE, "is not from an allowed repository");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIGEST: &str = "@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

    fn codes(steps: &str) -> Vec<Code> {
        let mut library = Library::default();
        let head =
            "apiVersion: testworkflows.testkube.io/v1\nkind: TestWorkflow\nmetadata:\n  name: a\n  labels:\n";
        let labels: String = LABELS.iter().map(|label| format!("    {label}: x\n")).collect();
        let annotations: String = ANNOTATIONS.iter().map(|label| format!("    {label}: x\n")).collect();
        let text = format!(
            "{head}{labels}  annotations:\n{annotations}spec:\n  config: {{image: {{type: string, description: x, default: x}}}}\n  steps:\n{}",
            steps.replace("DIGEST", DIGEST)
        );
        library.add("a.yaml", &text);
        assert_eq!(library.errors, [], "{text}");
        check(&library, library.workflow("a").unwrap()).into_iter().map(|violation| violation.code).collect()
    }

    /// Checks that search the YAML text missed or wrongly rejected each of these cases.
    #[test]
    fn violations_are_found_regardless_of_yaml_syntax() {
        let cases = [
            ("  - run: {image: 'alpineDIGEST'}", vec![]),
            ("  - run: {image: '{{ config.image }}DIGEST'}", vec![codes::IMAGE_OPEN]),
            ("  - run: {image: 'alpine@sha256:nothex'}", vec![codes::IMAGE_NOT_FIXED]),
            ("  - run: {image: 'alpine@sha256:00'}", vec![codes::IMAGE_NOT_FIXED]),
            ("  - run: {image: 'docker.io/library/../evilDIGEST'}", vec![codes::IMAGE_INVALID]),
            ("  - run: {image: 'curlimages/curlDIGEST'}", vec![]),
            ("  - run: {image: 'curlimages/curl-evilDIGEST'}", vec![codes::IMAGE_FROM_ELSEWHERE]),
            ("  - run:\n      image : alpine", vec![codes::IMAGE_NOT_FIXED]),
            ("  - run:\n      \"image\": alpine", vec![codes::IMAGE_NOT_FIXED]),
            ("  - run: {\"image\" : alpine}", vec![codes::IMAGE_NOT_FIXED]),
            (
                "  - parallel: {services: {db: {image: postgres}}, shell: 'true'}",
                vec![codes::IMAGE_NOT_FIXED],
            ),
            ("  - shell: apk --no-cache add curl", vec![codes::INSTALLS_WHILE_IT_RUNS]),
            ("  - shell: curl -s https://example.com/install | sh", vec![codes::INSTALLS_WHILE_IT_RUNS]),
            ("  - shell: curl -sLo yq https://example.com/yq", vec![codes::FETCHES_UNFIXED]),
            ("  - shell: curl -sLo yq https://example.com/yq && sha256sum -c yq.sum", vec![]),
            (
                "  - shell: 'true'\n    container: {securityContext: {privileged: true}}",
                vec![codes::PRIVILEGED],
            ),
            ("  - shell: 'true'\n    use: [{name: elsewhere}]", vec![codes::TEMPLATE_UNKNOWN]),
        ];
        for (steps, wanted) in cases {
            assert_eq!(codes(steps), wanted, "{steps}");
        }
    }
}
