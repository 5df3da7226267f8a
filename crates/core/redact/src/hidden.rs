//! The values that this process has read and that are not known to be harmless. They are masked where a message repeats
//! them, so a feature that prints one by mistake does not reveal it.

use crate::field::{FREE_FORM, Field};
use crate::names::looks_like_name;
use crate::public::{self, Fingerprints};
use crate::value_set::ValueSet;
use crate::{JSON_STRING, MASK, harmless, random};
use std::ops::{Range, RangeInclusive};
use std::sync::{LazyLock, PoisonError, RwLock};

/// A shorter value occurs in other text by chance, and a longer one is a file, which no message repeats whole.
const DISTINCTIVE_BYTES: RangeInclusive<usize> = 7..=2048;
/// A larger file, such as a dashboard or a bundle of certificates, is not searched for passwords.
const SEARCHED_BYTES_MAX: usize = 16 << 10;
/// So many plain words do not occur in other text by chance, and may be a passphrase.
const PASSPHRASE_WORDS_MIN: usize = 3;

static ALL: Fingerprints = Fingerprints::new();
/// The values that can be masked anywhere. Masking `error` because it is a log level would make reports unreadable.
static DISTINCTIVE: LazyLock<RwLock<ValueSet>> = LazyLock::new(RwLock::default);

/// Remembers the value of a free-form field, unless it is harmless.
pub(crate) fn learn(value: &str, field: Field<'_>) {
    let shown = harmless::shown(value, field);
    if shown == value {
        return;
    }
    let is_new = ALL.insert(value);

    // Of `--flag=value`, a message repeats only the value.
    let flag = shown.strip_suffix(MASK).filter(|flag| flag.ends_with('='));
    let value = value.strip_prefix(flag.unwrap_or_default()).unwrap_or(value).trim();

    let is_variable = field.is_variable || field.name == "args" || flag.is_some();
    let mut parts = Vec::from_iter(is_distinctive(value, is_variable).then_some(value));
    if is_new && value.len() <= SEARCHED_BYTES_MAX {
        parts.extend(random::password_like(value, 0..value.len()).map(|word| &value[word]));
        parts.extend(private_parts_of_url(value));
    }

    parts.dedup();
    for part in parts {
        let json = object::json::to_string(&part.into());
        let mut values = DISTINCTIVE.write().unwrap_or_else(PoisonError::into_inner);
        values.insert(part);

        let escaped = &json[1..json.len() - 1];
        if escaped != part {
            values.insert(escaped);
        }
    }
}

/// Returns the login, the query and the distinctive parts of the path. A diagnosis needs the rest.
fn private_parts_of_url(value: &str) -> Vec<&str> {
    let Some((_, rest)) = value.split_once("://").filter(|_| !value.contains([' ', '\n'])) else {
        return Vec::new();
    };
    let (login, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));

    let mut parts: Vec<&str> = rest.split('/').skip(1).filter(|part| is_distinctive(part, true)).collect();
    parts.extend(
        [login, query].into_iter().filter(|part| part.contains([':', '=']) || is_distinctive(part, true)),
    );
    parts
}

/// Returns whether a value is unlike the words, paths, names and addresses that a diagnosis needs. Annotations and custom
/// resources are full of those, so more counts as distinctive in a variable.
fn is_distinctive(value: &str, is_variable: bool) -> bool {
    if !DISTINCTIVE_BYTES.contains(&value.len()) || value.contains('\n') || value.contains("://") {
        return false;
    }

    let is_dns_name = value.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'));
    if !value.contains(' ') && !is_dns_name && !looks_like_name(value) {
        return true;
    }
    if !is_variable || value.starts_with('-') || value.contains(['/', '.']) {
        return false;
    }

    let has_digit = value.bytes().any(|byte| byte.is_ascii_digit());
    has_digit || value.split(['-', '_', ' ']).count() >= PASSPHRASE_WORDS_MIN
}

/// Returns whether a text is the whole value of a free-form field, and not known to be harmless.
pub(crate) fn contains(text: &str) -> bool {
    // The object with that name may have been read after the value.
    ALL.contains(text) && !text.split(['/', ',']).all(public::is_name)
}

/// Returns where a text repeats hidden values.
pub(crate) fn find(text: &str) -> Vec<Range<usize>> {
    let mut found = DISTINCTIVE.read().unwrap_or_else(PoisonError::into_inner).find(text);

    found.retain(|range| {
        let continues_name = |letter: char| letter.is_ascii_alphanumeric() || letter == '-';
        let is_part_of_name =
            text[..range.start].ends_with(continues_name) || text[range.end..].starts_with(continues_name);

        let value = &text[range.clone()];
        !(public::is_name(value) || is_part_of_name && looks_like_name(value))
    });

    // A rejection may have a diff of many lines, but in a log each line stands alone.
    let is_log = text.starts_with('{') || !text.lines().next().unwrap_or_default().contains(" is invalid: ");
    let mut offset = 0;
    for part in text.split_inclusive(|letter| is_log && letter == '\n') {
        found
            .extend(in_quoted_object(part).into_iter().map(|range| range.start + offset..range.end + offset));
        offset += part.len();
    }
    found
}

/// Returns the hidden values in JSON, and in a validation error of the API server, which may quote a whole pod template. Each
/// value has its own quotes there, so even a plain word is recognized.
fn in_quoted_object(text: &str) -> Vec<Range<usize>> {
    let rejection = text.find(" is invalid: ").or_else(|| text.find(" value: "));
    let Some(start) = rejection.or_else(|| text.find("{\"")) else { return Vec::new() };

    let mut found = Vec::new();
    let mut done = start;
    let mut is_of_schema = false;
    let mut is_free_form = false;
    while let Some(quoted) = JSON_STRING.find_at(text, done) {
        let gap = &text[done..quoted.start()];
        done = quoted.end();

        is_of_schema = gap.ends_with("supported values: ") || is_of_schema && gap == ", ";
        let is_key = text[done..].starts_with(':') && !gap.ends_with("value: ");

        // The level of a log line in JSON stays readable, although a variable has the same word.
        is_free_form &= !gap.contains(['}', ']']);
        let key = quoted.as_str().trim_matches('"');
        is_free_form |= is_key && (key == "value" || FREE_FORM.contains(&key));

        if is_of_schema || is_key || rejection.is_none() && !is_free_form {
            continue;
        }

        // An escape that only Go knows makes it impossible to tell.
        let is_hidden = object::json::parse(quoted.as_str().as_bytes()).map_or(true, |value| {
            let is_whole_object = value.str().starts_with("{\"") || value.str().starts_with("map[");
            is_whole_object || contains(value.str())
        });
        if is_hidden {
            found.push(quoted.start() + 1..done - 1);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use crate::{free_text, learn};
    use object::value;

    #[test]
    fn a_message_that_repeats_a_value_is_masked_unless_it_is_ordinary_text() {
        let data =
            value!({"a": "Autumn2031!", "b": "purple-otter-canoe", "c": "warning", "d": "/etc/feed.conf"});
        learn(&value!({"apiVersion": "v1", "kind": "ConfigMap", "data": data}));
        learn(&value!({"kind": "Pod", "spec": {"containers": [{"args": ["--with=gander77"]}]}}));

        assert_eq!(
            free_text("warning: /etc/feed.conf has Autumn2031!, gander77 and purple-otter-canoe"),
            "warning: /etc/feed.conf has *****, ***** and *****"
        );
    }

    #[test]
    fn a_repeated_url_or_file_loses_its_private_parts() {
        for (value, expected) in [
            ("postgres://app:12/walrus@db:5432/shop", "postgres://*****@db:5432/shop"),
            (
                "https://feed.example.com/hook/walrus31?code=narwhal",
                "https://feed.example.com/hook/*****?*****",
            ),
            ("define('A', 'Walrus2031');\nrun();", "define('A', '*****');\nrun();"),
        ] {
            learn(&value!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": value}}));
            assert_eq!(free_text(value), expected);
        }
    }

    #[test]
    fn a_value_that_names_an_object_stays_readable() {
        learn(&value!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "feed-cache-west"}}));
        learn(&value!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "feed-cache-west"}}));

        let message = "feed-cache-west has no pod feed-cache-west-0";
        assert_eq!(free_text(message), message);
    }

    #[test]
    fn even_a_plain_word_is_masked_in_a_quoted_object() {
        learn(
            &value!({"apiVersion": "example.com/v1", "kind": "Feed", "spec": {"a": "marlin", "b": "Hourly"}}),
        );

        for message in [
            r#"Job.batch "a" is invalid: spec.template: Invalid value: {"args":["marlin"],"dnsPolicy":"None"}: immutable"#,
            r#"{"level":"Hourly","exec":{"command":["marlin"]},"period":"Hourly"}"#,
            r#"spec.a: Unsupported value: "marlin": supported values: "Daily", "Hourly""#,
        ] {
            assert_eq!(free_text(message), message.replace("marlin", "*****"));
        }
    }
}
