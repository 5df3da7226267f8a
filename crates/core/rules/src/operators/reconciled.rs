//! Finds the objects that their operator has not processed.

use std::cell::OnceCell;
use std::time::Duration;

use object::{GroupResource, ObjectExt, Time, Value};
use report::{Evidence, Finding, ObjectRef};
use view::View;

use super::{runs, state_of, writers};
use crate::age::{Age, created_at};
use crate::codes;
use crate::context::CheckContext;
use crate::format::kubectl;
use crate::paused::is_paused;

const CRDS: &str = "customresourcedefinitions.apiextensions.k8s.io";

pub(super) enum Progress {
    /// Nothing says that the operator is late.
    Current,
    /// The status describes an earlier spec, and nothing says for how long.
    Unknown,
    Late(String, Box<Evidence>),
}

/// Judges the objects of one resource.
pub(super) struct Reconciliation<'a> {
    view: &'a View,
    resource: &'a GroupResource,
    grace: Duration,
    /// Whether a rule file says that every object of the kind gets a status.
    has_known_status: bool,
    has_usual_status: OnceCell<bool>,
    operator: OnceCell<Option<&'a Value>>,
}

impl<'a> Reconciliation<'a> {
    pub(super) fn new(
        view: &'a View,
        resource: &'a GroupResource,
        grace: Duration,
        has_known_status: bool,
    ) -> Self {
        Self {
            view,
            resource,
            grace,
            has_known_status,
            has_usual_status: OnceCell::new(),
            operator: OnceCell::new(),
        }
    }

    pub(super) fn of(&self, object: &Value) -> Progress {
        // A manifest was never in a cluster.
        let Some(created) = created_at(object) else { return Progress::Current };

        let progress = if is_untouched(object) { self.never(object, created) } else { self.lag(object) };
        if matches!(progress, Progress::Current) || is_paused(object) { Progress::Current } else { progress }
    }

    fn never(&self, object: &Value, created: Time) -> Progress {
        // Flux does not reconcile these (https://fluxcd.io/flux/components/source/helmrepositories/).
        let is_static = object.kind() == "HelmRepository" && object["spec"]["type"] == "oci";

        // A CRD with the default -1 expects an operator to replace it.
        let has_default = object["status"]["observedGeneration"].int() < 0;
        let age = Age::of(self.view, Some(created));
        if is_static || age.is_within(self.grace) || !(has_default || self.expects_status()) {
            return Progress::Unknown;
        }

        let title = format!("no operator has reconciled it since it was created {}", age.ago());
        Progress::Late(title, Evidence::new("/status", "not written").expected("a status").into())
    }

    /// Many kinds never get a status, and some only when there is something to say.
    fn expects_status(&self) -> bool {
        let is_usual = || {
            let is_reconciled = |it: &&Value| observed(it).is_some() || !it.condition("Ready").is_null();
            self.view.list(self.resource).filter(is_reconciled).count() * 2 >= self.view.count(self.resource)
        };

        self.has_known_status || *self.has_usual_status.get_or_init(is_usual)
    }

    fn lag(&self, object: &Value) -> Progress {
        let generation = object.generation();
        let Some(seen) = observed(object).filter(|seen| *seen < generation) else { return Progress::Current };

        // An operator that wrote the status after the spec is at work, or does not keep observedGeneration up. Most
        // operators do not return to a run that has ended.
        let changed = writers::last_spec_write(object);
        let transitions = object.conditions().iter().filter_map(|it| it["lastTransitionTime"].as_time());
        let answered = transitions.chain(writers::last_status_write(object)).max();
        if changed.is_some() && answered >= changed
            || runs::has_ended(object)
            || self.counts_status_writes(object)
        {
            return Progress::Current;
        }

        let age = Age::of(self.view, changed.or(answered).or_else(|| created_at(object)));
        if age.is_within(self.grace) {
            return Progress::Current;
        }

        // Without the time of the change, one missed generation of a healthy object may be a second old.
        let last_state = state_of(object);
        let has_missed_several =
            generation - seen > 1 && number(&object["status"]["observedGeneration"]).is_some();
        if changed.is_none() && last_state.is_none() && !has_missed_several {
            return Progress::Unknown;
        }

        let when = changed.map(|_| format!(", written {}", age.ago())).unwrap_or_default();
        let state = last_state.map(|state| format!(", in which {state}")).unwrap_or_default();
        Progress::Late(
            format!(
                "its operator has not reconciled generation {generation}{when}; the status is that of generation {seen}{state}"
            ),
            Evidence::new("/metadata/generation", generation.to_string()).expected(seen.to_string()).into(),
        )
    }

    /// Without the status subresource, each write of the status raises the generation, which therefore always leads.
    fn counts_status_writes(&self, object: &Value) -> bool {
        let Some(crd) = self.view.get(CRDS, "", &self.resource.to_string()) else { return false };
        let version = schema::split_api_version(object.api_version()).1;

        crd["spec"]["versions"]
            .items()
            .iter()
            .any(|it| it["name"] == version && it["subresources"]["status"].is_null())
    }

    /// Creates the finding, which names the operator if its Deployment is known.
    pub(super) fn finding(&self, context: &CheckContext<'_>, object: &Value, title: String) -> Finding {
        let mut finding = context.finding(codes::CUSTOM_RESOURCE_NOT_RECONCILED, object, title);

        if let Some(operator) = self.operator.get_or_init(|| writers::operator_of(self.view, self.resource)) {
            let ready = operator["status"]["readyReplicas"].int();
            let desired = operator["spec"]["replicas"].as_i64().unwrap_or(1);
            let operator = ObjectRef::of(operator);

            finding.title =
                format!("{}; the operator, {operator}, has {ready} of {desired} pods Ready", finding.title);
            finding.remedy.insert(0, kubectl("describe", &operator));
        }
        finding
    }
}

/// Returns whether the status is absent, or has only the default of `observedGeneration`.
pub(super) fn is_untouched(object: &Value) -> bool {
    let is_default = |(key, value): (&object::Key, &Value)| {
        key.as_str() == "observedGeneration" && value.as_i64().is_some_and(|seen| seen <= 0)
    };

    object["status"].as_str().is_none() && object["status"].entries().all(is_default)
}

/// Returns the newest generation that any part of the status names. Flux raises that of the conditions first.
fn observed(object: &Value) -> Option<i64> {
    let parts = object.conditions().iter().chain([&object["status"]]);
    parts.filter_map(|part| number(&part["observedGeneration"])).max()
}

/// Argo Rollouts writes the generation as a string, and its old releases wrote a hash.
fn number(generation: &Value) -> Option<i64> {
    generation.as_i64().or_else(|| generation.str().parse().ok()).filter(|seen| *seen > 0)
}
