//! Finds and loads programs: the Kubernetes components that `seaworthy guest build` has cached, and users'
//! modules.

use crate::container::Container;
use crate::error::StartError;
use crate::go::BuildError;
use crate::instance::{Limits, Template};
use crate::module::{Guest, ModuleError};
use crate::pod::PodProgram;
use crate::process::LoadedProgram;
use controlplane::{Component, KUBERNETES};
use schema::{ClusterVersion, KubernetesVersion};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Programs by the names that scenarios use. Each module is loaded once.
pub struct Library {
    directory: PathBuf,
    templates: BTreeMap<PathBuf, Arc<Template>>,
}

/// A program could not be found, built or loaded.
#[derive(Debug, thiserror::Error)]
pub enum LibraryError {
    #[error("the real controllers of Kubernetes {release} are not built{}", others(built))]
    NotBuilt {
        release: String,
        /// The releases of which the component is built.
        built: Vec<String>,
    },
    #[error("cannot download Kubernetes {release}; check that this version is released: {reason}")]
    Download { release: String, reason: String },
    /// The string is not a Kubernetes release.
    #[error("invalid Kubernetes version {0:?}: expected a version such as 1.36.3 or 1.37.0-rc.0")]
    Release(String),
    /// The process is not a Kubernetes component.
    #[error(
        "the real {0} cannot run in a simulation; the supported Kubernetes components are kube-controller-manager and kube-scheduler"
    )]
    Component(String),
    #[error(transparent)]
    Build(#[from] BuildError),
    #[error(transparent)]
    Module(#[from] ModuleError),
    /// The program failed before it started.
    #[error("{}: {source}", path.display())]
    Load { path: PathBuf, source: StartError },
}

fn others(built: &[String]) -> String {
    if built.is_empty() { String::new() } else { format!(" (built versions: {})", built.join(", ")) }
}

impl Library {
    /// Opens the library in a directory, which need not exist. It holds programs and their compiled code.
    pub fn open(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), templates: BTreeMap::new() }
    }

    /// Returns the directory of a release's programs.
    pub fn release(&self, release: &str) -> PathBuf {
        self.directory.join(format!("kubernetes-{release}"))
    }

    /// Returns the directory of the compiled-code cache.
    pub fn compiled(&self) -> PathBuf {
        self.directory.join("compiled")
    }

    /// Returns the file that lists the Go packages that passed the type check.
    pub fn checked(&self) -> PathBuf {
        self.directory.join("checked-packages")
    }

    /// Creates a private temporary directory for one build.
    pub fn scratch(&self) -> Result<host::files::TempDir, BuildError> {
        let path = self.directory.join("build");
        host::files::temporary_directory_in(&path, "go").map_err(|source| BuildError::File { path, source })
    }

    /// Lists the releases of which a component is built.
    pub fn releases(&self, component: Component) -> Vec<String> {
        let entries = fs::read_dir(&self.directory).into_iter().flatten().flatten();
        let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
        let releases = names.filter_map(|name| name.strip_prefix("kubernetes-").map(ToOwned::to_owned));
        let mut built: Vec<String> =
            releases.filter(|release| self.program_file(release, component).is_file()).collect();
        built.sort();
        built
    }

    /// Returns the file of a component.
    pub fn program_file(&self, release: &str, component: Component) -> PathBuf {
        self.release(release).join(format!("{}.wasm", component.name()))
    }

    /// Loads the program for a container that is named after its process. `what` is a release such as
    /// `kubernetes@1.36.3`, or the path of a module relative to `base`.
    pub fn program(
        &mut self,
        mut container: Container,
        what: &str,
        base: &Path,
    ) -> Result<LoadedProgram, LibraryError> {
        let component = Component::of(&container.name);
        match component {
            Some(component) => container.name = component.name().to_owned(),
            None => {
                container.environment.entry("HOSTNAME".to_owned()).or_insert(container.name.clone());
            }
        }
        let Some(release) = what.strip_prefix(KUBERNETES) else {
            return self.load(&base.join(what), container, None);
        };
        let component = component.ok_or_else(|| LibraryError::Component(container.name.clone()))?;
        // The main branch is usually newer than every version whose feature gates are known.
        let is_name = release.split('.').count() >= 3 && !release.contains('/');
        let version =
            ClusterVersion::parse(release).filter(|_| is_name).map(ClusterVersion::nearest_supported);
        let version = version.ok_or_else(|| LibraryError::Release(release.to_owned()))?;

        let file = self.program_file(release, component);
        if !file.is_file() {
            return Err(LibraryError::NotBuilt {
                release: release.to_owned(),
                built: self.releases(component),
            });
        }
        self.load(&file, container, Some(version))
    }

    /// Loads a module that plays containers. `given` has the arguments and the variables that replace theirs.
    pub fn pod_program(&mut self, given: Container, path: &Path) -> Result<PodProgram, LibraryError> {
        Ok(PodProgram::new(self.template(path)?, given))
    }

    fn load(
        &mut self,
        path: &Path,
        container: Container,
        release: Option<KubernetesVersion>,
    ) -> Result<LoadedProgram, LibraryError> {
        LoadedProgram::new(self.template(path)?, container, release)
            .map_err(|source| LibraryError::Load { path: path.to_owned(), source })
    }

    fn template(&mut self, path: &Path) -> Result<Arc<Template>, LibraryError> {
        if !self.templates.contains_key(path) {
            tracing::debug!(path = %path.display(), "loading a guest module");
            let guest = Guest::load(path, Some(&self.compiled()))?;
            let template = Template::new(&guest, Limits::default())
                .map_err(|source| LibraryError::Load { path: path.to_owned(), source })?;
            self.templates.insert(path.to_owned(), Arc::new(template));
        }
        Ok(self.templates[path].clone())
    }
}
