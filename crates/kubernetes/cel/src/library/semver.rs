//! Semantic versions, with the error messages of `github.com/blang/semver/v4`.

use std::cmp::Ordering;
use std::fmt::{self, Display};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Semver {
    /// Major, minor and patch.
    pub(crate) numbers: [u64; 3],
    prerelease: Vec<String>,
}

/// A string that is not a semantic version.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SemverError {
    #[error("Version string empty")]
    Empty,
    #[error("No Major.Minor.Patch elements found")]
    MissingParts,
    #[error("Prerelease is empty")]
    EmptyPrerelease,
    #[error("Build meta data is empty")]
    EmptyBuild,
    #[error("short version cannot contain PreRelease/Build meta data")]
    ShortWithSuffix,
    #[error("Invalid character(s) found in prerelease {0:?}")]
    InvalidPrerelease(String),
    #[error("Numeric PreRelease version must not contain leading zeroes {0:?}")]
    PrereleaseLeadingZero(String),
    #[error("Invalid character(s) found in build meta data {0:?}")]
    InvalidBuild(String),
    #[error("Invalid character(s) found in {name} number {text:?}")]
    InvalidNumber { name: &'static str, text: String },
    #[error("{title} number must not contain leading zeroes {text:?}")]
    LeadingZero { title: &'static str, text: String },
    #[error("strconv.ParseUint: parsing {0:?}: value out of range")]
    OutOfRange(String),
}

impl Semver {
    /// Parses a version. With `normalize`, `v1` is accepted as `1.0.0`.
    pub(crate) fn parse(text: &str, normalize: bool) -> Result<Self, SemverError> {
        if normalize { Self::read(&complete(text)?) } else { Self::read(text) }
    }

    fn read(text: &str) -> Result<Self, SemverError> {
        if text.is_empty() {
            return Err(SemverError::Empty);
        }
        let parts: Vec<&str> = text.splitn(3, '.').collect();
        let [major, minor, rest] = parts.as_slice() else {
            return Err(SemverError::MissingParts);
        };

        let (rest, build) = rest.split_once('+').map_or((*rest, None), |(rest, build)| (rest, Some(build)));
        let (patch, prerelease) =
            rest.split_once('-').map_or((rest, None), |(patch, prerelease)| (patch, Some(prerelease)));
        let numbers = [
            number(major, "major", "Major")?,
            number(minor, "minor", "Minor")?,
            number(patch, "patch", "Patch")?,
        ];

        let prerelease: Vec<String> = prerelease
            .map(|prerelease| prerelease.split('.').map(str::to_owned).collect())
            .unwrap_or_default();
        for part in &prerelease {
            if part.is_empty() {
                return Err(SemverError::EmptyPrerelease);
            }
            if !is_word(part) {
                return Err(SemverError::InvalidPrerelease(part.clone()));
            }
            if is_number(part) && part.len() > 1 && part.starts_with('0') {
                return Err(SemverError::PrereleaseLeadingZero(part.clone()));
            }
        }

        for part in build.into_iter().flat_map(|build| build.split('.')) {
            if part.is_empty() {
                return Err(SemverError::EmptyBuild);
            }
            if !is_word(part) {
                return Err(SemverError::InvalidBuild(part.to_owned()));
            }
        }

        Ok(Self { numbers, prerelease })
    }

    /// Compares versions; a pre-release comes before its release.
    pub(crate) fn compare(&self, other: &Self) -> Ordering {
        let by_part = || {
            let both = self.prerelease.iter().zip(&other.prerelease);
            let first = both.map(|(a, b)| compare_parts(a, b)).find(|order| order.is_ne());
            first.unwrap_or_else(|| self.prerelease.len().cmp(&other.prerelease.len()))
        };
        self.numbers
            .cmp(&other.numbers)
            .then_with(|| self.prerelease.is_empty().cmp(&other.prerelease.is_empty()))
            .then_with(by_part)
    }
}

/// Formats the version without its build metadata.
impl Display for Semver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.numbers;
        write!(f, "{major}.{minor}.{patch}")?;
        if self.prerelease.is_empty() { Ok(()) } else { write!(f, "-{}", self.prerelease.join(".")) }
    }
}

fn compare_parts(a: &str, b: &str) -> Ordering {
    match (a.parse::<u64>(), b.parse::<u64>()) {
        (Ok(a), Ok(b)) => a.cmp(&b),
        (Ok(_), Err(_)) => Ordering::Less,
        (Err(_), Ok(_)) => Ordering::Greater,
        _ => a.cmp(b),
    }
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_word(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

fn number(text: &str, name: &'static str, title: &'static str) -> Result<u64, SemverError> {
    if !is_number(text) {
        return Err(SemverError::InvalidNumber { name, text: text.to_owned() });
    }
    if text.len() > 1 && text.starts_with('0') {
        return Err(SemverError::LeadingZero { title, text: text.to_owned() });
    }
    text.parse().map_err(|_| SemverError::OutOfRange(text.to_owned()))
}

/// Drops a leading `v` and zeroes, and adds the numbers that are missing.
fn complete(text: &str) -> Result<String, SemverError> {
    let text = text.strip_prefix('v').unwrap_or(text);
    let mut parts: Vec<String> = text
        .splitn(3, '.')
        .map(|part| {
            let plain = part.trim_start_matches('0');
            let bare = !plain.starts_with(|first: char| first.is_ascii_digit());
            if part.len() > 1 && bare {
                format!("0{plain}")
            } else if part.len() > 1 {
                plain.to_owned()
            } else {
                part.to_owned()
            }
        })
        .collect();
    if parts.len() < 3 && parts.last().is_some_and(|last| last.contains(['+', '-'])) {
        return Err(SemverError::ShortWithSuffix);
    }
    parts.resize(3, "0".to_owned());
    Ok(parts.join("."))
}
