//! Collects the license texts that must be distributed with the binary.

use super::{Failure, Release, read};
use crate::steps;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Name prefixes of license files.
const NAMES: [&str; 6] = ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE", "UNLICENSE"];

/// This package is not in the binary, but its root certificates are in the image.
const AUTHORITIES: &str = "webpki-root-certs";

/// Lists every package in the binary, and in the image, with its license, then each text with the packages it comes from.
pub(super) fn of(release: &Release) -> Result<String, Failure> {
    let tree = steps::capture(
        steps::cargo(&["tree", "--locked", "--edges=normal,no-proc-macro", "--prefix=none", "--format={p}"])
            .args(["--package=seaworthy", "--target", &release.target]),
    )?;
    let built_in: BTreeSet<(&str, &str)> = tree
        .lines()
        .filter_map(|line| line.split_once(" v"))
        .map(|(name, rest)| (name, rest.split(' ').next().unwrap_or(rest)))
        .collect();

    let metadata = steps::capture(
        steps::cargo(&["metadata", "--locked", "--format-version=1", "--filter-platform"])
            .arg(&release.target),
    )?;
    let metadata: serde_json::Value = serde_json::from_str(&metadata)
        .map_err(|error| Failure::new(format!("cargo metadata gave no JSON: {error}"), ""))?;

    let mut list = "Seaworthy is made with these packages, unchanged, from https://crates.io:\n\n".to_owned();
    let mut texts: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for package in metadata["packages"].as_array().into_iter().flatten() {
        let text = |key: &str| package[key].as_str().unwrap_or_default();
        let is_packed = text("name") == AUTHORITIES || built_in.contains(&(text("name"), text("version")));
        if package["source"].is_null() || !is_packed {
            continue;
        }

        let name = format!("{} {}", text("name"), text("version"));
        list += &format!("{name}: {}\n", text("license"));
        for license in licenses(Path::new(text("manifest_path")).parent().unwrap_or(Path::new("")))? {
            texts.entry(license).or_default().push(name.clone());
        }
    }

    let rule = "-".repeat(80);
    Ok(texts.iter().fold(list, |all, (text, names)| {
        format!("{all}\n{rule}\n{}\n{rule}\n\n{}\n", names.join(", "), text.trim_end())
    }))
}

/// Reads the license files of a package.
fn licenses(directory: &Path) -> Result<Vec<String>, Failure> {
    let unreadable =
        |error| Failure::new(format!("{} could not be read: {error}", directory.display()), "cargo fetch");
    let mut files = Vec::new();
    for entry in std::fs::read_dir(directory).map_err(unreadable)? {
        let entry = entry.map_err(unreadable)?;
        let name = entry.file_name().to_string_lossy().to_uppercase();
        if NAMES.iter().any(|known| name.starts_with(known)) && entry.path().is_file() {
            files.push(entry.path());
        }
    }

    files.sort();
    files.iter().map(|path| Ok(String::from_utf8_lossy(&read(path)?).replace("\r\n", "\n"))).collect()
}
