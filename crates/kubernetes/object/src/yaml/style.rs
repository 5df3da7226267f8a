//! Analyzes a string to decide how it is quoted.
//!
//! Upstream: `yaml_emitter_analyze_scalar` in `emitterc.go` and `resolve.go` of `go.yaml.in/yaml/v2`.

/// The properties of a string that decide how it is quoted.
pub(super) struct ScalarAnalysis {
    /// It contains a character that has a meaning in a plain scalar.
    pub has_indicator: bool,
    /// It ends with a space.
    pub ends_blank: bool,
    /// It contains characters that must be escaped, or spaces before a line break.
    pub is_special: bool,
}

impl ScalarAnalysis {
    pub fn of(text: &str) -> Self {
        let blank_at =
            |at: usize| matches!(text.as_bytes().get(at), None | Some(b' ' | b'\t' | b'\n' | b'\r'));
        let begins = match text.as_bytes() {
            [b'-', b'-', b'-', ..] | [b'.', b'.', b'.', ..] => true,
            [b'?' | b':' | b'-', ..] => blank_at(1),
            [first, ..] => b"#,[]{}&*!|>'\"%@`".contains(first),
            [] => false,
        };
        let within = |(at, byte): (usize, &u8)| match byte {
            b':' => blank_at(at + 1),
            b'#' => at > 0 && blank_at(at - 1),
            _ => false,
        };
        Self {
            has_indicator: begins || text.as_bytes().iter().enumerate().skip(1).any(within),
            ends_blank: text.ends_with(' '),
            is_special: !text.chars().all(is_printable) || text.contains(" \n"),
        }
    }
}

/// Returns whether a character can be written unescaped outside double quotes. Line breaks other than `\n`
/// cannot: upstream writes them unescaped and reads them back as spaces.
pub(super) fn is_printable(character: char) -> bool {
    matches!(character, '\n' | ' '..='~' | '\u{a0}'..='\u{2027}' | '\u{202a}'..='\u{fefe}' | '\u{ff00}'..='\u{fffd}')
}

pub(super) fn is_break(character: char) -> bool {
    matches!(character, '\n' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}')
}

pub(super) fn escaped(character: char) -> String {
    let short = match character {
        '\0' => '0',
        '\u{7}' => 'a',
        '\u{8}' => 'b',
        '\t' => 't',
        '\n' => 'n',
        '\u{b}' => 'v',
        '\u{c}' => 'f',
        '\r' => 'r',
        '\u{1b}' => 'e',
        '"' => '"',
        '\\' => '\\',
        '\u{85}' => 'N',
        '\u{a0}' => '_',
        '\u{2028}' => 'L',
        '\u{2029}' => 'P',
        other => {
            return match u32::from(other) {
                code @ ..=0xff => format!("\\x{code:02X}"),
                code @ ..=0xffff => format!("\\u{code:04X}"),
                code => format!("\\U{code:08X}"),
            };
        }
    };
    format!("\\{short}")
}

/// Returns whether another parser could read a string as a date or a base-60 number.
pub(super) fn is_ambiguous(text: &str) -> bool {
    is_timestamp(text) || is_base_60(text)
}

/// Reads `[-+]?[0-9][0-9_]*(:[0-5]?[0-9])+(\.[0-9_]*)?`.
fn is_base_60(text: &str) -> bool {
    let text = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let mut parts = whole.split(':');
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'_');
    let first = parts.next().unwrap_or_default();
    let sixtieth = |part: &str| match part.as_bytes() {
        [only] => only.is_ascii_digit(),
        [tens, ones] => (b'0'..=b'5').contains(tens) && ones.is_ascii_digit(),
        _ => false,
    };
    let mut rest = parts.peekable();
    first.starts_with(|character: char| character.is_ascii_digit())
        && digits(first)
        && digits(fraction)
        && rest.peek().is_some()
        && rest.all(sixtieth)
}

/// Reads a date, or a date and a time of day, whose parts may have one digit.
fn is_timestamp(text: &str) -> bool {
    let (date, time) = match text.split_once(['T', 't', ' ']) {
        Some((date, time)) => (date, Some(time)),
        None => (text, None),
    };
    let parts: Vec<&str> = date.split('-').collect();
    let [year, month, day] = parts[..] else { return false };
    let number = |text: &str, max: u32| {
        let fits = matches!(text.len(), 1 | 2) && text.bytes().all(|byte| byte.is_ascii_digit());
        text.parse().ok().filter(|number: &u32| fits && *number <= max)
    };
    let is_date = year.len() == 4
        && year.bytes().all(|byte| byte.is_ascii_digit())
        && number(month, 12).zip(number(day, 31)).is_some_and(|(month, day)| month > 0 && day > 0);
    let Some(time) = time.filter(|_| is_date) else { return is_date };
    // Only a time that follows a space may omit the zone.
    let clock = if text.contains(' ') {
        Some(time)
    } else if let Some(clock) = time.strip_suffix('Z') {
        Some(clock)
    } else {
        time.find(['+', '-']).map(|at| time.split_at(at)).and_then(|(clock, zone)| {
            let (hours, minutes) = zone[1..].split_once(':')?;
            (hours.len() == 2 && minutes.len() == 2).then_some(())?;
            number(hours, 24).and(number(minutes, 60)).map(|_| clock)
        })
    };
    let Some(clock) = clock else { return false };
    let (clock, fraction) = clock.split_once('.').unwrap_or((clock, "0"));
    let parts: Vec<&str> = clock.split(':').collect();
    let [hours, minutes, seconds] = parts[..] else { return false };
    number(hours, 23).and(number(minutes, 59)).and(number(seconds, 59)).is_some()
        && !fraction.is_empty()
        && fraction.bytes().all(|byte| byte.is_ascii_digit())
}
