//! Kubernetes timestamps: RFC 3339 in UTC, with second or microsecond precision.
//!
//! This module never reads a clock.

use crate::Value;
use jiff::civil::Date;
use std::time::Duration;

const NANOS_PER_SECOND: u32 = 1_000_000_000;
const SECONDS_PER_DAY: i64 = 86_400;
const EPOCH: Date = Date::constant(1970, 1, 1);

/// A UTC timestamp with nanosecond precision.
///
/// It represents every RFC 3339 time (years 0 to 9999) exactly.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Time {
    unix_seconds: i64,
    nanos: u32,
}

/// An invalid RFC 3339 time.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot read {0:?} as an RFC 3339 time")]
pub struct TimeError(String);

impl Time {
    pub const UNIX_EPOCH: Self = Self { unix_seconds: 0, nanos: 0 };

    /// Parses an RFC 3339 time with an optional fraction and any offset.
    ///
    /// Like Go's `time.RFC3339`, it requires upper-case `T` and `Z`, rejects leap seconds, accepts a comma
    /// before the fraction, and accepts 24 hours and 60 minutes in the offset. Digits below a nanosecond are
    /// dropped.
    pub fn parse(text: &str) -> Result<Self, TimeError> {
        read(text.as_bytes()).ok_or_else(|| TimeError(text.to_owned()))
    }

    /// Creates a time from whole seconds since 1970.
    pub const fn from_unix_seconds(unix_seconds: i64) -> Self {
        Self { unix_seconds, nanos: 0 }
    }

    /// Creates a time from nanoseconds since 1970.
    pub const fn from_nanos(nanos: i64) -> Self {
        let per_second = NANOS_PER_SECOND as i64;
        Self { unix_seconds: nanos.div_euclid(per_second), nanos: nanos.rem_euclid(per_second) as u32 }
    }

    /// Returns whole seconds since 1970, rounded down.
    pub const fn unix_seconds(self) -> i64 {
        self.unix_seconds
    }

    /// Returns the nanoseconds within the second.
    pub const fn subsec_nanos(self) -> u32 {
        self.nanos
    }

    /// Returns nanoseconds since 1970, saturating for times before 1677 or after 2262.
    pub const fn as_nanos(self) -> i64 {
        self.unix_seconds.saturating_mul(NANOS_PER_SECOND as i64).saturating_add(self.nanos as i64)
    }

    /// Drops the fraction of a second, as serializing a `metav1.Time` does.
    #[must_use]
    pub const fn truncated_to_second(self) -> Self {
        Self { nanos: 0, ..self }
    }

    /// Returns the time elapsed since `earlier`, or zero if `earlier` is later.
    pub fn since(self, earlier: Self) -> Duration {
        let nanos = self.nanos_since_year_zero() - earlier.nanos_since_year_zero();
        let nanos = u128::try_from(nanos).unwrap_or(0);
        Duration::new(
            u64::try_from(nanos / u128::from(NANOS_PER_SECOND)).unwrap_or(u64::MAX),
            (nanos % u128::from(NANOS_PER_SECOND)) as u32,
        )
    }

    fn nanos_since_year_zero(self) -> i128 {
        i128::from(self.unix_seconds) * i128::from(NANOS_PER_SECOND) + i128::from(self.nanos)
    }

    fn from_wide_nanos(nanos: i128) -> Self {
        let per_second = i128::from(NANOS_PER_SECOND);
        let limit = if nanos < 0 { i64::MIN } else { i64::MAX };
        Self {
            unix_seconds: i64::try_from(nanos.div_euclid(per_second)).unwrap_or(limit),
            nanos: nanos.rem_euclid(per_second) as u32,
        }
    }

    /// Writes the time to the second, as `metav1.Time` does: `2026-01-31T09:30:00Z`.
    pub fn rfc3339(self) -> String {
        self.write("")
    }

    /// Writes the time as Go's `time.RFC1123` does: `Fri, 17 Dec 2027 06:17:28 UTC`.
    pub fn rfc1123(self) -> String {
        const DAYS: [&str; 7] = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"];
        const MONTHS: [&str; 12] =
            ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
        let text = self.rfc3339();
        let year = &text[..4];
        let month = &text[5..7];
        let day = &text[8..10];
        let time = &text[11..19];
        let month = month.parse::<usize>().map_or("Jan", |month| MONTHS[month - 1]);
        let weekday = DAYS[self.unix_seconds.div_euclid(24 * 60 * 60).rem_euclid(7) as usize];
        format!("{weekday}, {day} {month} {year} {time} UTC")
    }

    /// Writes the time to the microsecond, as `metav1.MicroTime` does: `2026-01-31T09:30:00.000000Z`.
    pub fn rfc3339_micros(self) -> String {
        let mut fraction = *b".000000";
        write_digits(&mut fraction[1..], i64::from(self.nanos / 1_000));
        self.write(ascii(&fraction))
    }

    /// Writes the time with as many fractional digits as it needs, as Go's `time.RFC3339Nano` does.
    pub fn rfc3339_nanos(self) -> String {
        let digits = format!(".{:09}", self.nanos);
        self.write(digits.trim_end_matches('0').trim_end_matches('.'))
    }

    /// Formats the time, clamped to the years 0 to 9999 that RFC 3339 allows.
    fn write(self, fraction: &str) -> String {
        const FIRST: i64 = -62_167_219_200;
        const LAST: i64 = 253_402_300_799;
        let seconds = self.unix_seconds.clamp(FIRST, LAST);
        let days = seconds.div_euclid(SECONDS_PER_DAY);
        let second = seconds.rem_euclid(SECONDS_PER_DAY);
        let date = EPOCH + jiff::SignedDuration::from_secs(days * SECONDS_PER_DAY);
        let mut text = *b"0000-00-00T00:00:00";
        write_digits(&mut text[..4], date.year().into());
        let parts = [date.month().into(), date.day().into(), second / 3_600, second / 60 % 60, second % 60];
        for (at, part) in [5, 8, 11, 14, 17].into_iter().zip(parts) {
            write_digits(&mut text[at..at + 2], part);
        }
        let mut whole = String::with_capacity(text.len() + fraction.len() + 1);
        whole.extend([ascii(&text), fraction, "Z"]);
        whole
    }
}

/// Fills `digits` with a number that is not negative, padded with zeros.
fn write_digits(digits: &mut [u8], mut number: i64) {
    for digit in digits.iter_mut().rev() {
        *digit = b'0' + (number % 10) as u8;
        number /= 10;
    }
}

fn ascii(text: &[u8]) -> &str {
    str::from_utf8(text).expect("a time is written in ASCII")
}

/// Reads `YYYY-MM-DDThh:mm:ss[.fraction](Z|±hh:mm)`.
fn read(text: &[u8]) -> Option<Time> {
    let (date_time, rest) = text.split_at_checked(19)?;
    let separators = [(4, b'-'), (7, b'-'), (10, b'T'), (13, b':'), (16, b':')];
    if separators.iter().any(|(at, byte)| date_time[*at] != *byte) {
        return None;
    }
    let part = |from, to| number(&date_time[from..to]);
    let year = i16::try_from(part(0, 4)?).ok()?;
    let date = Date::new(year, i8::try_from(part(5, 7)?).ok()?, i8::try_from(part(8, 10)?).ok()?).ok()?;
    let hour = part(11, 13)?;
    let minute = part(14, 16)?;
    let second = part(17, 19)?;
    if hour > 23 || minute > 59 || second > 59 {
        return None;
    }
    let (nanos, zone) = fraction(rest)?;
    let midnight = date.duration_since(EPOCH).as_secs();
    let local = midnight + hour * 3_600 + minute * 60 + second;
    Some(Time { unix_seconds: local - offset_seconds(zone)?, nanos })
}

fn number(digits: &[u8]) -> Option<i64> {
    digits.iter().try_fold(0, |sum, digit| digit.is_ascii_digit().then(|| sum * 10 + i64::from(digit - b'0')))
}

/// Splits off the fraction of a second and returns it in nanoseconds.
fn fraction(text: &[u8]) -> Option<(u32, &[u8])> {
    let [b'.' | b',', rest @ ..] = text else { return Some((0, text)) };
    let count = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let digits = (0..9).map(|at| if at < count { u32::from(rest[at] - b'0') } else { 0 });
    (count > 0).then(|| (digits.fold(0, |sum, digit| sum * 10 + digit), &rest[count..]))
}

fn offset_seconds(zone: &[u8]) -> Option<i64> {
    match *zone {
        [b'Z'] => Some(0),
        [sign @ (b'+' | b'-'), h1, h2, b':', m1, m2] => {
            let hours = number(&[h1, h2])?;
            let minutes = number(&[m1, m2])?;
            let seconds = hours * 3_600 + minutes * 60;
            (hours <= 24 && minutes <= 60).then_some(if sign == b'-' { -seconds } else { seconds })
        }
        _ => None,
    }
}

impl std::ops::Add<Duration> for Time {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self::from_wide_nanos(self.nanos_since_year_zero().saturating_add_unsigned(duration.as_nanos()))
    }
}

impl std::ops::Sub<Duration> for Time {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        Self::from_wide_nanos(self.nanos_since_year_zero().saturating_sub_unsigned(duration.as_nanos()))
    }
}

/// Returns the difference, or zero if the right side is later.
impl std::ops::Sub for Time {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.since(earlier)
    }
}

impl std::str::FromStr for Time {
    type Err = TimeError;

    fn from_str(text: &str) -> Result<Self, TimeError> {
        Self::parse(text)
    }
}

/// Writes the time to the second.
impl std::fmt::Display for Time {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.rfc3339())
    }
}

impl std::fmt::Debug for Time {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.rfc3339_nanos())
    }
}

/// Writes the time to the second.
impl From<Time> for Value {
    fn from(time: Time) -> Self {
        Self::from(time.rfc3339())
    }
}

impl Value {
    /// Parses the value as an RFC 3339 time, if it is such a string.
    pub fn as_time(&self) -> Option<Time> {
        self.as_str().and_then(|text| Time::parse(text).ok())
    }
}
