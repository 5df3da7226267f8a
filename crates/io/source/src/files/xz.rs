//! Decompresses xz with limited memory.

use lzma_rust2::XzReader;
use std::io::{self, BufReader, ErrorKind, Read};

/// The memory limit of one decoder. A header may ask for a dictionary of 4 GiB; `xz -9` uses 64 MiB.
const MEMORY_MIB_MAX: u32 = 128;

/// Reads one or more concatenated xz streams.
pub(super) struct XzDecoder<R: Read> {
    reader: XzReader<BufReader<R>>,
    /// The first error. The tar reader goes on after an unreadable entry, but a damaged stream cannot be resumed.
    failure: Option<io::Error>,
}

impl<R: Read> XzDecoder<R> {
    pub(super) fn new(packed: R) -> Self {
        let reader = XzReader::new_mem_limit(BufReader::new(packed), true, MEMORY_MIB_MAX << 10);
        Self { reader, failure: None }
    }
}

impl<R: Read> Read for XzDecoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let failure = match &self.failure {
            Some(failure) => failure,
            None if buffer.is_empty() => return Ok(0),
            None => match self.reader.read(buffer) {
                Ok(length) => return Ok(length),
                Err(error) => &*self.failure.insert(error),
            },
        };

        Err(match failure.kind() {
            ErrorKind::OutOfMemory => io::Error::other(format!(
                "decompression needs more than {MEMORY_MIB_MAX} MiB of memory; unpack the file first with \
                 xz -d"
            )),
            // Callers would retry this kind forever.
            ErrorKind::Interrupted => io::Error::other(failure.to_string()),
            kind => io::Error::new(kind, failure.to_string()),
        })
    }
}
