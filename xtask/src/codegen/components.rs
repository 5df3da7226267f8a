//! The table of feature gates and metrics.
//!
//! Line formats (fields are separated by spaces):
//! - `gate NAME STATE RELEASES`: a state is `on` or `off`, with `!` appended if the gate is locked;
//! - `metric NAME RELEASES`: a metric that 1.36 does not export any more.
//!
//! Releases are ranges of minors, such as `33-35,37`.

use std::collections::BTreeMap;

use object::Value;

use super::releases::{Release, Variants};
use super::{Outcome, gates, table};

const METRICS: &str = "test/instrumentation/documentation/documentation-list.yaml";

/// The newest release whose metrics are listed.
const METRICS_MINOR: u8 = 36;

pub fn table(releases: &[Release]) -> Outcome<String> {
    let mut gates = BTreeMap::new();
    let mut metrics = Variants::default();
    for release in releases {
        for (name, state) in gates::read(release)? {
            let variants: &mut Variants = gates.entry(name).or_default();
            variants.note(release.minor, state.to_owned());
        }
        // Since 1.37, upstream keeps the list of metrics in a module that is not published.
        if release.minor <= METRICS_MINOR {
            for metric in release.yaml(METRICS)?.items() {
                metrics.note(release.minor, full_name(metric));
            }
        }
    }
    let mut content = String::new();
    for (name, variants) in &gates {
        for (state, releases) in variants.iter() {
            content.push_str(&format!("gate {name} {state} {releases}\n"));
        }
    }
    for (name, releases) in metrics.iter().filter(|(_, releases)| !releases.has(METRICS_MINOR)) {
        content.push_str(&format!("metric {name} {releases}\n"));
    }
    Ok(table::with_head("What components know.", &[gates::LIST, "its predecessors", METRICS], &content))
}

/// Returns a metric's name as it is exported.
fn full_name(metric: &Value) -> String {
    let parts = ["namespace", "subsystem", "name"].map(|part| metric[part].str());
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<&str>>().join("_")
}
