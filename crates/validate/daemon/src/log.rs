//! The format of the server's log messages.

use object::Time;
use std::fmt::Display;

/// Prefixes a message with its time. Control characters become spaces, so that text from the cluster cannot forge a line.
pub(crate) fn log_line(now: Time, message: impl Display) -> String {
    format!("{now} {}", message.to_string().replace(char::is_control, " "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_stays_on_one_line() {
        assert_eq!(log_line(Time::UNIX_EPOCH, "a\nb\x1b"), "1970-01-01T00:00:00Z a b ");
    }
}
