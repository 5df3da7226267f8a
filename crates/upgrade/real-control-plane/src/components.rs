//! Finds the binaries for a scenario: those of one version in `DIR/VERSION/`, or a contributor's build in `DIR/`.

use crate::binaries::{BinariesError, etcd_files, file_in, is_recent, query, verify, version_directories};
use crate::error::quote;
use crate::flags::Component;
use crate::version::Version;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// etcd, and the Kubernetes components that a scenario needs.
#[derive(Debug)]
pub struct ComponentBinaries {
    pub etcd: PathBuf,
    /// With an older etcd, kube-apiserver cannot stream lists or serve consistent lists from its watch cache.
    pub has_recent_etcd: bool,
    /// By the name of the component.
    pub components: BTreeMap<&'static str, Binary>,
    /// Whether the user chose a build, instead of a version.
    pub is_build: bool,
}

/// A Kubernetes component.
#[derive(Clone, Debug)]
pub struct Binary {
    pub path: PathBuf,
    /// As `--version` prints it, such as `v1.37.0-alpha.2.31+5a1b2c3`.
    pub version: String,
    help: String,
}

impl Binary {
    fn open(path: &Path) -> Result<Self, BinariesError> {
        let not_runnable = |source| BinariesError::NotRunnable { path: path.to_owned(), source };
        let path = std::path::absolute(path).map_err(not_runnable)?;
        let printed = |argument: &str| {
            let output = query(&path, &[argument]).map_err(not_runnable)?;
            Ok(String::from_utf8_lossy(&output.stdout).into_owned())
        };

        let version = printed("--version")?;
        let Some(version) = version.trim().strip_prefix("Kubernetes ").map(quote) else {
            return Err(BinariesError::NotKubernetes { printed: quote(version.trim()), path });
        };
        Ok(Self { version, help: printed("--help")?, path })
    }

    /// Returns whether its `--feature-gates` can set a gate.
    pub fn has_gate(&self, gate: &str) -> bool {
        let listed = format!("{gate}=true|false");
        self.help.split([' ', ':', '\t', '\n']).any(|word| word == listed)
    }
}

impl ComponentBinaries {
    /// Selects kube-apiserver and the `others`. The files in `chosen` replace those of the directory.
    pub fn find(
        directory: &Path,
        wanted: Version,
        others: &[&'static str],
        chosen: &BTreeMap<String, PathBuf>,
    ) -> Result<Self, BinariesError> {
        let unreadable = |source| BinariesError::Unreadable { directory: directory.to_owned(), source };
        let directory = std::path::absolute(directory).map_err(unreadable)?;
        let programs = [&[Component::ApiServer.name()], others].concat();

        let is_flat = programs.iter().any(|name| file_in(&directory, name).is_some());
        let versions = version_directories(&directory).map_err(unreadable)?;
        let release = versions.into_iter().rfind(|(version, _)| !is_flat && wanted.matches(*version));
        let home = release.as_ref().map_or(&directory, |(_, path)| path);

        let mut components = BTreeMap::new();
        let mut missing = Vec::new();
        for name in programs {
            match (chosen.get(name), file_in(home, name)) {
                (Some(path), _) => drop(components.insert(name, Binary::open(path)?)),
                (None, Some(path)) => {
                    release.as_ref().map(|(named, _)| verify(&path, *named)).transpose()?;
                    components.insert(name, Binary::open(&path)?);
                }
                (None, None) => missing.push(name),
            }
        }

        if is_flat && !missing.is_empty() {
            return Err(BinariesError::IncompleteBuild { directory, programs: missing });
        }
        if !missing.is_empty() {
            let versions = vec![release.map_or(wanted, |(named, _)| named)];
            return Err(BinariesError::MissingKubernetes { directory, programs: missing, versions });
        }

        let candidates = etcd_files(&directory, vec![home.clone()]);
        let recent = candidates.iter().find(|etcd| is_recent(etcd));
        let Some(etcd) = recent.or(candidates.first()).cloned() else {
            return Err(BinariesError::MissingEtcd { directory });
        };

        let is_build = is_flat || components.keys().any(|name| chosen.contains_key(*name));
        Ok(Self { etcd, has_recent_etcd: recent.is_some(), components, is_build })
    }

    pub fn api_server(&self) -> &Binary {
        &self.components[Component::ApiServer.name()]
    }
}
