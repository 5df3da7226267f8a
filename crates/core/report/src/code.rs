//! Finding codes and their registry. `seaworthy codes`, `seaworthy explain`, the manual, SARIF and the validation of
//! waivers all read it.
//!
//! The crate that reports a code defines it, so a new code compiles no crate below that one again. The registry has
//! the codes of all crates that are linked into the program.

use crate::{Finding, ObjectRef, Outcome, Rule};
use object::OrderBy;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

/// Defines and registers finding codes: a [`Code`] constant for each, and `RULES` with their [`Rule`]s.
///
/// Codes are a released interface: add, never rename.
#[macro_export]
macro_rules! define_codes {
    (family: $family:ident; $($code:ident { outcome: $outcome:ident, $($field:ident: $value:expr,)* })*) => {
        $(pub const $code: $crate::Code = $crate::Code::named(stringify!($code));)*

        pub(crate) static RULES: &[$crate::Rule] = &[$($crate::Rule {
            $($field: $value,)*
            ..$crate::Rule::new($code, $crate::Family::$family, $crate::Outcome::$outcome)
        },)*];

        $crate::inventory::submit!($crate::RuleModule { path: module_path!(), rules: RULES });
    };
}

/// The rules of one [`define_codes!`].
#[doc(hidden)]
pub struct RuleModule {
    pub path: &'static str,
    pub rules: &'static [Rule],
}

inventory::collect!(RuleModule);

#[derive(Default)]
struct Registry {
    codes: Vec<Code>,
    rules: BTreeMap<&'static str, &'static Rule>,
}

static REGISTRY: LazyLock<Registry> = LazyLock::new(|| {
    // The linker's order differs between builds.
    let mut modules: Vec<&RuleModule> = inventory::iter::<RuleModule>.into_iter().collect();
    modules.order_by_key(|module| (module.rules[0].family, module.path));

    let mut registry = Registry::default();
    for rule in modules.into_iter().flat_map(|module| module.rules) {
        let earlier = registry.rules.insert(rule.code.as_str(), rule);
        assert!(earlier.is_none(), "{} is defined twice", rule.code);
        registry.codes.push(rule.code);
    }
    registry
});

/// A finding code. Its constant is spelled as in reports, so one search finds its definition and its uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Code(&'static str);

/// The part of Seaworthy that reports a code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
    /// Only for [`define_codes!`], which also registers the code.
    #[doc(hidden)]
    pub const fn named(name: &'static str) -> Self {
        Self(name)
    }

    /// Returns every code, grouped by family.
    pub fn all() -> &'static [Self] {
        &REGISTRY.codes
    }

    pub fn parse(text: &str) -> Option<Self> {
        REGISTRY.rules.get(text).map(|rule| rule.code)
    }

    pub const fn as_str(self) -> &'static str {
        self.0
    }

    pub fn rule(self) -> &'static Rule {
        REGISTRY.rules[self.0]
    }

    pub fn family(self) -> Family {
        self.rule().family
    }

    /// Returns the worst outcome that a finding with this code has by default.
    pub fn outcome(self) -> Outcome {
        self.rule().outcome
    }

    /// Returns a one-line summary.
    pub fn meaning(self) -> &'static str {
        self.rule().meaning
    }

    /// Creates a finding with the outcome, reason and remedy of the code's rule.
    pub fn finding(self, object: ObjectRef, title: impl Into<String>) -> Finding {
        self.rule().finding(object, title)
    }

    /// Returns the codes that report a Kubernetes reason, such as `CrashLoopBackOff`. Case is ignored.
    pub fn for_reason(reason: &str) -> Vec<Self> {
        let reports = |code: &Self| code.rule().reasons.iter().any(|own| own.eq_ignore_ascii_case(reason));
        Self::all().iter().copied().filter(reports).collect()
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
            let reasons = code.rule().reasons.iter().copied();
            Some((reasons.chain([code.as_str()]).filter_map(distance).min()?, *code))
        };
        let mut matches: Vec<(usize, Self)> = Self::all().iter().filter_map(closest).collect();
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
