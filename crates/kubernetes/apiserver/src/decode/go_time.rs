//! Reproduces the error messages of Go's `time.Parse`.

use patch::go::quoted;

const MICRO_DIGITS: usize = 6;

/// Returns whether a time has the six fractional digits that `metav1.MicroTime` requires.
pub fn has_micros(text: &str) -> bool {
    let fraction = text.find(['.', ',']).map_or("", |at| &text[at + 1..]);
    fraction.bytes().take_while(u8::is_ascii_digit).count() == MICRO_DIGITS
}

/// An element of a Go time layout.
enum Element {
    Literal(&'static str),
    Year,
    Number { shown: &'static str, range: (&'static str, u32, u32) },
    Fraction(&'static str),
    Zone,
}

/// Returns Go's error for `text`. The layout is RFC 3339, with or without microseconds.
///
/// Upstream: `parse` of Go's `time/format.go`.
pub fn error(text: &str, layout: &str) -> String {
    let number = |shown, what, least, most| Element::Number { shown, range: (what, least, most) };
    let mut elements = vec![
        Element::Year,
        Element::Literal("-"),
        number("01", "month", 1, 12),
        Element::Literal("-"),
        number("02", "", 0, 99),
        Element::Literal("T"),
        number("15", "hour", 0, 23),
        Element::Literal(":"),
        number("04", "minute", 0, 59),
        Element::Literal(":"),
        number("05", "second", 0, 59),
    ];
    let has_fraction = layout.contains('.');
    if has_fraction {
        elements.push(Element::Fraction(".000000"));
    }
    elements.push(Element::Zone);

    let mut rest = text;
    for element in elements {
        let (taken, shown, range) = match element {
            Element::Literal(wanted) => (rest.starts_with(wanted).then_some(wanted.len()), wanted, None),
            Element::Year => (digits(rest, 4).map(|_| 4), "2006", None),
            Element::Number { shown, range: (what, least, most) } => {
                let found = digits(rest, 2);
                let outside = found.is_some_and(|found| found < least || found > most);
                (found.map(|_| 2), shown, outside.then_some(what))
            }
            Element::Fraction(shown) => {
                let count = rest.bytes().skip(1).take_while(u8::is_ascii_digit).count();
                (
                    (rest.starts_with(['.', ',']) && count >= MICRO_DIGITS).then_some(MICRO_DIGITS + 1),
                    shown,
                    None,
                )
            }
            Element::Zone => (zone(rest), "Z07:00", None),
        };

        if let Some(what) = range {
            return format!("parsing time {}: {what} out of range", quoted(text));
        }
        let Some(taken) = taken else {
            let text = quoted(text);
            let layout = quoted(layout);
            return format!(
                "parsing time {text} as {layout}: cannot parse {} as {}",
                quoted(rest),
                quoted(shown)
            );
        };

        rest = &rest[taken..];
        // Go accepts a fraction after the seconds even if the layout has none.
        if shown == "05" && !has_fraction && rest.starts_with(['.', ',']) {
            let count = rest.bytes().skip(1).take_while(u8::is_ascii_digit).count();
            rest = &rest[if count > 0 { count + 1 } else { 0 }..];
        }
    }

    if !rest.is_empty() {
        return format!("parsing time {}: extra text: {}", quoted(text), quoted(rest));
    }
    // Every element is valid on its own, so the day does not exist in this month.
    format!("parsing time {}: day out of range", quoted(text))
}

fn digits(text: &str, count: usize) -> Option<u32> {
    let digits = text.get(..count)?;
    digits.bytes().all(|byte| byte.is_ascii_digit()).then(|| digits.parse().ok())?
}

fn zone(text: &str) -> Option<usize> {
    if text.starts_with('Z') {
        return Some(1);
    }
    let is_offset = text.starts_with(['+', '-']) && text.get(3..4) == Some(":");
    (is_offset && digits(text.get(1..)?, 2).is_some() && digits(text.get(4..)?, 2).is_some()).then_some(6)
}

#[cfg(test)]
mod tests {
    use super::{error, has_micros};

    #[test]
    fn time_errors_match_go() {
        // The expected messages are from Go 1.26.
        let check = |text: &str, expected: &str| {
            assert_eq!(error(text, "2006-01-02T15:04:05Z07:00"), format!("parsing time {text:?}{expected}"));
        };
        let layout = r#" as "2006-01-02T15:04:05Z07:00": cannot parse "#;
        check("x", &format!(r#"{layout}"x" as "2006""#));
        check("", &format!(r#"{layout}"" as "2006""#));
        check("2020-01-01", &format!(r#"{layout}"" as "T""#));
        check("2020-13-01T00:00:00Z", ": month out of range");
        check("2020-02-30T00:00:00Z", ": day out of range");
        check("2020-01-01T00:00:00", &format!(r#"{layout}"" as "Z07:00""#));
        check("2020-01-01T00:00:00Zx", ": extra text: \"x\"");
        check("2020-01-01 00:00:00Z", &format!(r#"{layout}" 00:00:00Z" as "T""#));
        check("2020-1-01T00:00:00Z", &format!(r#"{layout}"1-01T00:00:00Z" as "01""#));
        check("2020-01-01T24:00:00Z", ": hour out of range");
        check("2020-01-01T00:00:00+0200", &format!(r#"{layout}"+0200" as "Z07:00""#));
        for (text, rest, element) in [
            ("2020-01-01T00:00:00Z", "Z", ".000000"),
            ("2020-01-01T00:00:00.123Z", ".123Z", ".000000"),
            ("2020-01-01T00:00:00.1234567Z", "7Z", "Z07:00"),
        ] {
            let layout = "2006-01-02T15:04:05.000000Z07:00";
            let expected =
                format!("parsing time {text:?} as {layout:?}: cannot parse {rest:?} as {element:?}");
            assert_eq!((error(text, layout), has_micros(text)), (expected, false));
        }
        assert!(has_micros("2020-01-01T00:00:00.123456Z"));
    }
}
