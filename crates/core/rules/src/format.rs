//! Formatting of causes, counts and lists for messages.

pub(crate) use report::duration::approximate as span;

/// A longer cause is shortened in the middle, which keeps the component and the root error.
const CAUSE_MAX: usize = 260;

/// Formats a component's message as one line of limited length.
pub(crate) fn cause(text: &str) -> String {
    let mut line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    // Remove the gRPC wrapper of the container runtime.
    while let Some(start) = line.find("rpc error: code = ")
        && let Some(length) = line[start..].find("desc = ")
    {
        line.replace_range(start..start + length + "desc = ".len(), "");
    }
    let line = line.trim_end_matches('.');
    let length = line.chars().count();
    if length <= CAUSE_MAX {
        return line.to_owned();
    }
    let beginning: String = line.chars().take(CAUSE_MAX / 4).collect();
    let end: String = line.chars().skip(length - CAUSE_MAX * 3 / 4).collect();
    format!("{beginning} … {end}")
}

/// Formats a count with its noun: `1 pod`, `2 pods`.
pub(crate) fn plural(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Formats `a, b and c`. A long list is truncated.
pub(crate) fn listed<T: AsRef<str>>(words: &[T]) -> String {
    const SHOWN: usize = 6;
    let mut shown: Vec<String> = words.iter().take(SHOWN).map(|word| word.as_ref().to_owned()).collect();
    if words.len() > SHOWN {
        shown.push(format!("{} more", words.len() - SHOWN));
    }
    match shown.pop() {
        None => String::new(),
        Some(last) if shown.is_empty() => last,
        Some(last) => format!("{} and {last}", shown.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_a_long_cause_beginning_and_end_are_kept() {
        assert_eq!(cause("Error:\n  rpc error: code = Unknown desc = no such host"), "Error: no such host");
        let long = cause(&format!("who complains: {} is not a directory", "x ".repeat(400)));
        assert!(long.starts_with("who complains: ") && long.ends_with("is not a directory"), "{long}");
        assert!(long.chars().count() < CAUSE_MAX + 10);
    }

    #[test]
    fn lists_read_well() {
        assert_eq!(listed(&["a"]), "a");
        assert_eq!(listed(&["a", "b", "c"]), "a, b and c");
        assert_eq!(listed(&["a", "b", "c", "d", "e", "f", "g", "h"]), "a, b, c, d, e, f and 2 more");
    }
}
