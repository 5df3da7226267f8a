//! Where reports go, and in which format.

mod format;

pub(crate) use format::{Format, parse_runbook_path, validate, warn_of_misspelled_format};

use crate::console::{Console, print_stderr};
use crate::short_help::Brief;
use clap::Args;
use format::is_folder;
use pipeline::demo::Demo;
use pipeline::failure::Failure;
use pipeline::files;
use report::write::{
    Frame, TextOptions, compact, html, json, junit, markdown, prometheus, runbook_html, runbook_markdown,
    sarif, summary, text,
};
use report::{Report, Verdict};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

/// The options of every command that ends in a report.
#[derive(Args, Debug)]
#[command(next_help_heading = "Output")]
pub(crate) struct OutputArgs {
    /// The format of the report. The default is text. For an output file, the file extension sets the default
    #[arg(long, value_name = "FORMAT")]
    pub format: Option<Format>,

    /// Print the report in a format (-o json), or write the report to a file (-o report.html). Can be repeated
    ///
    /// The file extension selects the report format: .json, .yaml, .xml (JUnit), .html, .md, .sarif or .prom. Any other
    /// extension gives plain text. To write a file named json, pass -o ./json.
    #[arg(long, short, value_name = "FORMAT|FILE")]
    #[arg(brief = "Print a format, or write the report to a file")]
    pub output: Vec<PathBuf>,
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
    fn files(&self) -> impl Iterator<Item = &Path> {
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

/// The reports to write. They differ only for the demo.
#[derive(Clone, Copy)]
struct Content<'a> {
    for_people: &'a Report,
    for_programs: &'a Report,
    frame: Frame<'a>,
}

impl<'a> Content<'a> {
    fn of(report: &'a Report) -> Self {
        Self { for_people: report, for_programs: report, frame: Frame::default() }
    }

    fn report(self, format: Format) -> &'a Report {
        if format.is_for_programs() { self.for_programs } else { self.for_people }
    }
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

    /// For a command whose `-o` takes formats, files and one directory. Without a file, it writes `default_folder`.
    pub(crate) fn to_any(format: Option<Format>, values: &[PathBuf], default_folder: Option<&Path>) -> Self {
        let stdout = values
            .iter()
            .find_map(|value| Format::named(value))
            .or(format)
            .filter(|format| *format != Format::Text);

        let files = values.iter().filter(|value| Format::named(value).is_none() && !is_folder(value));
        let files: Vec<_> = files.map(|path| (path.clone(), Format::of_file(path))).collect();

        let folder = values.iter().find(|value| is_folder(value)).cloned();
        let folder = folder.or_else(|| default_folder.filter(|_| files.is_empty()).map(Path::to_owned));
        Self { stdout, files, folder, ..Self::terminal() }
    }

    /// Returns whether a report would be written over this file.
    pub(crate) fn writes_to(&self, file: &Path) -> bool {
        let in_folder = self.folder.iter().flat_map(|folder| FILES.map(|(name, _)| folder.join(name)));
        let mut written = in_folder.chain(self.files.iter().map(|(path, _)| path.clone()));
        written.any(|path| host::files::is_same_file(&path, file))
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
            files::write(path, &redact::without_runner_commands(&converted(*format)?))?;
        }
        let wrote = wrote(self.files.iter().map(|(path, _)| path), console);
        let Some(format) = self.stdout else { return print(&wrote) };
        wrote.lines().for_each(print_stderr);
        print(&converted(format)?)
    }

    /// Writes the report to every destination. A file that cannot be written does not stop the others.
    pub(crate) fn write(&self, report: &Report, console: &Console) -> Result<(), Failure> {
        self.write_all(Content::of(&report.for_local_output()), console)
    }

    /// Writes the demo: for people as a user would get it, and for programs as a self-test.
    pub(crate) fn write_demo(&self, demo: &Demo, preface: &str, console: &Console) -> Result<(), Failure> {
        let frame = Frame { first: preface, last: &demo.self_test.verdict.words, ..Frame::default() };

        // Only the self-test says why it has failed.
        let has_passed = demo.self_test.verdict.exit_code == 0;
        let for_people = if has_passed { &demo.report } else { &demo.self_test };
        self.write_all(Content { for_people, for_programs: &demo.self_test, frame }, console)
    }

    fn write_all(&self, content: Content<'_>, console: &Console) -> Result<(), Failure> {
        let to_folder = self.folder().map(|folder| write_folder(folder, content, console));
        let to_files = self.files.iter().map(|(path, format)| {
            files::write(path, &render(content.report(*format), *format, console, false)?)
                .map(|()| path.clone())
        });
        let results: Vec<Result<PathBuf, Failure>> =
            to_folder.into_iter().chain(to_files).chain(self.write_runbooks(content.for_people)).collect();

        self.print_report(content, &results.iter().flatten().collect::<Vec<_>>(), console)?;
        results.into_iter().try_for_each(|result| result.map(drop))
    }

    fn write_runbooks(&self, report: &Report) -> impl Iterator<Item = Result<PathBuf, Failure>> {
        self.runbooks.iter().map(move |path| {
            let text = match Format::of_file(path) {
                Format::Html => runbook_html(report).map_err(|error| Failure::internal(error.to_string()))?,
                _ => runbook_markdown(report),
            };
            files::write(path, &redact::without_runner_commands(&text)).map(|()| path.clone())
        })
    }

    /// Prints the report. The written files are named before the verdict of a text, and on stderr otherwise.
    fn print_report(
        &self,
        content: Content<'_>,
        written: &[&PathBuf],
        console: &Console,
    ) -> Result<(), Failure> {
        let Frame { first, last, .. } = content.frame;
        let format = self.stdout.or((!console.quiet).then_some(Format::Text));
        if !format.is_some_and(Format::is_for_people) {
            first.lines().for_each(print_stderr);
        }

        let Some(format) = format else { return Ok(()) };
        let report = content.report(format);
        let colour = console.colours_output();
        if format == Format::Text && self.is_summarized && !console.verbose {
            let frame = Frame { location: &self.location(report, written), ..content.frame };
            return print(&summary(report, &text_options(console, colour), frame));
        }

        let printed = render(report, format, console, colour)?;
        let wrote = wrote(written.iter().copied(), console);
        if !format.is_for_people() {
            wrote.lines().for_each(print_stderr);
            return print(&printed);
        }

        let (body, verdict) = printed.split_at(printed.trim_end().rfind('\n').map_or(0, |at| at + 1));
        let lines = [first, body, &wrote, verdict, last].into_iter().flat_map(str::lines);
        print(&lines.map(|line| format!("{line}\n")).collect::<String>())
    }

    /// Says where the reader of a summary finds the rest.
    fn location(&self, report: &Report, written: &[&PathBuf]) -> String {
        let names: Vec<String> = written.iter().map(|path| redact::text(&path.to_string_lossy())).collect();
        let has_runbook = report.runbook.is_some()
            && written.iter().any(|path| matches!(Format::of_file(path), Format::Html | Format::Markdown));

        let how = "For the full report, add -v or -o report.html";
        match (written.iter().any(|path| !self.runbooks.contains(path)), has_runbook) {
            _ if written.is_empty() => how.to_owned(),
            (false, _) => format!("Wrote {}. {how}", names.join(", ")),
            (true, true) => format!("Wrote {} (full report and runbook)", names.join(", ")),
            (true, false) => format!("Wrote {} (full report)", names.join(", ")),
        }
    }

    /// Writes the report of a failed command into the report directory and the runbooks, so that no stale result remains. A
    /// usage error writes no directory.
    pub(crate) fn keep(&self, report: &Report, console: &Console) -> Result<(), Failure> {
        self.write_runbooks(report).try_for_each(|result| result.map(drop))?;
        match self.folder() {
            Some(folder) if report.verdict.result != Verdict::Usage => {
                write_folder(folder, Content::of(report), console).map(drop)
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
fn write_folder(folder: &Path, content: Content<'_>, console: &Console) -> Result<PathBuf, Failure> {
    std::fs::create_dir_all(folder)
        .map_err(|error| Failure::usage(format!("cannot create the directory {}: {error}", folder.display())))
        .map_err(|failure| failure.hint("pass another directory with -o DIR"))?;
    for (name, format) in FILES {
        files::write(&folder.join(name), &render(content.report(format), format, console, false)?)?;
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
    Ok(redact::without_runner_commands(&written).into_owned())
}

/// Converts JSON to YAML.
fn yaml(json: &str) -> Result<String, Failure> {
    let limits = object::json::Limits { bytes_max: json.len(), ..object::json::Limits::default() };
    let value = object::json::parse_within(json.as_bytes(), limits);
    value.map(|value| object::yaml::to_string(&value)).map_err(|error| Failure::internal(error.to_string()))
}

/// Writes to stdout. A closed pipe, as with `head`, is not an error.
pub(crate) fn print(text: &str) -> Result<(), Failure> {
    let text = redact::without_runner_commands(text);

    let mut stdout = std::io::stdout().lock();
    match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(Failure::usage(format!("cannot write to stdout: {error}")))
        }
        _ => Ok(()),
    }
}
