//! A container as the subject of a symptom.

use object::{ObjectExt, Value};
use report::{Code, ObjectRef, Outcome};

use super::symptom::Symptom;
use crate::age::Age;
use crate::container::{Container, unready_since};
use crate::context::CheckContext;

/// A container with its pod and the pod's workload.
#[derive(Clone, Copy)]
pub(super) struct ContainerRef<'p, 'a> {
    pub(super) pod: &'a Value,
    pub(super) owner: &'p ObjectRef,
    pub(super) container: &'p Container<'a>,
}

impl<'a> ContainerRef<'_, 'a> {
    /// Creates a symptom for this container. Its subject is part of the finding's identity, and must not change.
    pub(super) fn symptom(&self, code: Code, outcome: Outcome, title: String) -> Symptom<'a> {
        let subject = format!("{} {}", self.container.noun(), self.container.name);
        let mut symptom = Symptom::new(self.pod, code, outcome, self.owner, title).subject(subject);
        symptom.is_of_container = true;
        symptom
    }

    /// Names the container in a message: `init container "migrate"`.
    pub(super) fn named(&self) -> String {
        format!("{} {:?}", self.container.noun(), self.container.name)
    }
}

/// Returns how long the pod has not been Ready, or `None` if it is Ready.
pub(super) fn unready(context: &CheckContext<'_>, pod: &Value) -> Option<Age> {
    (!pod.is_ready()).then(|| context.since(unready_since(pod)))
}
