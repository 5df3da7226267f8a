//! Kubernetes's own programs, built from the Go modules of a release or from a checkout.

mod checkout;

pub use checkout::{Checkout, CheckoutError};

use crate::go::{BuildError, Go, Options, Program, go_file, read, write};
use crate::library::{Library, LibraryError};
use controlplane::Component;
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

/// Builds components of a release, such as `1.36.3` or `1.37.0-rc.0`, into a library, replacing existing ones.
/// `progress` is called with a description of each stage.
pub fn build(
    library: &Library,
    release: &str,
    components: &[Component],
    progress: &dyn Fn(&str),
) -> Result<(), LibraryError> {
    let minor = published_minor(release).ok_or_else(|| LibraryError::Release(release.to_owned()))?;
    let scratch = library.scratch()?;
    let module = scratch.path().join("module");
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

    let source = Source {
        directory: &module,
        commands: ".",
        linker_flags: version_flags(release, minor),
        replaced_files: REPLACED_FILES,
    };
    for component in components {
        progress(&format!("building {}", component.name()));
        source.compile(library, *component, scratch.path(), &library.program_file(release, *component))?;
    }
    Ok(())
}

/// Returns whether Go, which [`build`] needs, is installed.
pub fn can_build() -> bool {
    !matches!(Go::in_directory(Path::new(".")).run(&["env", "GOROOT"]), Err(BuildError::NoGo))
}

/// A Go module or workspace with the main packages of the components.
struct Source<'a> {
    directory: &'a Path,
    /// The directory of the main packages, as `go build` takes it.
    commands: &'a str,
    linker_flags: String,
    replaced_files: &'a [(&'static str, &'static str)],
}

impl Source<'_> {
    fn compile(
        &self,
        library: &Library,
        component: Component,
        scratch: &Path,
        output: &Path,
    ) -> Result<(), BuildError> {
        let program = Program {
            directory: self.directory,
            package: &format!("{}/{}", self.commands, component.name()),
            tests: false,
            options: Options {
                tags: None,
                linker_flags: Some(&self.linker_flags),
                is_component: true,
                replaced_files: self.replaced_files,
            },
            checked: &library.checked(),
            scratch: &scratch.join("work"),
        };

        // Go creates the directory of the output.
        program.check()?.compile(output)
    }
}

/// Returns the minor version of a name that upstream gives to a release or a pre-release.
fn published_minor(release: &str) -> Option<&str> {
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let parts: Vec<&str> = release.split(['.', '-']).collect();
    let (minor, patch, suffix) = match parts[..] {
        ["1", minor, patch] => (minor, patch, String::new()),
        ["1", minor, patch, stage @ ("alpha" | "beta" | "rc"), number] if is_number(number) => {
            (minor, patch, format!("-{stage}.{number}"))
        }
        _ => return None,
    };

    (is_number(minor) && is_number(patch) && release == format!("1.{minor}.{patch}{suffix}")).then_some(minor)
}

/// Returns the linker flags from which Kubernetes gets its own version.
fn version_flags(release: &str, minor: &str) -> String {
    let version = format!("v{release}");
    let values =
        [("gitVersion", version.as_str()), ("gitMajor", "1"), ("gitMinor", minor), ("gitTreeState", "clean")];

    let packages = ["k8s.io/component-base/version", "k8s.io/client-go/pkg/version"];
    let flags = packages.map(|package| values.map(|(name, value)| format!("-X {package}.{name}={value}")));
    flags.concat().join(" ")
}

/// Returns a `go.mod` that requires a release and all its requirements. Upstream's `staging` modules are
/// published with the same minor and patch version, such as 0.36.3 for 1.36.3.
fn requirements(directory: &Path, release: &str) -> Result<String, LibraryError> {
    let of_release = format!("k8s.io/kubernetes@v{release}");
    let found = match Go::in_directory(directory).run(&["mod", "download", "-json", &of_release]) {
        Ok(found) => found,
        Err(BuildError::Go { output, .. }) => {
            // The JSON may follow lines about the progress.
            let json = &output[output.find('{').unwrap_or_default()..];
            let found: serde_json::Value = serde_json::from_str(json).unwrap_or_default();
            let reason = found["Error"].as_str().unwrap_or(&output).to_owned();
            return Err(LibraryError::Download { release: release.to_owned(), reason });
        }
        Err(error) => return Err(error.into()),
    };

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

#[cfg(test)]
mod tests {
    use super::published_minor;

    #[test]
    fn releases_and_pre_releases_can_be_downloaded() {
        for release in ["1.37.2", "1.37.0-rc.0", "1.37.0-alpha.12", "1.37.0-beta.1"] {
            assert_eq!(published_minor(release), Some("37"), "{release}");
        }
        for wrong in
            ["master", "1.37", "1-37-2", "1.37.0-rc", "1.37.0.rc.0", "1.37.0-dev.1", "1.37.0-rc.0/.."]
        {
            assert_eq!(published_minor(wrong), None, "{wrong}");
        }
    }
}
