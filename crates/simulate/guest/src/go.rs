//! Builds Go programs for the simulation with the installed Go toolchain.
//!
//! The program's source is not modified. All changes are applied with `go build -overlay`: the package
//! `seaworthy`, which the program then imports; a few lines of the standard library and of well-known modules;
//! and generated repairs of the packages that do not compile for WASI. `guests/go/README.md` explains each change.

mod overlay;
mod patches;
mod port;
mod source;
mod toolchain;

pub use port::{Cause, Problem, Repair};
pub(crate) use source::SECTION as SOURCE_SECTION;
pub(crate) use toolchain::Go;

use overlay::{Module, Overlay};
use port::Ported;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// Expands to the path and the contents of a file in `guests/go`. It is found from the caller's file, so a submodule says `nested`.
macro_rules! go_file {
    (nested $directory:literal, $path:literal) => {
        ($path, include_str!(concat!("../../../../../guests/go/", $directory, $path)))
    };
    ($directory:literal, $path:literal) => {
        ($path, include_str!(concat!("../../../../guests/go/", $directory, $path)))
    };
}
pub(crate) use go_file;

/// The package `seaworthy`, and the package that reports stubs.
const PACKAGE: &[(&str, &str)] = &[
    go_file!("seaworthy/", "doc.go"),
    go_file!("seaworthy/", "files.go"),
    go_file!("seaworthy/", "frames.go"),
    go_file!("seaworthy/", "questions.go"),
    go_file!("seaworthy/", "step.go"),
    go_file!("seaworthy/", "stub/stub.go"),
    go_file!("seaworthy/", "transport.go"),
];

/// The files of that package that only users' programs get. Any change to the code of Kubernetes's components would
/// change their runs, and they need no network.
const USERS_PACKAGE: &[(&str, &str)] =
    &[go_file!("seaworthy/", "container.go"), go_file!("seaworthy/", "sockets.go")];

/// The overlay directory of the package `seaworthy` in the program's module.
const PACKAGE_DIRECTORY: &str = "seaworthyguest";

/// A build of a Go package as a guest.
#[derive(Clone, Debug)]
pub struct Program<'a> {
    /// The working directory of `go`, inside the program's module.
    pub directory: &'a Path,
    /// The package, as `go build` takes it.
    pub package: &'a str,
    /// Build the package's tests instead of the package.
    pub tests: bool,
    pub options: Options<'a>,
    /// A directory for temporary files.
    pub scratch: &'a Path,
    /// The file that remembers which packages passed the type check.
    pub checked: &'a Path,
}

/// The settings of a build. As in `go build`, they take precedence over `GOFLAGS`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options<'a> {
    /// The value of `-tags`.
    pub tags: Option<&'a str>,
    /// The value of `-ldflags`.
    pub linker_flags: Option<&'a str>,
    /// The program is a component of Kubernetes. It ignores `GOFLAGS`, and gets no TCP connections.
    pub is_component: bool,
    /// Files that replace or join those of dependencies: the import path with the file name, and the contents.
    pub replaced_files: &'a [(&'static str, &'static str)],
}

/// A program that passed the type check.
#[derive(Debug)]
pub struct Checked<'a> {
    program: &'a Program<'a>,
    go: Go,
    tags: String,
    overlay: String,
    module: Module,
    /// The packages that were changed so that they compile.
    pub repairs: Vec<Repair>,
}

/// A program could not be built.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// Go is not installed.
    #[error(
        "command `go` not found; compiling a controller for the simulation requires Go 1.24 or later (Go 1.26 for Kubernetes 1.36)"
    )]
    NoGo,
    #[error("this code requires Go {required} or later, but Go {installed} is installed")]
    OldGo { required: String, installed: String },
    /// A patch does not apply to this version of Go.
    #[error(
        "Seaworthy does not support {version}, because it cannot patch the file {file} of Go's standard library; use another version of Go"
    )]
    UnknownGo {
        version: String,
        /// The file of the standard library that differs.
        file: &'static str,
    },
    #[error("package {0} has no tests; specify a package with tests, such as ./internal/controller")]
    NoTests(String),
    #[error("{0} is not a main package; specify the package that has the function main, such as ./cmd")]
    NotMain(String),
    #[error("{pattern} matches {count} packages; specify one package, such as ./cmd")]
    NotOnePackage { pattern: String, count: usize },
    /// The type check found packages that could not be repaired.
    #[error("{}", port::describe(.0))]
    Unported(Vec<Problem>),
    /// A `go` command failed.
    #[error("go {command} failed:\n{output}")]
    Go { command: String, output: String },
    #[error("{}: {source}", path.display())]
    File { path: PathBuf, source: io::Error },
}

pub(crate) fn read(path: &Path) -> Result<String, BuildError> {
    fs::read_to_string(path).map_err(|source| BuildError::File { path: path.to_owned(), source })
}

pub(crate) fn write(path: &Path, text: &str) -> Result<(), BuildError> {
    let failed = |source| BuildError::File { path: path.to_owned(), source };
    path.parent().map_or(Ok(()), fs::create_dir_all).map_err(failed)?;
    fs::write(path, text).map_err(failed)
}

impl Program<'_> {
    /// Type-checks the program and its dependencies for WASI, and repairs them. Nothing is compiled yet.
    pub fn check(&self) -> Result<Checked<'_>, BuildError> {
        let go = Go::find(self.directory, self.scratch, self.options.is_component)?;
        let given = self.options.tags.map(str::to_owned).or_else(|| go.flag("tags")).unwrap_or_default();
        // Container images have time zone files, so embed them.
        let tags = std::iter::once("timetzdata").chain(given.split([',', ' ']).filter(|tag| !tag.is_empty()));
        let tags = tags.collect::<Vec<_>>().join(",");
        let root = self.root(&go, &tags)?;
        let tests = format!("-test={}", self.tests);
        let mut used = Package::list(&go, &tags, &["-deps", "-e", &tests, self.package])?;
        let (mut overlay, mut ported) = self.port(&go, &tags, &root, &used)?;
        // The Linux files of a repair can import more packages that have patches.
        let is_late = |path: &&str| patches::is_patched(path) && !used.iter().any(|it| it.path == *path);
        let late: Vec<&str> = ported.packages.iter().map(String::as_str).filter(is_late).collect();
        if !late.is_empty() {
            used.extend(Package::list(&go, &tags, &[&["-find", "-e"], &*late].concat())?);
            (overlay, ported) = self.port(&go, &tags, &root, &used)?;
        }
        Ok(Checked { program: self, go, tags, overlay, module: root.module, repairs: ported.repairs })
    }

    /// Applies the patches for the packages in `used`, then the repairs. Returns the file for `-overlay`.
    fn port(
        &self,
        go: &Go,
        tags: &str,
        root: &Package,
        used: &[Package],
    ) -> Result<(String, Ported), BuildError> {
        let mut overlay = Overlay::new(go, self.scratch, &root.module);
        patch_library(go, &mut overlay, patches::STDLIB_PATCHES)?;
        let directory = root.module.directory.join(PACKAGE_DIRECTORY);
        for (file, text) in PACKAGE {
            overlay.put(directory.join(file), text)?;
        }

        if !self.options.is_component {
            patch_library(go, &mut overlay, patches::USERS_STDLIB_PATCHES)?;
            for (file, text) in patches::USERS_STDLIB_FILES {
                overlay.put(go.root.join("src").join(file), text)?;
            }
            for (file, text) in USERS_PACKAGE {
                overlay.put(directory.join(file), text)?;
            }
        }

        let generated = format!("{}/{PACKAGE_DIRECTORY}", root.module.path);
        let import = format!("package {}\n\nimport _ \"{generated}\"\n", root.name);
        overlay.put(root.directory.join("seaworthy_guest.go"), &import)?;
        for Package { path, directory, module, .. } in used {
            for (name, text) in patches::changed_files(path, directory, self.options.replaced_files) {
                overlay.change(module, &directory.join(name), &text)?;
            }
        }
        let ported = port::run(self, go, tags, &overlay.save()?, &generated)?;
        for (file, text) in &ported.generated {
            overlay.put(directory.join(file), text)?;
        }
        for (module, path, text) in &ported.files {
            overlay.change(module, path, text)?;
        }
        Ok((overlay.save()?, ported))
    }

    /// Describes the package that is built.
    fn root(&self, go: &Go, tags: &str) -> Result<Package, BuildError> {
        let list = |go: &Go| Package::list(go, tags, &["-find", self.package]);
        // A package may have only Linux files.
        let mut found = list(go).or_else(|error| list(&go.for_linux()).map_err(|_| error))?;
        let pattern = self.package.to_owned();
        let count = found.len();
        match found.pop() {
            Some(root) if count == 1 && (self.tests || root.name == "main") => Ok(root),
            Some(_) if count == 1 => Err(BuildError::NotMain(pattern)),
            _ => Err(BuildError::NotOnePackage { pattern, count }),
        }
    }
}

impl Checked<'_> {
    /// Compiles the program. On failure, the output file is left untouched.
    pub fn compile(&self, output: &Path) -> Result<(), BuildError> {
        let Program { tests, package, options, .. } = *self.program;
        let unfinished = output.with_extension("wasm.tmp");
        let given = options.linker_flags.map(str::to_owned).or_else(|| self.go.flag("ldflags"));
        let linker_flags = given.map_or("-s -w".to_owned(), |given| format!("-s -w {given}"));
        let verb: &[&str] = if tests { &["test", "-c", "-vet=off"] } else { &["build"] };
        let fixed = ["-trimpath", "-buildvcs=false", "-buildmode=c-shared", "-overlay", &self.overlay];
        let last =
            ["-tags", &self.tags, "-ldflags", &linker_flags, "-o", &unfinished.to_string_lossy(), package];
        self.go.run(&[verb, &fixed, &last].concat())?;
        if tests && !unfinished.exists() {
            return Err(BuildError::NoTests(package.to_owned()));
        }

        if !tests && !options.is_component {
            source::record(&unfinished, &self.module.path, &self.module.directory)?;
        }
        fs::rename(&unfinished, output).map_err(|source| BuildError::File { path: output.to_owned(), source })
    }
}

/// A package of a module.
struct Package {
    path: String,
    name: String,
    directory: PathBuf,
    module: Module,
}

impl Package {
    /// The template for `go list`.
    const FORM: &str = "{{with .Module}}{{$.ImportPath}}\t{{$.Name}}\t{{$.Dir}}\t{{.Path}}\t{{.Version}}\t{{.Dir}}\t{{.GoMod}}{{end}}";

    /// Runs `go list`, and skips the standard library.
    fn list(go: &Go, tags: &str, arguments: &[&str]) -> Result<Vec<Self>, BuildError> {
        let listed = go.run(&[&["list", "-tags", tags, "-f", Self::FORM], arguments].concat())?;
        Ok(listed.lines().filter_map(Self::parse).collect())
    }

    fn parse(line: &str) -> Option<Self> {
        let fields: [&str; 7] = line.split('\t').collect::<Vec<_>>().try_into().ok()?;
        let [path, name, directory, module @ ..] = fields;
        Some(Self {
            path: path.into(),
            name: name.into(),
            directory: directory.into(),
            module: Module::new(module),
        })
    }
}

fn patch_library(
    go: &Go,
    overlay: &mut Overlay<'_>,
    patches: &[(&'static str, &str, &str)],
) -> Result<(), BuildError> {
    for (file, before, after) in patches {
        let path = go.root.join("src").join(file);
        // A file may have several patches.
        let text = overlay.read(&path).unwrap_or_default();
        if !text.contains(before) {
            return Err(BuildError::UnknownGo { version: go.version.clone(), file });
        }
        overlay.put(path, &text.replace(before, after))?;
    }
    Ok(())
}
