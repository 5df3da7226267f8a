//! The feature gates of a release, and their defaults.
//!
//! Since 1.32 upstream lists them in YAML. Before that they are read from the Go source, which gofmt keeps to one gate a line.

use std::collections::BTreeMap;

use object::Value;

use super::Outcome;
use super::gotext::quoted;
use super::releases::Release;

/// The list since 1.33.
pub const LIST: &str = "test/compatibility_lifecycle/reference/versioned_feature_list.yaml";

/// The lists of 1.32.
const LISTS_1_32: [&str; 2] = [
    "test/featuregates_linter/test_data/unversioned_feature_list.yaml",
    "test/featuregates_linter/test_data/versioned_feature_list.yaml",
];

const FEATURES: &str = "pkg/features/kube_features.go";

/// The modules and files that declare gates before 1.32, beside [`FEATURES`] of `k8s.io/kubernetes`.
const SOURCES: [(&str, &str); 5] = [
    ("k8s.io/apiextensions-apiserver", FEATURES),
    ("k8s.io/apiserver", FEATURES),
    ("k8s.io/component-base", "logs/api/v1/kube_features.go"),
    ("k8s.io/component-base", "metrics/features/kube_features.go"),
    ("k8s.io/controller-manager", FEATURES),
];

/// States by the gate's name: `on` or `off`, with `!` if the gate is locked to it.
pub type States = BTreeMap<String, &'static str>;

/// Reads the gates of a release.
pub fn read(release: &Release) -> Outcome<States> {
    let mut states = States::new();
    if release.minor < 32 {
        let mut source = String::new();
        for (module, file) in SOURCES {
            source += &release.staging(module)?.text(file)?;
        }
        // Read last: it repeats some gates of the other modules, and its defaults take precedence.
        source += &release.text(FEATURES)?;
        return declared(&source).map_err(|line| format!("1.{} {FEATURES}: {line}", release.minor));
    }
    for path in if release.minor == 32 { &LISTS_1_32[..] } else { &[LIST] } {
        for gate in release.yaml(path)?.items() {
            states.insert(gate["name"].str().to_owned(), listed(gate, release.minor)?);
        }
    }
    Ok(states)
}

fn state(on: bool, locked: bool) -> &'static str {
    match (on, locked) {
        (true, true) => "on!",
        (true, false) => "on",
        (false, true) => "off!",
        (false, false) => "off",
    }
}

/// Returns the state of a gate in a release, from the last change up to that release.
fn listed(gate: &Value, minor: u8) -> Outcome<&'static str> {
    let since = |spec: &Value| match spec["version"].str() {
        "" => Some(0),
        version => version.strip_prefix("1.")?.parse::<u8>().ok(),
    };
    let specs =
        gate["versionedSpecs"].items().iter().filter(|spec| since(spec).is_some_and(|since| since <= minor));
    let spec = specs.max_by_key(|spec| since(spec));
    let spec = spec.ok_or_else(|| format!("1.{minor}: gate {} has no state", gate["name"].str()))?;
    Ok(state(spec["default"].bool(), spec["lockToDefault"].bool()))
}

/// Reads `CONSTANT featuregate.Feature = "NAME"` and `CONSTANT: {Default: VALUE, …}`; the error is the line that could not be
/// read.
fn declared(source: &str) -> Result<States, &str> {
    let lines = || source.lines().filter_map(|line| line.split("//").next()).map(str::trim);
    let constants: BTreeMap<&str, &str> = lines()
        .filter_map(|line| {
            let (left, right) = line.split_once(" = ")?;
            Some((left.split_whitespace().next()?, quoted(right).unwrap_or(right)))
        })
        .collect();
    let mut states = States::new();
    for line in lines() {
        let Some((gate, spec)) = line.split_once("{Default: ") else { continue };
        let constant = gate.trim_end().trim_end_matches(':').rsplit('.').next().ok_or(line)?;
        let default = spec.split(',').next().ok_or(line)?;
        let on = constants.get(default).unwrap_or(&default).parse().map_err(|_| line)?;
        let name = constants.get(constant).ok_or(line)?;
        states.insert((*name).to_owned(), state(on, spec.contains("LockToDefault: true")));
    }
    Ok(states)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gates_in_go_have_the_names_that_users_set() {
        let source = "\tQuota featuregate.Feature = \"CustomQuota\"\n\tLogs featuregate.Feature = \"Logs\"\n\tlogsDefault = true\n\
            \tQuota: {Default: false, PreRelease: featuregate.Alpha}, // LockToDefault: true in 1.40\n\
            \tgeneric.Logs:  {Default: logsDefault, PreRelease: featuregate.GA, LockToDefault: true},\n";
        let expected = States::from([("CustomQuota".to_owned(), "off"), ("Logs".to_owned(), "on!")]);
        assert_eq!(declared(source), Ok(expected));
        assert_eq!(declared("Other: {Default: true},"), Err("Other: {Default: true},"));
    }
}
