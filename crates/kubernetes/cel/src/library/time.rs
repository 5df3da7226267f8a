//! The accessor functions of timestamps and durations.
//!
//! Upstream: `common/types/timestamp.go` of `cel-go`.

use super::NativeFunction;
use super::strings::text;
use crate::value::{EvalError, EvalResult, Val};
use object::{Time, Zone};

const SECONDS_PER_DAY: i64 = 86_400;

pub(super) fn find(name: &str) -> Option<NativeFunction> {
    Some(match name {
        "getFullYear" => |args| date(args, |date| date.year),
        "getMonth" => |args| date(args, |date| date.month - 1),
        "getDayOfMonth" => |args| date(args, |date| date.day - 1),
        "getDate" => |args| date(args, |date| date.day),
        "getDayOfYear" => |args| date(args, |date| date.day_of_year),
        "getDayOfWeek" => |args| date(args, |date| (date.days + 4).rem_euclid(7)),
        "getHours" => |args| clock(args, 3_600_000_000_000, 24),
        "getMinutes" => |args| clock(args, 60_000_000_000, 60),
        "getSeconds" => |args| clock(args, 1_000_000_000, 60),
        "getMilliseconds" => |args| clock(args, 1_000_000, 1_000),
        _ => return None,
    })
}

struct Date {
    /// Since 1970-01-01.
    days: i64,
    year: i64,
    month: i64,
    day: i64,
    day_of_year: i64,
}

/// Returns the Unix time shifted to the requested time zone.
fn local_seconds(time: Time, args: &[Val<'_>]) -> Result<i64, EvalError> {
    if args.len() < 2 {
        return Ok(time.unix_seconds());
    }
    let name = text(args, 1)?;
    let offset = match name.split_once(':') {
        Some((hours, minutes)) => {
            let number = |text: &str| text.parse::<i64>().map_err(|error| EvalError::new(error.to_string()));
            let hours = number(hours)?;
            let minutes = number(minutes)?;
            hours * 3_600 + if name.starts_with('-') { -minutes } else { minutes } * 60
        }
        None => match Zone::named(name) {
            Some(zone) => zone.offset_seconds(time),
            None => return Err(EvalError::new(format!("unknown time zone {name}"))),
        },
    };
    Ok(time.unix_seconds().saturating_add(offset))
}

fn date<'a>(args: &[Val<'a>], part: fn(&Date) -> i64) -> EvalResult<'a> {
    let Val::Timestamp(time) = &args[0] else { return Err(EvalError::no_overload()) };
    Ok(Val::Int(part(&calendar(local_seconds(*time, args)?.div_euclid(SECONDS_PER_DAY)))))
}

/// Converts days since 1970-01-01 to a date. Years are counted from March, so that the leap day comes last.
fn calendar(days: i64) -> Date {
    let shifted = days + 719_468;
    let era = shifted.div_euclid(146_097);
    let of_era = shifted.rem_euclid(146_097);
    let year_of_era = (of_era - of_era / 1_460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let march_month = (5 * of_year + 2) / 153;
    let day = of_year - (153 * march_month + 2) / 5 + 1;
    let month = if march_month < 10 { march_month + 3 } else { march_month - 9 };
    let year = year_of_era + era * 400 + i64::from(month <= 2);
    let leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let before = [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334][month as usize - 1];
    let day_of_year = before + day - 1 + i64::from(leap && month > 2);
    Date { days, year, month, day, day_of_year }
}

/// Returns a component of a timestamp's time of day, or a whole duration in that unit.
fn clock<'a>(args: &[Val<'a>], unit_nanos: i64, units: i64) -> EvalResult<'a> {
    match &args[0] {
        Val::Duration(nanos) => Ok(Val::Int(nanos / unit_nanos)),
        Val::Timestamp(time) => {
            let second = local_seconds(*time, args)?.rem_euclid(SECONDS_PER_DAY);
            let nanos = second * 1_000_000_000 + i64::from(time.subsec_nanos());
            Ok(Val::Int(nanos / unit_nanos % units))
        }
        _ => Err(EvalError::no_overload()),
    }
}

#[cfg(test)]
mod tests {
    use super::calendar;

    #[test]
    fn day_numbers_convert_to_dates() {
        let check = |days: i64, expected: (i64, i64, i64, i64)| {
            let date = calendar(days);
            assert_eq!((date.year, date.month, date.day, date.day_of_year), expected, "{days}");
        };
        check(0, (1970, 1, 1, 0));
        check(-1, (1969, 12, 31, 364));
        check(11_016, (2000, 2, 29, 59));
        check(11_017, (2000, 3, 1, 60));
        check(20_804, (2026, 12, 17, 350));
    }
}
