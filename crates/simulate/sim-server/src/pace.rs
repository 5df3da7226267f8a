//! The relation between virtual and real time.

use sim::Instant;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// How fast virtual time advances.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Speed {
    /// A multiple of real time.
    Times(f64),
    /// From event to event, without waiting.
    Max,
    /// Only while a request is pending.
    Step,
}

/// The highest allowed multiple. Anything faster is effectively [`Speed::Max`].
const TIMES_MAX: f64 = 1e6;

impl Default for Speed {
    fn default() -> Self {
        Self::Times(1.0)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid speed {0:?}: expected `max`, `step`, or a multiple of real time such as `1x` or `10x`")]
pub struct ParseSpeedError(String);

impl FromStr for Speed {
    type Err = ParseSpeedError;

    fn from_str(text: &str) -> Result<Self, ParseSpeedError> {
        let times = || {
            let number: f64 = text.strip_suffix('x').unwrap_or(text).parse().ok()?;
            (number > 0.0 && number <= TIMES_MAX).then_some(Self::Times(number))
        };
        match text {
            "max" => Ok(Self::Max),
            "step" => Ok(Self::Step),
            _ => times().ok_or_else(|| ParseSpeedError(text.to_owned())),
        }
    }
}

impl fmt::Display for Speed {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Times(times) => write!(out, "{times}x"),
            Self::Max => write!(out, "max"),
            Self::Step => write!(out, "step"),
        }
    }
}

/// Translates between the two clocks, which both begin at zero.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    times: f64,
}

impl Pace {
    pub(crate) fn new(times: f64) -> Self {
        Self { times }
    }

    /// Converts elapsed real time to virtual time.
    pub(crate) fn virtual_at(self, real: Duration) -> Instant {
        Instant::START + scaled(real, self.times)
    }

    /// Converts virtual time to elapsed real time.
    pub(crate) fn real_at(self, instant: Instant) -> Duration {
        scaled(instant.elapsed(), self.times.recip())
    }
}

/// Multiplies a duration, saturating on overflow.
fn scaled(duration: Duration, by: f64) -> Duration {
    if by.to_bits() == 1f64.to_bits() {
        return duration;
    }
    Duration::try_from_secs_f64(duration.as_secs_f64() * by).unwrap_or(Duration::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn speeds_parse() {
        for text in ["1x", "10x", "0.5x", "max", "step"] {
            assert_eq!(text.parse::<Speed>().map(|speed| speed.to_string()), Ok(text.to_owned()));
        }
        assert_eq!("3".parse(), Ok(Speed::Times(3.0)));
        for text in ["", "x", "0x", "-1x", "fast", "NaNx", "infx", "1e9x"] {
            let error = text.parse::<Speed>().expect_err(text);
            assert!(error.to_string().contains("such as `1x` or `10x`"), "{error}");
        }
    }

    #[test]
    fn the_two_clocks_agree() {
        let pace = Pace::new(10.0);
        assert_eq!(pace.virtual_at(Duration::from_secs(3)), Instant::from_secs(30));
        assert_eq!(pace.real_at(Instant::from_secs(30)), Duration::from_secs(3));
        assert_eq!(Pace::new(1.0).virtual_at(Duration::from_nanos(7)), Instant::from_nanos(7));
    }
}
