//! Projected volumes.

use super::{given, key, mode};
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::pod::environment;
use crate::kinds::rules;
use object::Value;

const TOKEN_SECONDS_MIN: i64 = 600;
const TOKEN_SECONDS_MAX: i64 = 1 << 32;

const FIELDS: [&str; 5] =
    ["metadata.annotations", "metadata.labels", "metadata.name", "metadata.namespace", "metadata.uid"];

/// Validates a downward API file.
pub fn downward_file(file: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    given(file, &["path"], at, errors);
    rules::unreserved_path(file["path"].str(), &at.field("path"), errors);
    if !file["fieldRef"].is_null() {
        environment::field_reference(&file["fieldRef"], &FIELDS, &at.field("fieldRef"), errors);
        if !file["resourceFieldRef"].is_null() {
            let detail = "fieldRef and resourceFieldRef can not be specified simultaneously";
            at.invalid(errors, "resource", detail);
        }
    } else if !file["resourceFieldRef"].is_null() {
        let at = at.field("resourceFieldRef");
        environment::resource_reference(&file["resourceFieldRef"], true, &at, errors);
    } else {
        at.required(errors, "one of fieldRef and resourceFieldRef is required");
    }
    mode(&file["mode"], &at.field("mode"), errors);
}

/// Checks all sources of a projected volume.
pub fn validate(volume: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    mode(&volume["defaultMode"], &at.field("defaultMode"), errors);
    let mut paths = Paths { seen: Vec::new(), at };
    let sources = at.field("sources");

    for (index, source) in volume["sources"].items().iter().enumerate() {
        let source_at = sources.index(index);
        let mut count = 0;
        for kind in ["secret", "configMap"] {
            let entry = &source[kind];
            let at = source_at.field(kind);
            if entry.is_null() {
                continue;
            }
            count += 1;
            given(entry, &["name"], &at, errors);
            let items = at.field("items");
            for (index, item) in entry["items"].items().iter().enumerate() {
                key(item, &items.index(index), errors);
                paths.take(item["path"].str(), entry["name"].str(), errors);
            }
        }

        if !source["downwardAPI"].is_null() {
            count += 1;
            for file in source["downwardAPI"]["items"].items() {
                downward_file(file, &source_at.field("downwardAPI"), errors);
                paths.take(file["path"].str(), file["path"].str(), errors);
            }
        }

        let token = &source["serviceAccountToken"];
        if !token.is_null() {
            count += 1;
            let seconds = token["expirationSeconds"].int();
            let seconds_at = source_at.field("serviceAccountToken");
            let seconds_at = seconds_at.field("expirationSeconds");
            if seconds < TOKEN_SECONDS_MIN {
                seconds_at.invalid(errors, seconds, "may not specify a duration less than 10 minutes");
            }
            if seconds > TOKEN_SECONDS_MAX {
                seconds_at.invalid(errors, seconds, "may not specify a duration larger than 2^32 seconds");
            }
            if token["path"].str().is_empty() {
                at.field("path").required(errors, "");
            } else {
                rules::unreserved_path(token["path"].str(), &at.field("path"), errors);
            }
        }

        if count > 1 {
            source_at.forbidden(errors, "may not specify more than 1 volume type per source");
        }
    }
}

/// The file paths seen so far.
struct Paths<'a> {
    seen: Vec<String>,
    at: &'a PathRef<'a>,
}

impl Paths<'_> {
    fn take(&mut self, path: &str, shown: &str, errors: &mut ErrorList) {
        if path.is_empty() {
            return;
        }
        if self.seen.iter().any(|other| other == path) {
            self.at.invalid(errors, shown, "conflicting duplicate paths");
        } else {
            self.seen.push(path.to_owned());
        }
    }
}
