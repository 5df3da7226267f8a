//! The supported Kubernetes releases.

use object::Value;

/// A supported minor release of Kubernetes, written `1.36`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KubernetesVersion(u8);

/// An invalid or unsupported Kubernetes version.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VersionError {
    /// The text is not of the form `1.36`, `v1.36` or `v1.36.3`.
    #[error("{0:?} is not a Kubernetes version such as 1.36")]
    Malformed(String),
    /// The release is older or newer than the supported ones.
    #[error("Kubernetes 1.{0} is not known, only {first} to {last}", first = KubernetesVersion::OLDEST_SUPPORTED, last = KubernetesVersion::LATEST)]
    Unknown(u32),
}

impl KubernetesVersion {
    pub const V1_29: Self = Self(29);
    pub const V1_30: Self = Self(30);
    pub const V1_31: Self = Self(31);
    pub const V1_32: Self = Self(32);
    pub const V1_33: Self = Self(33);
    pub const V1_34: Self = Self(34);
    pub const V1_35: Self = Self(35);
    pub const V1_36: Self = Self(36);
    pub const V1_37: Self = Self(37);
    /// Every version that can be simulated, oldest first. It is a slice, so that versions can be added.
    pub const SUPPORTED: &'static [Self] = &[
        Self::V1_29,
        Self::V1_30,
        Self::V1_31,
        Self::V1_32,
        Self::V1_33,
        Self::V1_34,
        Self::V1_35,
        Self::V1_36,
        Self::V1_37,
    ];
    /// The oldest version that can be simulated.
    pub const OLDEST_SUPPORTED: Self = Self::SUPPORTED[0];
    /// Kubernetes 1.33 to 1.37, oldest first. [`Self::SUPPORTED`] has the older versions, too.
    pub const ALL: [Self; 5] = [Self::V1_33, Self::V1_34, Self::V1_35, Self::V1_36, Self::V1_37];
    /// The first version of [`Self::ALL`].
    pub const OLDEST: Self = Self::ALL[0];
    /// The newest supported release.
    pub const LATEST: Self = Self::ALL[Self::ALL.len() - 1];

    /// Parses `1.36`, `v1.36` or `v1.36.3-gke.1`. The patch version and build suffix are ignored.
    pub fn parse(text: &str) -> Result<Self, VersionError> {
        let malformed = || VersionError::Malformed(text.to_owned());
        let mut parts = text.strip_prefix('v').unwrap_or(text).splitn(3, '.');
        let major = parts.next();
        let minor = parts.next().ok_or_else(malformed)?;
        // Some vendors report the minor version as `36+`.
        let digits = minor.strip_suffix('+').unwrap_or(minor);
        if major != Some("1") || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(malformed());
        }
        let minor: u32 = digits.parse().map_err(|_| malformed())?;
        Self::from_minor(minor).ok_or(VersionError::Unknown(minor))
    }

    /// Returns the version with a minor number, if it is supported.
    pub fn from_minor(minor: u32) -> Option<Self> {
        Self::SUPPORTED.iter().copied().find(|known| u32::from(known.0) == minor)
    }

    /// Returns the position in [`Self::SUPPORTED`].
    pub fn index(self) -> usize {
        usize::from(self.0 - Self::OLDEST_SUPPORTED.0)
    }

    /// Returns the minor number, 36 for 1.36.
    pub fn minor(self) -> u8 {
        self.0
    }

    /// Returns the next release, or `None` if this is the newest supported one.
    pub fn next(self) -> Option<Self> {
        Self::from_minor(u32::from(self.0) + 1)
    }
}

impl std::fmt::Display for KubernetesVersion {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "1.{}", self.0)
    }
}

impl std::str::FromStr for KubernetesVersion {
    type Err = VersionError;

    fn from_str(text: &str) -> Result<Self, VersionError> {
        Self::parse(text)
    }
}

/// The minor version that a cluster runs, whether it can be simulated or not; written `1.23`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterVersion {
    /// The minor number, 23 for 1.23.
    pub minor: u32,
    /// Whether this is the version of the newest kubelet, because the API server's is unknown. The API server may be newer.
    pub from_kubelets: bool,
}

impl ClusterVersion {
    /// Parses a version as [`KubernetesVersion::parse`] does, but accepts every minor version.
    pub fn parse(text: &str) -> Option<Self> {
        let minor = match KubernetesVersion::parse(text) {
            Ok(version) => version.0.into(),
            Err(VersionError::Unknown(minor)) => minor,
            Err(VersionError::Malformed(_)) => return None,
        };
        Some(Self { minor, from_kubelets: false })
    }

    /// Returns the version that the API server reported, or else that of the newest kubelet among the Nodes.
    pub fn of<'a>(server: Option<&str>, nodes: impl IntoIterator<Item = &'a Value>) -> Option<Self> {
        server.and_then(Self::parse).or_else(|| {
            let kubelet = |node: &Value| Self::parse(node["status"]["nodeInfo"]["kubeletVersion"].str());
            let minor = nodes.into_iter().filter_map(kubelet).map(|version| version.minor).max()?;
            Some(Self { minor, from_kubelets: true })
        })
    }

    /// Returns the same version, if it can be simulated.
    pub fn supported(self) -> Option<KubernetesVersion> {
        KubernetesVersion::from_minor(self.minor)
    }

    /// Returns the closest version that can be simulated: the oldest for an older cluster, the newest for a
    /// newer one.
    pub fn nearest_supported(self) -> KubernetesVersion {
        let newer = KubernetesVersion::SUPPORTED.iter().find(|known| u32::from(known.0) >= self.minor);
        newer.copied().unwrap_or(KubernetesVersion::LATEST)
    }
}

impl From<KubernetesVersion> for ClusterVersion {
    fn from(version: KubernetesVersion) -> Self {
        Self { minor: version.0.into(), from_kubelets: false }
    }
}

impl std::fmt::Display for ClusterVersion {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "1.{}", self.minor)
    }
}

/// A set of releases, read from `33-37` or `33,35-37`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReleaseSet(u64);

impl ReleaseSet {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut set = 0;
        for range in text.split(',') {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let first = first.parse::<u8>().ok()?;
            let last = last.parse::<u8>().ok()?;
            (first..=last).try_for_each(|minor| {
                set |= 1_u64.checked_shl(minor.into())?;
                Some(())
            })?;
        }
        Some(Self(set))
    }

    pub(crate) fn contains(self, version: KubernetesVersion) -> bool {
        self.0 & (1 << version.0) != 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_and_user_version_formats_are_parsed() {
        for text in ["1.36", "v1.36", "v1.36.3", "1.36+", "v1.36.3-gke.1020"] {
            assert_eq!(KubernetesVersion::parse(text), Ok(KubernetesVersion::V1_36), "{text}");
        }
        for text in ["", "1", "2.36", "1.", "1.x", "36", "1.-36"] {
            assert!(matches!(KubernetesVersion::parse(text), Err(VersionError::Malformed(_))), "{text}");
        }
        let error = KubernetesVersion::parse("1.28").expect_err("too old");
        assert_eq!(error.to_string(), "Kubernetes 1.28 is not known, only 1.29 to 1.37");
    }

    #[test]
    fn a_cluster_has_its_true_version_and_is_simulated_as_the_nearest() {
        let check = |server: Option<&str>, kubelets: &[&str], expected: Option<(&str, bool, &str)>| {
            let node =
                |version: &&str| object::value!({"status": {"nodeInfo": {"kubeletVersion": *version}}});
            let nodes: Vec<Value> = kubelets.iter().map(node).collect();
            let found = ClusterVersion::of(server, &nodes)
                .map(|found| (found.to_string(), found.from_kubelets, found.nearest_supported().to_string()));
            let found =
                found.as_ref().map(|(own, from_kubelets, nearest)| (&**own, *from_kubelets, &**nearest));
            assert_eq!(found, expected, "{server:?} {kubelets:?}");
        };
        for text in [
            "v1.30.14-eks-113cf36",
            "v1.30.5-gke.1443001",
            "v1.30.4+k3s1",
            "v1.30.4+rke2r1",
            "v1.30.7+f67aeb3",
        ] {
            check(Some(text), &["v1.29.1"], Some(("1.30", false, "1.30")));
            check(None, &["v1.27.1", text, ""], Some(("1.30", true, "1.30")));
        }
        check(Some("v1.23.5"), &[], Some(("1.23", false, "1.29")));
        check(None, &["v1.36.1", "v1.40.0"], Some(("1.40", true, "1.37")));
        check(Some("v0.0.0-master"), &["v1.31.0"], Some(("1.31", true, "1.31")));
        check(None, &["unknown"], None);
    }

    #[test]
    fn release_sets_may_have_gaps() {
        let set = ReleaseSet::parse("33,35-36").expect("a set");
        let held: Vec<_> =
            KubernetesVersion::ALL.into_iter().filter(|version| set.contains(*version)).collect();
        assert_eq!(held, [KubernetesVersion::V1_33, KubernetesVersion::V1_35, KubernetesVersion::V1_36]);
        assert_eq!(ReleaseSet::parse("33-"), None);
        assert_eq!(ReleaseSet::parse("99"), None);
    }
}
