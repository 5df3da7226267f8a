//! The rules about a healthy cluster. A [`Check`] evaluates its [`Rule`]s on one [`view::View`] and reports
//! findings with evidence and a remedy. [`property`] evaluates rules over the course of a simulated run.
//! A [`RuleSet`] has rules that are written in YAML and CEL. [`baseline`] and [`waivers`] decide which findings count.
//!
//! ```
//! use rules::Parameters;
//! use object::{Time, value};
//! use report::Outcome;
//! use view::{Unread, View};
//!
//! let pod = value!({
//!     "apiVersion": "v1", "kind": "Pod",
//!     "metadata": {"namespace": "shop", "name": "promo", "creationTimestamp": "2026-01-31T09:00:00Z"},
//!     "spec": {"nodeName": "worker-1", "containers": [{"name": "app", "image": "promo:typo"}]},
//!     "status": {"phase": "Pending", "containerStatuses": [
//!         {"name": "app", "ready": false, "state": {"waiting": {"reason": "ImagePullBackOff"}}},
//!     ]},
//! });
//! let view = View::from_objects([pod], Time::parse("2026-01-31T09:30:00Z").unwrap());
//! let result = rules::find("pod-health").unwrap().run(&view, None, &Parameters::default());
//! assert_eq!(result.findings[0].code, "POD_IMAGE_PULL");
//!
//! let blind = view.with_unread(Unread::new("pods", None, "forbidden"));
//! let result = rules::find("route-health").unwrap().run(&blind, None, &Parameters::default());
//! assert_eq!(result.outcome, Outcome::Skip, "no Ingress, so no route to look at");
//! ```
//!
//! # Invariants
//!
//! - A rule does not know whether its view is of a live cluster, a dump or a simulation, and it reads no
//!   clock.
//! - A resource that could not be read is an error of the checks that need it, never a pass.
//! - One root cause is one finding, however many pods show it. Its identity has no pod suffix, count or time.
//! - Something that only looks wrong, such as the PVC of a workload scaled to zero, is a note with a reason.
//! - A rule says what is wrong. Why, and what changed before, is added for all rules by [`causes`] and `diagnosis`.
//! - No rule scans all pods for each pod; shared indexes are in `ViewIndexes`.
//! - In a run, a commit costs in proportion to what it touches. Codes of checks are instead evaluated every
//!   ten virtual seconds.
//! - A property that was never exercised does not pass.

mod absent;
mod advice;
mod age;
mod api;
mod attempts;
pub mod baseline;
mod call_health;
pub mod calls;
mod capacity;
pub mod causes;
mod check;
pub mod codes;
pub mod comparison;
mod condition;
mod container;
mod context;
mod devices;
mod diagnosis;
pub mod equivalence;
mod events;
pub mod faultless;
mod format;
mod formula;
mod gateways;
pub mod glob;
mod grace;
pub mod harm;
mod impact;
mod indexes;
mod later_runs;
mod logs;
pub mod manifests;
mod nodes;
mod operators;
mod parameters;
mod paused;
mod pods;
mod policies;
pub mod property;
mod provider;
mod registry;
mod remedy;
mod routes;
mod rule_file;
mod services;
mod settings;
mod upgrade;
mod usage;
mod volumes;
pub mod waivers;
mod words;
mod workload;
mod workloads;

pub use absent::{AbsentByCheck, AbsentObject};
pub use call_health::{CALL_READS, callers_without_dns};
pub use check::{Check, Layer, Stage};
pub use diagnosis::{DIAGNOSIS_READS, mismatched_label, quote_crashes, suggest_logs};
pub use logs::{has_call_errors, logs_max, logs_of_callers, logs_to_read, services_in_errors};
pub use operators::{OPERATOR_FILES, not_checked, operators_that_report, reports_success, unfinished_state};
pub use parameters::{
    Arguments, GracePeriods, Parameter, ParameterError, ParameterType, Parameters, parse_duration,
};
pub use pods::config_maps_used_by_key;
pub use policies::dns::server::is_cluster_dns;
pub use policies::isolation;
pub use provider::ProviderObjects;
pub use registry::{ALL, conclude, find, find_rule, observe, observe_recording, run_all};
pub use remedy::CommandTarget;
pub use report::Rule;
pub use rule_file::upgrade_data::{AfterTimeout, ControlPlane, NodeUpgrade, Platform, Regression, Row};
pub use rule_file::{FieldError, FileRule, Grace, KindName, RuleSet, ScenarioKinds, TestResult, USER_RULES};
pub use services::ports::{is_auxiliary_port, target_port};
pub use settings::may_be_edited;
pub use settings::old_logins::SecretReader;
pub use upgrade::{
    ClusterVersion, InvalidVersion, NodePlatforms, Pauses, Pool, Setting, UnknownPlatform, UpgradeData,
    add_on_change_findings, cluster_version, guards_pods, is_automatic_label, is_label_set_with_kubectl,
    must_admit, needs_releases, parse_upgrade_version, release_of,
};
pub use usage::{kubelets_max, usage_suspects};
pub use workload::{has_all_pods_and_templates, of_pod as workload_of};
pub use workloads::planned_budgets::{blocks_eviction, desired_healthy};
