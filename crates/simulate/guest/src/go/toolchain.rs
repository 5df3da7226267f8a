//! Runs the command `go`.

use super::BuildError;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// Building Kubernetes takes ten minutes on two cores.
const GO_TIME_MAX: Duration = Duration::from_hours(2);

/// An empty `GOFLAGS` would mean the value of `go env -w`.
const NO_FLAGS: &str = "-buildvcs=false";

/// The Go toolchain of a module, with WASI as its target.
#[derive(Clone, Debug, Default)]
pub(crate) struct Go {
    directory: PathBuf,
    /// The variables that override the user's.
    pub(super) environment: BTreeMap<&'static str, String>,
    pub(super) root: PathBuf,
    pub(super) version: String,
    pub(super) module_cache: PathBuf,
    /// The `go.work` file, if there is one.
    pub(super) workspace: Option<PathBuf>,
}

impl Go {
    /// Returns the toolchain on the `PATH`, which ignores `GOFLAGS`. It does not know its own version and directories.
    pub(crate) fn in_directory(directory: &Path) -> Self {
        let fixed = [("GOOS", "wasip1"), ("GOARCH", "wasm"), ("CGO_ENABLED", "0"), ("GOFLAGS", NO_FLAGS)];
        let environment = fixed.map(|(name, value)| (name, value.to_owned())).into();
        Self { directory: directory.to_owned(), environment, ..Self::default() }
    }

    /// Returns the toolchain that the module in a directory selects.
    pub(super) fn find(directory: &Path, scratch: &Path, ignores_flags: bool) -> Result<Self, BuildError> {
        let mut go = Self::in_directory(directory);
        if !ignores_flags {
            go.environment.remove("GOFLAGS");
        }
        let about = go.run(&["env", "GOROOT", "GOVERSION", "GOMODCACHE", "GOWORK", "GOFLAGS"])?;
        let [root, version, module_cache, workspace, flags] =
            [0, 1, 2, 3, 4].map(|line| about.lines().nth(line).unwrap_or_default());
        (go.root, go.version, go.module_cache) = (root.into(), version.to_owned(), module_cache.into());
        go.workspace = Some(PathBuf::from(workspace)).filter(|file| file.is_file());
        // A toolchain that Go downloaded is in the module cache, where it allows no overlay.
        if go.root.starts_with(&go.module_cache) {
            let link = scratch.join("goroot");
            let _ = std::fs::remove_file(&link);
            std::fs::create_dir_all(scratch)
                .and_then(|()| std::os::unix::fs::symlink(&go.root, &link))
                .map_err(|source| BuildError::File { path: link.clone(), source })?;
            go.root = link;
        }
        go.environment.extend([
            ("GOFLAGS", flags.to_owned()),
            ("GOWORK", workspace.to_owned()),
            ("GOROOT", go.root.display().to_string()),
            ("GOTOOLCHAIN", "local".to_owned()),
        ]);
        Ok(go)
    }

    pub(super) fn without_flags(&self) -> Self {
        let mut go = self.clone();
        go.environment.insert("GOFLAGS", NO_FLAGS.to_owned());
        go
    }

    pub(super) fn for_linux(&self) -> Self {
        let mut go = self.clone();
        go.environment.extend([("GOOS", "linux".to_owned()), ("GOARCH", "amd64".to_owned())]);
        go
    }

    /// Returns the same toolchain for a module of Seaworthy's that runs on this machine.
    pub(super) fn for_host(&self, directory: &Path) -> Result<Self, BuildError> {
        let mut go = Self { directory: directory.to_owned(), ..self.without_flags() };
        let host = self.run(&["env", "GOHOSTOS", "GOHOSTARCH"])?;
        go.environment.extend(["GOOS", "GOARCH"].into_iter().zip(host.lines().map(str::to_owned)));
        go.environment.insert("GOWORK", "off".to_owned());
        Ok(go)
    }

    /// Returns the value of a flag in `GOFLAGS`.
    pub(super) fn flag(&self, name: &str) -> Option<String> {
        flag_in(self.environment.get("GOFLAGS")?, name).map(str::to_owned)
    }

    /// Runs `go`, and returns its stdout.
    pub(crate) fn run(&self, arguments: &[&str]) -> Result<String, BuildError> {
        tracing::debug!(?arguments, directory = %self.directory.display(), "running go");
        // Some distributions keep the command outside its root directory.
        let own = Some(self.root.join("bin/go")).filter(|path| path.is_absolute() && path.is_file());
        let mut command = Command::new(own.unwrap_or("go".into()));
        command.args(arguments).current_dir(&self.directory).envs(&self.environment);
        let output =
            host::process::output(&mut command, GO_TIME_MAX).map_err(|error| match error.kind() {
                io::ErrorKind::NotFound => BuildError::NoGo,
                _ => BuildError::File { path: self.directory.clone(), source: error },
            })?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        let command = arguments.first().copied().unwrap_or_default().to_owned();
        let printed = [output.stderr, output.stdout].concat();
        let output = String::from_utf8_lossy(&printed).trim_end().to_owned();
        Err(old_go(&output).unwrap_or(BuildError::Go { command, output }))
    }
}

/// Recognizes an error such as `go.work requires go >= 1.27.0 (running go 1.26.8; GOTOOLCHAIN=local)`.
fn old_go(output: &str) -> Option<BuildError> {
    // Go's JSON output escapes `>`.
    let output = output.replace("\\u003e", ">");
    let (_, versions) = output.split_once("requires go >= ")?;
    let (required, rest) = versions.split_once(" (running go ")?;
    let (installed, _) = rest.split_once([';', ')'])?;

    Some(BuildError::OldGo { required: required.to_owned(), installed: installed.to_owned() })
}

/// Returns the last value of a flag. A flag with spaces is quoted as a whole (`go help environment`).
fn flag_in<'a>(mut flags: &'a str, name: &str) -> Option<&'a str> {
    let mut found = None;
    loop {
        flags = flags.trim_start();
        let (field, rest) = match flags.chars().next() {
            None => return found,
            Some(quote @ ('\'' | '"')) => flags[1..].split_once(quote)?,
            Some(_) => flags.split_once(char::is_whitespace).unwrap_or((flags, "")),
        };
        let value = field.trim_start_matches('-').strip_prefix(name).and_then(|rest| rest.strip_prefix('='));
        (found, flags) = (value.or(found), rest);
    }
}

#[cfg(test)]
mod tests {
    use super::{flag_in, old_go};

    #[test]
    fn an_old_go_is_recognized_in_json_output() {
        let output =
            r#"{"Error": "k8s.io/kubernetes@v1.38.0-rc.0 requires go \u003e= 1.27.0 (running go 1.26.8)"}"#;

        let error = old_go(output).unwrap();
        assert_eq!(error.to_string(), "this code requires Go 1.27.0 or later, but Go 1.26.8 is installed");
    }

    #[test]
    fn goflags_are_read_as_go_reads_them() {
        let flags = " -mod=vendor -tags=a '-ldflags=-X main.v=1 -tags=c' --tags=a,b";
        assert_eq!(flag_in(flags, "tags"), Some("a,b"));
        assert_eq!(flag_in(flags, "ldflags"), Some("-X main.v=1 -tags=c"));
        assert_eq!(flag_in(flags, "modfile"), None);
    }
}
