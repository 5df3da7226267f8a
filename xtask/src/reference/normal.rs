//! Normalizes the values that legitimately differ between two API servers, and compares the rest.

use serde_json::Value;
use std::collections::BTreeMap;

const UID_LENGTH: usize = 36;

/// Replaces server-specific values with placeholders. UIDs are numbered in order of appearance.
#[derive(Default)]
pub(super) struct Normalizer {
    uids: BTreeMap<String, usize>,
}

impl Normalizer {
    /// Normalizes the value of the field `key`.
    pub(super) fn value(&mut self, value: &Value, key: &str) -> Value {
        match value {
            Value::Object(map) => {
                Value::Object(map.iter().map(|(key, field)| (key.clone(), self.value(field, key))).collect())
            }
            Value::Array(items) => items.iter().map(|item| self.value(item, key)).collect(),
            Value::String(text) => match key {
                "resourceVersion" | "storageVersionHash" if !matches!(text.as_str(), "" | "0") => {
                    "<rv>".into()
                }
                "clusterIP" | "clusterIPs" if !matches!(text.as_str(), "" | "None") => "<ip>".into(),
                "serverAddress" => "<address>".into(),
                "continue" if !text.is_empty() => "<continue>".into(),
                _ => self.text(text).into(),
            },
            Value::Number(number)
                if matches!(key, "nodePort" | "healthCheckNodePort") && number.as_i64() != Some(0) =>
            {
                "<n>".into()
            }
            other => other.clone(),
        }
    }

    /// Normalizes timestamps, UIDs, resource versions and the names of projected token volumes.
    pub(super) fn text(&mut self, text: &str) -> String {
        let mut normal = String::with_capacity(text.len());
        let mut rest = text;
        while let Some(first) = rest.chars().next() {
            if let Some(length) = time(rest) {
                normal.push_str("<time>");
                rest = &rest[length..];
            } else if is_uid(rest) {
                let next = self.uids.len();
                let number = *self.uids.entry(rest[..UID_LENGTH].to_owned()).or_insert(next);
                normal.push_str(&format!("<uid{number}>"));
                rest = &rest[UID_LENGTH..];
            } else if let Some((kept, length, name)) = marked(rest) {
                normal.push_str(&rest[..kept]);
                normal.push_str(name);
                rest = &rest[kept + length..];
            } else {
                normal.push(first);
                rest = &rest[first.len_utf8()..];
            }
        }
        normal
    }
}

/// Returns the length of the timestamp at the start of `text`.
fn time(text: &str) -> Option<usize> {
    const FORM: &[u8] = b"0000-00-00T00:00:00";
    let bytes = text.as_bytes();
    let fits = |(byte, form): (&u8, &u8)| if *form == b'0' { byte.is_ascii_digit() } else { byte == form };
    if bytes.len() <= FORM.len() || !bytes.iter().zip(FORM).all(fits) {
        return None;
    }
    let fraction = match bytes[FORM.len()] {
        b'.' => 1 + bytes[FORM.len() + 1..].iter().take_while(|byte| byte.is_ascii_digit()).count(),
        _ => 0,
    };
    let end = FORM.len() + fraction;
    (bytes.get(end) == Some(&b'Z')).then_some(end + 1)
}

fn is_uid(text: &str) -> bool {
    let fits = |(at, byte): (usize, &u8)| match at {
        8 | 13 | 18 | 23 => *byte == b'-',
        _ => matches!(byte, b'0'..=b'9' | b'a'..=b'f'),
    };
    text.len() >= UID_LENGTH && text.as_bytes()[..UID_LENGTH].iter().enumerate().all(fits)
}

/// Finds a number or name after a known prefix. Returns the length to keep, the length to replace, and the
/// placeholder.
fn marked(text: &str) -> Option<(usize, usize, &'static str)> {
    const TOKEN: &str = "kube-api-access-";
    if let Some(rest) = text.strip_prefix(TOKEN) {
        let invented = rest.bytes().take(5).take_while(u8::is_ascii_alphanumeric).count();
        return (invented == 5).then_some((TOKEN.len(), 5, "<rand>"));
    }
    let words = ["current: ", "in record (", "resourceVersion\":\"", "resourceVersion\\\":\\\""];
    let word = words.into_iter().find(|word| text.starts_with(word))?;
    let rest = &text[word.len()..];
    let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
    // A uid may begin with digits.
    let goes_on = rest[digits..].starts_with(|next: char| next == '-' || next.is_ascii_hexdigit());
    (digits > 0 && !goes_on).then_some((word.len(), digits, "<rv>"))
}

/// The path, the value from the real server, and ours.
pub(super) type Difference = (String, Value, Value);

/// Compares responses. UIDs must correspond one to one across all of them.
#[derive(Default)]
pub(super) struct Comparison {
    there: BTreeMap<String, String>,
    back: BTreeMap<String, String>,
}

impl Comparison {
    /// Returns the differences in status, headers and body.
    pub(super) fn differences(&mut self, real: &Value, ours: &Value) -> Vec<Difference> {
        let mut found = Vec::new();
        for part in ["status", "headers", "body"] {
            self.compare(&format!("/{part}"), &real[part], &ours[part], &mut found);
        }
        found
    }

    fn compare(&mut self, path: &str, real: &Value, ours: &Value, found: &mut Vec<Difference>) {
        match (real, ours) {
            (Value::Object(a), Value::Object(b)) => {
                let keys: std::collections::BTreeSet<&String> = a.keys().chain(b.keys()).collect();
                for key in keys {
                    let path = format!("{path}/{}", key.replace('~', "~0").replace('/', "~1"));
                    match (a.get(key), b.get(key)) {
                        (Some(a), Some(b)) => self.compare(&path, a, b, found),
                        (a, b) => {
                            let absent = || Value::String("<absent>".to_owned());
                            found.push((
                                path,
                                a.cloned().unwrap_or_else(absent),
                                b.cloned().unwrap_or_else(absent),
                            ));
                        }
                    }
                }
            }
            (Value::Array(a), Value::Array(b)) => {
                if a.len() != b.len() {
                    let items = |list: &Vec<Value>| Value::String(format!("{} items", list.len()));
                    found.push((path.to_owned(), items(a), items(b)));
                }
                for (at, (a, b)) in a.iter().zip(b).enumerate() {
                    self.compare(&format!("{path}/{at}"), a, b, found);
                }
            }
            (Value::String(a), Value::String(b)) if self.is_same_text(a, b) => {}
            _ if real == ours => {}
            _ => found.push((path.to_owned(), real.clone(), ours.clone())),
        }
    }

    fn is_same_text(&mut self, real: &str, ours: &str) -> bool {
        let (real, a) = without_uids(real);
        let (ours, b) = without_uids(ours);
        real == ours
            && a.len() == b.len()
            && a.into_iter().zip(b).all(|(a, b)| {
                *self.there.entry(a.clone()).or_insert_with(|| b.clone()) == b
                    && *self.back.entry(b).or_insert_with(|| a.clone()) == a
            })
    }
}

/// Removes the numbered UIDs from a text, and returns them separately.
fn without_uids(text: &str) -> (String, Vec<String>) {
    let mut pieces = text.split("<uid");
    let mut plain = pieces.next().unwrap_or_default().to_owned();
    let mut uids = Vec::new();
    for piece in pieces {
        let (number, rest) = piece.split_once('>').unwrap_or((piece, ""));
        uids.push(number.to_owned());
        plain.push_str("<uid>");
        plain.push_str(rest);
    }
    (plain, uids)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn server_specific_values_become_placeholders() {
        let mut normal = Normalizer::default();
        let uid = "0f2a1b3c-0000-4000-8000-00000000000a";
        let value = json!({
            "metadata": {"uid": uid, "resourceVersion": "17", "creationTimestamp": "2026-12-17T05:57:06Z"},
            "spec": {"clusterIP": "10.96.0.7", "nodePort": 30001, "renewTime": "2026-12-17T05:57:06.123456Z"},
            "message": format!("UID in precondition: {uid}, current: 12, volume kube-api-access-x7k2p"),
        });
        let expected = json!({
            "metadata": {"uid": "<uid0>", "resourceVersion": "<rv>", "creationTimestamp": "<time>"},
            "spec": {"clusterIP": "<ip>", "nodePort": "<n>", "renewTime": "<time>"},
            "message": "UID in precondition: <uid0>, current: <rv>, volume kube-api-access-<rand>",
        });
        assert_eq!(normal.value(&value, ""), expected);
    }

    #[test]
    fn uids_correspond_one_to_one() {
        let mut comparison = Comparison::default();
        let row = |uid: &str| json!({"status": 200, "body": {"uid": uid}});
        assert!(comparison.differences(&row("<uid0>"), &row("<uid3>")).is_empty());
        assert!(comparison.differences(&row("<uid0>"), &row("<uid3>")).is_empty());
        assert_eq!(comparison.differences(&row("<uid1>"), &row("<uid3>")).len(), 1);
        let fields = comparison.differences(&json!({"body": {"a": 1}}), &json!({"body": {"b": 1}}));
        assert_eq!(fields.iter().map(|(path, ..)| path.as_str()).collect::<Vec<_>>(), ["/body/a", "/body/b"]);
    }
}
