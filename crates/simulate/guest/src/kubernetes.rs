//! Kubernetes's own programs, built from their Go modules.

use crate::go::{BuildError, Program, go, write};
use crate::library::{Library, LibraryError};
use controlplane::Component;
use std::fs;
use std::path::{Path, PathBuf};

/// The release that the module in `guests/go` is pinned to. Other releases use their own requirements.
const PINNED: &str = "1.36.3";
const MODULE: &str = include_str!("../../../../guests/go/go.mod");
const SUMS: &str = include_str!("../../../../guests/go/go.sum");

/// Returns the `main.go` of a component.
fn main_source(component: Component) -> &'static str {
    match component {
        Component::ControllerManager => include_str!("../../../../guests/go/kube-controller-manager/main.go"),
        Component::Scheduler => include_str!("../../../../guests/go/kube-scheduler/main.go"),
    }
}

/// Builds the programs of a release, such as `1.36.3`, into a library, replacing existing ones. `progress` is
/// called with a description of each stage.
pub fn build(library: &Library, release: &str, progress: &dyn Fn(&str)) -> Result<(), LibraryError> {
    let parts: Vec<&str> = release.split('.').collect();
    let is_number = |part: &&str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let ["1", _, _] = parts[..] else { return Err(LibraryError::Release(release.to_owned())) };
    if !parts.iter().all(is_number) {
        return Err(LibraryError::Release(release.to_owned()));
    }
    build_in(library.scratch()?.path(), library, release, progress)
}

/// Returns whether Go, which [`build`] needs, is installed.
pub fn can_build() -> bool {
    !matches!(go(Path::new("."), &["env", "GOROOT"]), Err(crate::go::BuildError::NoGo))
}

fn build_in(
    scratch: &Path,
    library: &Library,
    release: &str,
    progress: &dyn Fn(&str),
) -> Result<(), LibraryError> {
    let minor = release.split('.').nth(1).unwrap_or_default();
    let module = scratch.join("module");
    for component in Component::ALL {
        write(&module.join(component.name()).join("main.go"), main_source(component))?;
    }
    if release == PINNED {
        write(&module.join("go.mod"), MODULE)?;
        write(&module.join("go.sum"), SUMS)?;
    } else {
        progress("downloading Go modules");
        write(&module.join("go.mod"), &requirements(&module, release)?)?;
        // This also records the indirect requirements and checksums.
        go(&module, &["list", "-mod=mod", "-deps", "./..."])?;
    }
    let mut flags = "-s -w".to_owned();
    for package in ["k8s.io/component-base/version", "k8s.io/client-go/pkg/version"] {
        for (name, value) in [
            ("gitVersion", format!("v{release}").as_str()),
            ("gitMajor", "1"),
            ("gitMinor", minor),
            ("gitTreeState", "clean"),
        ] {
            flags += &format!(" -X {package}.{name}={value}");
        }
    }
    let directory = library.release(release);
    fs::create_dir_all(&directory).map_err(|source| BuildError::File { path: directory.clone(), source })?;
    for component in Component::ALL {
        progress(&format!("building {}", component.name()));
        let program = Program {
            directory: &module,
            package: &format!("./{}", component.name()),
            tests: false,
            linker_flags: &flags,
            output: &library.program_file(release, component),
            scratch: &scratch.join("work"),
        };
        program.build()?;
    }
    Ok(())
}

/// Returns a `go.mod` that requires a release and all its requirements. Upstream's `staging` modules are
/// published with the same minor and patch version, such as 0.36.3 for 1.36.3.
fn requirements(directory: &Path, release: &str) -> Result<String, BuildError> {
    let of_release = format!("k8s.io/kubernetes@v{release}");
    let found = go(directory, &["mod", "download", "-json", &of_release])?;
    let found: serde_json::Value = serde_json::from_str(&found).unwrap_or_default();
    let path = PathBuf::from(found["GoMod"].as_str().unwrap_or_default());
    let text = fs::read_to_string(&path).map_err(|source| BuildError::File { path, source })?;
    let published = format!("v0{}", &release[1..]);
    let mut module = format!("module seaworthy/guests\n\nrequire k8s.io/kubernetes v{release}\n");
    for line in text.lines().filter(|line| !line.starts_with("module ")) {
        match line.split_once(" => ./staging/") {
            Some((name, _)) => module += &format!("{name} => {} {published}\n", name.trim()),
            None => module += &(line.replace(" v0.0.0 ", &format!(" {published} ")) + "\n"),
        }
    }
    Ok(module.replace(" v0.0.0\n", &format!(" {published}\n")))
}
