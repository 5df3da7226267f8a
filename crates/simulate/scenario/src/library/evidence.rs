//! What each scenario of the corpus proves.

use crate::format::Scenario;
use controlplane::KUBERNETES;
use std::fmt;

/// The scenarios that `simulate NAME --control-plane real` has confirmed: the name, the version of the binaries, and whether
/// the run with `--fixed` passed on them too. Unless a comment says otherwise, the control runs were on 1.34.3, where the
/// scenario was confirmed as well.
const CONFIRMED: &[(&str, &str, bool)] = &[
    // All runs were on 1.36.3, built from its Go modules, because 1.34 cannot read a MutatingAdmissionPolicy in `v1`.
    ("k8s-57167", "1.36.3", true),
    ("k8s-59848", "1.34.3", false),
    ("k8s-72320", "1.34.3", false),
    ("k8s-120328", "1.34.3", false),
    ("k8s-121793", "1.34.3", false),
    ("k8s-129795", "1.36.3", true),
    ("k8s-134773", "1.36.3", false),
    ("k8s-134937", "1.36.3", false),
    ("k8s-137210", "1.36.3", false),
    ("k8s-137254", "1.36.3", false),
    ("k8s-137308", "1.34.3", false),
    ("k8s-137409", "1.36.3", false),
];

/// The strongest evidence that a scenario shows a bug of Kubernetes, and not one of the simulator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// The same property was violated on a real control plane.
    RealBinaries {
        version: &'static str,
        /// Whether the fix was seen to work there.
        with_fix: bool,
    },
    /// The component that has the bug is upstream's code, in a simulated cluster.
    RealCode { version: String },
    /// Only a model has shown the bug.
    Model,
}

/// Returns the evidence for a scenario of the corpus, resolved with its default settings.
pub fn evidence(scenario: &Scenario) -> Evidence {
    if let Some(&(_, version, with_fix)) = CONFIRMED.iter().find(|(name, ..)| *name == scenario.name) {
        return Evidence::RealBinaries { version, with_fix };
    }

    let mut programs = scenario.topology.components.values();
    let named = programs.find_map(|program| program.split_once(KUBERNETES)?.1.split(' ').next());
    named.map_or(Evidence::Model, |version| Evidence::RealCode { version: version.to_owned() })
}

impl Evidence {
    /// Names the kind of evidence.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::RealBinaries { .. } => "confirmed on real binaries",
            Self::RealCode { .. } => "real code in simulation",
            Self::Model => "model only",
        }
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.kind())?;
        match self {
            Self::RealBinaries { version, with_fix: true } => write!(out, " ({version}, also the fix)"),
            Self::RealBinaries { version, with_fix: false } => write!(out, " ({version})"),
            Self::RealCode { version } => write!(out, " ({version})"),
            Self::Model => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::library;

    #[test]
    fn evidence_is_listed_once_and_only_for_the_corpus() {
        for (name, _, with_fix) in CONFIRMED {
            assert!(library::corpus().any(|known| known == *name), "{name}");
            assert_eq!(CONFIRMED.iter().filter(|(other, ..)| other == name).count(), 1, "{name}");
            assert!(!(*with_fix && library::is_open(name)), "{name} has no fix");
        }
    }
}
