//! What a controller has derived from the pods of one object, kept from sync to sync for the pods that did not change.

use object::{ObjectExt, Value};

/// Pods with their summaries, ordered by name.
pub(super) struct Summaries<T>(Vec<(Value, T)>);

impl<T> Default for Summaries<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> Summaries<T> {
    /// Replaces the pods with others, also ordered by name. `summarize` gets each pod that changed, or all if `is_outdated`,
    /// and the previous entry with its name.
    pub(super) fn refresh(
        &mut self,
        pods: &[&Value],
        is_outdated: bool,
        mut summarize: impl FnMut(&Value, Option<(Value, T)>) -> T,
    ) {
        let mut earlier = std::mem::take(&mut self.0).into_iter().peekable();
        let summarized = pods.iter().map(|&pod| {
            while earlier.next_if(|(old, _)| !old.same(pod) && old.name() < pod.name()).is_some() {}
            match earlier.next_if(|(old, _)| old.same(pod) || old.name() == pod.name()) {
                Some((old, summary)) if old.same(pod) && !is_outdated => (old, summary),
                previous => (pod.clone(), summarize(pod, previous)),
            }
        });
        self.0 = summarized.collect();
    }

    pub(super) fn entries(&self) -> &[(Value, T)] {
        &self.0
    }
}
