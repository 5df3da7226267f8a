//! The report formats, and what the values of `-o` mean.

use crate::console::Console;
use clap::parser::ValueSource;
use clap::{ArgMatches, ValueEnum};
use pipeline::failure::Failure;
use pipeline::files;
use std::path::{Path, PathBuf};

/// The formats of `kubectl get -o` that reports do not have. Some of them take `=ARGUMENT`.
const KUBECTL_FORMATS: [&str; 12] = [
    "wide",
    "name",
    "kyaml",
    "jsonpath",
    "jsonpath-as-json",
    "jsonpath-file",
    "go-template",
    "go-template-file",
    "template",
    "templatefile",
    "custom-columns",
    "custom-columns-file",
];

/// A format of reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Text for a terminal
    Text,
    /// One line per finding
    Compact,
    /// The report as JSON, for scripts
    Json,
    /// The report as YAML, with the same fields as JSON
    Yaml,
    /// JUnit XML, with one test case per check
    Junit,
    /// A self-contained web page
    Html,
    /// Markdown, for a pull request or a CI job summary
    #[value(alias = "md")]
    Markdown,
    /// SARIF 2.1.0, for code scanning
    Sarif,
    /// Metrics in the Prometheus text format
    Prometheus,
}

impl Format {
    /// Returns the format that a value of `-o` names. `./json` and `json/` are paths.
    pub(crate) fn named(value: &Path) -> Option<Self> {
        Self::from_str(value.to_str()?, true).ok()
    }

    fn names() -> Vec<String> {
        let values = Self::value_variants().iter().filter_map(ValueEnum::to_possible_value);
        values.map(|value| value.get_name().to_owned()).collect()
    }

    pub(super) fn of_file(path: &Path) -> Self {
        match path.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase().as_str() {
            "json" => Self::Json,
            "yaml" | "yml" => Self::Yaml,
            "xml" => Self::Junit,
            "html" | "htm" => Self::Html,
            "md" => Self::Markdown,
            "sarif" => Self::Sarif,
            "prom" => Self::Prometheus,
            _ => Self::Text,
        }
    }

    /// Returns whether programs read the format, and so expect the demo's self-test in it.
    pub(super) fn is_for_programs(self) -> bool {
        !matches!(self, Self::Text | Self::Compact | Self::Html | Self::Markdown)
    }

    pub(super) fn is_for_people(self) -> bool {
        matches!(self, Self::Text | Self::Compact)
    }
}

/// Parses a value of `--runbook`.
pub(crate) fn parse_runbook_path(text: &str) -> Result<PathBuf, &'static str> {
    let is_document = matches!(Format::of_file(Path::new(text)), Format::Html | Format::Markdown);
    is_document.then(|| text.into()).ok_or("the file name must end in .html or .md, which selects the format")
}

/// Returns whether a value of `trial -o` names a directory, rather than a format or a report file.
pub(super) fn is_folder(value: &Path) -> bool {
    let is_report =
        Format::of_file(value) != Format::Text || value.extension().is_some_and(|end| end == "txt");
    Format::named(value).is_none() && (!is_report || value.is_dir() || value.to_string_lossy().ends_with('/'))
}

/// Warns of a value of `-o` that resembles a format. It remains a path, because a script may mean that.
pub(crate) fn warn_of_misspelled_format(matches: &ArgMatches, console: &Console) {
    if matches.subcommand_name() == Some("copy") {
        return;
    }

    let names = Format::names();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();

    for value in crate::matches::leaf(matches).try_get_raw("output").ok().flatten().into_iter().flatten() {
        let word = value.to_string_lossy();
        if word.contains(['.', '/']) || Format::named(Path::new(value)).is_some() {
            continue;
        }

        // Without the first letter, `tmp` would resemble `html`.
        if let Some(meant) = document::nearest(&word, &names).filter(|meant| meant.get(..1) == word.get(..1))
        {
            console.warn(
                &format!("-o {word} is not a format, so the report is written to a path with that name"),
                &format!("did you mean -o {meant}? For the path, pass -o ./{word}"),
            );
        }
    }
}

/// Rejects values of `-o` that are ambiguous, or that would write a file although a format was meant.
pub(crate) fn validate(matches: &ArgMatches) -> Result<(), Failure> {
    let leaf = crate::matches::leaf(matches);
    let values: Vec<&Path> =
        leaf.try_get_raw("output").ok().flatten().into_iter().flatten().map(Path::new).collect();

    let paths = |id| leaf.try_get_raw(id).ok().flatten().into_iter().flatten().map(Path::new);
    let others = || values.iter().copied().chain(paths("baseline")).chain(paths("save_baseline"));
    let is_used_twice = |runbook: &&Path| {
        others().any(|other| other == *runbook || host::files::is_same_file(other, runbook))
    };
    if let Some(path) = paths("runbook").find(is_used_twice) {
        return Err(Failure::usage(format!(
            "--runbook {}: another option names the same file",
            path.display()
        ))
        .hint("write the runbook to a file of its own"));
    }

    let path_hint = |value: &Path| {
        format!("to write to a path with this name, pass -o {}", files::quoted(&Path::new(".").join(value)))
    };
    let is_kubectl_format = |value: &&&Path| {
        KUBECTL_FORMATS.contains(&value.to_string_lossy().split('=').next().unwrap_or_default())
    };
    if let Some(value) = values.iter().find(is_kubectl_format) {
        return Err(Failure::usage(format!("unsupported output format {:?}", value.to_string_lossy()))
            .hint(format!("use one of: {}", Format::names().join(", ")))
            .hint("to select fields, use -o json and pipe the output into jq"));
    }

    let takes_directory = matches!(matches.subcommand_name(), Some("trial" | "demo"));
    if takes_directory && values.iter().filter(|value| is_folder(value)).count() > 1 {
        return Err(Failure::usage("-o names more than one directory").hint(
            "give each report file an extension that selects its format, as in -o report.html -o report.json",
        ));
    }

    let printed: Vec<&Path> = values.iter().copied().filter(|value| Format::named(value).is_some()).collect();
    // `--format` can conflict with `-o` only if the user passed it.
    let is_given = |_: &&Format| leaf.value_source("format") == Some(ValueSource::CommandLine);
    let format = leaf.try_get_one::<Format>("format").ok().flatten().filter(is_given).copied();
    match printed[..] {
        [value] if matches.subcommand_name() == Some("copy") => Err(Failure::usage(format!(
            "-o {0}: in `seaworthy copy`, -o takes the path of the archive to write, not a report format",
            value.display()
        ))
        .hint(format!("to print the report in this format, pass --format {}", value.display()))
        .hint(path_hint(value))),
        [first, second, ..] => Err(Failure::usage(format!(
            "-o {} and -o {} both print to stdout",
            first.display(),
            second.display()
        ))
        .hint("print only one format, and write the other formats to files, as in -o json -o report.html")),
        _ if format.is_some() && values.len() > 1 => {
            Err(Failure::usage("--format cannot be used with more than one -o")
                .hint("remove --format; the extension of each file selects its format"))
        }
        [value] if format.is_some() && format != Format::named(value) => {
            Err(Failure::usage(format!("--format and -o {} select different formats", value.display()))
                .hint("remove either --format or -o")
                .hint(path_hint(value)))
        }
        _ => Ok(()),
    }
}
