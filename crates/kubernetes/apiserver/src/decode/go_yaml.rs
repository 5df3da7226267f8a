//! Translates YAML syntax errors to the messages of upstream's parser.

use object::yaml::YamlError;

/// A substring of our parser's message, the message of `go.yaml.in/yaml/v2`, and whether it comes from that
/// library's parser, which counts lines from 0, rather than its scanner, which counts from 1.
const MESSAGES: &[(&str, &str, bool)] = &[
    ("expected key", "did not find expected key", true),
    ("invalid indentation", "did not find expected key", true),
    ("parsing a block mapping", "did not find expected key", true),
    ("',' or '}'", "did not find expected ',' or '}'", true),
    ("a flow mapping", "did not find expected ',' or '}'", true),
    ("unclosed bracket '{'", "did not find expected ',' or '}'", true),
    ("',' or ']'", "did not find expected ',' or ']'", true),
    ("a flow sequence", "did not find expected ',' or ']'", true),
    ("unclosed bracket '['", "did not find expected ',' or ']'", true),
    ("expected '-' indicator", "did not find expected '-' indicator", true),
    ("expected node content", "did not find expected node content", true),
    ("bracket", "did not find expected node content", true),
    ("unclosed quote", "found unexpected end of stream", false),
    ("simple key", "could not find expected ':'", false),
    ("unknown escape character", "found unknown escape character", false),
    ("mapping values", "mapping values are not allowed in this context", false),
    ("':'", "mapping values are not allowed in this context", false),
    ("mapping keys", "mapping keys are not allowed in this context", false),
    ("sequence entries", "block sequence entries are not allowed in this context", false),
    ("tab", "found character that cannot start any token", false),
    ("unexpected character", "found character that cannot start any token", false),
];

/// Returns upstream's message for an error, provided that both parsers detect the same problem.
pub fn message(error: &YamlError, source: &str) -> String {
    let found = MESSAGES.iter().find(|(part, ..)| error.message.contains(part));
    let (text, line) = match found {
        // Upstream reports an unclosed bracket at the end of the input.
        Some((_, text, true)) if error.message.starts_with("unclosed") => {
            (*text, source.matches('\n').count())
        }
        Some((_, text, true)) => (*text, error.line.saturating_sub(1)),
        Some((_, text, false)) => (*text, error.line),
        None => (error.message.as_str(), error.line),
    };
    if line == 0 { format!("yaml: {text}") } else { format!("yaml: line {line}: {text}") }
}

#[cfg(test)]
mod tests {
    use super::message;

    #[test]
    fn yaml_errors_match_upstream() {
        // Recorded from kube-apiserver 1.36.3.
        for (text, expected) in [
            ("metadata:\n  name: a\n data:\n", "yaml: line 2: did not find expected key"),
            ("metadata:\n\tname: a\n", "yaml: line 2: found character that cannot start any token"),
            ("metadata: {name: a\n", "yaml: line 1: did not find expected ',' or '}'"),
        ] {
            let error = object::yaml::parse(text).expect_err("no YAML");
            assert_eq!(message(&error, text), expected, "{error}");
        }
    }
}
