//! Where reports go, and in which format.

use crate::console::Console;
use crate::failure::Failure;
use crate::files;
use clap::{Args, ValueEnum};
use report::write::{TextOptions, html, json, junit, markdown, prometheus, sarif, text};
use report::{Report, Verdict};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

/// The options of every command that ends in a report.
#[derive(Args, Debug)]
#[command(next_help_heading = "Output")]
pub(crate) struct OutputArgs {
    /// How to write the report; by default text, or what the extension of --output says
    #[arg(long, value_name = "FORMAT")]
    format: Option<Format>,

    /// Write the report to this file, and only a summary to the terminal
    #[arg(long, short, value_name = "FILE")]
    output: Option<PathBuf>,
}

/// A format of reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// For people
    Text,
    /// For programs: docs/report.schema.json
    Json,
    /// For CI: one case a check
    Junit,
    /// For people, one file that needs nothing else
    Html,
    /// For a pull request or a job's summary
    Markdown,
    /// For code scanning: SARIF 2.1.0
    Sarif,
    /// For Prometheus: metrics as text
    Prometheus,
}

impl OutputArgs {
    /// Returns `--format`, or the format that the extension of `--output` implies.
    pub(crate) fn format(&self) -> Format {
        self.format.unwrap_or_else(|| {
            let extension = self.output.as_deref().and_then(Path::extension).unwrap_or_default();
            match extension.to_string_lossy().to_ascii_lowercase().as_str() {
                "json" => Format::Json,
                "xml" => Format::Junit,
                "html" | "htm" => Format::Html,
                "md" => Format::Markdown,
                "sarif" => Format::Sarif,
                "prom" => Format::Prometheus,
                _ => Format::Text,
            }
        })
    }

    /// Returns the file that the report is written to.
    pub(crate) fn file(&self) -> Option<&Path> {
        self.output.as_deref()
    }

    pub(crate) fn output(&self) -> Output {
        let place = self.output.clone().map_or(Destination::Terminal, Destination::File);
        Output { format: self.format(), place }
    }
}

/// The format and destination of a command's output.
#[derive(Debug)]
pub(crate) struct Output {
    format: Format,
    place: Destination,
}

#[derive(Debug)]
enum Destination {
    Terminal,
    /// A file, and a summary on the terminal.
    File(PathBuf),
    /// A directory that gets [`FILES`]. The terminal gets the requested format.
    Folder(PathBuf),
}

/// The files of a report directory.
pub(crate) const FILES: [(&str, Format); 3] =
    [("report.html", Format::Html), ("report.json", Format::Json), ("report.junit.xml", Format::Junit)];

impl Output {
    /// Text on stdout.
    pub(crate) fn terminal() -> Self {
        Self { format: Format::Text, place: Destination::Terminal }
    }

    pub(crate) fn terminal_as(format: Format) -> Self {
        Self { format, place: Destination::Terminal }
    }

    pub(crate) fn to_folder(format: Format, folder: &Path) -> Self {
        Self { format, place: Destination::Folder(folder.to_owned()) }
    }

    /// Keeps the format, and writes no file.
    pub(crate) fn on_terminal(self) -> Self {
        Self::terminal_as(self.format)
    }

    /// Returns whether the report goes to stdout as text.
    pub(crate) fn is_for_people(&self) -> bool {
        self.format == Format::Text && !matches!(self.place, Destination::File(_))
    }

    pub(crate) fn allows_progress(&self) -> bool {
        self.format != Format::Json
    }

    /// Writes text that is already in the requested format.
    pub(crate) fn write_text(&self, text: &str, console: &Console) -> Result<(), Failure> {
        let text =
            &if self.format == Format::Json { redact::json(text).into_owned() } else { redact::text(text) };
        let Destination::File(path) = &self.place else { return print(text) };
        files::write(path, text)?;
        if console.quiet { Ok(()) } else { print(&format!("written: {}\n", path.display())) }
    }

    pub(crate) fn write(&self, report: &Report, console: &Console) -> Result<(), Failure> {
        match &self.place {
            Destination::Terminal => print(&render(report, self.format, console, console.colours_output())?),
            Destination::File(path) => {
                files::write(path, &render(report, self.format, console, false)?)?;
                if console.quiet {
                    return Ok(());
                }
                let summary = render(report, Format::Text, console, console.colours_output())?;
                print(&format!("{summary}\nreport: {}\n", path.display()))
            }
            Destination::Folder(folder) => {
                write_folder(folder, report, console)?;
                if self.format != Format::Text {
                    return print(&render(report, self.format, console, false)?);
                }
                if console.quiet {
                    return Ok(());
                }
                let summary = render(report, Format::Text, console, console.colours_output())?;
                print(&format!("{summary}\nreport: {}\n", folder.join(FILES[0].0).display()))
            }
        }
    }

    /// Writes the report of a failed command into the report directory, so that no stale report remains. A
    /// usage error writes nothing.
    pub(crate) fn keep(&self, report: &Report, console: &Console) -> Result<(), Failure> {
        match &self.place {
            Destination::Folder(folder) if report.verdict.result != Verdict::Usage => {
                write_folder(folder, report, console)
            }
            _ => Ok(()),
        }
    }
}

fn write_folder(folder: &Path, report: &Report, console: &Console) -> Result<(), Failure> {
    std::fs::create_dir_all(folder)
        .map_err(|error| Failure::usage(format!("{} could not be made: {error}", folder.display())))
        .map_err(|failure| failure.hint("name another folder by --output"))?;
    for (name, format) in FILES {
        files::write(&folder.join(name), &render(report, format, console, false)?)?;
    }
    Ok(())
}

fn render(report: &Report, format: Format, console: &Console, colour: bool) -> Result<String, Failure> {
    let options = TextOptions { colour, width: console.width(), verbose: console.verbose };
    let written = match format {
        Format::Text => Ok(text(report, &options)),
        Format::Json => json(report),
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

/// Writes to stdout. A closed pipe, as with `head`, is not an error.
pub(crate) fn print(text: &str) -> Result<(), Failure> {
    let mut stdout = std::io::stdout().lock();
    match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(Failure::usage(format!("the standard output could not be written: {error}")))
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
