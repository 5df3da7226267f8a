//! Whether Services and workloads are up in one view.

use super::workloads::{by_workload, is_serving, object_of, still_needed};
use super::{Harm, Subject};
use object::{Selector, Value};
use report::ObjectRef;
use std::collections::BTreeMap;
use view::View;

/// What has become of a Service or workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    Up,
    Lasting(Harm),
    /// The workload was deleted or scaled to zero.
    Stopped,
}

/// Finds the pods of Services and workloads.
pub struct Availability<'a> {
    view: &'a View,
    /// The pods of each workload, for the namespaces that were needed so far.
    namespaces: BTreeMap<String, BTreeMap<ObjectRef, Vec<&'a Value>>>,
}

impl<'a> Availability<'a> {
    pub fn of(view: &'a View) -> Self {
        Self { view, namespaces: BTreeMap::new() }
    }

    /// Returns the pods of a Service or workload, Ready or not.
    pub fn pods(&mut self, subject: &Subject) -> Vec<&'a Value> {
        let view = self.view;
        if subject.is_service() {
            return selected_pods(view, &subject.object);
        }

        let entry = self.namespaces.entry(subject.object.namespace.clone());
        let workloads =
            entry.or_insert_with_key(|namespace| by_workload(view, view.list_in("pods", namespace)));
        workloads.get(&subject.object).cloned().unwrap_or_default()
    }

    pub fn recovery(&mut self, subject: &Subject) -> Recovery {
        let mut needed = Some(subject.needed);
        if !subject.is_service() && subject.is_in_view {
            needed =
                object_of(self.view, &subject.object).and_then(|object| still_needed(object, subject.needed));
        }
        let Some(needed) = needed else { return Recovery::Stopped };

        let ready = self.pods(subject).into_iter().filter(|pod| is_serving(self.view, pod)).count();
        Harm::of(ready, needed).map_or(Recovery::Up, Recovery::Lasting)
    }
}

/// Returns whether a Service selects a pod that serves.
pub fn has_ready_pod(view: &View, service: &ObjectRef) -> bool {
    selected_pods(view, service).into_iter().any(|pod| is_serving(view, pod))
}

fn selected_pods<'a>(view: &'a View, service: &ObjectRef) -> Vec<&'a Value> {
    let Some(found) = view.get("services", &service.namespace, &service.name) else { return Vec::new() };
    view.pods_matching(&service.namespace, &Selector::from_map(&found["spec"]["selector"])).collect()
}
