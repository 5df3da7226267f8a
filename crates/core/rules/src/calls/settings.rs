//! The addresses in variables, command lines and configuration files.
//!
//! No file format is parsed. All of them are read as words, each with the key that precedes it, because the key says whether
//! a plain name is a host, where its port is, and whether the address is called at all.

use object::CollectMap;
use std::collections::BTreeMap;

use super::address::{Address, in_word, parse_port};

/// A key with one of these endings holds a host, even without a port.
const HOST_ENDINGS: [&str; 19] = [
    "addr",
    "address",
    "addresses",
    "addrs",
    "broker",
    "brokers",
    "connectionstring",
    "dsn",
    "endpoint",
    "endpoints",
    "host",
    "hostname",
    "hosts",
    "seeds",
    "sentinels",
    "server",
    "servers",
    "uri",
    "url",
];

/// A key with one of these parts holds the program's own address, one that only a browser calls, or no address.
const NOT_CALLED: [&str; 30] = [
    "advertise",
    "allow",
    "audience",
    "bind",
    "callback",
    "commonname",
    "cors",
    "description",
    "dnsname",
    "exclude",
    "externalurl",
    "image",
    "issuer",
    "listen",
    "match",
    "mail",
    "nonproxy",
    "noproxy",
    "origin",
    "password",
    "public",
    "redirect",
    "regex",
    "runbook",
    "servername",
    "summary",
    "trusted",
    "virtualhost",
    "whitelist",
    "xmlns",
];

/// The characters other than whitespace that end a word.
const SEPARATORS: [char; 11] = ['"', '\'', '`', ';', '{', '}', '[', ']', '<', '>', '\\'];

/// In a file or a command line, the port of a host is at most this many settings away from it.
const NEARBY: usize = 4;

/// An address, and the keys that it was read from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    pub address: Address,
    pub key: String,
    /// The key of the port, if the port is a setting of its own.
    pub port_key: Option<String>,
}

/// A word and the last key before it.
struct Setting<'t> {
    key: &'t str,
    word: &'t str,
    /// Whether the word is the key's value, and does not merely follow it.
    is_value: bool,
}

/// Returns the addresses in the variables of a container. The key of each is the name of its variable.
pub fn in_variables(variables: &BTreeMap<String, String>) -> Vec<Found> {
    let ports: BTreeMap<String, (&String, u16)> = variables
        .iter()
        .filter_map(|(name, value)| parse_port(value.trim()).map(|port| (letters(name), (name, port))))
        .collect_map();

    let mut found = Vec::new();
    for (name, value) in variables {
        // `GATEWAY` beside `GATEWAY_PORT` is a host.
        let has_port = !ports.is_empty() && ports.contains_key(&format!("{}port", letters(name)));
        let key = if has_port { "host" } else { name };

        let in_value = in_text(key, value);
        if in_value.is_empty() || is_never_called(name) {
            continue;
        }

        for Found { mut address, key: inner_key, .. } in in_value {
            if inner_key == "host"
                && address.scheme.is_none()
                && address.port.is_none()
                && is_libpq_dsn(value)
            {
                address.scheme = Some("postgres".into());
            }

            let port =
                port_keys(name).iter().find_map(|key| ports.get(key)).filter(|_| address.port.is_none());
            address.port = address.port.or(port.map(|(_, port)| *port));

            found.push(Found { address, key: name.clone(), port_key: port.map(|(name, _)| (*name).clone()) });
        }
    }
    found
}

/// Returns whether a text is a connection string of PostgreSQL, such as `host=db dbname=orders`, without a port.
fn is_libpq_dsn(text: &str) -> bool {
    let keys: Vec<&str> = text.split(' ').filter_map(|word| Some(word.split_once('=')?.0)).collect();
    !keys.contains(&"port") && keys.iter().any(|key| ["dbname", "password", "sslmode"].contains(key))
}

/// Returns the addresses in a text, which is the value of `key`.
pub(super) fn in_text(key: &str, text: &str) -> Vec<Found> {
    let settings = split(key, text.trim());

    let mut found = Vec::new();
    for (at, setting) in settings.iter().enumerate() {
        // Most words of a file are ruled out here, before their keys are examined.
        let expects_host = setting.is_value && holds_host(setting.key);
        let addresses = in_word(setting.word, expects_host);
        if addresses.is_empty() || is_never_called(setting.key) {
            continue;
        }

        for mut address in addresses {
            let port = port_near(&settings, at).filter(|_| address.port.is_none());
            address.port = address.port.or(port.map(|(_, port)| port));

            found.push(Found {
                address,
                key: setting.key.to_owned(),
                port_key: port.map(|(key, _)| key.to_owned()),
            });
        }
    }
    found
}

/// Reduces the value of a Secret's key to its addresses, or to its number if it is a port. Returns `None` if it has neither.
pub fn addresses_only(key: &str, value: &str) -> Option<String> {
    if ["port", "portnumber"].iter().any(|ending| letters(key).ends_with(ending)) {
        return parse_port(value.trim()).map(|port| port.to_string());
    }

    // Any other word could be a password that happens to look like `host:port`.
    let is_certain = |found: &Found| {
        found.address.scheme.is_some() || found.address.names_service() || holds_host(&found.key)
    };
    let found = in_text(key, value).into_iter().filter(is_certain);

    // A plain name is a host only because of its key.
    let write = |found: Found| match found.address {
        Address { scheme: None, port: None, host } if found.key != key => format!("host={host}"),
        address => address.to_string(),
    };
    let addresses: Vec<String> = found.map(write).collect();

    (!addresses.is_empty()).then(|| addresses.join("\n"))
}

/// Returns whether a variable, a flag or a key probably holds an address.
pub(super) fn holds_host(key: &str) -> bool {
    // This runs for every word of every file, so it does not build the normalized key.
    let backwards = key.bytes().rev().filter(u8::is_ascii_alphanumeric).map(|byte| byte.to_ascii_lowercase());
    let last = backwards.clone().next();
    let ends_with = |ending: &&str| {
        ending.bytes().next_back() == last && backwards.clone().take(ending.len()).eq(ending.bytes().rev())
    };

    key == "-h" || HOST_ENDINGS.iter().any(ends_with)
}

fn is_never_called(key: &str) -> bool {
    let letters = letters(key);

    // `MAIL_HOST` and `IMAGE_PROVIDER_ADDR` are servers, unlike `MAIL_FROM` and `SIDECAR_IMAGE`.
    let applies = |part: &str| !(matches!(part, "image" | "mail") && holds_host(key));
    NOT_CALLED.iter().any(|part| letters.contains(part) && applies(part))
}

/// Normalizes a key, so that `DB_HOST`, `--db-host`, `db.host` and `dbHost` are equal.
pub(super) fn letters(key: &str) -> String {
    key.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

/// Returns the normalized keys that may hold the port for a key's host: `dbport` for `DB_HOST`.
fn port_keys(key: &str) -> Vec<String> {
    if key == "-h" {
        return vec!["p".to_owned(), "port".to_owned()];
    }

    let letters = letters(key);
    let stems = HOST_ENDINGS.iter().filter_map(|ending| letters.strip_suffix(ending)).chain([&*letters]);
    stems.flat_map(|stem| [format!("{stem}port"), format!("{stem}portnumber")]).collect()
}

/// Returns the closest port setting that belongs to a host. Of two at the same distance, it is the later one.
fn port_near<'t>(settings: &[Setting<'t>], at: usize) -> Option<(&'t str, u16)> {
    let keys = port_keys(settings[at].key);
    let places = (1..=NEARBY).flat_map(|distance| [at.checked_add(distance), at.checked_sub(distance)]);

    places.filter_map(|place| settings.get(place?)).find_map(|setting| {
        let port = parse_port(setting.word).filter(|_| setting.is_value)?;
        keys.contains(&letters(setting.key)).then_some((setting.key, port))
    })
}

fn split<'t>(mut key: &'t str, text: &'t str) -> Vec<Setting<'t>> {
    // The password in a single URL or DSN may contain any separator.
    let start = text.split(['=', '"', '{']).next().unwrap_or_default();
    if !text.contains(char::is_whitespace)
        && (start.len() == text.len() || start.contains("://") || text.contains("@tcp("))
    {
        return vec![Setting { key, word: text, is_value: true }];
    }

    let mut settings = Vec::new();
    let mut awaits_value = false;
    for line in text
        .lines()
        .map(str::trim)
        .filter(|line| !["#", "//", ";", "-- "].iter().any(|mark| line.starts_with(mark)))
    {
        let line = if line.contains('#') { line.split(" #").next().unwrap_or_default() } else { line };
        let words = line.split(|letter: char| letter.is_whitespace() || SEPARATORS.contains(&letter));
        let words: Vec<&str> = words.filter(|word| !["", ","].contains(word)).collect();

        if let Some(at) = words.iter().position(|word| ["nc", "ncat", "netcat"].contains(word)) {
            settings.extend(of_netcat(&words[at + 1..]));
        }

        for (at, word) in words.iter().copied().enumerate() {
            let word = word.trim_matches(',');
            let next = words.get(at + 1).copied().unwrap_or_default();
            let assignment =
                word.split_once('=').filter(|(name, _)| !name.is_empty() && !name.contains(['/', ':']));

            if let Some((name, value)) = assignment {
                key = name;
                awaits_value = value.is_empty();
                settings.push(Setting { key, word: value, is_value: true });
            } else if ["=", ":", "-"].contains(&word) {
                awaits_value = true;
            } else if word.ends_with(':')
                || word.starts_with('-')
                || next.starts_with([':', '='])
                || at == 1 && words[0] == "define("
                || at == 0 && words.len() == 2 && !word.contains(['.', ':'])
            {
                key = word.trim_end_matches(':');
                awaits_value = true;
            } else {
                // In compact JSON, a number follows its key without a space.
                let word = word.strip_prefix(':').filter(|_| at > 0).unwrap_or(word);
                settings.push(Setting { key, word, is_value: std::mem::take(&mut awaits_value) });
            }
        }
    }
    settings
}

/// Reads `nc -z HOST PORT`, with which init containers wait for a server.
fn of_netcat<'t>(arguments: &[&'t str]) -> Vec<Setting<'t>> {
    let is_target = |pair: &&[&str]| !pair[0].starts_with('-') && parse_port(pair[1]).is_some();
    let target = arguments.windows(2).take(NEARBY).find(is_target).unwrap_or_default();

    ["host", "port"]
        .into_iter()
        .zip(target)
        .map(|(key, word)| Setting { key, word, is_value: true })
        .collect()
}
