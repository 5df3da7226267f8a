//! What is compressed or packed, opened in memory: gzip, tar and zip, in each other too. Nothing is ever written.

use flate2::read::{DeflateDecoder, MultiGzDecoder};
use rawzip::{CompressionMethod, ZipArchive};
use std::cell::Cell;
use std::io::{self, Read};
use std::rc::Rc;

/// Archives lie in each other no deeper than this; a `.tar.gz` is two.
pub(super) const NESTED_MAX: usize = 8;

/// This many times its size may a compressed file hold. Three thousand pods that are alike but for their names shrink to a
/// 157th; zeros to a thousandth, which is as much as the format can do.
const EXPANSION_MAX: u64 = 400;

/// So much may any compressed file hold, however small it is: 16 MiB.
const EXPANDED_BYTES_FREE: u64 = 16 << 20;

/// How many bytes tell what a file is.
pub(super) const HEAD_BYTES: usize = 4096;

/// What a file is, by its content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    Gzip,
    Tar,
    Zip,
    /// Compressed in a way that is not read, with the command that opens it.
    Closed(&'static str, &'static str),
    /// Anything else.
    Plain,
}

/// What files that are compressed otherwise begin with, what that is called, and what opens it.
const CLOSED: [(&[u8], &str, &str); 6] = [
    (b"\xfd7zXZ\0", "xz", "xz -d"),
    (b"\x28\xb5\x2f\xfd", "zstd", "zstd -d"),
    (b"BZh", "bzip2", "bunzip2"),
    (b"\x04\x22\x4d\x18", "lz4", "lz4 -d"),
    (b"7z\xbc\xaf\x27\x1c", "7-Zip", "7z x"),
    (b"Rar!\x1a\x07", "RAR", "unrar x"),
];

impl Form {
    /// Recognises a file by its first [`HEAD_BYTES`].
    pub(super) fn of(head: &[u8]) -> Self {
        if head.starts_with(b"\x1f\x8b\x08") {
            Self::Gzip
        } else if head.starts_with(b"PK\x03\x04") || head.starts_with(b"PK\x05\x06") {
            Self::Zip
        } else if is_tar(head) {
            Self::Tar
        } else {
            let closed = CLOSED.iter().find(|(magic, ..)| head.starts_with(magic));
            closed.map_or(Self::Plain, |(_, name, command)| Self::Closed(name, command))
        }
    }
}

/// Tells a tar's first header by its checksum, which the oldest tars have too.
fn is_tar(head: &[u8]) -> bool {
    let Some(header) = head.get(..512) else { return false };
    let written = std::str::from_utf8(&header[148..156]).unwrap_or_default();
    let written = u32::from_str_radix(written.trim_matches(['\0', ' ']), 8);
    let sum = |bytes: &[u8]| bytes.iter().map(|byte| u32::from(*byte)).sum::<u32>();
    written == Ok(sum(&header[..148]) + 8 * u32::from(b' ') + sum(&header[156..]))
}

/// How much was read of compressed data, and how much came out of it: over all archives of one file.
#[derive(Clone, Debug, Default)]
pub(super) struct Expansion {
    taken: Rc<Cell<u64>>,
    given: Rc<Cell<u64>>,
}

/// Counts what is read.
struct Counted<R>(R, Rc<Cell<u64>>);

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        self.1.set(self.1.get() + length as u64);
        Ok(length)
    }
}

/// Refuses to go on where little expands to very much.
struct Bounded<R>(Counted<R>, Rc<Cell<u64>>);

impl<R: Read> Read for Bounded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        let (given, taken) = (self.0.1.get(), self.1.get());
        if given > EXPANDED_BYTES_FREE.max(taken.saturating_mul(EXPANSION_MAX)) {
            let message =
                format!("it expands to more than {EXPANSION_MAX} times its size, as no manifests do");
            return Err(io::Error::new(io::ErrorKind::QuotaExceeded, message));
        }
        Ok(length)
    }
}

impl Expansion {
    fn bounded<R, D>(&self, packed: R, decoder: impl FnOnce(Counted<R>) -> D) -> Bounded<D> {
        let decoder = decoder(Counted(packed, self.taken.clone()));
        Bounded(Counted(decoder, self.given.clone()), self.taken.clone())
    }

    /// Opens a gzip stream, of several parts too.
    pub(super) fn gunzip(&self, packed: impl Read) -> impl Read {
        self.bounded(packed, MultiGzDecoder::new)
    }
}

/// Gives each file of a tar to `visit`, with its name.
pub(super) fn each_of_tar(
    packed: impl Read,
    mut visit: impl FnMut(&str, &mut dyn Read) -> io::Result<()>,
) -> io::Result<()> {
    let mut archive = tar::Archive::new(packed);
    for entry in archive.entries()? {
        let mut entry = entry?;
        // Links lead nowhere here, and of a sparse file only the holes are large.
        if entry.header().entry_type().is_file() {
            let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            visit(&name, &mut entry)?;
        }
    }
    Ok(())
}

/// Gives each file of a zip to `visit`, with its name.
pub(super) fn each_of_zip(
    packed: &[u8],
    expansion: &Expansion,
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
            visit(&name, &mut Refusing("it is encrypted; unpack it with its password first"))?;
        } else if method == CompressionMethod::STORE {
            visit(&name, &mut file.verifying_reader(expansion.bounded(file.data(), |data| data)))?;
        } else if method == CompressionMethod::DEFLATE {
            visit(&name, &mut file.verifying_reader(expansion.bounded(file.data(), DeflateDecoder::new)))?;
        } else {
            visit(&name, &mut Refusing("it is compressed in an unusual way; unpack it first"))?;
        }
    }
    Ok(())
}

/// Says on the first read why there is nothing to read.
struct Refusing(&'static str);

impl Read for Refusing {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(io::Error::new(io::ErrorKind::Unsupported, self.0))
    }
}
