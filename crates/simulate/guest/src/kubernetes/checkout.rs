//! A contributor's checkout of kubernetes/kubernetes.
//!
//! A build is named after a digest of its programs, such as `1.37.0-dev.5f0c1e9ab2d4`. A patch therefore gives a new
//! name, and a run key, which contains that name, never replays with other code.

use super::{REPLACED_FILES, Source, version_flags};
use crate::cache::digest;
use crate::go::BuildError;
use crate::library::{Library, LibraryError};
use controlplane::Component;
use std::fs;
use std::path::{Path, PathBuf};

/// The file in which Kubernetes states its minor version. Git's tags would not do, because shallow clones and forks lack them.
const VERSION_FILE: &str = "staging/src/k8s.io/component-base/version/base.go";

/// The number of hexadecimal digits of the digest in the name of a build.
const DIGEST_DIGITS: usize = 12;

/// Makes a component show its metrics without a port, as the main packages in `guests/go` do.
const METRICS: &str = include_str!("../../../../../guests/go/_checkout/seaworthy_metrics.go");
const ADDED_FILES: &[(&str, &str)] = &[
    ("k8s.io/kubernetes/cmd/kube-controller-manager/seaworthy_metrics.go", METRICS),
    ("k8s.io/kubernetes/cmd/kube-scheduler/seaworthy_metrics.go", METRICS),
];

/// The root directory of a checkout.
#[derive(Clone, Debug)]
pub struct Checkout {
    directory: PathBuf,
    minor: u32,
}

/// A directory cannot be built as Kubernetes.
#[derive(Debug, thiserror::Error)]
pub enum CheckoutError {
    #[error(
        "{} is not a checkout of kubernetes/kubernetes, because it has no go.mod of the module k8s.io/kubernetes",
        .0.display()
    )]
    NotKubernetes(PathBuf),
    #[error(
        "cannot read the Kubernetes version from {}; a complete checkout of Kubernetes 1.33 or later is required",
        .0.display()
    )]
    NoVersion(PathBuf),
}

impl Checkout {
    /// Checks that a directory is the root of a checkout, and reads its version.
    pub fn open(directory: &Path) -> Result<Self, CheckoutError> {
        let read = |file: &str| fs::read_to_string(directory.join(file)).unwrap_or_default();
        let is_kubernetes = read("go.mod").lines().any(|line| line.trim() == "module k8s.io/kubernetes");
        let Some(root) = directory.canonicalize().ok().filter(|_| is_kubernetes) else {
            return Err(CheckoutError::NotKubernetes(directory.to_owned()));
        };

        let minor = read(VERSION_FILE).lines().find_map(|line| {
            let (name, value) = line.split_once('=')?;
            let minor = value.trim().strip_prefix("\"1.")?.strip_suffix('"')?.parse().ok()?;
            name.trim_end().ends_with("DefaultKubeBinaryVersion").then_some(minor)
        });
        let minor = minor.ok_or_else(|| CheckoutError::NoVersion(directory.join(VERSION_FILE)))?;

        Ok(Self { directory: root, minor })
    }

    /// Builds components from the files as they are on disk, and returns the version under which the library has them.
    /// Nothing is written to the checkout. Go's build cache limits a rebuild to the packages that a change affects.
    pub fn build(
        &self,
        library: &Library,
        components: &[Component],
        progress: &dyn Fn(&str),
    ) -> Result<String, LibraryError> {
        let version = format!("1.{}.0-dev", self.minor);
        let source = Source {
            directory: &self.directory,
            commands: "./cmd",
            linker_flags: version_flags(&version, &self.minor.to_string()),
            replaced_files: &[REPLACED_FILES, ADDED_FILES].concat(),
        };

        let scratch = library.scratch()?;
        let output = |component: Component| scratch.path().join(component.name()).with_extension("wasm");
        let mut digests = String::new();
        for component in Component::ALL.into_iter().filter(|component| components.contains(component)) {
            progress(&format!("building {}", component.name()));
            let path = output(component);
            source.compile(library, component, scratch.path(), &path)?;
            digests += &digest(&fs::read(&path).map_err(|source| BuildError::File { path, source })?);
        }

        let release = format!("{version}.{}", &digest(digests.as_bytes())[..DIGEST_DIGITS]);
        let directory = library.release(&release);
        let failed = |source| BuildError::File { path: directory.clone(), source };
        fs::create_dir_all(&directory).map_err(failed)?;
        for component in Component::ALL.into_iter().filter(|component| components.contains(component)) {
            fs::rename(output(component), library.program_file(&release, component)).map_err(failed)?;
        }

        Ok(release)
    }
}
