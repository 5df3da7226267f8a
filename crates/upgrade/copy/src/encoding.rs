//! Base64, gzip and PEM content within strings.

use base64ct::{Base64, Encoding};
use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use std::io::{Read, Write};

/// The limit on decompressed size: 64 MiB.
const UNPACKED_BYTES_MAX: u64 = 64 << 20;
/// Shorter strings are not decoded, because many ordinary words are valid base64.
const ENCODED_BYTES_MIN: usize = 16;

/// Decodes a string if it looks like base64.
pub(crate) fn decode(text: &str) -> Option<Vec<u8>> {
    (text.len() >= ENCODED_BYTES_MIN && text.len().is_multiple_of(4))
        .then(|| Base64::decode_vec(text).ok())
        .flatten()
}

/// Decompresses bytes if they are gzip.
pub(crate) fn gunzip(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut unpacked = Vec::new();
    let is_packed = bytes.starts_with(b"\x1f\x8b\x08");
    let read =
        is_packed.then(|| MultiGzDecoder::new(bytes).take(UNPACKED_BYTES_MAX).read_to_end(&mut unpacked));
    read?.ok().map(|_| unpacked)
}

pub(crate) fn gzip(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::default());
    packed.write_all(bytes).ok()?;
    packed.finish().ok()
}

/// Returns the content of the first PEM block in a text.
pub(crate) fn pem(text: &str) -> Option<Vec<u8>> {
    let (_, body) = text.split_once("-----BEGIN ")?;
    let (body, _) = body.split_once("-----")?.1.split_once("-----END")?;
    let body: String = body.split_whitespace().collect();
    Base64::decode_vec(&body).ok()
}
