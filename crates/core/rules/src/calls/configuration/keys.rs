//! What a key says about its value.

use super::super::address::Address;

/// A key with one of these endings holds a host, even without a port. Of two endings that match, the longer one is first.
pub(super) const HOST_ENDINGS: [&str; 21] = [
    "addr",
    "address",
    "addresses",
    "addrs",
    "bootstrapservers",
    "broker",
    "brokers",
    "connectionstring",
    "dsn",
    "endpoint",
    "endpoints",
    "host",
    "hostname",
    "hosts",
    "jdbcurl",
    "seeds",
    "sentinels",
    "server",
    "servers",
    "uri",
    "url",
];

/// A key with one of these words holds the program's own address, one that only a browser calls, or no address.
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
/// What may follow such a word without making it another one.
const INFLECTIONS: [&str; 11] = ["", "s", "d", "ed", "es", "er", "ers", "ing", "ings", "list", "p"];

const PASSWORD: [&str; 4] = ["password", "passwd", "pass", "pwd"];

/// The settings of a connection, each with the keys that programs use for it, in the order of preference.
pub(super) const SYNONYMS: [(&str, &[&str]); 10] = [
    ("user", &["user", "username", "userid", "uid"]),
    ("password", &PASSWORD),
    ("dbname", &["database", "dbname", "databasename", "name", "db"]),
    (
        "dbindex",
        &[
            "dbindex",
            "dbid",
            "dbnumber",
            "dbnum",
            "databaseindex",
            "index",
            "db",
            "database",
            "defaultdatabase",
            "dbname",
        ],
    ),
    ("schema", &["schema", "currentschema", "searchpath", "schemasearchpath", "schemaname", "defaultschema"]),
    ("vhost", &["vhost", "virtualhost"]),
    ("sslmode", &["sslmode", "ssl", "usessl", "sslenabled", "enablessl"]),
    ("sslrootcert", &["sslrootcert", "rootcertificate", "sslca", "sslcacert", "sslcacerts", "cacert", "ca"]),
    ("sslcert", &["sslcert", "sslcertificate", "clientcert"]),
    ("sslkey", &["sslkey", "clientkey"]),
];

/// Normalizes a key, so that `DB_HOST`, `--db-host`, `db.host` and `dbHost` are equal.
pub(in crate::calls) fn letters(key: &str) -> String {
    key.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

/// Returns whether a variable, a flag or a key probably holds an address.
pub(in crate::calls) fn holds_host(key: &str) -> bool {
    key == "-h" || has_ending(key, &HOST_ENDINGS)
}

pub(super) fn holds_password(key: &str) -> bool {
    has_ending(key, &PASSWORD)
}

/// This runs for every key of every file, so it does not build the normalized key.
fn has_ending(key: &str, endings: &[&str]) -> bool {
    let backwards = key.bytes().rev().filter(u8::is_ascii_alphanumeric).map(|byte| byte.to_ascii_lowercase());
    let last = backwards.clone().next();

    endings.iter().any(|ending| {
        ending.bytes().next_back() == last && backwards.clone().take(ending.len()).eq(ending.bytes().rev())
    })
}

/// Returns what the siblings of a host start with: `db` for `dbhost`.
pub(super) fn stem_of_host(path: &str) -> Option<&str> {
    HOST_ENDINGS.iter().find_map(|ending| path.strip_suffix(ending))
}

pub(super) fn stem_of_port(path: &str) -> Option<&str> {
    path.strip_suffix("port").or(path.strip_suffix("portnumber"))
}

/// Returns whether a key rules out that the program calls the address in its value.
pub(super) fn is_never_called(key: &str, address: &Address) -> bool {
    let all = letters(key);
    let is_local_name = !address.host.contains('.') || address.names_service();
    let name = address.host.split('.').next().filter(|_| is_local_name).unwrap_or_default();

    NOT_CALLED.into_iter().filter(|word| all.contains(word)).any(|word| {
        // `MAIL_HOST` and `ISSUER_URL=http://card-issuer` name servers, unlike `MAIL_FROM` and `SIDECAR_IMAGE`.
        let names_server = matches!(word, "image" | "mail" | "match" | "summary") || name.contains(word);
        has_word(key, word) && !(names_server && holds_host(key))
    })
}

/// Returns whether a key has a word, rather than the start of a longer one. `listenaddr` has `listen`, but `ORIGINATION` lacks `origin`.
fn has_word(key: &str, word: &str) -> bool {
    let bytes = key.as_bytes();
    let ends_word = |at: usize| match bytes.get(at + 1) {
        Some(next) => {
            !next.is_ascii_alphabetic() || bytes[at].is_ascii_lowercase() && next.is_ascii_uppercase()
        }
        None => true,
    };

    (0..bytes.len()).filter(|at| bytes[*at].is_ascii_alphabetic() && ends_word(*at)).any(|at| {
        let start = letters(&key[..=at]);
        start
            .rsplit_once(word)
            .is_some_and(|(_, rest)| INFLECTIONS.contains(&stem_of_host(rest).unwrap_or(rest)))
    })
}
