//! The directory of a cluster, and the file that marks it as one.

use crate::Failure;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Holds the [`Settings`]. Only a directory with this file is ever deleted.
const SETTINGS_FILE: &str = "seaworthy-cluster";
/// Each machine mounts its own directories over these (xtask/cluster/init.sh).
const HIDDEN: [&str; 3] = ["/run", "/var/lib", "/var/log"];

#[derive(Debug)]
pub(super) struct Settings {
    /// The version of the last `up`. After `--only` or `--node`, some components still have another one.
    pub version: String,
    pub nodes: u8,
    /// The API server's port on the host's loopback interface.
    pub port: u16,
}

impl Settings {
    fn parse(text: &str) -> Option<Self> {
        let [version, nodes, port] = text.split_whitespace().collect::<Vec<_>>()[..] else { return None };
        Some(Self { version: version.to_owned(), nodes: nodes.parse().ok()?, port: port.parse().ok()? })
    }
}

pub(super) struct State(PathBuf);

impl State {
    /// Resolves the path, because the scripts recognize a machine's first process by it.
    pub(super) fn at(path: &Path) -> Result<Self, Failure> {
        resolve(path).map(Self)
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// Returns the settings, or `None` if the directory is missing or is not a cluster's.
    pub(super) fn read(&self) -> Result<Option<Settings>, Failure> {
        let file = self.0.join(SETTINGS_FILE);
        let text = match fs::read_to_string(&file) {
            Ok(text) => text,
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                return Ok(None);
            }
            Err(error) => return Err(io_failure(&file, error)),
        };

        let invalid =
            || Failure::new(format!("{} is not the settings file of a cluster", file.display()), "");
        Settings::parse(&text).map(Some).ok_or_else(invalid)
    }

    /// Checks that a cluster can use the directory, and that `down` would delete nothing else with it.
    pub(super) fn check_usable(&self) -> Result<(), Failure> {
        let is_empty = match fs::read_dir(&self.0) {
            Ok(mut entries) => entries.next().is_none(),
            Err(error) if error.kind() == ErrorKind::NotFound => true,
            Err(error) => return Err(io_failure(&self.0, error)),
        };
        let help = "choose another directory with --state";

        if !is_empty && self.read()?.is_none() {
            let message = format!("{} is not empty and does not belong to a cluster", self.0.display());
            return Err(Failure::new(message, help));
        }
        check_visible(&self.0, help)
    }

    pub(super) fn write(&self, settings: &Settings) -> Result<(), Failure> {
        fs::create_dir_all(&self.0).map_err(|error| io_failure(&self.0, error))?;

        // The tokens in this directory can start privileged pods, which are root on the host.
        #[cfg(unix)]
        fs::set_permissions(&self.0, std::os::unix::fs::PermissionsExt::from_mode(0o700))
            .map_err(|error| io_failure(&self.0, error))?;

        let file = self.0.join(SETTINGS_FILE);
        let Settings { version, nodes, port } = settings;
        fs::write(&file, format!("{version} {nodes} {port}\n")).map_err(|error| io_failure(&file, error))
    }

    pub(super) fn delete(&self) -> Result<(), Failure> {
        fs::remove_dir_all(&self.0).map_err(|error| io_failure(&self.0, error))
    }
}

/// Checks that the machines of a cluster can see a resolved path.
pub(super) fn check_visible(path: &Path, help: &str) -> Result<(), Failure> {
    match HIDDEN.iter().find(|hidden| path.starts_with(hidden)) {
        Some(hidden) => {
            let message = format!("{} is below {hidden}, of which each node has its own", path.display());
            Err(Failure::new(message, help))
        }
        None => Ok(()),
    }
}

/// Returns an absolute path without symlinks. Its last parts need not exist yet.
pub(super) fn resolve(path: &Path) -> Result<PathBuf, Failure> {
    let absolute = std::path::absolute(path).map_err(|error| io_failure(path, error))?;

    match (absolute.canonicalize(), absolute.parent(), absolute.file_name()) {
        (Ok(resolved), ..) => Ok(resolved),
        (Err(error), Some(parent), Some(name)) if error.kind() == ErrorKind::NotFound => {
            Ok(resolve(parent)?.join(name))
        }
        (Err(error), ..) => Err(io_failure(path, error)),
    }
}

pub(super) fn io_failure(path: &Path, error: std::io::Error) -> Failure {
    let help = if error.kind() == ErrorKind::PermissionDenied { "a cluster needs root" } else { "" };
    Failure::new(format!("{}: {error}", path.display()), help)
}
