//! Splits text into words, IP addresses, and parts that identify nothing.

use super::addresses;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Token<'t> {
    /// A run of alphanumeric characters, a UID, or a long grouped number.
    Word(&'t str),
    /// An IP address or a CIDR.
    Address(&'t str),
    /// Anything else: punctuation, times, amounts, versions.
    Verbatim(&'t str),
}

/// Numbers up to this length are quantities or ports. Longer ones may be account or telephone numbers.
const DIGITS_MAX: usize = 8;
/// The unit suffixes of quantities and durations.
const UNITS: &[&str] = &[
    "d", "e", "ei", "g", "gi", "h", "k", "ki", "m", "mi", "ms", "n", "ns", "p", "pi", "s", "t", "ti", "u",
    "us",
];

pub(super) fn tokens(text: &str) -> impl Iterator<Item = Token<'_>> {
    let mut rest = text;
    std::iter::from_fn(move || {
        let first = rest.chars().next()?;
        let (part, length) = next(rest, first);
        rest = &rest[length..];
        Some(part)
    })
}

/// Returns the first token of a text, and its length. The text must start at a word boundary.
fn next(text: &str, first: char) -> (Token<'_>, usize) {
    if !first.is_alphanumeric() {
        if let Some(length) = addresses::length(text) {
            return (Token::Address(&text[..length]), length);
        }
        let length = text.find(char::is_alphanumeric).unwrap_or(text.len());
        // An address such as `::1` may start with a colon.
        let begin = first.len_utf8();
        let length = text[begin..length].find(':').map_or(length, |at| begin + at);
        return (Token::Verbatim(&text[..length]), length);
    }
    if let Some(length) = time(text) {
        return (Token::Verbatim(&text[..length]), length);
    }
    if let Some(length) = addresses::length(text) {
        return (Token::Address(&text[..length]), length);
    }
    if let Some(length) = uid(text).or_else(|| number(text)) {
        return (Token::Word(&text[..length]), length);
    }
    let length = text.find(|c: char| !c.is_alphanumeric()).unwrap_or(text.len());
    let word = &text[..length];
    (if is_harmless(word) { Token::Verbatim(word) } else { Token::Word(word) }, length)
}

/// Returns the length of a leading timestamp such as `2026-02-01T12:00:00Z`.
fn time(text: &str) -> Option<usize> {
    let form = b"dddd-dd-ddTdd:dd:dd";
    let bytes = text.as_bytes();
    let fits = |(byte, form): (&u8, &u8)| if *form == b'd' { byte.is_ascii_digit() } else { byte == form };
    let is_time = bytes.len() >= form.len() && bytes.iter().zip(form).all(fits);
    let end = |at: usize| {
        at + bytes[at..].iter().take_while(|byte| byte.is_ascii_digit() || **byte == b'.').count()
    };
    is_time.then(|| end(form.len())).map(|at| if bytes.get(at) == Some(&b'Z') { at + 1 } else { at })
}

/// Returns the length of a leading UID. It is one word, because its groups are so short that they would recur
/// by coincidence.
fn uid(text: &str) -> Option<usize> {
    let form = b"xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
    let fits = |(byte, form): (&u8, &u8)| if *form == b'x' { byte.is_ascii_hexdigit() } else { byte == form };
    let is_uid = text.len() >= form.len() && text.bytes().zip(*form).all(|(byte, form)| fits((&byte, &form)));
    (is_uid && !text[form.len()..].starts_with(char::is_alphanumeric)).then_some(form.len())
}

/// Returns the length of a leading number in groups, such as a telephone or card number.
fn number(text: &str) -> Option<usize> {
    let length = text.find(|c: char| !c.is_ascii_digit() && !matches!(c, ' ' | '-')).unwrap_or(text.len());
    // Digits that are followed by letters belong to the next word.
    let is_cut = text[length..].starts_with(char::is_alphanumeric);
    let length = if is_cut { text[..length].rfind([' ', '-'])? } else { length };
    let number = text[..length].trim_end_matches([' ', '-']);
    let digits = number.bytes().filter(u8::is_ascii_digit).count();
    (digits > DIGITS_MAX && number.split([' ', '-']).count() > 2).then_some(number.len())
}

/// Returns whether a word identifies nothing: a single character, a short number, a quantity or a version.
fn is_harmless(word: &str) -> bool {
    let digits = word.bytes().take_while(u8::is_ascii_digit).count();
    let rest = &word[digits..];
    if word.len() == 1 || rest.is_empty() {
        return digits <= DIGITS_MAX;
    }
    let lowercase = rest.to_lowercase();
    if digits > 0 {
        // This also accepts durations such as `1h30m`.
        return lowercase
            .split(|c: char| c.is_ascii_digit())
            .all(|unit| unit.is_empty() || UNITS.contains(&unit));
    }
    let version = lowercase.strip_prefix('v').unwrap_or_default();
    version.starts_with(|c: char| c.is_ascii_digit())
        && version.split(|c: char| c.is_ascii_digit()).all(|of| matches!(of, "" | "alpha" | "beta" | "rc"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_split_into_words_and_addresses() {
        let words = |text: &str| -> Vec<String> {
            let words = tokens(text).filter_map(|part| match part {
                Token::Word(word) => Some(word.to_owned()),
                Token::Address(address) => Some(format!("<{address}>")),
                Token::Verbatim(_) => None,
            });

            let whole: String = tokens(text)
                .map(|part| match part {
                    Token::Word(text) | Token::Address(text) | Token::Verbatim(text) => text,
                })
                .collect();
            assert_eq!(whole, text);

            words.collect()
        };

        assert_eq!(
            words("https://cart.acme.example:8443/api?x=1"),
            ["https", "cart", "acme", "example", "api"]
        );
        assert_eq!(words("2026-02-01T12:00:00.123Z node1 is up since 1h30m"), ["node1", "is", "up", "since"]);
        assert_eq!(
            words("10.96.0.10:53 10.0.0.0/8 ip-10-1-2-3.ec2"),
            ["<10.96.0.10>", "<10.0.0.0/8>", "ip", "<10-1-2-3>", "ec2"]
        );
        assert_eq!(
            words("fd00:10::5 ::1 [fe80::1]:80 a::b"),
            ["<fd00:10::5>", "<::1>", "<fe80::1>", "<a::b>"]
        );
        assert_eq!(
            words("1.36.3 v1beta1 128Mi 100m 1073741824 arn:123456789012"),
            ["1073741824", "arn", "123456789012"]
        );
        assert_eq!(words("4111 1111 1111 1111 5th"), ["4111 1111 1111 1111", "5th"]);
        assert_eq!(words("— “quoted” — x: y"), ["quoted"]);
        assert_eq!(words("4111 1111 1111 1111, 30000-32767"), ["4111 1111 1111 1111"]);
        assert_eq!(
            words("pvc-24bc37e2-4282-4884-fe47-92539d3e1eba"),
            ["pvc", "24bc37e2-4282-4884-fe47-92539d3e1eba"]
        );
        assert_eq!(words("Müller & Söhne"), ["Müller", "Söhne"]);
    }
}
