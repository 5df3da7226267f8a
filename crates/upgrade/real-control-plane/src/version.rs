//! Kubernetes versions, including those that the simulator does not know.

use crate::flags::{Component, containers_of};
use std::fmt;
use std::str::FromStr;
use view::View;

/// A version such as `1.34` or `1.34.3`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    pub minor: u16,
    /// `None` matches any patch version.
    pub patch: Option<u16>,
}

#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not a Kubernetes version such as 1.34 or 1.34.3")]
pub struct InvalidVersion(String);

impl Version {
    pub(crate) fn matches(self, other: Self) -> bool {
        self.minor == other.minor && (self.patch.is_none() || self.patch == other.patch)
    }

    pub(crate) fn any_patch(self) -> Self {
        Self { patch: None, ..self }
    }
}

impl FromStr for Version {
    type Err = InvalidVersion;

    /// Also accepts a leading `v`, and a suffix as in `v1.33.4-gke.100` or `v1.33.4+k3s1`.
    fn from_str(text: &str) -> Result<Self, InvalidVersion> {
        let numbers = text.strip_prefix('v').unwrap_or(text).split(['-', '+']).next().unwrap_or_default();
        let numbers: Option<Vec<u16>> = numbers.split('.').map(|number| number.parse().ok()).collect();
        match numbers.as_deref() {
            Some(&[1, minor]) => Ok(Self { minor, patch: None }),
            Some(&[1, minor, patch]) => Ok(Self { minor, patch: Some(patch) }),
            _ => Err(InvalidVersion(text.to_owned())),
        }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "1.{}", self.minor)?;
        self.patch.map_or(Ok(()), |patch| write!(out, ".{patch}"))
    }
}

/// The version before the upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartingVersion {
    /// The user chose it, so no other patch version may replace it.
    Given(Version),
    Detected(Version),
}

impl StartingVersion {
    /// Returns the version that the API server reported, or else that of its image, or else that of the newest kubelet.
    pub fn detect(view: &View) -> Option<Self> {
        let of_images = || {
            let images =
                containers_of(view, Component::ApiServer).map(|(_, container)| container["image"].str());
            images.filter_map(|image| image.split('@').next()?.rsplit(':').next()?.parse().ok()).min()
        };
        let of_kubelets = || {
            let versions = view.list("nodes").map(|node| node["status"]["nodeInfo"]["kubeletVersion"].str());
            versions.filter_map(|version| version.parse().ok()).max()
        };
        let reported = view.kubernetes_version().and_then(|version| version.parse().ok());
        reported.or_else(of_images).or_else(of_kubelets).map(Self::Detected)
    }

    pub fn version(self) -> Version {
        match self {
            Self::Given(version) | Self::Detected(version) => version,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_parsed_with_vendor_suffixes() {
        let parsed = |text: &str| text.parse::<Version>().ok().map(|version| version.to_string());
        for (text, expected) in [("1.99", "1.99"), ("v1.33.4+k3s1", "1.33.4"), ("v1.38.0-rc.1", "1.38.0")] {
            assert_eq!(parsed(text).as_deref(), Some(expected));
        }
        for text in ["", "latest", "2.1", "1", "1.34.x", "1.34.0.1", "1.99999999"] {
            assert_eq!(parsed(text), None, "{text}");
        }
    }
}
