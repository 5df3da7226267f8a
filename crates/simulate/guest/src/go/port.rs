//! Runs `guests/go/port`, which type-checks a program for WASI and generates repairs.

use super::overlay::Module;
use super::{BuildError, Go, Program, go_file, read, write};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

const SOURCES: &[(&str, &str)] = &[
    ("go.mod", "module seaworthy/port\n\ngo 1.24\n"),
    go_file!(nested "port/", "cache.go"),
    go_file!(nested "port/", "edit.go"),
    go_file!(nested "port/", "main.go"),
    go_file!(nested "port/", "platform.go"),
    go_file!(nested "port/", "repair.go"),
    go_file!(nested "port/", "system.go"),
];

/// The number of errors that are shown for each package.
const ERRORS_SHOWN_MAX: usize = 5;

/// A package that was changed so that it compiles for WASI.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repair {
    pub package: String,
    /// The functions and statements that end the program if it reaches them.
    pub stubs: Vec<String>,
}

/// A package that does not compile, and could not be repaired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub package: String,
    /// One of the packages that import it; empty for the program itself.
    pub imported_by: String,
    pub cause: Cause,
    pub errors: Vec<String>,
}

/// Why a package could not be repaired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// It needs cgo.
    Cgo,
    /// It does not compile for Linux either.
    Source,
    /// It has an error outside a function, where no stub fits.
    Wasi,
}

pub(super) struct Ported {
    /// The import paths of all packages of the repaired program.
    pub(super) packages: Vec<String>,
    pub(super) repairs: Vec<Repair>,
    /// The changed files, with their paths and contents.
    pub(super) files: Vec<(Module, PathBuf, String)>,
    /// The files of generated packages, relative to the package `seaworthy`.
    pub(super) generated: Vec<(String, String)>,
}

/// Checks a program. `generated` is the import path of the package `seaworthy`.
pub(super) fn run(
    program: &Program<'_>,
    go: &Go,
    tags: &str,
    overlay: &str,
    generated: &str,
) -> Result<Ported, BuildError> {
    let directory = program.scratch.join("port");
    for (name, text) in SOURCES {
        write(&directory.join(name), text)?;
    }

    let environment: Vec<String> =
        go.environment.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let request = json!({
        "Directory": program.directory, "Package": program.package, "Tests": program.tests, "Tags": tags,
        "Environment": environment, "Overlay": overlay, "Generated": generated, "Cache": program.checked,
    });
    write(&directory.join("request.json"), &request.to_string())?;

    // Go caches the executable.
    go.for_host(&directory)?.run(&["run", "-trimpath", ".", "request.json", "response.json"])?;
    let path = directory.join("response.json");
    let response: Value = serde_json::from_str(&read(&path)?)
        .map_err(|error| BuildError::File { path, source: error.into() })?;
    let problems: Vec<Problem> = items(&response["Problems"]).map(problem).collect();
    if !problems.is_empty() {
        return Err(BuildError::Unported(problems));
    }

    let mut ported = Ported {
        packages: texts(&response["Packages"]),
        repairs: Vec::new(),
        files: Vec::new(),
        generated: files(&response["Generated"]),
    };
    for repair in items(&response["Repairs"]) {
        let module =
            Module::new(["Path", "Version", "Dir", "GoMod"].map(|name| text(&repair["Module"][name])));
        let directory = Path::new(text(&repair["Dir"]));
        let changed = files(&repair["Files"]).into_iter();
        ported.files.extend(changed.map(|(name, text)| (module.clone(), directory.join(name), text)));
        ported
            .repairs
            .push(Repair { package: text(&repair["Package"]).into(), stubs: texts(&repair["Stubs"]) });
    }

    Ok(ported)
}

fn problem(found: &Value) -> Problem {
    let cause = match text(&found["Cause"]) {
        "cgo" => Cause::Cgo,
        "source" => Cause::Source,
        _ => Cause::Wasi,
    };
    let [package, imported_by] = ["Package", "ImportedBy"].map(|name| text(&found[name]).to_owned());
    Problem { package, imported_by, cause, errors: texts(&found["Errors"]) }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn texts(list: &Value) -> Vec<String> {
    items(list).map(|item| text(item).to_owned()).collect()
}

fn files(map: &Value) -> Vec<(String, String)> {
    map.as_object()
        .into_iter()
        .flatten()
        .map(|(name, source)| (name.clone(), text(source).to_owned()))
        .collect()
}

/// Lists the packages with their errors, and says what to do about each.
pub(super) fn describe(problems: &[Problem]) -> String {
    let subject = if problems.len() == 1 { "package does" } else { "packages do" };
    let mut lines = vec![format!("{} {subject} not compile for WebAssembly (WASI)", problems.len())];
    for Problem { package, imported_by, cause, errors } in problems {
        let importer =
            if imported_by.is_empty() { String::new() } else { format!(" (imported by {imported_by})") };
        lines.push(format!("\n{package}{importer}"));
        let shown = errors.iter().take(ERRORS_SHOWN_MAX).flat_map(|error| error.lines());
        lines.extend(shown.map(|line| format!("  | {line}")));
        if errors.len() > ERRORS_SHOWN_MAX {
            lines.push(format!("  | and {} more", errors.len() - ERRORS_SHOWN_MAX));
        }
        let advice = match cause {
            Cause::Cgo => {
                "This code needs cgo, which WebAssembly does not have. Select a pure Go version with --tags, or \
                 exclude the files that use it with `//go:build !wasip1`."
            }
            Cause::Source => {
                "This package does not compile for Linux either. Fix the errors that `CGO_ENABLED=0 GOOS=linux go vet` \
                 reports, or pass the build tags of your program with --tags."
            }
            Cause::Wasi => {
                "A stub cannot replace this declaration. Exclude its file with `//go:build !wasip1`, and declare the \
                 missing names in a *_wasip1.go file. For a dependency, upgrade it, or `replace` it in go.mod with a \
                 corrected copy."
            }
        };
        lines.push(format!("  {advice}"));
    }
    lines.join("\n")
}
