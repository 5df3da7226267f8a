//! The layout of terminal output: colors, wrapping and tables.

use super::TextOptions;
use crate::write::is_command;
use crate::{Outcome, Table};

pub(super) const PLAIN: &str = "";
pub(super) const DIM: &str = "2";
pub(super) const BOLD: &str = "1";

pub(super) fn colour_of(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Pass => "32",
        Outcome::Skip => "2",
        Outcome::Warn => "33",
        Outcome::Error => "35",
        Outcome::Fail => "31",
    }
}

/// Text for a terminal, under construction.
pub(super) struct Page {
    pub(super) out: String,
    pub(super) options: TextOptions,
    /// The terminal rows that `out` fills. A line that is wider than the terminal fills several.
    pub(super) rows: usize,
}

impl Page {
    pub(super) fn new(options: TextOptions) -> Self {
        Self { out: String::new(), options, rows: 0 }
    }

    pub(super) fn append(&mut self, other: &Self) {
        self.out.push_str(&other.out);
        self.rows += other.rows;
    }

    pub(super) fn paint(&self, style: &str, text: &str) -> String {
        if self.options.colour && !style.is_empty() && !text.is_empty() {
            format!("\x1b[{style}m{text}\x1b[0m")
        } else {
            text.to_owned()
        }
    }

    /// Returns the marker of an outcome, padded to five columns.
    pub(super) fn badge(&self, outcome: Outcome) -> String {
        self.paint(colour_of(outcome), &format!("{:<5}", outcome.marker()))
    }

    pub(super) fn width(&self) -> usize {
        self.options.width.max(40)
    }

    pub(super) fn line(&mut self, text: &str) {
        let text = text.trim_end();
        self.rows += text.split('\n').map(|line| columns(line).div_ceil(self.width()).max(1)).sum::<usize>();
        self.out.push_str(text);
        self.out.push('\n');
    }

    /// Ends a paragraph, unless nothing precedes it.
    pub(super) fn gap(&mut self) {
        if !self.out.is_empty() && !self.out.ends_with("\n\n") {
            self.line("");
        }
    }

    /// Writes wrapped text with a hanging indent after `lead`.
    pub(super) fn wrapped(&mut self, lead: &str, style: &str, text: &str) {
        let indent = columns(lead);
        let room = self.width().saturating_sub(indent).max(20);
        let mut lines = wrap(text, room);

        let fits_below = |word: &String| (room + 1..=self.width()).contains(&columns(word));
        if !lead.trim().is_empty() && lines.first().is_none_or(fits_below) {
            lines.insert(0, String::new());
        }
        for (at, part) in lines.iter().enumerate() {
            let margin = if at == 0 {
                lead.to_owned()
            } else {
                // A long word, such as a path, gives up its indent before it overflows.
                " ".repeat(indent.min(self.width().checked_sub(columns(part)).unwrap_or(indent)))
            };
            self.line(&format!("{margin}{}", self.paint(style, part)));
        }
    }

    /// Writes a remedy step. A command is not wrapped, so that it can be copied.
    pub(super) fn step(&mut self, lead: &str, step: &str) {
        if is_command(step) {
            self.line(&format!("{lead}{step}"));
        } else {
            self.wrapped(lead, PLAIN, step);
        }
    }

    /// Writes styled fields two spaces apart. The line breaks between fields, if it can.
    pub(super) fn fields(&mut self, lead: &str, fields: &[(&str, &str)]) {
        let indent = columns(lead);
        let mut line = lead.to_owned();
        let room = self.width().saturating_sub(indent);
        let parts =
            fields.iter().flat_map(|(style, text)| wrap(text, room).into_iter().map(move |of| (style, of)));
        for (at, (style, part)) in parts.enumerate() {
            if at > 0 && columns(&line) + 2 + columns(&part) > self.width() {
                self.line(&std::mem::replace(&mut line, " ".repeat(indent)));
            } else if at > 0 {
                line.push_str("  ");
            }
            line.push_str(&self.paint(style, &part));
        }
        self.line(&line);
    }

    pub(super) fn table(&mut self, table: &Table) {
        self.gap();
        self.wrapped("  ", BOLD, &table.title);
        let Some(widths) = widths(table, self.width() - 2) else { return self.records(table) };
        let numeric = table.numeric();
        for (at, row) in [&table.columns].into_iter().chain(&table.rows).enumerate() {
            let cells: Vec<Vec<String>> =
                row.iter().zip(&widths).map(|(cell, width)| wrap(cell, *width)).collect();
            for line in lay_out(&cells, &widths, &numeric) {
                self.line(&format!("  {}", self.paint(if at == 0 { DIM } else { PLAIN }, &line)));
            }
        }
    }

    /// Writes a table whose columns do not fit side by side, with one line per cell.
    fn records(&mut self, table: &Table) {
        for row in &table.rows {
            let cells = table.columns.iter().zip(row).filter(|(_, cell)| !cell.is_empty());
            for (at, (column, cell)) in cells.enumerate() {
                let text = if column.is_empty() { cell.clone() } else { format!("{column}: {cell}") };
                self.wrapped(if at == 0 { "  - " } else { "    " }, PLAIN, &text);
            }
        }
    }
}

/// Returns the column widths of a table, or `None` if it cannot fit without breaking a word.
fn widths(table: &Table, width: usize) -> Option<Vec<usize>> {
    /// Narrower columns of prose are hard to read.
    const NARROWEST: usize = 14;
    let rows = || [&table.columns].into_iter().chain(&table.rows);
    let measure = |column: usize| {
        let cells = || rows().filter_map(move |row| row.get(column));
        let longest_word = cells().flat_map(|cell| cell.split_whitespace()).map(columns).max().unwrap_or(0);
        let body = cells().skip(1).map(|cell| columns(cell)).max().unwrap_or(0);
        (body.max(columns(&table.columns[column])), longest_word.max(body.min(NARROWEST)))
    };
    let (mut widths, least): (Vec<usize>, Vec<usize>) = (0..table.columns.len()).map(measure).unzip();
    let room = width.saturating_sub(2 * widths.len().saturating_sub(1));
    while widths.iter().sum::<usize>() > room {
        let widest = (0..widths.len()).filter(|at| widths[*at] > least[*at]).max_by_key(|at| widths[*at])?;
        widths[widest] -= 1;
    }
    Some(widths)
}

/// Joins the wrapped cells of a row, with numbers right-aligned.
fn lay_out(cells: &[Vec<String>], widths: &[usize], numeric: &[bool]) -> Vec<String> {
    let height = cells.iter().map(Vec::len).max().unwrap_or(0);
    let line = |at: usize| {
        let parts = cells.iter().zip(widths).zip(numeric).map(|((lines, &width), is_number)| {
            let text = lines.get(at).map_or("", String::as_str);
            if *is_number { format!("{text:>width$}") } else { format!("{text:<width$}") }
        });
        parts.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    (0..height).map(line).collect()
}

/// Counts the visible characters of a line. Its only escape sequences are those of [`Page::paint`].
pub(super) fn columns(line: &str) -> usize {
    let mut parts = line.split('\x1b');
    let first = parts.next().unwrap_or_default();
    let rest = parts.map(|part| part.split_once('m').map_or(part, |(_, text)| text));
    rest.chain([first]).map(|text| text.chars().count()).sum()
}

/// Wraps at spaces. A word longer than the width gets a line of its own, so that it can be copied.
fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines = Vec::new();
    for paragraph in text.lines() {
        let mut line = String::new();
        for word in paragraph.split_whitespace() {
            let needed = line.chars().count() + 1 + word.chars().count();
            if !line.is_empty() && needed > width {
                lines.push(std::mem::take(&mut line));
            }
            if !line.is_empty() {
                line.push(' ');
            }
            line.push_str(word);
        }
        if !line.is_empty() {
            lines.push(line);
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wraps_at_spaces_and_never_breaks_a_word() {
        assert_eq!(wrap("aa bb cc", 5), ["aa bb", "cc"]);
        assert_eq!(wrap("a-very-long-name x", 5), ["a-very-long-name", "x"]);
        assert_eq!(wrap("one\n\ntwo", 9), ["one", "two"]);
    }

    fn laid_out(table: &Table) -> String {
        let mut page = Page::new(TextOptions { width: 40, ..TextOptions::default() });
        page.table(table);
        page.out
    }

    #[test]
    fn the_header_of_a_table_wraps_between_words() {
        let mut table = Table::new("Rollback", ["objects before the upgrade", "objects after the rollback"]);
        table.row(["a", "b"]);
        assert_eq!(
            laid_out(&table),
            "  Rollback\n  objects before the  objects after the\n  upgrade             rollback\n  a                   b\n"
        );
    }

    #[test]
    fn a_table_that_cannot_fit_becomes_a_list() {
        let mut table = Table::new("Changes", ["code", "object"]);
        table.row(["UPGRADE_KUBELET_TOO_OLD", "shop/checkout-7db4c46968-hdlh4"]);
        assert_eq!(
            laid_out(&table),
            "  Changes\n  - code: UPGRADE_KUBELET_TOO_OLD\n    object:\n    shop/checkout-7db4c46968-hdlh4\n"
        );
    }
}
