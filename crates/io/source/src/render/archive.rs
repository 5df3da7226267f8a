//! Unpacks a packaged chart.

use flate2::read::GzDecoder;
use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::{Component, PathBuf};

/// Helm has the same limit for a decompressed chart.
pub(super) const CHART_BYTES_MAX: u64 = 100 << 20;

#[derive(Default)]
pub(crate) struct ChartArchive {
    /// The regular files, by their paths within the chart.
    pub files: BTreeMap<PathBuf, Vec<u8>>,
    /// The size of all entries after decompression.
    pub bytes: u64,
}

impl ChartArchive {
    pub(crate) fn unpack(packed: impl Read) -> io::Result<Self> {
        let mut archive = tar::Archive::new(GzDecoder::new(packed).take(CHART_BYTES_MAX));
        let mut chart = Self::default();

        for entry in archive.entries()? {
            let mut entry = entry?;
            chart.bytes = entry.raw_file_position().saturating_add(entry.size());
            if chart.bytes >= CHART_BYTES_MAX {
                return Err(io::Error::other(format!(
                    "it has more than {} MiB of files",
                    CHART_BYTES_MAX >> 20
                )));
            }

            // The first directory is the name of the chart.
            let path: PathBuf =
                entry.path()?.components().filter(|part| *part != Component::CurDir).skip(1).collect();
            if path.components().any(|part| !matches!(part, Component::Normal(_))) {
                return Err(io::Error::other("one of its paths leads outside the chart"));
            }

            if entry.header().entry_type().is_file() && !path.as_os_str().is_empty() {
                let mut content = Vec::new();
                entry.read_to_end(&mut content)?;
                chart.files.insert(path, content);
            }
        }
        Ok(chart)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::{Compression, read::GzEncoder};

    fn unpack(name: &str, size: u64) -> Result<Vec<PathBuf>, String> {
        let mut header = tar::Header::new_gnu();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_size(size);
        header.set_cksum();

        let chart = ChartArchive::unpack(GzEncoder::new(&header.as_bytes()[..], Compression::fast()));
        chart.map(|chart| chart.files.into_keys().collect()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_file_must_stay_in_the_chart_and_within_the_limit() {
        assert_eq!(unpack("./web/Chart.yaml", 0).unwrap(), [PathBuf::from("Chart.yaml")]);
        assert!(unpack("web/../../a", 0).unwrap_err().contains("outside the chart"));
        assert!(unpack("web/large", 1 << 30).unwrap_err().contains("100 MiB"));
    }
}
