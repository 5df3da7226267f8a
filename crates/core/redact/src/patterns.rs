//! The credentials in a text: those that follow their name, and those that only their position gives away.

use crate::clients::CLIENTS;
use crate::names::{is_reference, mentions_secret, suggests_secret};
use crate::{named, regex};
use regex::{Captures, Regex};
use std::ops::Range;
use std::sync::LazyLock;

/// Decides whether a match is a credential.
type Confirm = fn(&Captures<'_>) -> bool;

/// A credential in a text.
pub(crate) struct Found<'a> {
    pub(crate) range: Range<usize>,
    /// The name by which it was recognized, if any.
    pub(crate) name: Option<&'a str>,
    /// Whether the syntax leaves no doubt. Otherwise it may be the next word of a sentence.
    pub(crate) is_certain: bool,
}

/// Each pattern has the group `value`, which is masked. [`crate::names::mentions_secret`] must match wherever one does.
static PATTERNS: LazyLock<Vec<(Regex, Confirm)>> = LazyLock::new(|| {
    const NAME: &str = r"(?<name>[A-Za-z][A-Za-z0-9_.-]*)";
    const QUOTED: &str = r#"\\"[^"\n]*\\"|"[^"\n]*"|'[^'\n]*'"#;
    let always: Confirm = |_| true;
    let by_variable: Confirm = |found| suggests_secret(&found["name"]) && !is_reference(&found["value"]);
    let patterns: [(String, Confirm); 9] = [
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
        // A variable whose value comes before its name.
        (format!(r#""value\\?": ?(?<value>{QUOTED}),\s*\\?"name\\?": ?\\?"{NAME}"#), by_variable),
        (r"(?m)^[ \t]*(?:requirepass|masterauth) +(?<value>\S+)".into(), always),
    ];

    // A shell expands `$PASSWORD` and the second half of `user:$PASSWORD`. `kubectl patch` of an object named `mongo` has JSON.
    let is_literal: Confirm = |found| {
        let value = found["value"].trim_start_matches(['"', '\'', '\\']);
        !value.starts_with(['{', '[']) && !value.split(':').any(|part| part.starts_with('$'))
    };
    let commands = CLIENTS.iter().map(|client| {
        (format!(r#"{}(?<value>{QUOTED}|[^\s"';|&\\-][^\s"';|&]*)"#, client.command_pattern()), is_literal)
    });

    patterns.into_iter().chain(commands).map(|(pattern, confirm)| (regex(&pattern), confirm)).collect()
});

/// Returns where credentials are in a text.
pub(crate) fn find(text: &str) -> Vec<Found<'_>> {
    if !mentions_secret(text) {
        return Vec::new();
    }

    let mut credentials = named::find(text);
    for (pattern, confirm) in PATTERNS.iter() {
        let mut from = 0;
        while let Some(found) = pattern.captures_at(text, from) {
            let value = found.name("value").expect("every pattern has this group");
            // A harmless value may contain another match, as a list of URLs does.
            from = value.start();
            if confirm(&found) {
                from = value.end();
                let name = found.name("name").map(|name| name.as_str());
                credentials.push(Found { range: value.range(), name, is_certain: true });
            } else if value.len() > RESCANNED_BYTES_MAX {
                from = value.end();
            }
        }
    }
    credentials
}

/// A longer harmless value is not searched again, which bounds the time for a text such as `a://:1/a://:1/…`.
const RESCANNED_BYTES_MAX: usize = 2048;

#[cfg(test)]
mod tests {
    use crate::names::mentions_secret;
    use crate::text as mask;

    #[test]
    fn credentials_are_masked() {
        for (text, expected) in [
            (
                "cannot reach postgres://app:p#s/w@rd@db/shop now",
                "cannot reach postgres://app:*****@db/shop now",
            ),
            ("password=!@#$%^", "password=*****"),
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
            ("/bin/redis-cli -h cache -a k3y ping", "/bin/redis-cli -h cache -a ***** ping"),
            ("mysqladmin -uroot -p'a b' ping; ls -pq", "mysqladmin -uroot -p***** ping; ls -pq"),
            ("mongosh -u app -p k3y && curl -u app:k3y db", "mongosh -u app -p ***** && curl -u ***** db"),
            ("Authorization: Basic YXBwOmh1bnRlcjI=", "Authorization: Basic *****"),
            (r#"[{"name":"API_KEY","value":"abc"}]"#, r#"[{"name":"API_KEY","value":*****}]"#),
            (r#"{\"value\":\"abc\",\"name\":\"PW\"}"#, r#"{\"value\":*****,\"name\":\"PW\"}"#),
            (r#"EnvVar{Name:"TOKEN", Value:"abc"}"#, r#"EnvVar{Name:"TOKEN", Value:*****}"#),
        ] {
            assert!(mentions_secret(text), "{text}");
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
            "redis-cli -p 6379 ping; ls -a data; mysql -p shop",
            r#"kubectl patch pdb mongo -p '{"spec": {"maxUnavailable": 1}}'"#,
            r#"redis-cli -a "$PASSWORD" ping; mysql -p$(cat file); curl -u "app:$TOKEN" db"#,
            r#"[{"name":"MODE","value":"fast"},{"name":"TOKEN","valueFrom":{}}]"#,
        ] {
            assert_eq!(mask(text), text);
        }
    }
}
