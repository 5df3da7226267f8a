//! Kubernetes's own programs, built from their Go modules.

use crate::go::{BuildError, Go, Options, Program, go_file, read, write};
use crate::library::{Library, LibraryError};
use controlplane::Component;
use std::fs;
use std::path::Path;

/// The release that the module in `guests/go` is pinned to. Other releases use their own requirements.
const PINNED: &str = "1.36.3";
const MODULE: &str = include_str!("../../../../guests/go/go.mod");
const SUMS: &str = include_str!("../../../../guests/go/go.sum");

/// Replacements for the files that do not compile for WASI. The components call some of these functions when they start.
/// Generated repairs would also change their code, and so their runs.
const REPLACED_FILES: &[(&str, &str)] = &[
    go_file!("_overlay/", "github.com/coreos/go-systemd/v22/journal/journal_unix.go"),
    go_file!("_overlay/", "github.com/moby/term/term_unix.go"),
    go_file!("_overlay/", "github.com/moby/term/termios_nonbsd.go"),
    go_file!("_overlay/", "github.com/moby/term/termios_unix.go"),
    go_file!("_overlay/", "go.etcd.io/etcd/client/pkg/v3/fileutil/lock_flock.go"),
    go_file!("_overlay/", "go.etcd.io/etcd/client/pkg/v3/transport/sockopt_unix.go"),
    go_file!("_overlay/", "go.etcd.io/etcd/client/pkg/v3/transport/sockopt_wasm.go"),
    go_file!("_overlay/", "k8s.io/apiserver/pkg/server/options/serving_unix.go"),
    go_file!("_overlay/", "k8s.io/kubernetes/pkg/probe/dialer_others.go"),
    go_file!("_overlay/", "k8s.io/kubernetes/pkg/securitycontext/util_wasip1.go"),
    go_file!("_overlay/", "k8s.io/kubernetes/pkg/util/filesystem/util_wasip1.go"),
    go_file!("_overlay/", "k8s.io/mount-utils/mount_helper_unix.go"),
];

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
    !matches!(Go::in_directory(Path::new(".")).run(&["env", "GOROOT"]), Err(BuildError::NoGo))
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
        Go::in_directory(&module).run(&["list", "-mod=mod", "-deps", "./..."])?;
    }

    // Kubernetes gets its own version from linker flags.
    let mut flags = Vec::new();
    for package in ["k8s.io/component-base/version", "k8s.io/client-go/pkg/version"] {
        for (name, value) in [
            ("gitVersion", format!("v{release}").as_str()),
            ("gitMajor", "1"),
            ("gitMinor", minor),
            ("gitTreeState", "clean"),
        ] {
            flags.push(format!("-X {package}.{name}={value}"));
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
            options: Options {
                tags: None,
                linker_flags: Some(&flags.join(" ")),
                ignores_environment: true,
                replaced_files: REPLACED_FILES,
            },
            checked: &library.checked(),
            scratch: &scratch.join("work"),
        };
        program.check()?.compile(&library.program_file(release, component))?;
    }
    Ok(())
}

/// Returns a `go.mod` that requires a release and all its requirements. Upstream's `staging` modules are
/// published with the same minor and patch version, such as 0.36.3 for 1.36.3.
fn requirements(directory: &Path, release: &str) -> Result<String, BuildError> {
    let of_release = format!("k8s.io/kubernetes@v{release}");
    let found = Go::in_directory(directory).run(&["mod", "download", "-json", &of_release])?;
    let found: serde_json::Value = serde_json::from_str(&found).unwrap_or_default();
    let text = read(Path::new(found["GoMod"].as_str().unwrap_or_default()))?;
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
