//! What a receiver answers to a notification.

use host::http::{Client, HttpError, Request};
use jiff::fmt::rfc2822::DateTimeParser;
use object::Time;
use std::time::Duration;

/// The parts of a response that decide whether, and when, to send again.
#[derive(Clone, Copy, Debug)]
pub struct Reply {
    pub status: u16,
    /// The delay that the header `Retry-After` asks for, or zero.
    pub retry_after: Duration,
}

impl Reply {
    /// Sends a request, and waits for the headers of the response.
    pub(crate) async fn receive(client: &Client, request: Request) -> Result<Self, HttpError> {
        let response = client.open(request).await?;
        let header = response.headers.get(http::header::RETRY_AFTER).and_then(|value| value.to_str().ok());
        let retry_after = header.and_then(|text| delay(text, host::clock::now())).unwrap_or_default();
        Ok(Self { status: response.status.as_u16(), retry_after })
    }
}

/// Parses `Retry-After`, which is a number of seconds or a date (RFC 9110, section 10.2.3).
fn delay(header: &str, now: Time) -> Option<Duration> {
    if let Ok(seconds) = header.parse() {
        return Some(Duration::from_secs(seconds));
    }

    let date = DateTimeParser::new().parse_timestamp(header).ok()?;
    u64::try_from(date.as_second() - now.unix_seconds()).ok().map(Duration::from_secs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_a_number_of_seconds_or_a_date() {
        let headers = ["10", "Thu, 01 Jan 1970 00:02:00 GMT", "Thu, 01 Jan 1970 00:00:30 GMT", "-1", "soon"];
        let delays = headers.map(|header| delay(header, Time::from_unix_seconds(60)).map(|it| it.as_secs()));
        assert_eq!(delays, [Some(10), Some(60), None, None, None]);
    }
}
