//! Where reports go, and in which format.

use crate::console::Console;
use crate::failure::Failure;
use crate::files;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, ValueEnum};
use report::write::{
    TextOptions, compact, html, json, junit, markdown, prometheus, runbook_html, runbook_markdown, sarif,
    summary, text,
};
use report::{Report, Verdict};
use std::io::{ErrorKind, Write};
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

/// The options of every command that ends in a report.
#[derive(Args, Debug)]
#[command(next_help_heading = "Output")]
pub(crate) struct OutputArgs {
    /// The format of the report. The default is text. For an output file, the file extension sets the default
    #[arg(long, value_name = "FORMAT")]
    format: Option<Format>,

    /// Print the report in a format (-o json), or write the report to a file (-o report.html). Can be repeated
    ///
    /// The file extension selects the report format: .json, .yaml, .xml (JUnit), .html, .md, .sarif or .prom. Any other
    /// extension gives plain text. To write a file named json, pass -o ./json.
    #[arg(long, short, value_name = "FORMAT|FILE")]
    output: Vec<PathBuf>,
}

/// A format of reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// The full report, for a terminal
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

    fn of_file(path: &Path) -> Self {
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

    fn is_for_people(self) -> bool {
        matches!(self, Self::Text | Self::Compact)
    }
}

/// Parses a value of `--runbook`.
pub(crate) fn parse_runbook_path(text: &str) -> Result<PathBuf, &'static str> {
    let is_document = matches!(Format::of_file(Path::new(text)), Format::Html | Format::Markdown);
    is_document.then(|| text.into()).ok_or("the file name must end in .html or .md, which selects the format")
}

/// Rejects values of `-o` that are ambiguous, or that would write a file although a format was meant.
pub(crate) fn validate(matches: &ArgMatches) -> Result<(), Failure> {
    let leaf = crate::args::leaf(matches);
    let values: Vec<&Path> =
        leaf.try_get_raw("output").ok().flatten().into_iter().flatten().map(Path::new).collect();
    let paths = |id| leaf.try_get_raw(id).ok().flatten().into_iter().flatten().map(Path::new);
    let others = || values.iter().copied().chain(paths("baseline")).chain(paths("save_baseline"));
    let is_taken = |runbook: &&Path| {
        others().any(|other| other == *runbook || host::files::is_same_file(other, runbook))
    };
    if let Some(path) = paths("runbook").find(is_taken) {
        return Err(Failure::usage(format!(
            "--runbook {}: another option names the same file",
            path.display()
        ))
        .hint("write the runbook to a file of its own"));
    }
    let as_file = |value: &Path| {
        format!("to write to a path with this name, pass -o {}", files::quoted(&Path::new(".").join(value)))
    };
    let is_kubectl_format = |value: &&&Path| {
        KUBECTL_FORMATS.contains(&value.to_string_lossy().split('=').next().unwrap_or_default())
    };
    if let Some(value) = values.iter().find(is_kubectl_format) {
        let names = Format::value_variants().iter().filter_map(ValueEnum::to_possible_value);
        let names: Vec<String> = names.map(|name| name.get_name().to_owned()).collect();
        return Err(Failure::usage(format!("unsupported output format {:?}", value.to_string_lossy()))
            .hint(format!("use one of: {}", names.join(", ")))
            .hint("to select fields, use -o json and pipe the output into jq"));
    }
    let printed: Vec<&Path> = values.iter().copied().filter(|value| Format::named(value).is_some()).collect();
    let is_given = |_: &&Format| leaf.value_source("format") == Some(ValueSource::CommandLine);
    let format = leaf.try_get_one::<Format>("format").ok().flatten().filter(is_given).copied();
    match printed[..] {
        [value] if matches.subcommand_name() == Some("copy") => Err(Failure::usage(format!(
            "-o {0}: in `seaworthy copy`, -o takes the path of the archive to write, not a report format",
            value.display()
        ))
        .hint(format!("to print the report in this format, pass --format {}", value.display()))
        .hint(as_file(value))),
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
                .hint(as_file(value)))
        }
        _ => Ok(()),
    }
}

impl OutputArgs {
    /// Returns the format that a command with layouts of its own should produce.
    ///
    /// For YAML this is JSON, which [`Output::write_text`] converts. If several formats are requested, it is one that
    /// only a [`Report`] provides, because all of them are written from that report.
    pub(crate) fn format(&self) -> Format {
        let output = self.output();
        let formats = output.stdout.into_iter().chain(output.files.iter().map(|(_, format)| *format));
        let mut formats: Vec<Format> =
            formats.map(|format| if format == Format::Yaml { Format::Json } else { format }).collect();
        formats.dedup();
        match formats[..] {
            [only] => only,
            _ if formats.contains(&Format::Html) => Format::Html,
            _ => Format::Compact,
        }
    }

    /// Returns the files that the report is written to.
    pub(crate) fn files(&self) -> impl Iterator<Item = &Path> {
        self.output.iter().map(PathBuf::as_path).filter(|value| Format::named(value).is_none())
    }

    pub(crate) fn output(&self) -> Output {
        let with_format =
            |path: &Path| (path.to_owned(), self.format.unwrap_or_else(|| Format::of_file(path)));
        let files: Vec<(PathBuf, Format)> = self.files().map(with_format).collect();
        let named = self.output.iter().find_map(|value| Format::named(value));
        let stdout = named.or(files.is_empty().then(|| self.format.unwrap_or(Format::Text)));
        Output { stdout, files, runbooks: Vec::new(), folder: None, is_summarized: false }
    }
}

/// The formats and destinations of a command's output.
#[derive(Debug)]
pub(crate) struct Output {
    /// The requested format of stdout. Without one, stdout gets text unless `--quiet` is given.
    stdout: Option<Format>,
    files: Vec<(PathBuf, Format)>,
    /// The files that get only the runbook of the report.
    runbooks: Vec<PathBuf>,
    /// A directory that gets [`FILES`].
    folder: Option<PathBuf>,
    is_summarized: bool,
}

/// The files of a report directory.
pub(crate) const FILES: [(&str, Format); 3] =
    [("report.html", Format::Html), ("report.json", Format::Json), ("report.junit.xml", Format::Junit)];

impl Output {
    /// Text on stdout.
    pub(crate) fn terminal() -> Self {
        Self::terminal_as(Format::Text)
    }

    pub(crate) fn terminal_as(format: Format) -> Self {
        Self {
            stdout: Some(format),
            files: Vec::new(),
            runbooks: Vec::new(),
            folder: None,
            is_summarized: false,
        }
    }

    pub(crate) fn to_folder(format: Format, folder: &Path) -> Self {
        let stdout = Some(format).filter(|format| *format != Format::Text);
        Self { stdout, folder: Some(folder.to_owned()), ..Self::terminal() }
    }

    /// For a command whose `-o` is a directory. If `o` names a format instead, the directory is `default_folder`.
    pub(crate) fn to_folder_or_format(format: Option<Format>, o: &Path, default_folder: &Path) -> Self {
        match Format::named(o) {
            Some(named) => Self::to_folder(named, default_folder),
            None => Self::to_folder(format.unwrap_or(Format::Text), o),
        }
    }

    pub(crate) fn with_runbooks(self, paths: &[PathBuf]) -> Self {
        Self { runbooks: paths.to_vec(), ..self }
    }

    /// Returns the report directory.
    pub(crate) fn folder(&self) -> Option<&Path> {
        self.folder.as_deref()
    }

    /// Prints a one-screen summary instead of the full text, unless `--verbose` is given.
    pub(crate) fn summarized(self) -> Self {
        Self { is_summarized: true, ..self }
    }

    /// Writes no file. Stdout keeps its format, or else gets that of the first file.
    pub(crate) fn on_terminal(self) -> Self {
        Self::terminal_as(
            self.stdout.or(self.files.first().map(|(_, format)| *format)).unwrap_or(Format::Text),
        )
    }

    /// Returns whether the report goes to stdout as text, and to no file that `-o` names.
    pub(crate) fn is_for_people(&self) -> bool {
        self.stdout.is_none_or(Format::is_for_people) && self.files.is_empty()
    }

    pub(crate) fn allows_progress(&self) -> bool {
        !matches!(self.stdout, Some(Format::Json | Format::Yaml))
    }

    /// Writes text that is already in the format of [`OutputArgs::format`].
    pub(crate) fn write_text(&self, text: &str, console: &Console) -> Result<(), Failure> {
        let converted = |format| match format {
            Format::Json => Ok(redact::json(text).into_owned()),
            Format::Yaml => yaml(&redact::json(text)),
            _ => Ok(redact::text(text)),
        };
        for (path, format) in &self.files {
            files::write(path, &converted(*format)?)?;
        }
        let wrote = wrote(self.files.iter().map(|(path, _)| path), console);
        let Some(format) = self.stdout else { return print(&wrote) };
        wrote.lines().for_each(print_stderr);
        print(&converted(format)?)
    }

    /// Writes the report to every destination. A file that cannot be written does not stop the others.
    pub(crate) fn write(&self, report: &Report, console: &Console) -> Result<(), Failure> {
        let to_folder = self.folder().map(|folder| write_folder(folder, report, console));
        let to_files = self.files.iter().map(|(path, format)| {
            files::write(path, &render(report, *format, console, false)?).map(|()| path.clone())
        });
        let results: Vec<Result<PathBuf, Failure>> =
            to_folder.into_iter().chain(to_files).chain(self.write_runbooks(report)).collect();
        self.print_report(report, &wrote(results.iter().flatten(), console), console)?;
        results.into_iter().try_for_each(|result| result.map(drop))
    }

    fn write_runbooks(&self, report: &Report) -> impl Iterator<Item = Result<PathBuf, Failure>> {
        self.runbooks.iter().map(move |path| {
            let text = match Format::of_file(path) {
                Format::Html => runbook_html(report).map_err(|error| Failure::internal(error.to_string()))?,
                _ => runbook_markdown(report),
            };
            files::write(path, &text).map(|()| path.clone())
        })
    }

    /// Prints the report. The lines of `wrote` go before the last line of a text, and to stderr otherwise.
    fn print_report(&self, report: &Report, wrote: &str, console: &Console) -> Result<(), Failure> {
        let Some(format) = self.stdout.or((!console.quiet).then_some(Format::Text)) else { return Ok(()) };
        let colour = console.colours_output();
        let printed = if format == Format::Text && self.is_summarized && !console.verbose {
            summary(report, &text_options(console, colour))
        } else {
            render(report, format, console, colour)?
        };
        if !format.is_for_people() {
            wrote.lines().for_each(print_stderr);
            return print(&printed);
        }
        let (body, last_line) = printed.split_at(printed.trim_end().rfind('\n').map_or(0, |at| at + 1));
        print(&format!("{body}{wrote}{last_line}"))
    }

    /// Writes the report of a failed command into the report directory and the runbooks, so that no stale result remains. A
    /// usage error writes no directory.
    pub(crate) fn keep(&self, report: &Report, console: &Console) -> Result<(), Failure> {
        self.write_runbooks(report).try_for_each(|result| result.map(drop))?;
        match self.folder() {
            Some(folder) if report.verdict.result != Verdict::Usage => {
                write_folder(folder, report, console).map(drop)
            }
            _ => Ok(()),
        }
    }
}

/// Returns one line for each file that was written, unless `--quiet` is given.
fn wrote<'a>(paths: impl Iterator<Item = &'a PathBuf>, console: &Console) -> String {
    let line = |path: &PathBuf| format!("Wrote {}\n", redact::text(&path.to_string_lossy()));
    paths.filter(|_| !console.quiet).map(line).collect()
}

/// Writes [`FILES`], and returns the path of the HTML report.
fn write_folder(folder: &Path, report: &Report, console: &Console) -> Result<PathBuf, Failure> {
    std::fs::create_dir_all(folder)
        .map_err(|error| Failure::usage(format!("cannot create the directory {}: {error}", folder.display())))
        .map_err(|failure| failure.hint("pass another directory with -o DIR"))?;
    for (name, format) in FILES {
        files::write(&folder.join(name), &render(report, format, console, false)?)?;
    }
    Ok(folder.join(FILES[0].0))
}

fn text_options(console: &Console, colour: bool) -> TextOptions {
    TextOptions { colour, width: console.width(), verbose: console.verbose }
}

fn render(report: &Report, format: Format, console: &Console, colour: bool) -> Result<String, Failure> {
    let options = text_options(console, colour);
    let written = match format {
        Format::Text => Ok(text(report, &options)),
        Format::Compact => Ok(compact(report, &options)),
        Format::Json => json(report),
        Format::Yaml => return yaml(&render(report, Format::Json, console, false)?),
        Format::Junit => junit(report),
        Format::Html => html(report),
        Format::Markdown => Ok(markdown(report)),
        Format::Sarif => sarif(report),
        Format::Prometheus => Ok(prometheus(report)),
    };
    let mut written = written.map_err(|error| Failure::internal(error.to_string()))?;
    if !written.ends_with('\n') {
        written.push('\n');
    }
    Ok(written)
}

/// Converts JSON to YAML.
fn yaml(json: &str) -> Result<String, Failure> {
    let limits = object::json::Limits { bytes_max: json.len(), ..object::json::Limits::default() };
    let value = object::json::parse_within(json.as_bytes(), limits);
    value.map(|value| object::yaml::to_string(&value)).map_err(|error| Failure::internal(error.to_string()))
}

/// Writes to stdout. A closed pipe, as with `head`, is not an error.
pub(crate) fn print(text: &str) -> Result<(), Failure> {
    let mut stdout = std::io::stdout().lock();
    match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(Failure::usage(format!("cannot write to stdout: {error}")))
        }
        _ => Ok(()),
    }
}

/// Writes a line to the standard error, redacted.
pub(crate) fn print_stderr(text: &str) {
    print_stderr_with_label("", text);
}

/// Like the function above, with a prefix that is not redacted and may be coloured.
pub(crate) fn print_stderr_with_label(label: &str, text: &str) {
    // If this fails, there is nowhere left to report it.
    drop(writeln!(std::io::stderr().lock(), "{label}{}", redact::text(text)));
}
