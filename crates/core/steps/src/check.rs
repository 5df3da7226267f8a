//! Asking the catalogue's rules whether a cluster is well.

use crate::{Client, StepError};
use report::{CheckResult, Outcome};
use rules::Parameters;
use std::time::Duration;

/// The pause before the cluster is looked at again.
const POLL: Duration = Duration::from_secs(5);

/// Waits until none of the rules has anything against the cluster.
///
/// # Errors
/// With what they find in the end, or what could not be read: what is not known is not well.
pub(crate) async fn check(
    client: &impl Client,
    wanted: &[String],
    timeout: Duration,
) -> Result<(), StepError> {
    let wanted: Vec<&str> = wanted.iter().map(String::as_str).collect();
    let deadline = client.elapsed() + timeout;
    loop {
        let found = match client.snapshot().await {
            Ok(view) => {
                let results = rules::run_all(&view, None, &Parameters::default(), &wanted);
                results.iter().flat_map(problems).collect()
            }
            Err(why) => vec![why.to_string()],
        };
        if found.is_empty() {
            return Ok(());
        }
        if client.elapsed() >= deadline {
            return Err(StepError::ChecksFailed { problems: found });
        }
        client.sleep(POLL).await;
    }
}

/// Says what a check has against a cluster: what fails, and what could not be judged. Advice is not against it.
fn problems(result: &CheckResult) -> Vec<String> {
    let fails = result.findings.iter().filter(|finding| finding.outcome == Outcome::Fail);
    let fails = fails.map(|finding| format!("{} {}", finding.object, finding.title));
    let unknown = result.errors.iter().chain(&result.skipped);
    fails.chain(unknown.map(|why| format!("{}: {why}", result.name))).collect()
}
