//! `-h`: one screen for each command, with the flags that are marked for it. `--help` has everything.

use clap::{Arg, Command};
use object::OrderBy;

const COLUMNS: usize = 80;

/// Provides `#[arg(brief = "…")]`.
pub(crate) trait Brief {
    /// Shows the flag in `-h`, with a description of one line. Its doc comment remains the text of `--help`.
    fn brief(self, text: &'static str) -> Self;
}

impl Brief for Arg {
    fn brief(self, text: &'static str) -> Self {
        let full = self.get_long_help().or(self.get_help()).cloned().unwrap_or_default();

        // clap has no stable place for our own data. `--help` implies this setting, so it can serve as the mark.
        self.long_help(full).help(text).next_line_help(true)
    }
}

/// Provides `#[command(brief_shared("id", "…"))]`.
pub(crate) trait BriefShared {
    /// Shows a flag that several commands share in `-h` of this one.
    fn brief_shared(self, id: &str, text: &'static str) -> Self;
}

impl BriefShared for Command {
    fn brief_shared(self, id: &str, text: &'static str) -> Self {
        assert!(self.get_arguments().any(|flag| flag.get_id() == id), "{} lacks {id}", self.get_name());

        // `mut_arg` would move the flag to the end.
        self.mut_args(|flag| if flag.get_id() == id { flag.brief(text) } else { flag })
    }
}

struct Row {
    name: String,
    text: String,
}

/// Replaces the help of a command and its subcommands with the short form.
pub(crate) fn apply(mut root: Command) -> Command {
    root.build();

    let list = crate::help::grouped_commands(&root).to_string();
    shorten(&mut root, &list);
    root
}

fn shorten(command: &mut Command, list: &str) {
    for inner in command.get_subcommands_mut() {
        let list = if inner.has_subcommands() {
            table("Commands", &commands(inner))
        } else {
            table("Options", &flags(inner))
        };
        shorten(inner, &list);
    }

    let usage = command.render_usage();
    let about = command.get_about().unwrap_or_default();
    let examples = command.get_after_help().unwrap_or_default().to_string();
    let example = examples.split("\n\n").next().unwrap_or_default();

    let page =
        format!("{about}\n\n{usage}\n{list}\n{example}\n\nAdd --help to see all options and examples.\n");
    *command = std::mem::take(command).override_help(page);
}

fn commands(parent: &Command) -> Vec<Row> {
    let mut rows = Vec::new();
    for command in parent.get_subcommands() {
        if !command.is_hide_set() && command.get_name() != "help" {
            let text = command.get_about().unwrap_or_default().to_string();
            rows.push(Row { name: command.get_name().to_owned(), text });
        }
    }
    rows
}

/// Returns the positional arguments and the marked flags, in the order of their declaration.
fn flags(command: &Command) -> Vec<Row> {
    let mut shown: Vec<&Arg> =
        command.get_arguments().filter(|flag| flag.is_positional() || flag.is_next_line_help_set()).collect();
    shown.order_by_key(|flag| (!flag.is_positional(), flag.get_display_order()));

    let mut rows = Vec::new();
    for flag in shown {
        let name = flag.get_short().map_or_else(|| flag.to_string(), |short| format!("-{short}, {flag}"));
        rows.push(Row { name, text: flag.get_help().unwrap_or_default().to_string() });
    }
    rows
}

fn table(heading: &str, rows: &[Row]) -> String {
    let Some(width) = rows.iter().map(|row| row.name.len()).max() else { return String::new() };
    let indent = " ".repeat(width + 4);

    let mut table = format!("\n{heading}:\n");
    for Row { name, text } in rows {
        let lead = format!("  {name:<width$}  ");
        let layout = textwrap::Options::new(COLUMNS).initial_indent(&lead).subsequent_indent(&indent);
        table += &textwrap::fill(text, layout);
        table.push('\n');
    }
    table
}
