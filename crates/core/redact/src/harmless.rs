//! Decides what may be shown of the value of a free-form field. Everything else in this crate asks [`shown`].

use crate::field::Field;
use crate::names::{is_switch, is_variable_reference, last_word, looks_like_name};
use crate::{MASK, public, random, regex};
use object::Time;
use regex::Regex;
use std::net::IpAddr;
use std::sync::LazyLock;

/// No harmless form is longer.
const BYTES_MAX: usize = 1024;

/// A number with more digits may be that of an account or a card.
static AMOUNT: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r"(?x-u) ^(?:
            [-+]? (?: \d{1,12} (?:\.\d{1,9})? | \.\d{1,9} ) (?: % | [nu] | (?i:[kmgtpe]i?b?) | e-?\d\d? )?  # a quantity
          | (?: \d{1,9} (?:\.\d{1,3})? (?:[num]?s|m|h|d|w) ){1,4}                                           # a duration
          | v?\d{1,4} (?:\.\d{1,4}){0,3} (?: -?(?:alpha|beta|rc)\.?\d{0,3} )?                               # a version
          | [\d*,/?-]{1,20} (?:\x20[\d*,/?-]{1,20}){4}                                                      # a cron schedule
        )$",
    )
});

/// An image needs a version or a digest, because `user:password` would otherwise be one.
static IMAGE: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r"(?x-u) ^[a-z0-9][a-z0-9._-]* (?:
            (?::\d{1,5})? (?:/[a-z0-9._-]+)* (?::[\w.-]+)? @sha256:[0-9a-f]{64}
          | (?::\d{1,5})? (?:/[a-z0-9._-]+)* : (?: latest | v?\d{1,4} (?:[.-][a-z0-9._-]+)? )
          | (?:\.[a-z]+|:\d{1,5}) (?:/[a-z0-9._-]+)+ : [\w.-]+
        )$",
    )
});

/// The last words of names whose value is a host, even without a port.
const HOST_NAMES: [&str; 6] = ["host", "hosts", "hostname", "hostnames", "addr", "address"];
/// The fields with which a custom resource refers to an object, which may be missing.
const REFERENCES: [&str; 6] = ["name", "namespace", "kind", "group", "apiGroup", "apiVersion"];

/// Returns a value with a mask in place of everything that is not known to be harmless.
pub(crate) fn shown(value: &str, field: Field<'_>) -> String {
    if value.is_empty() || is_switch(value) || is_variable_reference(value) {
        return value.to_owned();
    }
    if field.is_sensitive() || value.len() > BYTES_MAX {
        return MASK.to_owned();
    }

    let has_items = value.contains(',') || value.trim() != value;
    if is_harmless(value, field) || has_items && value.split(',').all(|item| is_harmless(item.trim(), field))
    {
        return value.to_owned();
    }

    if field.is_argument()
        && let Some(flag) = shown_flag(value)
    {
        return flag;
    }
    shown_url(value).unwrap_or_else(|| MASK.to_owned())
}

fn is_harmless(value: &str, field: Field<'_>) -> bool {
    if public::is_name(value) || AMOUNT.is_match(value) || is_network(value) || is_address(value) {
        return true;
    }
    if let Some((namespace, name)) = value.split_once('/')
        && public::is_name(namespace)
        && public::is_name(name)
    {
        return true;
    }

    let is_service = value.split('.').skip(1).any(|label| label == "svc");
    if (is_service || HOST_NAMES.contains(&&*last_word(field.name))) && is_host(value) {
        return true;
    }

    let is_reference = !field.is_variable && REFERENCES.contains(&field.name) && looks_like_name(value);
    (is_reference || IMAGE.is_match(value)) && random::find(value).is_empty() || Time::parse(value).is_ok()
}

/// Returns whether a value is an IP address or a CIDR.
fn is_network(value: &str) -> bool {
    let (address, bits) = value.split_once('/').unwrap_or((value, "0"));
    address.trim_matches(['[', ']']).parse::<IpAddr>().is_ok() && bits.parse::<u8>().is_ok()
}

/// Returns whether a value is a host with a port. A server that listens on all interfaces names no host.
fn is_address(value: &str) -> bool {
    let Some((host, port)) = value.rsplit_once(':') else { return false };
    port.parse::<u16>().is_ok() && (host.is_empty() || is_host(host))
}

fn is_host(value: &str) -> bool {
    let is_dns = value.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'));
    is_dns && !value.is_empty() && random::find(value).is_empty() || is_network(value)
}

/// Shows the name of a flag, and judges its value by that name.
fn shown_flag(argument: &str) -> Option<String> {
    let (flag, value) = match argument.split_once('=') {
        Some((flag, value)) => (flag, Some(value)),
        None => (argument, None),
    };

    // After a single dash, the value may be attached: `-pPASSWORD`.
    let is_flag = flag.starts_with("--") || flag.starts_with('-') && (flag.len() == 2 || value.is_some());
    if !is_flag || flag.contains(':') || !looks_like_name(flag) || !random::find(flag).is_empty() {
        return None;
    }

    Some(match value {
        Some(value) => format!("{flag}={}", shown(value, Field::variable(flag))),
        None => flag.to_owned(),
    })
}

/// Shows the scheme, host and port of a URL. The path of a webhook is its credential.
fn shown_url(url: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://")?;
    let protocol = scheme.strip_prefix("jdbc:").unwrap_or(scheme);
    if !is_host(&protocol.replace('+', "-")) {
        return None;
    }

    let (authority, path) = rest.split_at(rest.find(['/', '?', '#', ';']).unwrap_or(rest.len()));
    let (login, server) = match authority.rsplit_once('@') {
        Some((_, server)) => (format!("{MASK}@"), server),
        None => (String::new(), authority),
    };

    // With an unescaped `/` in the password, what looks like the server is a part of the login.
    if path.contains('@') || !server.split(',').all(|server| is_address(server) || is_host(server)) {
        return None;
    }

    let path = if path.len() > 1 { format!("/{MASK}") } else { path.to_owned() };
    Some(format!("{scheme}://{login}{server}{path}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn harmless_forms_are_shown_unless_the_name_suggests_a_secret() {
        public::add_name("ledger-primary");

        for value in [
            "42",
            "-0.5",
            "512Mi",
            "25%",
            "1h30m",
            "v1.34.3",
            "*/5 * * * *",
            "2026-06-01T08:00:00Z",
            "cache:6380",
            ":8080",
            "[fd00::1]:53",
            "10.0.0.0/8",
            "kafka-0.kafka:9092,kafka-1.kafka:9092",
            "db.c9akciq32xyz.us-east-1.rds.amazonaws.com:5432",
            "cart.shop.svc.cluster.local",
            "http://cart:8080/",
            "nginx:1.27-alpine",
            "registry.example/shop/cart:main",
            "ledger-primary",
        ] {
            assert_eq!(shown(value, Field::variable("SETTING")), value);
            assert_eq!(shown(value, Field::variable("DBPASS")), MASK, "{value}");
        }
    }

    #[test]
    fn everything_else_is_hidden() {
        for value in [
            "swordfish",
            "correct horse battery staple",
            "correct.horse.battery",
            "admin:hunter2",
            "admin:123456",
            "corp/admin:hunter2",
            "4111111111111111",
            "jane@example.com",
            "cache:6380,swordfish",
            "q7zk2xw9vj4hp8:443",
            "secret:swordfish",
            "--swordfish",
            "postgres://app:12/swordfish@db/shop",
        ] {
            assert_eq!(shown(value, Field::variable("SETTING")), MASK, "{value}");
        }
    }

    #[test]
    fn flags_keep_their_names_and_urls_their_servers() {
        for (argument, expected) in [
            ("--verbose", "--verbose"),
            ("--workers=4", "--workers=4"),
            ("--pin=1234", "--pin=*****"),
            ("--mode=swordfish", "--mode=*****"),
            ("--db-host=replica", "--db-host=replica"),
            ("-xswordfish", MASK),
            ("--db=postgres://app:swordfish@db:5432/shop", "--db=postgres://*****@db:5432/*****"),
            ("https://hooks.example.com?k=swordfish", "https://hooks.example.com/*****"),
        ] {
            assert_eq!(shown(argument, Field::variable("args")), expected);
        }
    }
}
