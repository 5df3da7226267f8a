//! Strict parsing of scenario files: every mistake is reported with its position.

use scenario::{LoadError, ScenarioFile};

const FRONT: &str = "apiVersion: seaworthy.dev/v1alpha1\nkind: Scenario\nmetadata: {name: test}\n";

/// The files that scenarios of these tests may name.
fn load(path: &str) -> Result<String, LoadError> {
    match path {
        "pods.yaml" => {
            Ok("apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec: {containers: [{name: a, image: a}]}\n\
            ---\napiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n"
                .to_owned())
        }
        "broken.yaml" => Ok("kind: [\n".to_owned()),
        other => Err(LoadError::Read(format!("{other}: no such file").into())),
    }
}

#[test]
fn parse_errors_include_position() {
    testkit::each_file("tests/it/reading", |file| {
        file.check(|case| {
            let text = match case.command.as_str() {
                "whole" => case.input.clone(),
                "read" => format!("{FRONT}{}", case.input),
                _ => case.unknown(),
            };
            match ScenarioFile::parse("test.yaml", &text, &load) {
                Ok(file) => format!("ok: {}\n", file.name()),
                Err(error) => format!("{error}\n"),
            }
        });
    });
}
