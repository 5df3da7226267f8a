//! Kubernetes releases as Go modules, and sets of releases.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use super::{MODULES, Module, Outcome, STAGING};

/// One release of `k8s.io/kubernetes` or of a module released with it, unpacked in Go's module cache.
pub struct Release {
    /// The minor version, 36 for 1.36.
    pub minor: u8,
    dir: PathBuf,
    module: &'static Module,
}

impl Release {
    /// Downloads the module with Go, unless it is cached, and verifies its hash.
    pub fn fetch(module: &'static Module) -> Outcome<Self> {
        let dir = fetch("k8s.io/kubernetes", &module.version, &module.sum)?;
        Ok(Self { minor: module.minor, dir, module })
    }

    /// Fetches one of the modules of [`STAGING`] that belong to this release.
    pub fn staging(&self, path: &str) -> Outcome<Self> {
        let (_, sum) = STAGING
            .iter()
            .zip(&self.module.staging)
            .find(|(name, _)| **name == path)
            .ok_or_else(|| format!("{path}: no sum is known"))?;
        let version = self.module.version.replacen("v1.", "v0.", 1);
        let dir = fetch(path, &version, sum)?;
        Ok(Self { minor: self.minor, dir, module: self.module })
    }

    /// Reads a file of the module as text.
    pub fn text(&self, path: &str) -> Outcome<String> {
        std::fs::read_to_string(self.dir.join(path))
            .map_err(|error| format!("1.{} {path}: {error}", self.minor))
    }

    /// Reads a file of the module as JSON.
    pub fn json(&self, path: &str) -> Outcome<Value> {
        serde_json::from_str(&self.text(path)?).map_err(|error| format!("1.{} {path}: {error}", self.minor))
    }

    /// Reads a file of the module as YAML.
    pub fn yaml(&self, path: &str) -> Outcome<object::Value> {
        object::yaml::parse(&self.text(path)?).map_err(|error| format!("1.{} {path}: {error}", self.minor))
    }

    /// Lists the names of the files of a directory of the module, sorted.
    pub fn files(&self, directory: &str) -> Outcome<Vec<String>> {
        self.entries(directory, false)
    }

    /// Lists the names of the directories in a directory of the module, sorted.
    pub fn directories(&self, directory: &str) -> Outcome<Vec<String>> {
        self.entries(directory, true)
    }

    fn entries(&self, directory: &str, directories: bool) -> Outcome<Vec<String>> {
        let fault = |error: std::io::Error| format!("1.{} {directory}: {error}", self.minor);
        let mut names = Vec::new();
        for entry in std::fs::read_dir(self.dir.join(directory)).map_err(fault)? {
            let entry = entry.map_err(fault)?;
            if entry.file_type().map_err(fault)?.is_dir() == directories {
                names.push(entry.file_name().to_string_lossy().into_owned());
            }
        }
        names.sort();
        Ok(names)
    }
}

/// Returns the directory of a module that has this hash.
fn fetch(path: &str, version: &str, sum: &str) -> Outcome<PathBuf> {
    let module = download(path, version)?;
    if module.sum != sum {
        return Err(format!("{path}@{version} has the sum {}, not {sum}", module.sum));
    }
    Ok(module.dir)
}

pub struct Download {
    dir: PathBuf,
    pub sum: String,
}

/// Downloads a module with Go, unless it is cached.
pub fn download(path: &str, version: &str) -> Outcome<Download> {
    let answer = Command::new("go")
        .args(["mod", "download", "-json", &format!("{path}@{version}")])
        .env("GOFLAGS", "-mod=mod")
        .env("GOTOOLCHAIN", "local")
        .current_dir(std::env::temp_dir())
        .output()
        .map_err(|error| format!("codegen needs Go: {error}"))?;
    let text = String::from_utf8_lossy(&answer.stdout);
    let json: Value = serde_json::from_str(&text).map_err(|error| {
        format!("go mod download {path}@{version}: {error}: {}", String::from_utf8_lossy(&answer.stderr))
    })?;
    let Some(dir) = json["Dir"].as_str().filter(|_| answer.status.success()) else {
        return Err(format!("go mod download {path}@{version}: {}", json["Error"]));
    };
    Ok(Download { dir: PathBuf::from(dir), sum: json["Sum"].as_str().unwrap_or_default().to_owned() })
}

/// A set of releases, written as ranges of minors: `33-37`, `33,35-37`.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReleaseSet(u64);

impl ReleaseSet {
    /// Adds a release by its minor.
    pub fn insert(&mut self, minor: u8) {
        self.0 |= 1 << minor;
    }

    /// Returns whether a release is in the set.
    pub fn has(self, minor: u8) -> bool {
        self.0 & (1 << minor) != 0
    }

    /// Returns the releases that are in both sets, if any.
    pub fn and(self, other: Self) -> Option<Self> {
        (self.0 & other.0 != 0).then_some(Self(self.0 & other.0))
    }
}

impl std::fmt::Display for ReleaseSet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let has = |minor: u8| self.has(minor);
        let mut separator = "";
        let mut minor = MODULES[0].minor;
        while minor <= MODULES[MODULES.len() - 1].minor {
            if has(minor) {
                let first = minor;
                while has(minor + 1) {
                    minor += 1;
                }
                write!(f, "{separator}{first}")?;
                if minor > first {
                    write!(f, "-{minor}")?;
                }
                separator = ",";
            }
            minor += 1;
        }
        Ok(())
    }
}

/// Lines and the releases that have them, in the order of the lines' text.
#[derive(Default)]
pub struct Variants(BTreeMap<String, ReleaseSet>);

impl Variants {
    /// Records that a release has this line.
    pub fn note(&mut self, minor: u8, line: String) {
        self.0.entry(line).or_default().insert(minor);
    }

    /// Returns the releases that have any of the lines.
    pub fn releases(&self) -> ReleaseSet {
        ReleaseSet(self.0.values().fold(0, |all, set| all | set.0))
    }

    /// Lists each line with the releases that have it.
    pub fn iter(&self) -> impl Iterator<Item = (&str, ReleaseSet)> {
        self.0.iter().map(|(line, releases)| (line.as_str(), *releases))
    }
}
