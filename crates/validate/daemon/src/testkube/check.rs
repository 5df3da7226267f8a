//! Checks a `TestTrigger` without a cluster, for `seaworthy workflow lint`.

use super::error::TestkubeError;
use super::{parameters, trigger};
use object::Value;

/// Why `serve` could not use a `TestTrigger`.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct TriggerError(TestkubeError);

impl TriggerError {
    /// Returns whether Testkube has the feature, so that the trigger may be correct there.
    pub fn is_unsupported(&self) -> bool {
        match &self.0 {
            TestkubeError::UnsupportedEvent { name } => {
                name.starts_with("event-") || name.starts_with("git-")
            }
            TestkubeError::UnsupportedValue { .. }
            | TestkubeError::AgentSelector { .. }
            | TestkubeError::ProbeWithoutHost { .. }
            | TestkubeError::UnsupportedParameter { .. } => true,
            _ => false,
        }
    }
}

/// Reads a `TestTrigger` as `serve` does, and returns the first error.
pub fn check_trigger(object: &Value) -> Result<(), TriggerError> {
    read(object).map_err(TriggerError)
}

fn read(object: &Value) -> Result<(), TestkubeError> {
    let wanted = &object["spec"]["testSelector"];
    let name = trigger::pattern(wanted, "name")?;
    let labels = trigger::selector(&wanted["labelSelector"])?;
    if name.is_none() && labels.is_everything() {
        return Err(TestkubeError::EmptyTestSelector);
    }
    trigger::read("", object)?;
    parameters::read(&object["spec"])?;
    Ok(())
}
