//! The registry of finding codes. `seaworthy codes`, `docs/CODES.md` and the validation of waivers all read it.

use crate::Outcome;
use std::cmp::Ordering;
use std::fmt;

macro_rules! codes {
    ($($family:ident { $($code:ident: $outcome:ident, $meaning:literal;)* })*) => {
        /// A finding code. Variants are spelled as in reports, so one search finds the code and its uses.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[expect(non_camel_case_types, reason = "variants are spelled as in reports")]
        pub enum Code {
            $($($code,)*)*
        }

        impl Code {
            /// Every code, grouped by family.
            pub const ALL: &[Self] = &[$($(Self::$code,)*)*];
        }

        pub(super) static ROWS: [(&str, Family, Outcome, &str); Code::ALL.len()] =
            [$($((stringify!($code), Family::$family, Outcome::$outcome, $meaning),)*)*];
    };
}

mod table;

pub use table::Code;
use table::ROWS;

/// The part of Seaworthy that reports a code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    Check,
    ActiveCheck,
    Probe,
    Drift,
    Trial,
    Rehearse,
    Copy,
    Simulation,
    Workflow,
    Catalog,
    Reporting,
}

impl Family {
    /// Returns the commands that report the codes of this family.
    pub const fn commands(self) -> &'static str {
        match self {
            Self::Check => "check",
            Self::ActiveCheck => "check --active",
            Self::Probe => "probe",
            Self::Drift => "drift",
            Self::Trial => "trial",
            Self::Rehearse => "rehearse",
            Self::Copy => "copy",
            Self::Simulation => "simulate, explore",
            Self::Workflow => "workflow, steps",
            Self::Catalog => "catalog verify",
            Self::Reporting => "--waivers, --reports, serve",
        }
    }
}

impl Code {
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.as_str() == text)
    }

    pub const fn as_str(self) -> &'static str {
        ROWS[self as usize].0
    }

    pub const fn family(self) -> Family {
        ROWS[self as usize].1
    }

    /// Returns the worst outcome that a finding with this code has by default.
    pub const fn outcome(self) -> Outcome {
        ROWS[self as usize].2
    }

    /// Returns a one-line summary.
    pub const fn meaning(self) -> &'static str {
        ROWS[self as usize].3
    }
}

/// Codes sort by name, so the order of a report does not depend on the order of the table.
impl Ord for Code {
    fn cmp(&self, other: &Self) -> Ordering {
        self.as_str().cmp(other.as_str())
    }
}

impl PartialOrd for Code {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// Compares [`crate::Finding::code`], which is text because a stored report may come from another release.
impl PartialEq<Code> for String {
    fn eq(&self, code: &Code) -> bool {
        self == code.as_str()
    }
}
