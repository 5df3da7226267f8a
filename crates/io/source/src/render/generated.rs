//! Finds the fields that differ between two renderings of a chart, such as random passwords and their checksums, and gives
//! them a placeholder that is the same in every run.

use super::ChartObject;
use host::text::decode_base64;
use object::{FieldPath, ObjectExt, Value, json};

/// It is valid base64, and the checks take it for a masked value.
const PLACEHOLDER: &str = "AAAA";
/// The base64 of `{}`. Registry credentials must be JSON.
const JSON_PLACEHOLDER: &str = "e30=";
/// The length of a longer word may be random too.
const WORD_CHARS_MAX: usize = 16;

pub(super) fn replace(objects: &mut [ChartObject], mut again: Vec<ChartObject>) {
    for rendered in objects {
        // A name may be generated too, so without an equal one the order within the template decides.
        let is_alike = |other: &ChartObject| {
            other.file == rendered.file && other.object.kind() == rendered.object.kind()
        };
        let is_same =
            |other: &ChartObject| is_alike(other) && other.object.full_name() == rendered.object.full_name();

        let Some(at) = again.iter().position(is_same).or_else(|| again.iter().position(is_alike)) else {
            continue;
        };
        replace_in(rendered, &again.remove(at).object);
    }
}

fn replace_in(rendered: &mut ChartObject, other: &Value) {
    let object = &mut rendered.object;
    let is_renamed = object.name() != other.name();
    rendered.generated = FieldPath::default().differences(object, other);

    for path in &rendered.generated {
        let (Some(one), Some(other)) = (path.get(object).as_str(), path.get(other).as_str()) else {
            continue;
        };

        // The checks would report a placeholder as an invalid certificate.
        if is_certificate(one) {
            continue;
        }

        let is_data = object.kind() == "Secret" && path.0[0] == "data" || path.0[0] == "binaryData";
        let text = match path.0.last() {
            Some(key) if is_data && key.starts_with(".docker") => JSON_PLACEHOLDER.to_owned(),
            _ if is_data => PLACEHOLDER.to_owned(),
            _ => placeholder(one, other),
        };
        *object = path.replace(object, &text.into());
    }

    // Charts rename a Job in each revision because its spec is immutable, so two specs must not share a name.
    if is_renamed && matches!(object.kind(), "Job" | "Pod") {
        let mut checksum = flate2::Crc::new();
        checksum.update(&json::to_vec(&object["spec"]));

        let name = format!("{:.59}{:04}", object.name(), checksum.sum() % 10_000);
        object.set(&["metadata", "name"], name);
    }
}

fn is_certificate(text: &str) -> bool {
    const START: &str = "-----BEGIN CERTIFICATE";
    text.starts_with(START) || decode_base64(text).is_some_and(|bytes| bytes.starts_with(START.as_bytes()))
}

/// Keeps the words that both texts have, so that a name or a configuration file stays valid.
fn placeholder(one: &str, other: &str) -> String {
    let is_separator = |letter: char| !letter.is_ascii_alphanumeric() && !matches!(letter, '+' | '/');
    if one.contains("-----BEGIN") || !one.matches(is_separator).eq(other.matches(is_separator)) {
        return PLACEHOLDER.to_lowercase();
    }

    let mut separators = one.matches(is_separator);
    let mut text = String::new();
    for (word, other) in one.split(is_separator).zip(other.split(is_separator)) {
        if word == other {
            text += word;
        } else {
            text += &"1".repeat(word.len().min(WORD_CHARS_MAX));
        }
        text += separators.next().unwrap_or_default();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::output::of_template;

    fn rendered(template: &str, words: [&str; 2]) -> ChartObject {
        let [mut one, other] =
            words.map(|word| of_template("web/templates/a.yaml", &template.replace("WORD", word)).unwrap());
        replace(&mut one, other);
        one.remove(0)
    }

    #[test]
    fn a_random_word_is_the_same_in_every_run() {
        let template =
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {file: 'port=80 id=WORD'}}";
        let [one, other] = [["ab/de", "axyzw"], ["k3+9q", "77fgq"]].map(|words| rendered(template, words));

        assert_eq!(one.object, other.object);
        assert_eq!(one.object["data"]["file"], "port=80 id=11111");
        assert!(one.unknown_fields().unwrap().contains("data.file"));
        assert_eq!(rendered(template, ["same", "same"]).unknown_fields(), None);
    }

    #[test]
    fn a_job_with_a_generated_name_is_new_if_its_spec_is() {
        let template =
            "{apiVersion: batch/v1, kind: Job, metadata: {name: migrate-WORD}, spec: {completions: 1}}";
        let name = |template: &str, words| rendered(template, words).object.name().to_owned();

        assert_eq!(name(template, ["a", "b"]), name(template, ["c", "d"]));
        assert_ne!(name(template, ["a", "b"]), name(&template.replace(": 1", ": 2"), ["a", "b"]));
    }
}
