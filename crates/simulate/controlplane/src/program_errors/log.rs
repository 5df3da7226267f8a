//! Finds the errors in a Go program's log, in the formats of zap, klog, logrus, slog and the `log` package.

use super::shortened;
use object::{Value, json};

/// The maximum length of the pattern that identifies an error.
const PATTERN_BYTES_MAX: usize = 120;
/// Without a level in the first words, a line of plain text has none.
const HEADER_WORDS_MAX: usize = 4;
const LEVELS: [&str; 4] = ["error", "fatal", "panic", "dpanic"];
const LEVEL_KEYS: [&str; 3] = ["level", "severity", "log.level"];
const MESSAGE_KEYS: [&str; 2] = ["msg", "message"];
const ERROR_KEYS: [&str; 2] = ["error", "err"];

/// Returns the message and the error of a line whose level is error or worse.
pub fn error_in(line: &str) -> Option<String> {
    if let Some(text) = after_klog_header(line) {
        return Some(match quoted(text) {
            Some((message, fields)) => joined(&message, &field(fields, &ERROR_KEYS)),
            None => text.to_owned(),
        });
    }
    // Most lines end here, before anything is parsed.
    if !["err", "ERR", "Err", "fatal", "FATA"].iter().any(|word| line.contains(word)) {
        return None;
    }
    if line.starts_with('{') {
        let entry = json::parse(line.as_bytes()).ok()?;
        // Kubernetes's JSON format has no level. Only its errors lack a verbosity.
        let is_error = match member(&entry, &LEVEL_KEYS) {
            "" => entry["v"].is_null() && !entry["err"].is_null(),
            level => is_level(level),
        };
        return is_error.then(|| joined(member(&entry, &MESSAGE_KEYS), member(&entry, &ERROR_KEYS)));
    }
    let level = field(line, &LEVEL_KEYS);
    if !level.is_empty() && line.split(' ').next().is_some_and(|first| first.contains('=')) {
        return is_level(&level).then(|| joined(&field(line, &MESSAGE_KEYS), &field(line, &ERROR_KEYS)));
    }
    let text = after_level(line)?;
    // zap's console format ends with the message and the fields, separated by tabs.
    let mut columns = text.rsplit('\t');
    let last = columns.next()?;
    Some(match json::parse(last.as_bytes()).ok().filter(|fields| fields.as_map().is_some()) {
        Some(fields) => joined(columns.next().unwrap_or_default(), member(&fields, &ERROR_KEYS)),
        None => last.trim().to_owned(),
    })
}

/// Returns the start of an error with `#` in place of each word that has a digit, such as an ID or an address.
pub(super) fn pattern(error: &str) -> String {
    let words = error.split_whitespace();
    let words = words.map(|word| if word.contains(|c: char| c.is_ascii_digit()) { "#" } else { word });
    shortened(&words.collect::<Vec<_>>().join(" "), PATTERN_BYTES_MAX)
}

fn is_level(word: &str) -> bool {
    LEVELS.iter().any(|level| level.eq_ignore_ascii_case(word))
}

/// Returns the text after `E0102 15:04:05.000000 1 file.go:12] `.
fn after_klog_header(line: &str) -> Option<&str> {
    let date = line.strip_prefix(['E', 'F'])?.get(..4)?;
    date.bytes().all(|byte| byte.is_ascii_digit()).then(|| line.split_once("] "))?.map(|(_, text)| text)
}

/// Returns the text after a level such as `ERROR`, `[error]` or `ERRO[0003]` that follows only a timestamp.
fn after_level(line: &str) -> Option<&str> {
    let mut rest = line;
    for _ in 0..HEADER_WORDS_MAX {
        let (word, after) = rest.trim_start_matches(' ').split_once([' ', '\t'])?;
        // A colored level looks like `ESC[31mERROR ESC[0m`.
        let plain = word.strip_prefix("\x1b[31m").unwrap_or(word);
        let name = plain.trim_start_matches('[').split(|c: char| !c.is_ascii_alphabetic()).next()?;
        if is_level(name) || matches!(name, "ERRO" | "FATA") {
            return Some(after);
        }
        if !word.contains(|c: char| c.is_ascii_digit()) || word.contains('\x1b') {
            return None;
        }
        rest = after;
    }
    None
}

/// Returns the first of some string members of a JSON object.
fn member<'a>(entry: &'a Value, keys: &[&str]) -> &'a str {
    keys.iter().find_map(|key| entry[*key].as_str()).unwrap_or_default()
}

/// Returns the first of some fields in a text of the form `key=value key="a value"`.
fn field(mut text: &str, keys: &[&str]) -> String {
    while let Some((before, after)) = text.split_once('=') {
        let (value, rest) = quoted(after).unwrap_or_else(|| {
            let (value, rest) = after.split_once(' ').unwrap_or((after, ""));
            (value.to_owned(), rest)
        });
        if before.rsplit(' ').next().is_some_and(|key| keys.contains(&key)) {
            return value;
        }
        text = rest;
    }
    String::new()
}

/// Splits a text that starts with a quoted string into the contents of the string and the rest.
fn quoted(text: &str) -> Option<(String, &str)> {
    let mut letters = text.strip_prefix('"')?.chars();
    let mut contents = String::new();
    loop {
        match letters.next()? {
            '"' => return Some((contents, letters.as_str())),
            '\\' => contents.push(letters.next().map(|c| if matches!(c, 'n' | 't') { ' ' } else { c })?),
            letter => contents.push(letter),
        }
    }
}

fn joined(message: &str, error: &str) -> String {
    if message.is_empty() || error.is_empty() {
        [message, error].concat()
    } else {
        format!("{message}: {error}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_found_in_every_format() {
        for line in [
            "2026-01-01T00:00:48Z\tERROR\tsync failed\t{\"name\": \"a\", \"error\": \"no \\\"db\\\"\"}",
            "1.767e+09\t\x1b[31merror\x1b[0m\tcontroller\tmain.go:3\tsync failed\t{\"error\": \"no \\\"db\\\"\"}",
            r#"{"level":"error","ts":1.7,"msg":"sync failed","error":"no \"db\"","stacktrace":"a\nb"}"#,
            r#"{"time":"2026-01-01T00:00:48Z","level":"ERROR","msg":"sync failed","err":"no \"db\""}"#,
            r#"{"ts":1.7,"caller":"main.go:3","msg":"sync failed","err":"no \"db\""}"#,
            r#"E0101 00:00:48.000000       1 main.go:3] "sync failed" err="no \"db\"" name="a""#,
            r#"E0101 00:00:48.000000       1 main.go:3] sync failed: no "db""#,
            r#"time="2026-01-01T00:00:48Z" level=error msg="sync failed" error="no \"db\"" pkg=cluster"#,
            r#"time=2026-01-01T00:00:48.000Z level=ERROR msg="sync failed: no \"db\"""#,
            r#"ERRO[0048] sync failed: no "db""#,
            r#"2026/01/01 00:00:48 ERROR: sync failed: no "db""#,
        ] {
            assert_eq!(error_in(line).as_deref(), Some("sync failed: no \"db\""), "{line}");
        }
    }

    #[test]
    fn other_levels_are_not_errors_even_if_they_mention_one() {
        for line in [
            "2026-01-01T00:00:48Z\tINFO\terror budget is fine\t{\"error\": \"none\"}",
            r#"{"level":"info","msg":"retrying","error":"level=error"}"#,
            r#"{"ts":1.7,"v":0,"msg":"retrying","err":"no db"}"#,
            "I0101 00:00:48.000000       1 main.go:3] error count is 0",
            r#"W0101 00:00:48.000000       1 main.go:3] "retrying" err="no db""#,
            r#"time="2026-01-01T00:00:48Z" msg="saw level=error here" level=warning"#,
            "2026/01/01 00:00:48 no error occurred",
            "\t/go/pkg/errors/errors.go:12 +0x1",
            "Error",
            "Eé",
        ] {
            assert_eq!(error_in(line), None, "{line}");
        }
    }

    #[test]
    fn a_pattern_has_no_ids() {
        assert_eq!(pattern("dial tcp 10.0.0.7:80: pod web-5d9c is\ngone"), "dial tcp # pod # is gone");
    }
}
