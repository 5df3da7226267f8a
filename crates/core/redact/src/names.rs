//! Which names of variables, flags and keys suggest a secret.

use crate::clients::{CLIENTS, Client};
use regex::Regex;
use std::sync::LazyLock;

/// These suggest a secret anywhere in a name: `PGPASSWORD`.
const PARTS: [&str; 10] = [
    "password",
    "passwd",
    "passphrase",
    "secret",
    "token",
    "credential",
    "apikey",
    "accesskey",
    "privatekey",
    "requirepass",
];
/// These do so as a whole word: `DB_PASS`, but not `bypass`.
const WORDS: [&str; 9] = ["pass", "pwd", "pw", "key", "keys", "auth", "authorization", "salt", "signature"];
/// A name that ends with one of these describes a secret or says where it is: `secretName`, `TOKEN_TTL`.
const DESCRIBING: [&str; 22] = [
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
const CREDENTIAL_ENDINGS: [&str; 10] = [
    "password",
    "passwd",
    "passphrase",
    "pass",
    "pwd",
    "token",
    "clientsecret",
    "apikey",
    "accesskey",
    "privatekey",
];
/// The length of the hash that Kubernetes and Kustomize append to a name.
const NAME_HASH_LENGTH: usize = 10;

/// Quickly rules out most texts: it returns true at least for the names of secrets, and for texts with a credential.
pub(crate) fn mentions_secret(text: &str) -> bool {
    static MENTION: LazyLock<Regex> = LazyLock::new(|| {
        let words = [PARTS.join("|"), WORDS.join("|")].join("|");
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

    let mut spaced = String::with_capacity(name.len() + 4);
    let mut follows_lowercase = false;
    for letter in name.chars() {
        if follows_lowercase && letter.is_ascii_uppercase() {
            spaced.push(' ');
        }
        follows_lowercase = letter.is_ascii_lowercase();
        spaced.push(if letter.is_ascii_alphabetic() { letter.to_ascii_lowercase() } else { ' ' });
    }
    let mut words = spaced.split_whitespace();
    (PARTS.iter().any(|part| spaced.contains(part)) || words.clone().any(|word| WORDS.contains(&word)))
        && words.next_back().is_some_and(|last| !DESCRIBING.contains(&last))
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
    CREDENTIAL_ENDINGS.iter().any(|ending| letters.ends_with(ending))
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
    let is_variable = |name: &str| {
        let name = name.trim_matches(['(', ')', '{', '}']);
        name.starts_with(|first: char| first.is_ascii_uppercase())
            && name.chars().all(|letter| matches!(letter, 'A'..='Z' | '0'..='9' | '_'))
    };
    matches!(value, "" | "true" | "false")
        || ["env:", "file:", "secret:", "{{"].iter().any(|prefix| value.starts_with(prefix))
        || value.strip_prefix('$').is_some_and(is_variable)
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
        for name in
            ["secretName", "TOKEN_TTL", "--tls-private-key-file", "bypass", "KEYCLOAK_REALM", "LOG_LEVEL", ""]
        {
            assert!(!suggests_secret(name), "{name}");
        }
    }
}
