//! Reads gzip, xz, tar and zip archives, also nested ones, in memory. Nothing is written to disk.

use super::xz::XzDecoder;
use flate2::read::{DeflateDecoder, MultiGzDecoder};
use rawzip::{CompressionMethod, ZipArchive};
use std::cell::Cell;
use std::io::{self, Read};
use std::path::Path;
use std::rc::Rc;

/// The nesting limit for archives. A `.tar.gz` counts as two levels.
pub(super) const NESTED_MAX: usize = 8;

/// The limit for the compression ratio. 3,000 pods that differ only in name reach 157:1; zeros reach 1,000:1,
/// the maximum of gzip.
const EXPANSION_MAX: u64 = 400;

/// The size up to which the compression ratio is not limited: 16 MiB.
const EXPANDED_BYTES_FREE: u64 = 16 << 20;

/// How many leading bytes identify a file's format.
pub(super) const HEAD_BYTES: usize = 4096;

/// The format of a file, detected from its content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileFormat {
    Gzip,
    Xz,
    Tar,
    Zip,
    /// An unsupported compression format: its name, and the command that unpacks it.
    Unsupported(&'static str, &'static str),
    Plain,
}

/// The magic bytes, name and unpack command of each unsupported compression format.
const UNSUPPORTED_FORMATS: [(&[u8], &str, &str); 5] = [
    (b"\x28\xb5\x2f\xfd", "zstd", "zstd -d"),
    (b"BZh", "bzip2", "bunzip2"),
    (b"\x04\x22\x4d\x18", "lz4", "lz4 -d"),
    (b"7z\xbc\xaf\x27\x1c", "7-Zip", "7z x"),
    (b"Rar!\x1a\x07", "RAR", "unrar x"),
];

impl FileFormat {
    /// Detects the format from the first [`HEAD_BYTES`].
    pub(super) fn of(head: &[u8]) -> Self {
        if head.starts_with(b"\x1f\x8b\x08") {
            Self::Gzip
        } else if head.starts_with(b"\xfd7zXZ\0") {
            Self::Xz
        } else if head.starts_with(b"PK\x03\x04") || head.starts_with(b"PK\x05\x06") {
            Self::Zip
        } else if is_tar(head) {
            Self::Tar
        } else {
            let closed = UNSUPPORTED_FORMATS.iter().find(|(magic, ..)| head.starts_with(magic));
            closed.map_or(Self::Plain, |(_, name, command)| Self::Unsupported(name, command))
        }
    }
}

/// Recognises a tar header by its checksum, which even the oldest tar formats have.
fn is_tar(head: &[u8]) -> bool {
    let Some(header) = head.get(..512) else { return false };
    let written = std::str::from_utf8(&header[148..156]).unwrap_or_default();
    let written = u32::from_str_radix(written.trim_matches(['\0', ' ']), 8);
    let sum = |bytes: &[u8]| bytes.iter().map(|byte| u32::from(*byte)).sum::<u32>();
    written == Ok(sum(&header[..148]) + 8 * u32::from(b' ') + sum(&header[156..]))
}

/// Counts compressed and decompressed bytes across all nested archives of one file.
#[derive(Clone, Debug, Default)]
pub(super) struct ExpansionCounter {
    taken: Rc<Cell<u64>>,
    given: Rc<Cell<u64>>,
}

/// Counts the bytes that are read.
struct CountingReader<R>(R, Rc<Cell<u64>>);

impl<R: Read> Read for CountingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        self.1.set(self.1.get() + length as u64);
        Ok(length)
    }
}

/// Fails when the compression ratio exceeds the limit.
struct RatioLimitedReader<R>(CountingReader<R>, Rc<Cell<u64>>);

impl<R: Read> Read for RatioLimitedReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        let given = self.0.1.get();
        let taken = self.1.get();
        if given > EXPANDED_BYTES_FREE.max(taken.saturating_mul(EXPANSION_MAX)) {
            let message = format!(
                "the archive expands to more than {EXPANSION_MAX} times its size and may be a decompression \
                 bomb"
            );
            return Err(io::Error::new(io::ErrorKind::QuotaExceeded, message));
        }
        Ok(length)
    }
}

impl ExpansionCounter {
    fn bounded<R, D>(
        &self,
        packed: R,
        decoder: impl FnOnce(CountingReader<R>) -> D,
    ) -> RatioLimitedReader<D> {
        let decoder = decoder(CountingReader(packed, self.taken.clone()));
        RatioLimitedReader(CountingReader(decoder, self.given.clone()), self.taken.clone())
    }

    /// Opens a gzip stream, which may have several members.
    pub(super) fn gunzip(&self, packed: impl Read) -> impl Read {
        self.bounded(packed, MultiGzDecoder::new)
    }

    /// Opens an xz stream.
    pub(super) fn unxz(&self, packed: impl Read) -> impl Read {
        self.bounded(packed, XzDecoder::new)
    }
}

/// Calls `visit` with the name and content of each file in a tar.
pub(super) fn each_of_tar(
    packed: impl Read,
    mut visit: impl FnMut(&str, &mut dyn Read) -> io::Result<()>,
) -> io::Result<()> {
    let mut archive = tar::Archive::new(packed);
    for entry in archive.entries()? {
        let mut entry = entry?;
        // Skip links, which cannot be resolved here, and sparse files, whose holes may be huge.
        if entry.header().entry_type().is_file() {
            let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            visit(&name, &mut entry)?;
        }
    }
    Ok(())
}

/// Calls `visit` with the name and content of each file in a zip.
pub(super) fn each_of_zip(
    packed: &[u8],
    expansion: &ExpansionCounter,
    mut visit: impl FnMut(&str, &mut dyn Read) -> io::Result<()>,
) -> io::Result<()> {
    let archive = ZipArchive::from_slice(packed).map_err(io::Error::other)?;
    let mut entries = archive.entries();
    while let Some(entry) = entries.next_entry().map_err(io::Error::other)? {
        if entry.is_dir() {
            continue;
        }
        let name = String::from_utf8_lossy(entry.file_path().as_ref()).into_owned();
        let method = entry.compression_method();
        let is_encrypted = entry.flags().is_encrypted();
        let file = archive.get_entry(entry.wayfinder()).map_err(io::Error::other)?;
        if is_encrypted {
            visit(
                &name,
                &mut FailingReader("the zip entry is encrypted; unpack the archive with its password first"),
            )?;
        } else if method == CompressionMethod::STORE {
            visit(&name, &mut file.verifying_reader(expansion.bounded(file.data(), |data| data)))?;
        } else if method == CompressionMethod::DEFLATE {
            visit(&name, &mut file.verifying_reader(expansion.bounded(file.data(), DeflateDecoder::new)))?;
        } else {
            visit(&name, &mut FailingReader("unsupported zip compression method; unpack the archive first"))?;
        }
    }
    Ok(())
}

/// A reader that fails with this message.
struct FailingReader(&'static str);

impl Read for FailingReader {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(io::Error::new(io::ErrorKind::Unsupported, self.0))
    }
}

/// Returns whether a file is a gzipped tar of one directory that has a `Chart.yaml`.
pub fn is_packaged_chart(path: &Path) -> bool {
    // Helm writes that file first, and a large dump must not be unpacked twice.
    const SEARCHED_BYTES_MAX: u64 = 4 << 20;

    if !path.is_file() || path.extension().is_none_or(|ending| ending != "tgz" && ending != "gz") {
        return false;
    }
    let Ok(file) = std::fs::File::open(path) else { return false };
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(file).take(SEARCHED_BYTES_MAX));
    let Ok(entries) = archive.entries() else { return false };

    entries.map_while(Result::ok).any(|entry| {
        entry.path().is_ok_and(|name| name.ends_with("Chart.yaml") && name.components().count() == 2)
    })
}
