//! The text form of the rows that an SQL query returns.

/// Formats rows like `psql -At`, with tabs between columns.
pub(super) fn rows(rows: &[Vec<Option<String>>]) -> String {
    let row = |row: &Vec<Option<String>>| {
        row.iter().map(|cell| cell.as_deref().unwrap_or("NULL")).collect::<Vec<_>>().join("\t")
    };
    rows.iter().map(row).collect::<Vec<_>>().join("\n")
}

/// The number of result rows that are kept.
pub(super) const ROWS_MAX: usize = 1000;
