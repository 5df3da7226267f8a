//! The versions between which an upgrade is checked. They include versions whose APIs are not known.

use std::ops::RangeInclusive;

use report::{Gap, GapKind};
use schema::{ClusterVersion, KubernetesVersion};

use super::Upgrade;

const MINOR_MIN: u32 = 10;
/// The releases of five years. A larger number is a typing error, and each minor version on the way costs a simulation.
const MINORS_AHEAD_MAX: u32 = 15;

/// A text that is not the version of a past or foreseeable release.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidVersion {
    #[error("{0:?} is not a Kubernetes version such as 1.36")]
    Malformed(String),
    #[error("Kubernetes 1.{0} is out of range; expected a version from 1.{first} to 1.{last}", first = accepted().start(), last = accepted().end())]
    OutOfRange(u32),
}

fn accepted() -> RangeInclusive<u32> {
    MINOR_MIN..=u32::from(KubernetesVersion::LATEST.minor()) + MINORS_AHEAD_MAX
}

/// Parses the source or the target of an upgrade, such as `1.23` or `v1.38.1-gke.100`.
pub fn parse_upgrade_version(text: &str) -> Result<ClusterVersion, InvalidVersion> {
    let version = ClusterVersion::parse(text).ok_or_else(|| InvalidVersion::Malformed(text.to_owned()))?;

    if accepted().contains(&version.minor) {
        Ok(version)
    } else {
        Err(InvalidVersion::OutOfRange(version.minor))
    }
}

/// Returns the newest version with API tables that is not newer than a version.
pub(super) fn tables_up_to(version: ClusterVersion) -> Option<KubernetesVersion> {
    Some(version.nearest_supported()).filter(|known| u32::from(known.minor()) <= version.minor)
}

impl Upgrade {
    /// Returns whether the target is newer than all API tables.
    pub(super) fn is_beyond_tables(self) -> bool {
        self.to.minor > KubernetesVersion::LATEST.minor().into()
    }

    /// Returns what cannot be checked, because a version has no API tables.
    pub(super) fn unchecked(self) -> Option<Gap> {
        let subject = if self.is_beyond_tables() {
            format!("APIs, gates and flags removed after {}", KubernetesVersion::LATEST)
        } else if self.from.supported().is_none() {
            format!("gates, metrics and alpha APIs removed up to {}", KubernetesVersion::OLDEST_SUPPORTED)
        } else {
            return None;
        };

        let reason = "Seaworthy has no tables of these versions; test their binaries with `seaworthy rehearse \
            --control-plane real`";
        Some(Gap::new(GapKind::NotVerified, subject, reason))
    }
}
