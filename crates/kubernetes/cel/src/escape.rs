//! Escapes field names as identifiers: `a.b` becomes `a__dot__b`.
//!
//! Upstream: `k8s.io/apiserver/pkg/cel/escaping.go`.

/// The reserved words of CEL.
const RESERVED: [&str; 21] = [
    "true",
    "false",
    "null",
    "in",
    "as",
    "break",
    "const",
    "continue",
    "else",
    "for",
    "function",
    "if",
    "import",
    "let",
    "loop",
    "package",
    "namespace",
    "return",
    "var",
    "void",
    "while",
];

/// Returns whether a word is reserved.
pub fn is_reserved(word: &str) -> bool {
    RESERVED.contains(&word)
}

/// Returns the identifier for a field name, or `None` if it cannot be escaped.
pub fn escape(name: &str) -> Option<String> {
    if name.is_empty() || name.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    if is_reserved(name) {
        return Some(format!("__{name}__"));
    }
    let mut escaped = String::with_capacity(name.len());
    let mut rest = name;
    while let Some(next) = rest.chars().next() {
        let (word, length) = match next {
            '_' if rest.starts_with("__") => ("__underscores__", 2),
            '.' => ("__dot__", 1),
            '-' => ("__dash__", 1),
            '/' => ("__slash__", 1),
            _ if next.is_ascii_alphanumeric() || next == '_' => (&rest[..1], 1),
            _ => return None,
        };
        escaped.push_str(word);
        rest = &rest[length..];
    }
    Some(escaped)
}

#[cfg(test)]
mod tests {
    use super::escape;

    #[test]
    fn names_become_identifiers() {
        let check =
            |name: &str, expected: Option<&str>| assert_eq!(escape(name).as_deref(), expected, "{name}");
        check("replicas", Some("replicas"));
        check("namespace", Some("__namespace__"));
        check("a.b/c-d", Some("a__dot__b__slash__c__dash__d"));
        check("a__b", Some("a__underscores__b"));
        check("a_b", Some("a_b"));
        check("1a", None);
        check("a b", None);
    }
}
