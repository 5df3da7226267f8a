//! `cargo xtask bench [CRATE..]`: runs the benchmarks of the named crates, or of all crates.

use crate::{Failure, root, steps};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Runs the benchmarks one crate at a time, each under a heading.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let crates = crates_with_benches();
    if let Some(unknown) = arguments.iter().find(|name| !crates.contains_key(*name)) {
        return Err(Failure::new(
            format!("the crate {unknown:?} has no benches"),
            format!("name one of: {}", crates.keys().cloned().collect::<Vec<_>>().join(", ")),
        ));
    }

    for (name, directory) in
        crates.iter().filter(|(name, _)| arguments.is_empty() || arguments.contains(name))
    {
        println!("\n==> benches of {name}");
        let mut command = steps::cargo(&["bench", "--locked", "--benches", "--manifest-path"]);
        steps::run(command.arg(directory.join("Cargo.toml")), "")?;
    }
    Ok(())
}

/// Returns the directory of each crate that has benches, by the name of that directory.
fn crates_with_benches() -> BTreeMap<String, PathBuf> {
    let children =
        |directory: &Path| directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    let top_level: Vec<PathBuf> = children(&root().join("crates")).collect();
    let grouped = top_level.iter().flat_map(|group| children(group));

    grouped
        .chain(top_level.iter().cloned())
        .filter(|directory| directory.join("benches").is_dir())
        .filter_map(|directory| Some((directory.file_name()?.to_str()?.to_owned(), directory)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_only_crates_with_benches() {
        let crates = crates_with_benches();
        assert!(["cli", "sim", "store"].iter().all(|name| crates.contains_key(*name)), "{crates:?}");
        let failure = run(&["no-such-crate".into()]).expect_err("there is no such crate");
        assert!(failure.message.contains("no-such-crate"), "{failure:?}");
    }
}
