//! The report that every command produces, its output formats ([`mod@write`]), and the registry of finding
//! codes ([`Code`]).
//!
//! A [`Report`] has chapters. A [`Chapter`] has checks, findings, prose, figures, tables and charts. A
//! [`Finding`] describes one root cause.
//!
//! ```
//! use report::{Chapter, CheckResult, Draft, Finding, ObjectRef, Outcome, Source, Verdict};
//!
//! report::define_codes! {
//!     family: Check;
//!     POD_CRASH_LOOP { outcome: Fail, meaning: "a container keeps crashing", }
//! }
//!
//! let pod = ObjectRef::new("v1", "Pod", "shop", "cart-5d4f-x2x");
//! let finding = Finding::new(POD_CRASH_LOOP, Outcome::Fail, pod, "container is in CrashLoopBackOff")
//!     .about(["Deployment", "shop", "cart", "app"])
//!     .because("the Deployment has fewer ready replicas than desired")
//!     .remedy("kubectl logs --previous -n shop cart-5d4f-x2x -c app");
//! let check = CheckResult::new("pod-health", "compute", "every pod runs and is ready").with_findings([finding]);
//!
//! let mut draft = Draft::new("check", Source::new("manifests", "a directory"));
//! draft.chapters.push(Chapter::of_checks("validate", "Validate", [check]));
//! let report = draft.conclude();
//! assert_eq!(report.verdict.result, Verdict::Findings);
//! assert_eq!(report.verdict.exit_code, 1);
//! assert!(report::write::text(&report, &Default::default()).contains("POD_CRASH_LOOP"));
//! ```
//!
//! # Invariants
//!
//! - The JSON form is a stable public format, described by `docs/report.schema.json`. Fields are added, never
//!   renamed or removed.
//! - A report depends only on its contents and on what `redact` masks: not on a clock, a terminal or the
//!   environment.

pub mod change;
mod chapter;
pub mod claims;
mod code;
pub mod codes;
mod coverage;
mod decision;
pub mod duration;
mod edge;
mod examined;
mod figure;
mod finding;
mod fixes;
pub mod fleet;
mod headline;
mod model;
mod note;
mod observation;
mod outcome;
mod phrase;
mod probe_record;
mod rank;
mod redaction;
mod remedy;
mod rule;
pub mod runbook;
mod too_new;
pub mod unreachable;
mod verdict;
pub mod write;

pub use chapter::{Chapter, CheckResult, NotGiven, ResourceCount};
pub use code::{Code, Family, RuleModule};
pub use coverage::{Coverage, Gap, GapKind, UnreadSource};
pub use decision::Decision;
pub use edge::EdgeKind;
pub use examined::Examined;
pub use figure::{Chart, ChartKind, Figure, Goal, Mark, Series, Table, quantity};
pub use finding::{Basis, Evidence, FieldRef, Finding, Impact, Location, MissingRule, ObjectRef, Standing};
pub use fixes::{FindingRef, Fixes, Patch, RemainingDowntime, Unfixed, UnfixedStatus};
pub use headline::Headline;
#[doc(hidden)]
pub use inventory;
pub use model::{Draft, Report, SCHEMA_VERSION, Source, Tool, Unread};
pub use note::{Note, NoteKind};
pub use observation::{Observation, ObservationKind};
pub use outcome::Outcome;
pub use phrase::{abbreviate, bytes, count_of, first_items, plural};
pub use probe_record::{ProbeProblem, ProbeRecord, ProbeStatus};
pub use rank::group_by_shared_cause;
pub use remedy::{Action, Fix, LastResort, Protection, Rollback};
pub use rule::{Effect, Rule};
pub use too_new::TooNew;
pub use verdict::{Counts, Judgement, Problem, ProblemKind, Verdict};
