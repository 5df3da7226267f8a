//! String formats in CRD schemas.
//!
//! Upstream: `k8s.io/kube-openapi/pkg/validation/strfmt`. `formats.go` of
//! `k8s.io/apiextensions-apiserver/pkg/apiserver/validation` lists the supported ones.

use cel::{Pattern, Url};
use object::{GoDuration, Time, names};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::LazyLock;

type FormatCheck = fn(&str) -> bool;

/// The check of each format, by its name without dashes.
const FORMATS: &[(&str, FormatCheck)] = &[
    ("bsonobjectid", |text| text.len() == 24 && text.bytes().all(|byte| byte.is_ascii_hexdigit())),
    ("byte", |text| matches("byte", text)),
    ("cidr", is_cidr),
    ("creditcard", is_credit_card),
    ("date", |text| Time::parse(&format!("{text}T00:00:00Z")).is_ok()),
    ("datetime", |text| matches("datetime", text)),
    ("duration", is_duration),
    ("email", is_email),
    ("hexcolor", |text| matches("hexcolor", text)),
    ("hostname", is_hostname),
    ("ipv4", |text| lenient_ipv4(text).is_some()),
    ("ipv6", |text| text.contains(':') && text.parse::<Ipv6Addr>().is_ok()),
    ("isbn", |text| is_isbn10(text) || is_isbn13(text)),
    ("isbn10", is_isbn10),
    ("isbn13", is_isbn13),
    ("k8slongname", |text| names::dns1123_subdomain_errors(text).is_empty()),
    ("k8sshortname", |text| names::dns1123_label_errors(text).is_empty()),
    ("mac", |text| matches("mac", text)),
    ("password", |_| true),
    ("rgbcolor", |text| matches("rgbcolor", text)),
    ("ssn", |text| matches("ssn", text)),
    ("uri", |text| Url::parse(text).is_ok()),
    ("uuid", |text| matches("uuid", text)),
    ("uuid3", |text| matches("uuid3", text)),
    ("uuid4", |text| matches("uuid4", text)),
    ("uuid5", |text| matches("uuid5", text)),
];

const PATTERNS: [(&str, &str); 11] = [
    ("byte", "^(?:[A-Za-z0-9+\\/]{4})*(?:[A-Za-z0-9+\\/]{2}==|[A-Za-z0-9+\\/]{3}=|[A-Za-z0-9+\\/]{4})$"),
    (
        "datetime",
        "(?i)^[0-9]{4}-[0-9]{2}-[0-9]{2}t([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9](.[0-9]+)?(z|([+-][0-9]{2}:[0-9]{2}))$",
    ),
    ("hexcolor", "^#?([0-9a-fA-F]{3}|[0-9a-fA-F]{6})$"),
    ("letters", "^[a-zA-Z0-9\\p{S}\\p{L}]+$"),
    (
        "mac",
        "^(([0-9a-fA-F]{2}:){5,7}[0-9a-fA-F]{2}|([0-9a-fA-F]{2}-){5,7}[0-9a-fA-F]{2}|([0-9a-fA-F]{4}\\.){2,3}[0-9a-fA-F]{4})$",
    ),
    (
        "rgbcolor",
        "^rgb\\(\\s*(0|[1-9]\\d?|1\\d\\d?|2[0-4]\\d|25[0-5])\\s*,\\s*(0|[1-9]\\d?|1\\d\\d?|2[0-4]\\d|25[0-5])\\s*,\\s*(0|[1-9]\\d?|1\\d\\d?|2[0-4]\\d|25[0-5])\\s*\\)$",
    ),
    ("ssn", "^\\d{3}[- ]?\\d{2}[- ]?\\d{4}$"),
    ("uuid", "(?i)^[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}$"),
    ("uuid3", "(?i)^[0-9a-f]{8}-?[0-9a-f]{4}-?3[0-9a-f]{3}-?[0-9a-f]{4}-?[0-9a-f]{12}$"),
    ("uuid4", "(?i)^[0-9a-f]{8}-?[0-9a-f]{4}-?4[0-9a-f]{3}-?[89ab][0-9a-f]{3}-?[0-9a-f]{12}$"),
    ("uuid5", "(?i)^[0-9a-f]{8}-?[0-9a-f]{4}-?5[0-9a-f]{3}-?[89ab][0-9a-f]{3}-?[0-9a-f]{12}$"),
];

static COMPILED: LazyLock<BTreeMap<&str, Pattern>> = LazyLock::new(|| {
    let compile = |(name, pattern): (&'static str, &str)| Some((name, Pattern::new(pattern).ok()?));
    PATTERNS.into_iter().filter_map(compile).collect()
});

fn matches(name: &str, text: &str) -> bool {
    COMPILED.get(name).is_some_and(|pattern| pattern.is_match(text))
}

/// Returns whether a format is supported for a type. Unsupported formats are ignored with a warning.
pub(crate) fn is_recognised(format: &str, ty: &str) -> bool {
    match ty {
        "" | "string" => find(format).is_some(),
        "integer" => matches!(format, "int32" | "int64"),
        "number" => matches!(format, "float" | "double"),
        _ => false,
    }
}

fn find(format: &str) -> Option<FormatCheck> {
    let name = format.replace('-', "");
    FORMATS.iter().find(|(known, _)| *known == name).map(|(_, check)| *check)
}

/// Returns whether a string has a format. Unknown formats accept everything.
pub(crate) fn holds(format: &str, text: &str) -> bool {
    find(format).is_none_or(|check| check(text))
}

/// Parses an IPv4 address, allowing leading zeros.
fn lenient_ipv4(text: &str) -> Option<Ipv4Addr> {
    let parts: Option<Vec<u8>> = text
        .split('.')
        .map(|part| part.bytes().all(|byte| byte.is_ascii_digit()).then(|| part.parse().ok()).flatten())
        .collect();
    <[u8; 4]>::try_from(parts?).ok().map(Ipv4Addr::from)
}

/// Returns whether a string is a host name: Unicode letters with dashes between them.
fn is_hostname(text: &str) -> bool {
    let is_label = |part: &str| {
        part.len() <= 63
            && !part.starts_with('-')
            && !part.ends_with('-')
            && matches("letters", &part.replace('-', ""))
    };
    let is_last = |part: &str| part.chars().count() >= 2 && part.chars().all(char::is_alphabetic);
    text.len() <= 255
        && match text.rsplit_once('.') {
            Some((labels, last)) => is_last(last) && labels.split('.').all(is_label),
            None => is_label(text),
        }
}

fn is_cidr(text: &str) -> bool {
    let Some((address, bits)) = text.split_once('/') else { return false };
    let bits_max = if lenient_ipv4(address).is_some() {
        32
    } else if address.parse::<Ipv6Addr>().is_ok() {
        128
    } else {
        return false;
    };
    bits.bytes().all(|byte| byte.is_ascii_digit()) && bits.parse::<u8>().is_ok_and(|bits| bits <= bits_max)
}

fn is_duration(text: &str) -> bool {
    const UNITS: [&str; 9] = ["ns", "nano", "us", "µs", "micro", "ms", "milli", "s", "m"];
    const LONG: [&str; 5] = ["sec", "min", "h", "d", "w"];
    GoDuration::parse(text).is_ok() || {
        let rest = text.trim_start_matches(|c: char| c.is_ascii_digit());
        let unit = rest.trim().to_lowercase();
        rest.len() < text.len()
            && (UNITS.contains(&&*unit) || LONG.into_iter().any(|known| unit.starts_with(known)))
    }
}

/// Returns whether a string is an email address, with or without a display name.
fn is_email(text: &str) -> bool {
    let address = match text.rsplit_once('<') {
        Some((_, rest)) => match rest.strip_suffix('>') {
            Some(address) => address,
            None => return false,
        },
        None => text.trim(),
    };
    let Some((local, domain)) = address.rsplit_once('@') else { return false };
    let is_atom = |part: &str| {
        let good = |c: char| c.is_ascii_alphanumeric() || "!#$%&'*+-/=?^_`{|}~".contains(c) || !c.is_ascii();
        !part.is_empty() && part.chars().all(good)
    };
    let quoted = local.len() > 1 && local.starts_with('"') && local.ends_with('"');
    (quoted || local.split('.').all(is_atom)) && domain.split('.').all(is_atom)
}

fn digits(text: &str) -> String {
    text.chars().filter(|c| !matches!(c, '-' | ' ')).collect()
}

fn is_isbn10(text: &str) -> bool {
    let text = digits(text);
    let weigh = |(at, c): (usize, char)| match c {
        'X' if at == 9 => Some(100),
        c => c.to_digit(10).map(|digit| digit * (at as u32 + 1)),
    };
    text.len() == 10
        && text.chars().enumerate().map(weigh).sum::<Option<u32>>().is_some_and(|sum| sum % 11 == 0)
}

fn is_isbn13(text: &str) -> bool {
    let text = digits(text);
    let weigh = |(at, c): (usize, char)| c.to_digit(10).map(|digit| digit * if at % 2 == 0 { 1 } else { 3 });
    text.len() == 13
        && text.chars().enumerate().map(weigh).sum::<Option<u32>>().is_some_and(|sum| sum % 10 == 0)
}

fn is_credit_card(text: &str) -> bool {
    let text: String = text.chars().filter(char::is_ascii_digit).collect();
    let weigh = |(at, c): (usize, char)| {
        let digit = c.to_digit(10).unwrap_or(0) * if at % 2 == 0 { 1 } else { 2 };
        digit / 10 + digit % 10
    };
    (13..=19).contains(&text.len())
        && !text.starts_with('0')
        && text.chars().rev().enumerate().map(weigh).sum::<u32>() % 10 == 0
}

#[cfg(test)]
mod tests {
    use super::{holds, is_recognised};

    #[test]
    fn string_formats_are_validated() {
        let check = |format: &str, text: &str, expected: bool| {
            assert_eq!(holds(format, text), expected, "{format} of {text}");
        };
        check("ipv4", "10.0.0.1", true);
        check("ipv4", "10.0.0.256", false);
        check("ipv6", "::1", true);
        check("cidr", "10.0.0.0/8", true);
        check("cidr", "10.0.0.0/33", false);
        check("email", "a@b.c", true);
        check("email", "a", false);
        check("hostname", "a.example.com", true);
        check("hostname", "-a", false);
        check("date", "2026-02-29", false);
        check("date-time", "2026-02-28T10:00:00Z", true);
        check("date-time", "2026-02-28", false);
        check("duration", "5 minutes", true);
        check("duration", "soon", false);
        check("uri", "https://a.b/c", true);
        check("uuid", "123e4567-e89b-12d3-a456-426614174000", true);
        check("byte", "cXFxcQ==", true);
        check("mac", "00:00:5e:00:53:01", true);
        check("isbn10", "0321751043", true);
        check("isbn13", "978-0321751041", true);
        check("k8s-short-name", "a.b", false);
        check("own", "anything", true);
    }

    #[test]
    fn formats_belong_to_types() {
        assert!(is_recognised("date-time", "string") && is_recognised("int64", "integer"));
        assert!(!is_recognised("int64", "string") && !is_recognised("own", "string"));
    }
}
