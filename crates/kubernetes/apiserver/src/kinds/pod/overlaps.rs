//! Warnings about overlapping file paths in volumes.

use object::Value;
use std::fmt::{self, Display};

/// A kind of volume source, with the name of its object if it has one.
#[derive(Clone, Copy)]
struct Source<'a>(&'static str, Option<&'a str>);

impl Display for Source<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self(kind, Some(name)) => write!(f, "{kind} {name:?}"),
            Self(kind, None) => f.write_str(kind),
        }
    }
}

struct File<'a> {
    path: &'a str,
    /// The source within a projected volume.
    source: Option<Source<'a>>,
}

impl Display for File<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.source {
            None => write!(f, "{:?}", self.path),
            Some(source) => write!(f, "{:?} ({source})", self.path),
        }
    }
}

/// Adds the warnings for all volumes of a pod.
pub fn warn(volumes: &Value, warnings: &mut Vec<String>) {
    for volume in volumes.items() {
        let name = volume["name"].str();
        for (found, source) in sources(volume, "secretName") {
            let all: Vec<File<'_>> = files(found["items"].items(), None).collect();
            check_overlaps(name, source, &all, warnings);
        }
        let mut all = Vec::new();
        for projection in volume["projected"]["sources"].items() {
            if projection.is_empty() {
                warnings.push(format!("volume {name:?} (Projected) has no sources provided"));
            }
            let listed = sources(projection, "name").into_iter().find(|(found, _)| !found["items"].is_null());
            let token = (
                std::slice::from_ref(&projection["serviceAccountToken"]),
                Source("ServiceAccountToken", None),
            );
            let (items, source) = listed.map_or(token, |(found, source)| (found["items"].items(), source));
            all.extend(files(items, Some(source)));
        }
        check_overlaps(name, Source("Projected", None), &all, warnings);
    }
}

/// Returns the sources of a volume or projection that list their files. `secret_name` is the field that names a Secret.
fn sources<'a>(volume: &'a Value, secret_name: &str) -> [(&'a Value, Source<'a>); 3] {
    let config_map = &volume["configMap"];
    let secret = &volume["secret"];
    [
        (config_map, Source("ConfigMap", Some(config_map["name"].str()))),
        (secret, Source("Secret", Some(secret[secret_name].str()))),
        (&volume["downwardAPI"], Source("DownwardAPI", None)),
    ]
}

fn files<'a>(items: &'a [Value], source: Option<Source<'a>>) -> impl Iterator<Item = File<'a>> {
    let paths = items.iter().map(|item| item["path"].str().trim_end_matches('/'));
    paths.filter(|path| !path.is_empty()).map(move |path| File { path, source })
}

fn check_overlaps(volume: &str, what: Source<'_>, files: &[File<'_>], warnings: &mut Vec<String>) {
    let within = |inner: &str, outer: &str| {
        inner.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    for (index, file) in files.iter().enumerate() {
        for other in &files[..index] {
            if within(other.path, file.path) || within(file.path, other.path) {
                warnings.push(format!("volume {volume:?} ({what}): overlapping paths: {file} with {other}"));
            }
        }
    }
}
