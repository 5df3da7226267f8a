//! Chapter 1: runs the checks.

use report::{Chapter, CheckResult};
use rules::Parameters;
use view::View;

const ID: &str = "validate";
const TITLE: &str = "Health";

/// Runs the layer checks over a cluster, and adds the result of [`validate_manifests`](crate::validate_manifests).
pub fn validate(view: &View, parameters: &Parameters, manifests: Option<CheckResult>) -> Chapter {
    health(rules::run_all(view, None, parameters, &[]).into_iter().chain(manifests))
}

/// Returns the chapter for the results of any checks.
pub fn health(results: impl IntoIterator<Item = CheckResult>) -> Chapter {
    Chapter::of_checks(ID, TITLE, results)
}
