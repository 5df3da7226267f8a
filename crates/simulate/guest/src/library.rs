//! The programs that are there: Kubernetes's own, as `seaworthy guest build` leaves them, and modules of the user's.

use crate::container::Container;
use crate::error::StartError;
use crate::go::BuildError;
use crate::instance::{Bounds, Template};
use crate::module::{Guest, ModuleError};
use crate::process::Loaded;
use controlplane::{Component, KUBERNETES};
use schema::KubernetesVersion;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Programs by what scenarios call them; each is loaded once.
pub struct Library {
    folder: PathBuf,
    templates: BTreeMap<PathBuf, Arc<Template>>,
}

/// There is no such program.
#[derive(Debug, thiserror::Error)]
pub enum LibraryError {
    /// A release of Kubernetes is not built.
    #[error("Kubernetes {release} is not built for the simulation{}", others(built))]
    NotBuilt {
        /// The release that was asked for.
        release: String,
        /// Those that are there.
        built: Vec<String>,
    },
    /// What is asked for is no release.
    #[error("{0:?} is no release of Kubernetes, such as 1.36.3")]
    Release(String),
    /// A process is no component of Kubernetes.
    #[error(
        "{0} is no component of Kubernetes that can be a program: kube-controller-manager, kube-scheduler"
    )]
    Component(String),
    /// It could not be built.
    #[error(transparent)]
    Build(#[from] BuildError),
    /// The file cannot be used.
    #[error(transparent)]
    Module(#[from] ModuleError),
    /// The program does not get as far as its start.
    #[error("{}: {source}", path.display())]
    Load {
        /// The file.
        path: PathBuf,
        /// What happened, and the end of the program's log.
        source: StartError,
    },
}

fn others(built: &[String]) -> String {
    if built.is_empty() { String::new() } else { format!("; what is built: {}", built.join(", ")) }
}

impl Library {
    /// Opens the library in a folder, which need not exist: beside programs it holds machine code made from them.
    pub fn open(folder: &Path) -> Self {
        Self { folder: folder.to_owned(), templates: BTreeMap::new() }
    }

    /// Gives the folder of a release's programs.
    pub fn release(&self, release: &str) -> PathBuf {
        self.folder.join(format!("kubernetes-{release}"))
    }

    /// Gives the folder of machine code that is kept.
    pub fn compiled(&self) -> PathBuf {
        self.folder.join("compiled")
    }

    /// Creates a private directory for one build.
    ///
    /// # Errors
    /// When it cannot be created.
    pub fn scratch(&self) -> Result<host::files::TempDir, BuildError> {
        let path = self.folder.join("build");
        host::files::temporary_directory_in(&path, "go").map_err(|source| BuildError::File { path, source })
    }

    /// Lists the releases that are built.
    pub fn releases(&self) -> Vec<String> {
        let entries = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
        let releases = names.filter_map(|name| name.strip_prefix("kubernetes-").map(ToOwned::to_owned));
        let mut built: Vec<String> = releases
            .filter(|release| self.program_file(release, Component::ControllerManager).is_file())
            .collect();
        built.sort();
        built
    }

    /// Gives the file of a component.
    pub fn program_file(&self, release: &str, component: Component) -> PathBuf {
        self.release(release).join(format!("{}.wasm", component.name()))
    }

    /// Loads the program of a container, which is named like its process: `kubernetes@1.36.3`, or a module, relative to a folder.
    ///
    /// # Errors
    /// [`LibraryError`] if it is not there or does not run.
    pub fn program(
        &mut self,
        mut container: Container,
        what: &str,
        base: &Path,
    ) -> Result<Loaded, LibraryError> {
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
        let version = release.rsplit_once('.').and_then(|(minor, _)| KubernetesVersion::parse(minor).ok());
        let version = version.ok_or_else(|| LibraryError::Release(release.to_owned()))?;
        let file = self.program_file(release, component);
        if !file.is_file() {
            return Err(LibraryError::NotBuilt { release: release.to_owned(), built: self.releases() });
        }
        self.load(&file, container, Some(version))
    }

    fn load(
        &mut self,
        path: &Path,
        container: Container,
        release: Option<KubernetesVersion>,
    ) -> Result<Loaded, LibraryError> {
        let failed = |source| LibraryError::Load { path: path.to_owned(), source };
        if !self.templates.contains_key(path) {
            tracing::debug!(path = %path.display(), "loading a guest module");
            let guest = Guest::load(path, Some(&self.compiled()))?;
            let template = Template::new(&guest, Bounds::default()).map_err(failed)?;
            self.templates.insert(path.to_owned(), Arc::new(template));
        }
        Loaded::new(self.templates[path].clone(), container, release).map_err(failed)
    }
}
