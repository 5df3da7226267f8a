//! Patterns with asterisks.

/// Matches a pattern in which `*` stands for any text.
pub fn matches(pattern: &str, text: &str) -> bool {
    let Some((begin, rest)) = pattern.split_once('*') else { return pattern == text };
    let Some(mut text) = text.strip_prefix(begin) else { return false };
    let Some((middle, end)) = rest.rsplit_once('*') else { return text.ends_with(rest) };
    for part in middle.split('*') {
        let Some((_, after)) = text.split_once(part) else { return false };
        text = after;
    }
    text.ends_with(end)
}

/// Like [`matches()`], for an optional field: an empty pattern selects every name.
pub fn selects(pattern: &str, name: &str) -> bool {
    pattern.is_empty() || matches(pattern, name)
}

#[cfg(test)]
mod tests {
    use super::matches;

    #[test]
    fn an_asterisk_matches_any_text() {
        for (pattern, text, expected) in [
            ("Pod shop/a", "Pod shop/a", true),
            ("Pod shop/a", "Pod shop/ab", false),
            ("* shop/*", "Deployment shop/cart", true),
            ("* shop/*", "Deployment workshop/cart", false),
            ("*", "", true),
            ("a*b*c", "a-b-b-c", true),
            ("a*b*c", "a-c-b", false),
            ("*é", "café", true),
            ("a**a", "a", false),
        ] {
            assert_eq!(matches(pattern, text), expected, "{pattern} {text}");
        }
    }
}
