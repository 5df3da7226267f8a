//! Splits a container's log into lines, across reconnects.

use jiff::Timestamp;

/// Longer lines are split.
const LINE_BYTES_MAX: usize = 1 << 20;
/// How much of a split line is kept back, so that the mark at the end of a command stays whole.
const MARK_BYTES_MAX: usize = 1024;

/// The position in a log whose lines start with timestamps.
#[derive(Debug, Default)]
pub(super) struct LogReader {
    /// The timestamp of the last line, and the number of lines that had it.
    last: Option<(Timestamp, usize)>,
    /// After a reconnect, how many lines with the last timestamp have yet to be skipped.
    repeats: Option<usize>,
    rest: Vec<u8>,
}

impl LogReader {
    /// Returns the `sinceTime` for a new connection. It has a resolution of one second, so lines are repeated.
    pub(super) fn reconnect(&mut self) -> String {
        self.rest.clear();
        self.repeats = self.last.map(|(_, count)| count);
        self.last.map(|(time, _)| time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()).unwrap_or_default()
    }

    /// Returns the lines that the bytes complete.
    pub(super) fn push(&mut self, bytes: &[u8]) -> Vec<String> {
        let mut lines = Vec::new();
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.rest.extend_from_slice(part);
            if part.ends_with(b"\n") {
                lines.extend(self.finish());
            } else if self.rest.len() > LINE_BYTES_MAX {
                let kept = self.rest.split_off(self.rest.len() - MARK_BYTES_MAX);
                lines.extend(self.finish());
                self.rest = kept;
            }
        }
        lines
    }

    /// Returns the current line, even if it has no newline.
    pub(super) fn finish(&mut self) -> Option<String> {
        let bytes = Some(std::mem::take(&mut self.rest)).filter(|bytes| !bytes.is_empty())?;
        let line = String::from_utf8_lossy(&bytes);
        let line = line.trim_end_matches(['\n', '\r']);
        let stamped =
            line.split_once(' ').and_then(|(time, text)| Some((time.parse::<Timestamp>().ok()?, text)));
        let Some((time, text)) = stamped else { return self.repeats.is_none().then(|| line.to_owned()) };
        match (self.last, self.repeats) {
            (Some((last, _)), Some(_)) if time < last => return None,
            (Some((last, _)), Some(repeats @ 1..)) if time == last => {
                self.repeats = Some(repeats - 1);
                return None;
            }
            (Some((last, count)), _) if time == last => self.last = Some((time, count + 1)),
            _ => self.last = Some((time, 1)),
        }
        self.repeats = None;
        Some(text.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reconnect_neither_repeats_nor_loses_a_line() {
        let log =
            b"2026-01-02T11:00:00.1+08:00 a\n2026-01-02T11:00:00.2+08:00 b\n2026-01-02T11:00:00.2+08:00 c";
        let mut reader = LogReader::default();
        assert_eq!(reader.push(&log[..log.len() - 5]), ["a", "b"]);
        assert_eq!(reader.reconnect(), "2026-01-02T03:00:00Z");
        assert!(reader.push(log).is_empty());
        assert_eq!(reader.finish().as_deref(), Some("c"));
    }
}
