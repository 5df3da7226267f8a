//! Applies patches to a simulated copy.

use super::edit::{Body, Patch};
use apiserver::{PatchType, Request};
use controlplane::StandIns;
use object::{ObjectExt, Value};
use report::ObjectRef;
use scenario::simulation::{self, SimulationError};
use scenario::{InitialState, RecordOptions, ScenarioBuilder, Settings};
use std::collections::BTreeMap;
use std::time::Duration;
use steps::{Action, Step};
use store::{Indexes, Snapshot};
use view::View;

/// When the first patch is sent; the copy's controllers have started by then.
const BEGIN: Duration = Duration::from_secs(60);
/// How long the copy runs after that. The default progress deadline of a rollout and the grace periods of the checks are shorter.
const SETTLE: Duration = Duration::from_mins(15);

/// A copy that has settled after some patches.
pub(super) struct Patched {
    pub(super) state: InitialState,
    /// What a new dump of the cluster would contain.
    pub(super) view: View,
    /// The reason for each object whose patch the API server rejected.
    pub(super) rejected: BTreeMap<ObjectRef, String>,
}

/// Sends patches to the API server of a copy. The run has the same length without patches, and is then the control run.
pub(super) fn apply(
    input: &View,
    copy: &InitialState,
    patches: &[Patch],
    seed: u64,
) -> Result<Patched, SimulationError> {
    let is_simulated = |patch: &&Patch| {
        let stored = copy.stored().get(
            &patch.resource.group_resource(),
            patch.object.namespace(),
            patch.object.name(),
        );
        stored.is_some() || patch.body == Body::Create
    };
    let (sent, custom): (Vec<&Patch>, Vec<&Patch>) = patches.iter().partition(is_simulated);

    let step = |patch: &&Patch| {
        Step::new(patch.target().to_string(), Action::Send(Box::new(request(patch)))).at(BEGIN)
    };
    let scenario = ScenarioBuilder::new("fixes", "Patches are applied")
        .run_length(BEGIN + SETTLE)
        .steps(sent.iter().map(step));
    let run =
        simulation::run_scenario(copy, scenario, &Settings::default(), seed, &RecordOptions::default())?;

    let rejected = sent.iter().zip(&run.steps).filter_map(|(patch, step)| {
        let message = step.failure.clone().or_else(|| step.at.is_none().then(|| "timed out".to_owned()))?;
        Some((patch.target(), format!("the API server rejects it: {message}")))
    });
    let rejected = rejected.collect();

    let state = copy.after(&run);
    let mut snapshot = without_placeholders(&state).snapshot().clone();
    for patch in custom {
        replace_custom_resource(&mut snapshot, patch);
    }

    let view = like(input, View::new(snapshot, state.now()));
    Ok(Patched { state, view, rejected })
}

/// Returns the objects of a copy, except those that the simulator only assumes to exist. A node that an autoscaler has added for
/// the pods of a patch would exist in the cluster too.
pub(super) fn without_placeholders(state: &InitialState) -> View {
    let is_added_node = |object: &Value| object.kind() == "Node" && StandIns::added_by(object).is_some();
    let is_placeholder = |object: &Value| state.is_assumed(object.kind(), object.namespace(), object.name());

    state.only(|object| is_added_node(object) || !is_placeholder(object)).view()
}

fn request(patch: &Patch) -> Request {
    let Patch { object, resource, .. } = patch;

    match &patch.body {
        Body::Json { operations, .. } => Request::patch(
            resource,
            object.namespace(),
            object.name(),
            PatchType::Json,
            operations.clone().into(),
        ),
        Body::Create => Request::create(resource, object.clone()),
        Body::Delete => Request::delete(resource, object.namespace(), object.name()),
    }
}

/// Patches a Gateway API route, which the simulated API server does not store, and for which no controller runs.
fn replace_custom_resource(snapshot: &mut Snapshot, patch: &Patch) {
    let Body::Json { patched, .. } = &patch.body else { return };

    // The route's controller would evaluate the references again.
    let without_verdict = |parent: &Value| {
        let conditions =
            parent["conditions"].items().iter().filter(|condition| condition["type"] != "ResolvedRefs");
        parent.clone().with(&["conditions"], conditions.cloned().collect::<Value>())
    };
    let parents: Value = patched["status"]["parents"].items().iter().map(without_verdict).collect();

    let mut patched = patched.clone();
    if !parents.is_empty() {
        patched.set(&["status", "parents"], parents);
    }

    let replaced = snapshot.insert(&patch.resource.group_resource(), patched, &Indexes::kubernetes());
    assert!(replaced.is_ok(), "a patch does not change the name of its object");
}

/// Gives a view the version and the coverage of the input, so that a trial of it is no more certain than one of the input.
fn like(input: &View, mut view: View) -> View {
    if let Some(version) = input.kubernetes_version() {
        view = view.with_kubernetes_version(version);
    }

    let requested = input.requested_deprecated_apis().map(<[_]>::to_vec).map_err(Into::into);
    view.with_coverage_of(input).with_requested_deprecated_apis(requested)
}
