//! What a new Kubernetes release needs besides the generated tables.

use std::fs;
use std::path::Path;

use super::flags::BUILDS;
use super::{COLUMNS_MINOR, Outcome};

const DATA: &str = "crates/core/rules/upgrade-data";
const VERSIONS: &str = "crates/kubernetes/schema/src/version.rs";

/// Lists the remaining work for a minor version.
pub fn list(root: &Path, minor: u8) -> Outcome<String> {
    let mut tasks = Vec::new();

    if !read(&root.join(VERSIONS))?.contains(&format!("V1_{minor}")) {
        tasks
            .push(format!("Add it to SUPPORTED and ALL in {VERSIONS}, and check api-formats/src/served.rs."));
        tasks.push("Search the help texts, tests and manual for the previous newest version.".to_owned());
    }

    let built = BUILDS[BUILDS.len() - 1].minor;
    if built < minor {
        tasks.push(format!(
            "Removed flags are generated up to 1.{built}. Add what `micromamba search kubernetes-server` finds to \
             BUILDS in xtask/src/codegen/flags.rs, or write rows in flags.yaml."
        ));
    }
    if COLUMNS_MINOR < minor {
        tasks.push(format!(
            "Printer columns and metrics are those of 1.{COLUMNS_MINOR}. Look for removed metrics."
        ));
    }

    tasks.push(
        "Imitate its changes to controllers and the scheduler, and run `cargo xtask reference`.".to_owned(),
    );
    tasks.push(format!("Read its release notes and the sources of the rows in {DATA}:\n{}", ages(root)?));

    Ok(format!("\nLeft to do by hand for Kubernetes 1.{minor}:\n- {}\n", tasks.join("\n- ")))
}

/// Returns a line for each data file that is not generated, with the dates of its sources.
fn ages(root: &Path) -> Outcome<String> {
    let mut lines = Vec::new();

    for entry in fs::read_dir(root.join(DATA)).map_err(|error| format!("{DATA}: {error}"))?.flatten() {
        let path = entry.path();
        if path.is_dir() || super::TABLES.iter().any(|table| path.ends_with(table)) {
            continue;
        }

        let text = read(&path)?;
        let dates: Vec<&str> =
            text.lines().filter_map(|line| line.trim().strip_prefix("checked: ")).collect();
        if let Some((oldest, newest)) = dates.iter().min().zip(dates.iter().max()) {
            let name = entry.file_name().to_string_lossy().into_owned();
            lines.push(format!("    {name:24} {:3} rows, dated {oldest} to {newest}", dates.len()));
        }
    }

    lines.sort();
    Ok(lines.join("\n"))
}

fn read(path: &Path) -> Outcome<String> {
    fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_steps_that_a_release_still_needs_are_listed() {
        let known = list(&crate::root(), 34).unwrap();
        let new = list(&crate::root(), 60).unwrap();

        for step in ["SUPPORTED", "BUILDS"] {
            assert!(new.contains(step) && !known.contains(step), "{step}");
        }
        assert!(known.contains("regressions.yaml") && !known.contains("generated-flags.yaml"), "{known}");
    }
}
