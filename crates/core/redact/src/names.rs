//! Which names of variables, flags and keys suggest a secret.

use crate::clients::{CLIENTS, Client};
use regex::Regex;
use std::sync::LazyLock;

/// These suggest a secret anywhere in a name: `PGPASSWORD`.
const PARTS: [&str; 9] = [
    "password",
    "passwd",
    "passphrase",
    "secret",
    "token",
    "credential",
    "apikey",
    "accesskey",
    "privatekey",
];
/// These do so as a whole word: `API_KEY`, but not `KEYCLOAK`.
const WORDS: [&str; 6] = ["key", "keys", "auth", "authorization", "salt", "signature"];
/// These do so as the last word: `GITHUB_PAT`, but not `COOKIE_DOMAIN`.
const LAST_WORDS: [&str; 3] = ["cookie", "pat", "pin"];
/// These do so at the end of a word: `DBPASS`. People choose such a secret, so it may be a plain word.
const PASSWORD_ENDINGS: [&str; 7] = ["password", "passwd", "passphrase", "pass", "pwd", "pw", "masterauth"];
/// A name that ends with one of these describes a secret or says where it is: `secretName`, `TOKEN_TTL`, `KeyError`.
const DESCRIBING: [&str; 24] = [
    "error",
    "exception",
    "name",
    "names",
    "namespace",
    "ref",
    "refs",
    "file",
    "path",
    "dir",
    "url",
    "endpoint",
    "host",
    "port",
    "type",
    "mode",
    "method",
    "enabled",
    "ttl",
    "timeout",
    "seconds",
    "length",
    "size",
    "policy",
];

/// A name with one of these endings holds a credential itself, never the name of an object or of a key.
const CREDENTIAL_ENDINGS: [&str; 6] =
    ["token", "clientsecret", "apikey", "accesskey", "privatekey", "cookie"];
/// The length of the hash that Kubernetes and Kustomize append to a name.
const NAME_HASH_LENGTH: usize = 10;

/// Quickly rules out most texts: it returns true at least for the names of secrets, and for texts with a credential.
pub(crate) fn mentions_secret(text: &str) -> bool {
    static MENTION: LazyLock<Regex> = LazyLock::new(|| {
        let words = [&PARTS[..], &WORDS, &LAST_WORDS, &PASSWORD_ENDINGS].concat().join("|");
        let commands = CLIENTS.each_ref().map(Client::command_pattern).join("|");
        crate::regex(&format!(r"(?i-u:{words}|sig=|bearer|hooks\.slack)|://\S+@|@(?:tcp|unix)\(|{commands}"))
    });
    MENTION.is_match(text)
}

/// Returns whether the value of an environment variable, a flag or a configuration key is probably a secret.
pub fn suggests_secret(name: &str) -> bool {
    if !mentions_secret(name) {
        return false;
    }

    let spaced = spaced(name);
    let mut words = spaced.split_whitespace();
    let has_word = words.clone().any(|word| WORDS.contains(&word) || PASSWORD_ENDINGS.contains(&word));
    let has_part = PARTS.iter().any(|part| spaced.contains(part));
    let last = words.next_back().unwrap_or_default();

    names_password(name)
        || LAST_WORDS.contains(&last)
        || (has_word || has_part) && !DESCRIBING.contains(&last)
}

/// Returns the words of a name in lowercase, with spaces between them.
fn spaced(name: &str) -> String {
    let mut spaced = String::with_capacity(name.len() + 4);
    let mut follows_lowercase = false;

    for letter in name.chars() {
        if follows_lowercase && letter.is_ascii_uppercase() {
            spaced.push(' ');
        }
        follows_lowercase = letter.is_ascii_lowercase();
        spaced.push(if letter.is_ascii_alphabetic() { letter.to_ascii_lowercase() } else { ' ' });
    }
    spaced
}

/// Returns the last word of a name, in lowercase and without digits.
pub(crate) fn last_word(name: &str) -> String {
    spaced(name).split_whitespace().next_back().unwrap_or_default().to_owned()
}

/// Returns whether a name ends like `dbPassword`. On its own, `PASS` is the result of a test.
pub(crate) fn names_password(name: &str) -> bool {
    let last = last_word(name);
    // The generated suffix of a pod's name may end with `pw` or `pwd`.
    let is_suffix =
        name.contains('-') && name.rsplit('-').next().is_some_and(|end| end.len() == 5 && !end.contains('a'));
    let is_other_word = name == "PASS" || is_suffix || matches!(&*last, "bypass" | "compass");

    !is_other_word && PASSWORD_ENDINGS.iter().any(|ending| last.ends_with(ending))
}

/// Returns whether a field of an object, or a name in free text, suggests a secret. Kubernetes's own `key` fields do not.
pub(crate) fn is_secret_field(name: &str) -> bool {
    const KUBERNETES: [&str; 7] =
        ["key", "keys", "topologyKey", "matchLabelKeys", "mismatchLabelKeys", "secret", "imagePullSecrets"];
    !KUBERNETES.contains(&name) && suggests_secret(name)
}

/// Returns whether a sensitive field certainly holds a credential, as `clientSecret` does and `existingSecret` does not.
pub(crate) fn names_credential(name: &str) -> bool {
    let letters = name.replace(|letter: char| !letter.is_ascii_alphabetic(), "").to_ascii_lowercase();
    names_password(name) || CREDENTIAL_ENDINGS.iter().any(|ending| letters.ends_with(ending))
}

/// Returns whether a value consists of words, like the name of an object, a key or a file. A generated secret does not.
pub(crate) fn looks_like_name(value: &str) -> bool {
    let is_word = |part: &str| {
        let upper = part.bytes().filter(u8::is_ascii_uppercase).count();
        let lower = part.bytes().filter(u8::is_ascii_lowercase).count();
        let digits = part.bytes().filter(u8::is_ascii_digit).count();

        let has_one_case = upper == 0 || lower == 0;
        let is_plain = digits == 0 && (has_one_case || upper * 3 <= part.len());
        upper + lower + digits == part.len() && (is_plain || has_one_case && part.len() <= NAME_HASH_LENGTH)
    };
    value.starts_with("arn:") || value.split(['-', '.', '_', '/', ':']).all(is_word)
}

/// Returns whether a value is a switch or a reference to a secret, and not a secret itself.
pub(crate) fn is_reference(value: &str) -> bool {
    let value = value.trim_matches(['"', '\'']);

    matches!(value, "" | "true" | "false")
        || ["env:", "file:", "secret:", "{{"].iter().any(|prefix| value.starts_with(prefix))
        || is_variable_reference(value)
}

/// Returns whether a value is `$(NAME)`, `${NAME}` or `$NAME`.
pub(crate) fn is_variable_reference(value: &str) -> bool {
    let name = value.strip_prefix('$').unwrap_or_default().trim_matches(['(', ')', '{', '}']);

    name.starts_with(|first: char| first.is_ascii_uppercase())
        && name.chars().all(|letter| matches!(letter, 'A'..='Z' | '0'..='9' | '_'))
}

pub(crate) fn is_switch(value: &str) -> bool {
    ["true", "false", "yes", "no", "on", "off"].iter().any(|switch| value.eq_ignore_ascii_case(switch))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_secrets_are_distinguished_from_descriptive_names() {
        for name in [
            "PGPASSWORD",
            "db.pass",
            "--api-key",
            "clientSecret",
            "AWS_SECRET_ACCESS_KEY",
            "MYSQL_PWD",
            "TOKEN2",
        ] {
            assert!(suggests_secret(name), "{name}");
        }
        for name in [
            "secretName",
            "TOKEN_TTL",
            "--tls-private-key-file",
            "bypass",
            "cart-5d8f7c9b6-xkqpw",
            "KEYCLOAK_REALM",
            "LOG_LEVEL",
            "",
        ] {
            assert!(!suggests_secret(name), "{name}");
        }
    }
}
