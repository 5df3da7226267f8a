//! Reads a file of any size line by line, whether or not it is compressed.

use super::ObservedError;
use flate2::read::MultiGzDecoder;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::{Path, PathBuf};

/// The most bytes that are in memory at once: one line, one JSON document, or a whole file in UTF-16.
pub(super) const BYTES_MAX: u64 = 256 << 20;
/// The bytes by which the format is recognized.
const HEAD_BYTES: u64 = 64 << 10;

pub(super) struct Input {
    pub path: PathBuf,
    pub reader: BufReader<Box<dyn Read>>,
    /// The number of the line that was read last.
    pub line: usize,
    /// Whether a compressed file ended in the middle of its data.
    pub is_cut_off: bool,
    head: String,
}

/// Returns the first bytes of a stream, and the whole stream. A pipe cannot be read twice.
fn peek(mut stream: Box<dyn Read>) -> io::Result<(Vec<u8>, Box<dyn Read>)> {
    let mut head = Vec::new();
    match stream.by_ref().take(HEAD_BYTES).read_to_end(&mut head) {
        // The decoder reports the same error again when the lines are read.
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => Err(error),
        _ => Ok((head.clone(), Box::new(Cursor::new(head).chain(stream)))),
    }
}

impl Input {
    pub(super) fn open(path: &Path) -> Result<Self, ObservedError> {
        let failed = |source| ObservedError::Io { path: path.to_owned(), source };
        let (mut head, mut stream) = peek(Box::new(File::open(path).map_err(failed)?)).map_err(failed)?;
        if head.starts_with(b"\x1f\x8b") {
            (head, stream) = peek(Box::new(MultiGzDecoder::new(stream))).map_err(failed)?;
        }

        if head.starts_with("\u{feff}".as_bytes()) {
            stream.read_exact(&mut [0; 3]).map_err(failed)?;
        } else if head.iter().take(4).any(|byte| *byte == 0) {
            // PowerShell redirects output to a file in UTF-16.
            let mut bytes = Vec::new();
            stream.take(BYTES_MAX + 1).read_to_end(&mut bytes).map_err(failed)?;
            if bytes.len() as u64 > BYTES_MAX {
                return Err(ObservedError::TooLong { path: path.to_owned(), bytes_max: BYTES_MAX });
            }
            stream = Box::new(Cursor::new(host::text::decode_lossy(bytes).text));
        }

        let head = host::text::decode_lossy(head).text;
        Ok(Self { path: path.to_owned(), reader: BufReader::new(stream), line: 0, is_cut_off: false, head })
    }

    pub(super) fn is_audit_log(&self) -> bool {
        self.head.contains("\"auditID\"") || self.head.contains("\"EventList\"")
    }

    /// Returns whether the file is a JSON array.
    pub(super) fn is_array(&self) -> bool {
        self.head.trim_start().strip_prefix('[').is_some_and(|rest| rest.trim_start().starts_with('{'))
    }

    /// Returns whether the file has indented JSON, as jq prints it.
    pub(super) fn is_indented(&self) -> bool {
        self.head.trim_start().lines().next().is_some_and(|line| line.trim() == "{")
    }

    /// Replaces `line` with the next line. Returns `false` at the end of the file.
    pub(super) fn read_line(&mut self, line: &mut Vec<u8>) -> Result<bool, ObservedError> {
        line.clear();
        match self.reader.by_ref().take(BYTES_MAX + 1).read_until(b'\n', line) {
            Ok(0) => Ok(false),
            Ok(bytes) if bytes as u64 > BYTES_MAX => Err(self.too_long()),
            Ok(_) => {
                self.line += 1;
                Ok(true)
            }
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                self.is_cut_off = true;
                Ok(false)
            }
            Err(source) => Err(ObservedError::Io { path: self.path.clone(), source }),
        }
    }

    pub(super) fn too_long(&self) -> ObservedError {
        ObservedError::TooLong { path: self.path.clone(), bytes_max: BYTES_MAX }
    }
}
