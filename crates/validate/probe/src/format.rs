//! Formats values for messages.

use report::count_of;

/// Formats a byte count in its largest unit.
pub(crate) fn bytes(count: u64) -> String {
    const UNITS: [(u32, &str); 4] = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    match UNITS.into_iter().find(|(shift, _)| count >> shift > 0) {
        Some((shift, unit)) => format!("{:.1} {unit}", count as f64 / (1_u64 << shift) as f64),
        None => count_of(count, "byte"),
    }
}

/// Redacts a server's response and truncates it to fit on one line.
pub(crate) fn short(text: &str) -> String {
    const CHARS_MAX: usize = 80;
    let text = &redact::free_text(text.trim());
    match text.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_responses_are_truncated() {
        assert_eq!(short(&"ä".repeat(90)).chars().count(), 81);
    }
}
