//! Finds the words of a text that look generated, as keys and tokens do.

use crate::names::last_word;
use crate::public;
use std::ops::Range;

/// Kubernetes and Kustomize append hashes of up to 10 characters to names.
const WORD_BYTES_MIN: usize = 12;
/// Shorter hexadecimal numbers identify containers, volumes, spans and findings.
const HEX_BYTES_MIN: usize = 20;
/// Shorter pieces between slashes and dashes are usually the names of temporary files.
const JOINED_BYTES_MIN: usize = 16;
/// How many of 100 neighboring characters must be unusual. Random letters have about 60, and identifiers below 20.
const UNUSUAL_PERCENT_MIN: usize = 36;
const UUID_BYTES: usize = 36;
/// The longest word before an identifier that is looked at.
const CONTEXT_BYTES_MAX: usize = 32;

/// For each letter from a to z, the letters that follow it in at least ten different words of our manual.
const FOLLOWERS: [&str; 26] = [
    "bcdfgiklmnprstuvy",
    "aeilorsu",
    "acehiklorstuy",
    "abdeilmorsu",
    "abcdefghilmnpqrstuvwxy",
    "aefilortu",
    "aeghinorsu",
    "aeiort",
    "abcdefglmnoprstvxz",
    "eo",
    "eisu",
    "adeilostuy",
    "abeimopsu",
    "acdefgiklnostuvy",
    "abcdfgiklmnoprstuvw",
    "aehiloprstu",
    "u",
    "abcdegiklmnorstuvy",
    "acehiklopstuy",
    "acehilorstuy",
    "abcdegilmnprst",
    "aeio",
    "aehinors",
    "ceipt",
    "emnps",
    "e",
];

/// After one of these words, a hexadecimal number or a UUID identifies something and grants no access.
const IDENTIFYING: [&str; 14] = [
    "trace",
    "request",
    "sha",
    "md",
    "digest",
    "checksum",
    "commit",
    "revision",
    "uid",
    "pvc",
    "gpu",
    "sandbox",
    "container",
    "containerd",
];

/// Returns where the random words of a text are.
pub(crate) fn find(text: &str) -> Vec<Range<usize>> {
    let is_in_token = |byte: u8| byte.is_ascii_graphic() && !b"\"'`,;:=()[]{}<>\\|".contains(&byte);

    let mut found = Vec::new();
    for token in runs(text, 0..text.len(), is_in_token) {
        if token.len() < WORD_BYTES_MIN || public::is_name(&text[token.clone()]) {
            continue;
        }

        for uuid in uuids(text, token.clone()) {
            if !is_identifier(text, &uuid) {
                found.push(uuid);
            }
        }

        // Base64 and passwords have punctuation, so the parts between two plain words are judged together.
        let parts: Vec<_> = runs(text, token, |byte| byte.is_ascii_alphanumeric()).collect();
        for group in parts.split(|part| is_plain(&text[part.clone()])) {
            if let (Some(first), Some(last)) = (group.first(), group.last())
                && is_random_group(text, group, first.start..last.end)
            {
                found.push(first.start..last.end);
            }
        }
    }
    found
}

/// Returns the parts of a name that could be taken for random words on their own.
pub(crate) fn identifiers(name: &str) -> impl Iterator<Item = &str> {
    let words = runs(name, 0..name.len(), |byte| byte.is_ascii_alphanumeric());
    let long = words.filter(|word| word.len() >= WORD_BYTES_MIN && is_random_word(&name[word.clone()]));

    long.chain(uuids(name, 0..name.len())).map(|range| &name[range])
}

/// Returns the words in a part of a text that look like a password that a person chose, such as `Maple2031`. Some identifiers
/// do too, so this counts only where there is another reason for suspicion.
pub(crate) fn password_like(text: &str, within: Range<usize>) -> impl Iterator<Item = Range<usize>> {
    const BYTES_MIN: usize = 7;

    runs(text, within, |byte| byte.is_ascii_alphanumeric()).filter(|range| {
        let word = &text[range.clone()];
        let has_digit = word.bytes().any(|byte| byte.is_ascii_digit());
        word.len() >= BYTES_MIN && has_digit && is_mixed_case(word) && !public::is_name(word)
    })
}

/// Returns the longest ranges within a part of a text whose bytes all pass a test.
fn runs(text: &str, mut rest: Range<usize>, belongs: fn(u8) -> bool) -> impl Iterator<Item = Range<usize>> {
    let bytes = text.as_bytes();
    std::iter::from_fn(move || {
        let start = rest.find(|at| belongs(bytes[*at]))?;
        let end = rest.find(|at| !belongs(bytes[*at])).unwrap_or(rest.end);
        Some(start..end)
    })
}

fn uuids(text: &str, within: Range<usize>) -> impl Iterator<Item = Range<usize>> {
    let starts = within.start..(within.end + 1).saturating_sub(UUID_BYTES);

    starts.map(|start| start..start + UUID_BYTES).filter(|range| {
        let mut bytes = text.as_bytes()[range.clone()].iter().enumerate();
        bytes.all(
            |(at, byte)| {
                if matches!(at, 8 | 13 | 18 | 23) { *byte == b'-' } else { byte.is_ascii_hexdigit() }
            },
        )
    })
}

fn is_random_group(text: &str, parts: &[Range<usize>], whole: Range<usize>) -> bool {
    let mut pairs = 0;
    let mut unusual = 0;
    let mut has_mixed_case = false;

    for part in parts {
        let word = &text[part.clone()];
        if word.len() >= WORD_BYTES_MIN && is_identifier(text, part) {
            continue;
        }
        if is_random_word(word) {
            return true;
        }

        pairs += word.len() - 1;
        unusual += unusual_pairs(word);
        has_mixed_case |= is_mixed_case(word) && unusual_pairs(word) * 3 >= word.len();
    }

    // Without mixed case, short random parts make up the name of a pod or a node.
    let has_symbol = text[whole.clone()].contains(['!', '#', '$', '%', '&', '*', '+', '?', '@', '^', '~']);
    let bytes_min = if has_symbol { WORD_BYTES_MIN - 1 } else { JOINED_BYTES_MIN };
    has_mixed_case && whole.len() >= bytes_min && unusual * 100 >= pairs * UNUSUAL_PERCENT_MIN
}

fn is_random_word(word: &str) -> bool {
    if word.len() < WORD_BYTES_MIN {
        return false;
    }

    let digits = word.strip_prefix("0x").unwrap_or(word);
    if digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return digits.len() >= HEX_BYTES_MIN && word.parse::<u64>().is_err();
    }

    // A run of digits tells nothing, and a timestamp has little else.
    let telling = word.as_bytes().windows(2).filter(|pair| !pair.iter().all(u8::is_ascii_digit)).count();
    unusual_pairs(word) * 100 >= telling.max(WORD_BYTES_MIN - 1) * UNUSUAL_PERCENT_MIN
}

/// Returns whether a word certainly is no piece of a key.
fn is_plain(word: &str) -> bool {
    let is_lowercase = word.bytes().all(|byte| byte.is_ascii_lowercase());
    let bytes_min = if is_lowercase { 3 } else { 6 };

    word.len() >= bytes_min
        && word.bytes().all(|byte| byte.is_ascii_alphabetic())
        && unusual_pairs(word) * 5 <= word.len().max(5)
}

fn is_mixed_case(word: &str) -> bool {
    word.bytes().any(|byte| byte.is_ascii_uppercase()) && word.bytes().any(|byte| byte.is_ascii_lowercase())
}

/// Counts the neighboring characters that would be unusual in an English word or in an identifier.
fn unusual_pairs(word: &str) -> usize {
    let bytes = match word.as_bytes() {
        [name @ .., b'V' | b'v', b'0'..=b'9'] => name,
        unversioned => unversioned,
    };

    let mut count = 0;
    for at in 1..bytes.len() {
        let before = bytes[at - 1];
        let is_usual = match bytes[at..] {
            [b'0'..=b'9', ..] => before.is_ascii_digit(),
            _ if before.is_ascii_digit() => false,
            // The next word of a name in camel case.
            [first @ b'A'..=b'Z', second @ b'a'..=b'z', third @ b'a'..=b'z', ..]
                if may_follow(first, second) && may_follow(second, third) =>
            {
                true
            }
            [b'A'..=b'Z', ..] if before.is_ascii_lowercase() => false,
            _ => may_follow(before, bytes[at]),
        };
        count += usize::from(!is_usual);
    }
    count
}

fn may_follow(first: u8, second: u8) -> bool {
    FOLLOWERS[usize::from(first.to_ascii_lowercase() - b'a')]
        .as_bytes()
        .contains(&second.to_ascii_lowercase())
}

/// Returns whether a random word is a known name, a digest, or a part of a pod's name, a host or an image.
fn is_identifier(text: &str, range: &Range<usize>) -> bool {
    let word = &text[range.clone()];
    let before = &text[text.floor_char_boundary(range.start.saturating_sub(CONTEXT_BYTES_MAX))..range.start];
    let after = &text[range.end..];

    // The API server quotes regular expressions with classes of letters.
    if public::is_name(word) || before.ends_with("([") && after.starts_with("]*") {
        return true;
    }
    if is_mixed_case(word) {
        return false;
    }

    // A name of 63 characters loses the dash between its two suffixes, which have no vowels (k8s.io/apimachinery's `rand`).
    let is_suffix =
        word.len() <= 15 && word.bytes().all(|byte| b"bcdfghjklmnpqrstvwxz2456789".contains(&byte));
    if is_suffix && before.ends_with('-') || continues_as_host(after) {
        return true;
    }

    let repository = before.rsplit([' ', '"', '\'']).next().unwrap_or_default();
    let is_tag = repository.ends_with(':') && repository.contains('/') && !after.starts_with('@');
    let is_output_of_sha256sum = (before.is_empty() || before.ends_with('\n')) && after.starts_with("  ");

    let label = before.trim_end_matches(|letter: char| !letter.is_alphabetic()).to_ascii_lowercase();
    let labels = [last_word(before), last_word(label.trim_end_matches("id"))];

    word.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-')
        && (is_tag || is_output_of_sha256sum || labels.iter().any(|label| IDENTIFYING.contains(&&**label)))
}

/// Returns whether a text starts with the rest of a DNS name. Clouds generate the first labels of theirs.
fn continues_as_host(text: &str) -> bool {
    const DNS_BYTES_MAX: usize = 253;

    let is_dns = |byte: &u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.');
    let rest = text[..text.bytes().take(DNS_BYTES_MAX).take_while(is_dns).count()].trim_end_matches('.');
    let top_level = rest.rsplit('.').next().unwrap_or_default();

    rest.contains('.')
        && (2..=8).contains(&top_level.len())
        && top_level.bytes().all(|byte| byte.is_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use crate::{add_name, free_text};
    use proptest::prelude::*;
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;

    #[test]
    fn at_least_99_percent_of_generated_keys_are_masked() {
        let mut runner = TestRunner::deterministic();

        for pattern in [
            "[A-Za-z0-9]{16}",
            "[A-Za-z]{24}",
            "[a-z0-9]{20}",
            "[0-9a-f]{32}",
            "AKIA[A-Z2-7]{16}",
            "ghp_[A-Za-z0-9]{36}",
            "[A-Za-z0-9]{5}/[A-Za-z0-9]{9}\\+[A-Za-z0-9]{8}==",
            "eyJ[A-Za-z0-9]{17}\\.eyJ[A-Za-z0-9]{30}\\.[A-Za-z0-9]{20}_[A-Za-z0-9]{22}",
            "[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}",
        ] {
            let keys = proptest::string::string_regex(pattern).unwrap();

            let mut missed = Vec::new();
            for _ in 0..500 {
                let key = keys.new_tree(&mut runner).unwrap().current();
                let shown = free_text(&format!("upstream refused {key} again"));
                if (8..=key.len()).any(|end| shown.contains(&key[end - 8..end])) {
                    missed.push(shown);
                }
            }
            assert!(missed.len() <= 5, "{pattern}: {missed:?}");
        }
    }

    #[test]
    fn what_a_diagnosis_needs_stays_readable() {
        add_name("backup-9f86d081884c7d659a2feaa0c55ad015");

        for line in [
            "KeyError: 'CELLAR_URL'",
            "wget: bad address 'qzvkrtplmwxd83hf.example'",
            "set failCgroupV1: false",
            "gateway.networking.k8s.io/GRPCRoute/healthy.yaml",
            "trace_id=4bf92f3577b34da6a3ce929d0e0e4736, request id: f80c99fc-c78d-4b1c-806d-3a162fbbc900",
            "Pod/cart-5d8f7c9b6d-x2x9z on aks-pool1-12345678-vmss00000a is in CrashLoopBackOff",
            "pod prometheus-operator-admission-webhook-controller-5d8f7c9b6dx2x9z",
            "pod backup-9f86d081884c7d659a2feaa0c55ad015-x2x9z",
            "shop/cart@sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08",
            "cannot pull registry.example/shop/cart:a94a8fe5ccb19ba61c4c0873d391e987982fbbd3",
            "dial tcp a94a8fe5ccb19ba61c4c0873d391e987-1234.us-east-1.elb.amazonaws.com:443 [fd00::a:1]:53",
            "volume pvc-3f2b8c1e-9a4d-4e7b-b6c5-0d1e2f3a4b5c (vol-0a1b2c3d4e5f67890)",
            "2026-12-30T11:58:01.123456789Z ECONNREFUSED javax.net.ssl.SSLHandshakeException pc=0xc000123abc",
            "at org.postgresql.core.v3.ConnectionFactoryImpl.openConnectionImpl(ConnectionFactoryImpl.java:342)",
            "open /tmp/.tmpAb3xYz/v1/config.yaml: horizontalpodautoscalers.autoscaling",
        ] {
            assert_eq!(free_text(line), line);
        }
    }
}
