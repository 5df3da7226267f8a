//! Compile errors with their source positions.
//!
//! Upstream: `common/error.go` of `cel-go`.

use object::OrderBy;
use std::fmt::{self, Display};

/// One compile error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Issue {
    /// The offset in characters.
    pub at: usize,
    /// The message, without the position.
    pub message: String,
}

/// All compile errors of an expression, sorted by position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Issues {
    issues: Vec<Issue>,
    source: String,
}

impl Issues {
    pub(crate) fn new(source: &str, mut issues: Vec<Issue>) -> Self {
        issues.order_by_key(|issue| issue.at);
        Self { issues, source: source.to_owned() }
    }

    pub fn iter(&self) -> std::slice::Iter<'_, Issue> {
        self.issues.iter()
    }
}

/// Formats each issue with its source line and a caret, like the real server.
impl Display for Issues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, issue) in self.issues.iter().enumerate() {
            if number > 0 {
                f.write_str("\n")?;
            }
            let before: Vec<char> = self.source.chars().take(issue.at).collect();
            let line_start = before.iter().rposition(|c| *c == '\n').map_or(0, |at| at + 1);
            let line_number = before.iter().filter(|c| **c == '\n').count() + 1;
            let column = before.len() - line_start;
            // An empty expression has no column to count from.
            let shown = if self.source.is_empty() { 0 } else { column + 1 };
            write!(f, "ERROR: <input>:{line_number}:{shown}: {}", issue.message)?;
            if self.source.is_empty() {
                continue;
            }
            let line = self.source.lines().nth(line_number - 1).unwrap_or_default().replace('\t', " ");
            write!(f, "\n | {line}\n | ")?;
            for c in &before[line_start..] {
                f.write_str(if c.len_utf8() > 1 { "．" } else { "." })?;
            }
            let wide = line.chars().nth(column).is_some_and(|c| c.len_utf8() > 1);
            f.write_str(if wide { "＾" } else { "^" })?;
        }
        Ok(())
    }
}
