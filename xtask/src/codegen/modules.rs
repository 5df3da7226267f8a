//! The pinned releases of Kubernetes.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use super::releases::download;
use super::{Outcome, STAGING};

const FILE: &str = "xtask/src/codegen/modules.txt";

/// The releases in the tables, oldest first. They are read on first use, so [`pin`] must come before that.
pub static MODULES: LazyLock<Vec<Module>> = LazyLock::new(|| {
    let text = read(&crate::root()).unwrap_or_else(|error| panic!("{error}"));
    let parse = |entry| Module::parse(entry).unwrap_or_else(|| panic!("{FILE}: invalid entry {entry:?}"));
    text.split("\n\n").skip(1).map(parse).collect()
});

/// One version of the Go module `k8s.io/kubernetes`.
pub struct Module {
    /// The minor version, 36 for 1.36.
    pub minor: u8,
    pub version: String,
    pub sum: String,
    /// The hashes of the [`STAGING`] modules that are read for this release.
    pub staging: Vec<String>,
}

impl Module {
    fn parse(entry: &str) -> Option<Self> {
        let mut lines = entry.lines().map(str::to_owned);
        let version = lines.next()?;

        Some(Self { minor: minor_of(&version)?, version, sum: lines.next()?, staging: lines.collect() })
    }
}

/// Pins the next minor version, or another patch of a known one.
pub fn pin(root: &Path, version: &str) -> Outcome<()> {
    let version = format!("v{}", version.trim_start_matches('v'));
    let minor = minor_of(&version).ok_or_else(|| format!("{version} is not a release such as 1.38.0"))?;

    let text = read(root)?;
    let mut entries: Vec<&str> = text.trim_end().split("\n\n").collect();
    let minors: Vec<Option<u8>> =
        entries.iter().map(|entry| Module::parse(entry).map(|it| it.minor)).collect();
    let known = minors.iter().position(|known| *known == Some(minor));
    if known.is_none() && minors.last() != Some(&minor.checked_sub(1)) {
        return Err(format!("1.{minor} does not follow the last release in {FILE}"));
    }

    let mut lines = vec![version.clone(), download("k8s.io/kubernetes", &version)?.sum];
    for path in if minor < 32 { &STAGING[..] } else { &STAGING[..4] } {
        lines.push(download(path, &version.replacen("v1.", "v0.", 1))?.sum);
    }

    let entry = lines.join("\n");
    match known {
        Some(at) => entries[at] = &entry,
        None => entries.push(&entry),
    }
    fs::write(root.join(FILE), entries.join("\n\n") + "\n").map_err(|error| format!("{FILE}: {error}"))
}

fn minor_of(version: &str) -> Option<u8> {
    let (minor, patch) = version.strip_prefix("v1.")?.split_once('.')?;
    patch.parse::<u8>().and(minor.parse()).ok()
}

fn read(root: &Path) -> Outcome<String> {
    fs::read_to_string(root.join(FILE)).map_err(|error| format!("{FILE}: {error}"))
}
