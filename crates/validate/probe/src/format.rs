//! Formats values for messages.

use std::time::Duration;

/// Formats a duration in its largest unit.
pub(crate) fn span(duration: Duration) -> String {
    const UNITS: [(u64, &str); 4] = [(86400, "day"), (3600, "hour"), (60, "minute"), (1, "second")];
    let seconds = duration.as_secs();
    let (size, unit) = UNITS.into_iter().find(|(size, _)| seconds >= *size).unwrap_or((1, "second"));
    counted(seconds / size, unit)
}

/// Formats a count with a singular or plural noun.
pub(crate) fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Formats a byte count in its largest unit.
pub(crate) fn bytes(count: u64) -> String {
    const UNITS: [(u32, &str); 4] = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    match UNITS.into_iter().find(|(shift, _)| count >> shift > 0) {
        Some((shift, unit)) => format!("{:.1} {unit}", count as f64 / (1_u64 << shift) as f64),
        None => counted(count, "byte"),
    }
}

/// Redacts a server's response and truncates it to fit on one line.
pub(crate) fn short(text: &str) -> String {
    const CHARS_MAX: usize = 80;
    let text = &redact::text(text.trim());
    match text.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_and_answers_are_short() {
        assert_eq!(
            (short(&"ä".repeat(90)).chars().count(), span(Duration::from_secs(7200)).as_str()),
            (81, "2 hours")
        );
    }
}
