//! What looks like a credential in free text.

use crate::names::{is_reference, is_secret_field};
use crate::{MASK, regex};
use regex::{Captures, Regex};
use std::ops::Range;
use std::sync::LazyLock;

/// Decides whether a match is a credential.
type Confirm = fn(&Captures<'_>) -> bool;

/// Each pattern has the group `value`, which is masked.
static PATTERNS: LazyLock<Vec<(Regex, Confirm)>> = LazyLock::new(|| {
    const NAME: &str = r"(?<name>[A-Za-z][A-Za-z0-9_.-]*)";
    const QUOTED: &str = r#"\\"[^"\n]*\\"|"[^"\n]*"|'[^'\n]*'"#;
    let always: Confirm = |_| true;
    let by_name: Confirm = |found| is_secret_field(&found["name"]) && !is_reference(&found["value"]);
    let patterns: [(String, Confirm); 13] = [
        // People paste passwords with `/`, `#` and `@` into URLs. A port that is followed by a path is no password.
        (r#"://[^\s:/"]*:(?<value>[^\s"]+)@[A-Za-z0-9\[/]"#.into(), |found| {
            let is_port = |(port, _): (&str, &str)| port.parse::<u16>().is_ok();
            !found["value"].split_once(['/', ',', '?']).is_some_and(is_port) && !is_reference(&found["value"])
        }),
        // A token in the place of the user.
        (r"(?:https?|nats|tls|rediss?)://(?<value>[A-Za-z0-9_.~%+=-]{12,})@".into(), |found| {
            found["value"].contains(|letter: char| letter.is_ascii_digit())
        }),
        // The DSN of Go's MySQL driver.
        (r#"[A-Za-z0-9_]:(?<value>[^\s"]+)@(?:tcp|unix)\("#.into(), always),
        (r"hooks\.slack\.com/[a-z]+/(?<value>[A-Za-z0-9/_-]+)".into(), always),
        (r"(?:Bearer|[Aa]uthorization: *[A-Za-z]+) (?<value>[A-Za-z0-9._~+/=-]{10,})".into(), always),
        (r"PRIVATE KEY-----(?<value>[A-Za-z0-9+/=\s\\]{16,})".into(), always),
        (r#"[?&](?:key|sig)=(?<value>[^\s"&]+)"#.into(), always),
        (format!(r#"{NAME}=(?<value>{QUOTED}|[^\s"'&;]+)"#), by_name),
        (format!(r#"--{NAME} (?<value>{QUOTED}|[^\s"'-][^\s"']*)"#), |found| {
            // Sentences name flags, too: "--token and --admin-token".
            let is_word = found["value"]
                .trim_end_matches([',', '.'])
                .chars()
                .all(|letter| letter.is_ascii_alphabetic());
            is_secret_field(&found["name"]) && !is_reference(&found["value"]) && !is_word
        }),
        (format!(r#""{NAME}\\?": ?(?<value>{QUOTED})"#), by_name),
        (format!(r"<{NAME}>(?<value>[^<\s]+)</"), by_name),
        (r"(?m)^[ \t]*(?:requirepass|masterauth) +(?<value>\S+)".into(), always),
        // A whole line of a configuration file. In a sentence, "token: expired" is no secret, and neither is "secrets: forbidden".
        (format!(r"(?m)^[ \t-]*{NAME}(?:: +| += *)(?<value>{QUOTED}|\S+)[ \t]*$"), |found| {
            let is_resource = found["name"].split('.').next().is_some_and(|first| first.ends_with("secrets"));
            is_secret_field(&found["name"]) && !is_reference(&found["value"]) && !is_resource
        }),
    ];
    patterns.into_iter().map(|(pattern, confirm)| (regex(&pattern), confirm)).collect()
});

/// Returns where credentials are in a text.
pub(crate) fn find(text: &str) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    for (pattern, confirm) in PATTERNS.iter() {
        let mut from = 0;
        while let Some(found) = pattern.captures_at(text, from) {
            let value = found.name("value").expect("every pattern has this group");
            // A harmless value may contain another pair, as in `--set=password=x`.
            from = value.start();
            if confirm(&found) {
                from = value.end();
                ranges.push(value.range());
            } else if value.len() > RESCANNED_BYTES_MAX {
                from = value.end();
            }
        }
    }
    ranges.sort_by_key(|range| range.start);
    ranges
}

/// A longer harmless value is not searched again, which bounds the time for a text such as `a=a=a=…`.
const RESCANNED_BYTES_MAX: usize = 2048;

pub(crate) fn mask(text: &str) -> String {
    let mut masked = String::new();
    let mut done = 0;
    for range in find(text) {
        if range.start >= done {
            masked.extend([&text[done..range.start], MASK]);
        }
        done = done.max(range.end);
    }
    masked + &text[done..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_masked() {
        for (text, expected) in [
            (
                "cannot reach postgres://app:p#s/w@rd@db/shop now",
                "cannot reach postgres://app:*****@db/shop now",
            ),
            ("redis://:hunter2@cache", "redis://:*****@cache"),
            ("https://ghp_0123456789abc@github.com/a", "https://*****@github.com/a"),
            ("app:hunter2@tcp(db:3306)/shop", "app:*****@tcp(db:3306)/shop"),
            ("host=db password='a b' user=app", "host=db password=***** user=app"),
            ("Server=db;Pwd=hunter2;Uid=app", "Server=db;Pwd=*****;Uid=app"),
            ("https://h/?a=1&access_token=abc&key=def", "https://h/?a=1&access_token=*****&key=*****"),
            ("run --set=db.password=x --api-key k3y -v", "run --set=db.password=***** --api-key ***** -v"),
            (r#"{"user":"app","clientSecret": "abc"}"#, r#"{"user":"app","clientSecret": *****}"#),
            (
                "db:\n  password: hunter2\n  port: 1\nsecret_key = abc",
                "db:\n  password: *****\n  port: 1\nsecret_key = *****",
            ),
            ("<user>app</user><password>abc</password>", "<user>app</user><password>*****</password>"),
            ("port 1\nrequirepass abc", "port 1\nrequirepass *****"),
            ("Authorization: Basic YXBwOmh1bnRlcjI=", "Authorization: Basic *****"),
        ] {
            assert_eq!(mask(text), expected);
            assert_eq!(mask(expected), expected, "masking twice changes nothing");
        }
    }

    #[test]
    fn ordinary_messages_are_unchanged() {
        for text in [
            "postgres://app@db:5432/shop",
            "secrets: forbidden",
            "https://registry:5000/shop/web@sha256:abc",
            "failed to fetch anonymous token: connection refused",
            "secret \"db\" not found; taint key=value:NoSchedule",
            "use --password env:DB_PASSWORD, or --token and --admin-token",
            "--password=$(DB_PASSWORD) secretName=db",
        ] {
            assert_eq!(mask(text), text);
        }
    }
}
