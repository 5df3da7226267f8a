//! The documentation of each finding code, read from the YAML files in `codes/`.

use super::Code;
use object::Value;
use std::sync::OnceLock;

/// What `seaworthy explain` and the manual say about a code.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Explanation {
    /// One lowercase line without a full stop.
    pub meaning: String,
    /// The reasons, conditions and statuses that Kubernetes shows for this problem.
    pub reasons: Vec<String>,
    /// A finding as a report shows it.
    pub example: String,
    /// The usual causes, as sentences with `code` in backticks.
    pub causes: Vec<String>,
    /// The steps of the fix, in the same form.
    pub fix: Vec<String>,
    /// The names of the check's parameters that affect this code.
    pub parameters: Vec<String>,
}

macro_rules! files {
    ($($name:literal),* $(,)?) => {
        &[$(include_str!(concat!("../../codes/", $name, ".yaml"))),*]
    };
}

const FILES: &[&str] = files![
    "active-checks",
    "advice",
    "calls",
    "capacity",
    "catalog",
    "configuration",
    "control-plane",
    "copy",
    "custom-resources",
    "devices",
    "drift",
    "gateways",
    "manifests",
    "nodes",
    "operators",
    "operators-data",
    "pods",
    "probe",
    "rehearse",
    "reporting",
    "routes",
    "services",
    "simulation",
    "trial",
    "upgrade-readiness",
    "volumes",
    "workflow",
    "workloads"
];

fn parse(file: &str) -> Value {
    object::yaml::parse(file).expect("the files in codes/ are valid YAML")
}

/// Returns the explanation of a code. Most commands need few, so only its own file is parsed.
pub(super) fn of(code: Code) -> &'static Explanation {
    static PARSED: [OnceLock<Value>; FILES.len()] = [const { OnceLock::new() }; FILES.len()];
    static ALL: [OnceLock<Explanation>; Code::ALL.len()] = [const { OnceLock::new() }; Code::ALL.len()];

    ALL[code as usize].get_or_init(|| {
        let heading = format!("\n{code}:");
        let file = FILES.iter().position(|text| text.contains(&heading) || text.starts_with(&heading[1..]));
        let file = file.unwrap_or_else(|| panic!("no file in codes/ explains {code}"));

        let entry = &PARSED[file].get_or_init(|| parse(FILES[file]))[code.as_str()];
        let list = |key: &str| entry[key].items().iter().map(|item| item.str().trim().to_owned()).collect();
        Explanation {
            meaning: entry["meaning"].str().trim().to_owned(),
            reasons: list("reasons"),
            example: entry["example"].str().trim().to_owned(),
            causes: list("causes"),
            fix: list("fix"),
            parameters: list("parameters"),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_has_one_complete_explanation() {
        let keys = ["meaning", "reasons", "example", "causes", "fix", "parameters"];
        let files: Vec<Value> = FILES.iter().copied().map(parse).collect();
        let entries: Vec<_> = files.iter().flat_map(Value::entries).collect();
        assert_eq!(entries.len(), Code::ALL.len());
        for (name, entry) in entries {
            assert!(entry.entries().all(|(key, _)| keys.contains(&key.as_str())), "{name}: unknown key");
        }
        for code in Code::ALL {
            let Explanation { meaning, reasons, example, causes, fix, .. } = code.explanation();
            assert!(!causes.is_empty() && !fix.is_empty(), "{code} needs causes and a fix");
            // An unquoted sentence with a colon is a YAML mapping, which is read as an empty string.
            let mut texts = [meaning, example].into_iter().chain(reasons).chain(causes).chain(fix);
            assert!(texts.all(|text| !text.is_empty()), "{code} has an empty text");
        }
    }

    #[test]
    fn reasons_and_misspellings_lead_to_codes() {
        assert!(Code::for_reason("crashloopbackoff").contains(&Code::POD_CRASH_LOOP));
        assert_eq!(Code::for_reason("NoSuchReason"), []);
        assert_eq!(Code::similar("POD_CRASHLOOP")[0], Code::POD_CRASH_LOOP);
        assert!(Code::similar("OOMKiled").contains(&Code::POD_OOM_KILLED));
        assert_eq!(Code::similar("zzzzzzzz"), []);
        assert_eq!(Code::similar(""), []);
    }
}
