//! Decoding helpers that several binary protocols share.

use crate::error::ProbeError;
use bytes::Buf;

/// Consumes `count` bytes.
pub(super) fn take<'a>(rest: &mut &'a [u8], count: usize) -> Result<&'a [u8], ProbeError> {
    let (taken, after) = rest.split_at_checked(count).ok_or(ProbeError::Truncated)?;
    *rest = after;
    Ok(taken)
}

/// Consumes a NUL-terminated string.
pub(super) fn text(rest: &mut &[u8]) -> Result<String, ProbeError> {
    let end = rest.iter().position(|byte| *byte == 0).ok_or(ProbeError::Truncated)?;
    let text = String::from_utf8_lossy(take(rest, end)?).into_owned();
    rest.advance(1);
    Ok(text)
}

/// Formats rows like `psql -At`, with tabs between columns.
pub(super) fn rows(rows: &[Vec<Option<String>>]) -> String {
    let row = |row: &Vec<Option<String>>| {
        row.iter().map(|cell| cell.as_deref().unwrap_or("NULL")).collect::<Vec<_>>().join("\t")
    };
    rows.iter().map(row).collect::<Vec<_>>().join("\n")
}

/// The number of result rows that are kept.
pub(super) const ROWS_MAX: usize = 1000;
