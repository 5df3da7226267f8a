//! The registry of finding codes. `seaworthy codes`, `seaworthy explain`, the manual, SARIF and the validation of
//! waivers all read it.

use crate::Outcome;
use std::cmp::Ordering;
use std::fmt;

macro_rules! codes {
    ($($family:ident { $($code:ident: $outcome:ident,)* })*) => {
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

        pub(super) static ROWS: [(&str, Family, Outcome); Code::ALL.len()] =
            [$($((stringify!($code), Family::$family, Outcome::$outcome),)*)*];
    };
}

mod explanation;
mod table;

pub use explanation::Explanation;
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
    pub fn meaning(self) -> &'static str {
        &self.explanation().meaning
    }

    pub fn explanation(self) -> &'static Explanation {
        explanation::of(self)
    }

    /// Returns the codes that report a Kubernetes reason, such as `CrashLoopBackOff`. Case is ignored.
    pub fn for_reason(reason: &str) -> Vec<Self> {
        let reports =
            |code: &Self| code.explanation().reasons.iter().any(|own| own.eq_ignore_ascii_case(reason));
        Self::ALL.iter().copied().filter(reports).collect()
    }

    /// Returns the codes whose name or reasons resemble a misspelled or partial name, the closest first.
    pub fn similar(text: &str) -> Vec<Self> {
        let typed = letters(text);
        if !SIMILAR_LENGTHS.contains(&typed.len()) {
            return Vec::new();
        }
        let distance = |known: &str| {
            let known = letters(known);
            let edits = strsim::damerau_levenshtein(&typed, &known);
            (edits <= typed.len() / 4 || known.contains(&typed)).then_some(edits)
        };
        let closest = |code: &Self| {
            let reasons = code.explanation().reasons.iter().map(String::as_str);
            Some((reasons.chain([code.as_str()]).filter_map(distance).min()?, *code))
        };
        let mut matches: Vec<(usize, Self)> = Self::ALL.iter().filter_map(closest).collect();
        matches.sort_unstable();
        matches.into_iter().take(SIMILAR_MAX).map(|(_, code)| code).collect()
    }
}

/// The number of suggestions for an unknown code.
const SIMILAR_MAX: usize = 3;
/// Shorter text matches too many codes, and longer text matches none.
const SIMILAR_LENGTHS: std::ops::RangeInclusive<usize> = 3..=80;

/// Returns the letters and digits of a name in lowercase, so that `CrashLoop` is a part of `POD_CRASH_LOOP`.
fn letters(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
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
