//! Rules that are evaluated over the course of a run.
//!
//! A [`Judge`] names the subjects that a change affects, and evaluates one subject on a [`view::View`]. A
//! [`Property`] adds a [`Kind`]: the rule must hold always, eventually after the faults stop, sometimes, or
//! never. A [`Monitor`] follows a run commit by commit and evaluates only the affected subjects. It returns a
//! [`Verdict`] for each property: held, violated (when and by which object), or never exercised.
//!
//! ```
//! use object::{Time, Value, value};
//! use rules::property::{Monitor, Outcome, Property, judge_once};
//! use view::View;
//!
//! let now = Time::parse("2026-01-31T09:30:00Z").unwrap();
//! let owner = value!([{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": "u1", "controller": true}]);
//! let replicaset = value!({"apiVersion": "apps/v1", "kind": "ReplicaSet",
//!     "metadata": {"namespace": "shop", "name": "web", "uid": "u1"}, "spec": {"replicas": 1}});
//! let pod = |name: &str| value!({"apiVersion": "v1", "kind": "Pod",
//!     "metadata": {"namespace": "shop", "name": name, "uid": name, "ownerReferences": owner.clone()}});
//! let view = View::from_objects([replicaset, pod("web-a"), pod("web-b")], now);
//!
//! // Once, as a check of a live cluster.
//! let mut bounded = Property::new("replicaset-pods-bounded", &Value::Null).unwrap();
//! let found = judge_once(bounded.rule_mut(), &view).unwrap();
//! assert_eq!(found.broken[0].observed, "2 live pods");
//!
//! // Over time, as a property of a run.
//! let mut monitor = Monitor::new([bounded]);
//! monitor.begin(&view);
//! let verdicts = monitor.finish(std::time::Duration::from_secs(60), &view);
//! assert_eq!(verdicts[0].outcome, Outcome::Violated);
//! ```

mod kind;
mod library;
mod monitor;
mod once;
mod pod_counts;
mod pods;
mod rule;
mod rules;
mod subject;
mod verdict;

pub use crate::formula::{Formula, FormulaError};
pub use crate::workload::is_live;
pub use kind::{Kind, KindName, UnknownKind};
pub use library::{Definition, LIBRARY, Property, PropertyError, definition};
pub use monitor::{Commit, Monitor};
pub(crate) use once::judge_all;
pub use once::{Evaluation, EvaluationError, judge_once};
pub use rule::{AffectedSubjects, Change, EvaluationPoint, Explanation, Fact, Judge, Judgement};
pub use subject::Subject;
pub use verdict::{Outcome, Verdict, Violation};
