//! Finds the binaries of each version in `DIR/VERSION/`, and explains how to get missing ones.

use crate::error::quote;
use crate::flags::Component;
use crate::version::{StartingVersion, Version};
use host::process::{Child, piped};
use redact::shell_word;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

/// The maximum number of minor versions in one upgrade.
const MINOR_UPGRADES_MAX: u16 = 12;
/// The time limit of `--version` and `--help`.
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

/// The binaries for an upgrade.
#[derive(Debug)]
pub struct Binaries {
    pub(crate) etcd: PathBuf,
    /// At least two versions, oldest first.
    pub(crate) versions: Vec<InstalledVersion>,
    /// Says which patch versions were chosen for the user.
    pub notes: Vec<String>,
}

#[derive(Debug)]
pub(crate) struct InstalledVersion {
    /// The version that the binaries report.
    pub version: Version,
    api_server: PathBuf,
    controller_manager: PathBuf,
}

impl InstalledVersion {
    pub(crate) fn path(&self, component: Component) -> &Path {
        match component {
            Component::ApiServer => &self.api_server,
            Component::ControllerManager => &self.controller_manager,
        }
    }
}

/// Why the binaries cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum BinariesError {
    #[error("cannot upgrade from {from} to {to}: the target version must be newer than the starting version")]
    NotNewer { from: Version, to: Version },
    #[error("cannot upgrade from {from} to {to}: the limit is {MINOR_UPGRADES_MAX} minor versions")]
    TooManyVersions { from: Version, to: Version },
    #[error("cannot read the directory of binaries {directory}: {source}")]
    Unreadable { directory: PathBuf, source: io::Error },
    #[error(
        "{directory} lacks {} of Kubernetes {}",
        programs.join(" or "),
        versions.iter().map(Version::to_string).collect::<Vec<_>>().join(", ")
    )]
    MissingKubernetes { directory: PathBuf, programs: Vec<&'static str>, versions: Vec<Version> },
    #[error("the build in {directory} lacks {}", programs.join(" and "))]
    IncompleteBuild { directory: PathBuf, programs: Vec<&'static str> },
    #[error("{path} is not a Kubernetes component: its --version prints {printed:?}")]
    NotKubernetes { path: PathBuf, printed: String },
    #[error("etcd is neither in {directory} nor on PATH")]
    MissingEtcd { directory: PathBuf },
    #[error(
        "etcd 3.4.31, 3.5.13 or newer is neither in {directory} nor on PATH; with an older etcd, kube-apiserver cannot serve \
         consistent lists from its watch cache"
    )]
    MissingRecentEtcd { directory: PathBuf },
    #[error("cannot run {path}: {source}; check that the file is executable and was built for this machine")]
    NotRunnable { path: PathBuf, source: io::Error },
    #[error("{path} is not Kubernetes {expected}: its --version prints {printed:?}")]
    WrongVersion { path: PathBuf, expected: Version, printed: String },
}

impl BinariesError {
    /// Returns the alternative ways to get what is missing: a sentence, and one shell command per further line.
    pub fn remedies(&self) -> Vec<String> {
        const CONDA: &str = "micromamba create --yes --channel conda-forge --prefix";
        let quoted = |path: &Path| shell_word(&path.to_string_lossy());

        match self {
            Self::MissingKubernetes { directory, programs, versions } => {
                let architecture = match std::env::consts::ARCH {
                    "x86_64" => "amd64",
                    "aarch64" => "arm64",
                    other => other,
                };

                let mut download = "download the official binaries for Linux:".to_owned();
                let mut install = "or install them from conda-forge, if it has the version:".to_owned();
                for version in versions {
                    let target = directory.join(version.to_string());
                    let release = match version.patch {
                        Some(_) => format!("v{version}"),
                        None => format!("$(curl -fsSL https://dl.k8s.io/release/stable-{version}.txt)"),
                    };
                    for name in programs {
                        let file = quoted(&target.join(name));
                        download.push_str(&format!(
                            "\ncurl -fL --create-dirs -o {file} \"https://dl.k8s.io/release/{release}/bin/linux/{architecture}/{name}\" && chmod +x {file}"
                        ));
                    }
                    install
                        .push_str(&format!("\n{CONDA} {} kubernetes-server={version} etcd", quoted(&target)));
                }

                vec![download, install]
            }
            Self::IncompleteBuild { programs, .. } => vec![
                format!("in the checkout, run:\nmake WHAT='cmd/{}'", programs.join(" cmd/")),
                "or take the other components from a release, with --binaries DIR --binary NAME=PATH"
                    .to_owned(),
            ],
            Self::MissingEtcd { directory } => vec![
                "on Debian or Ubuntu, install etcd with:\nsudo apt-get install etcd-server".to_owned(),
                format!(
                    "or install etcd from conda-forge:\n{CONDA} {} etcd",
                    quoted(&directory.join("etcd"))
                ),
            ],
            Self::MissingRecentEtcd { directory } => {
                vec![format!(
                    "download etcd from https://github.com/etcd-io/etcd/releases into {}",
                    quoted(directory)
                )]
            }
            _ => Vec::new(),
        }
    }
}

impl Binaries {
    /// Selects and verifies the binaries of `from`, of `to`, and of each minor version between them.
    pub fn find(directory: &Path, from: StartingVersion, to: Version) -> Result<Self, BinariesError> {
        let unreadable = |source| BinariesError::Unreadable { directory: directory.to_owned(), source };
        // The processes run in another working directory.
        let directory = &std::path::absolute(directory).map_err(unreadable)?;
        let present = version_directories(directory).map_err(unreadable)?;
        let newest = |wanted: Version| present.iter().rfind(|(version, _)| wanted.matches(*version));

        let mut first = from.version();
        if to.minor < first.minor || to.patch.is_some() && to <= first {
            return Err(BinariesError::NotNewer { from: first, to });
        }
        if to.minor - first.minor > MINOR_UPGRADES_MAX {
            return Err(BinariesError::TooManyVersions { from: first, to });
        }
        let mut notes = Vec::new();
        if matches!(from, StartingVersion::Detected(_))
            && first.minor < to.minor
            && newest(first).is_none()
            && newest(first.any_patch()).is_some()
        {
            notes.push(format!(
                "the cluster runs Kubernetes {first}, but --binaries lacks that patch version"
            ));
            first = first.any_patch();
        }
        let between = (first.minor..to.minor).skip(1).map(|minor| Version { minor, patch: None });
        let mut versions = Vec::new();
        let mut missing = Vec::new();
        let mut directories = Vec::new();
        for wanted in [first].into_iter().chain(between).chain([to]) {
            let found = newest(wanted).and_then(|(named, path)| {
                let [api_server, controller_manager] = Component::ALL.map(|it| file_in(path, it.name()));
                Some((*named, path, api_server?, controller_manager?))
            });
            let Some((named, path, api_server, controller_manager)) = found else {
                missing.push(newest(wanted).map_or(wanted, |(named, _)| *named));
                continue;
            };
            let version = verify(&api_server, named)?;
            verify(&controller_manager, version)?;
            if wanted.patch.is_none() {
                notes.push(format!(
                    "the real control plane uses {version}, the newest patch version of {wanted} in --binaries"
                ));
            }
            directories.push(path.clone());
            versions.push(InstalledVersion { version, api_server, controller_manager });
        }
        if !missing.is_empty() {
            let programs = Component::ALL.map(Component::name).into();
            return Err(BinariesError::MissingKubernetes {
                directory: directory.clone(),
                programs,
                versions: missing,
            });
        }
        if versions[0].version >= versions[1].version {
            return Err(BinariesError::NotNewer { from: versions[0].version, to: versions[1].version });
        }
        let etcd = etcd_files(directory, directories).into_iter().next();
        let etcd = etcd.ok_or_else(|| BinariesError::MissingEtcd { directory: directory.clone() })?;
        Ok(Self { etcd, versions, notes })
    }

    /// Returns the version after the upgrade.
    pub fn target(&self) -> Version {
        self.versions[self.versions.len() - 1].version
    }
}

/// One kube-apiserver, and an etcd with which it can serve consistent lists from its watch cache.
#[derive(Debug)]
pub struct ServerBinaries {
    pub(crate) etcd: PathBuf,
    pub(crate) api_server: PathBuf,
    version: Version,
}

impl ServerBinaries {
    /// Selects the newest kube-apiserver that is the `wanted` version, or the newest of all. If there is none, the error
    /// names that version or else `suggested`.
    pub fn find(
        directory: &Path,
        wanted: Option<Version>,
        suggested: Version,
    ) -> Result<Self, BinariesError> {
        let unreadable = |source| BinariesError::Unreadable { directory: directory.to_owned(), source };
        let directory = std::path::absolute(directory).map_err(unreadable)?;
        let mut present = version_directories(&directory).map_err(unreadable)?;
        present.retain(|(version, _)| wanted.is_none_or(|wanted| wanted.matches(*version)));
        let with_server = |(version, path): (Version, PathBuf)| {
            Some((version, file_in(&path, Component::ApiServer.name())?, path))
        };
        let Some((named, api_server, path)) = present.into_iter().rev().find_map(with_server) else {
            return Err(BinariesError::MissingKubernetes {
                directory,
                programs: Component::ALL.map(Component::name).into(),
                versions: vec![wanted.unwrap_or(suggested)],
            });
        };
        let version = verify(&api_server, named)?;
        let etcd = etcd_files(&directory, vec![path]).into_iter().find(|etcd| is_recent(etcd));
        Ok(Self { etcd: etcd.ok_or(BinariesError::MissingRecentEtcd { directory })?, api_server, version })
    }

    pub fn version(&self) -> Version {
        self.version
    }
}

pub(crate) fn is_recent(etcd: &Path) -> bool {
    query(etcd, &["--version"]).is_ok_and(|output| reports_progress(&String::from_utf8_lossy(&output.stdout)))
}

/// Returns whether the output of `etcd --version` names a version whose progress notifications kube-apiserver trusts
/// (`k8s.io/apiserver/pkg/storage/feature`).
fn reports_progress(printed: &str) -> bool {
    let version = printed.lines().find_map(|line| line.strip_prefix("etcd Version: ")).unwrap_or_default();
    let numbers: Vec<u32> = version.split(['.', '-']).map_while(|number| number.parse().ok()).collect();
    numbers[..] >= [3, 5, 13][..] || matches!(numbers[..], [3, 4, patch] if patch >= 31)
}

/// Returns each etcd in the directories of the versions, in `directory` and on PATH.
pub(crate) fn etcd_files(directory: &Path, mut directories: Vec<PathBuf>) -> Vec<PathBuf> {
    directories.extend([directory.to_owned(), directory.join("etcd")]);
    let path = std::env::var_os("PATH").unwrap_or_default();
    let on_path = std::env::split_paths(&path).filter(|it| it.is_absolute()).map(|it| it.join("etcd"));
    directories
        .iter()
        .filter_map(|it| file_in(it, "etcd"))
        .chain(on_path)
        .filter(|file| file.is_file())
        .collect()
}

/// Returns the subdirectories that are named after a version, oldest first. A pre-release comes before its release.
pub(crate) fn version_directories(directory: &Path) -> io::Result<Vec<(Version, PathBuf)>> {
    let entries = match directory.read_dir() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        other => other?,
    };
    let mut found = Vec::new();
    for entry in entries {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if let (Ok(version), true) = (name.parse::<Version>(), entry.path().is_dir()) {
            found.push((version, !name.contains('-'), entry.path()));
        }
    }
    found.sort();
    Ok(found.into_iter().map(|(version, _, path)| (version, path)).collect())
}

pub(crate) fn file_in(directory: &Path, name: &str) -> Option<PathBuf> {
    [directory.join(name), directory.join("bin").join(name)].into_iter().find(|file| file.is_file())
}

/// Returns the version that a binary reports, if that is the expected one.
pub(crate) fn verify(path: &Path, expected: Version) -> Result<Version, BinariesError> {
    let output = query(path, &["--version"]);
    let output = output.map_err(|source| BinariesError::NotRunnable { path: path.to_owned(), source })?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let reported = printed.trim().strip_prefix("Kubernetes ").and_then(|version| version.parse().ok());
    reported.filter(|version| expected.matches(*version)).ok_or_else(|| BinariesError::WrongVersion {
        path: path.to_owned(),
        expected,
        printed: quote(printed.trim()),
    })
}

/// Runs a binary with arguments that make it print something and exit.
pub(crate) fn query(path: &Path, arguments: &[&str]) -> io::Result<Output> {
    Child::spawn(piped(Command::new(path).args(arguments).env_clear()))?.output(QUERY_TIMEOUT, &|| false)
}
