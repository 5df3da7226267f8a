//! `--server-dry-run`: sends the objects of a change through the admission webhooks of the live cluster.

use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::input::Input;
use kubeclient::{Client, RequestError};
use object::{GroupVersionResource, ObjectExt, Value};
use report::{Finding, Gap, GapKind, ObjectRef, Outcome, plural};
use view::View;

/// Adds a finding for each object that a webhook rejects, and a gap for each that got no answer from admission.
pub(crate) fn send(
    change: &mut trial::Change,
    view: &View,
    input: &Input,
    frontend: &dyn Frontend,
) -> Result<(), Failure> {
    let config = input.live().ok_or_else(|| {
        Failure::usage("--server-dry-run needs a live cluster")
            .hint("select one with --context instead of -f")
    })?;

    let mut requests = Vec::new();
    for unit in &change.units {
        for manifest in unit.manifests.iter().filter(|manifest| is_applied(manifest)) {
            match request(manifest, &unit.namespace, view) {
                Ok(request) => requests.push(request),
                Err(reason) => change.gaps.push(not_verified(&ObjectRef::of(manifest), reason)),
            }
        }
    }

    let client = frontend.block_on(Client::open(&config))?;
    let responses = frontend.block_on(source::apply_dry(&client, &requests));

    let admitted = responses.iter().flatten().count();
    frontend.log(&format!("the server dry run admitted {admitted} of {}", plural(requests.len(), "object")));

    for ((_, object), response) in requests.iter().zip(responses) {
        let name = ObjectRef::of(object);
        match response {
            Ok(_) => {}
            Err(RequestError::Status { message, .. }) if is_from_webhook(&message) => {
                let title = format!("was rejected in a server dry run: {}", redact::free_text(&message));
                let finding = Finding::new(trial::codes::ARRIVAL_REFUSED, Outcome::Fail, name, title)
                    .about(["server dry run"])
                    .at_rejected_field(message.as_str())
                    .because("the webhook would reject the real request too")
                    .remedy("correct the manifest, or the webhook that the message names");
                change.findings.push(finding);
            }
            Err(error) => change.gaps.push(not_verified(&name, &redact::free_text(&error.to_string()))),
        }
    }
    Ok(())
}

fn is_applied(manifest: &Value) -> bool {
    manifest
        .annotation("helm.sh/hook")
        .is_none_or(|events| events.contains("install") || events.contains("upgrade"))
}

fn request(
    manifest: &Value,
    namespace: &str,
    view: &View,
) -> Result<(GroupVersionResource, Value), &'static str> {
    if source::repository::has_unknown_value(manifest) || !manifest["sops"].is_null() {
        return Err("some of its values are unknown");
    }

    let (group, version) = schema::split_api_version(manifest.api_version());
    let known = view.known_kinds().find(|it| *it.resource.group == *group && *it.kind == *manifest.kind());
    let known = known.ok_or("the cluster does not serve its kind yet")?;

    let mut object = manifest.clone();
    for field in ["managedFields", "resourceVersion", "uid"] {
        object.remove(&["metadata", field]);
    }
    if known.is_namespaced == Some(false) {
        object.remove(&["metadata", "namespace"]);
    } else if object.namespace().is_empty() {
        object.set(&["metadata", "namespace"], namespace);
    }
    if object.name().is_empty() {
        object
            .set(&["metadata", "name"], format!("{:.56}dry-run", manifest["metadata"]["generateName"].str()));
    }
    Ok((GroupVersionResource::new(group, version, &known.resource.resource), object))
}

/// Other errors are left to the simulation, because a dry run neither sees the change's earlier objects nor removes fields
/// as the user's tool does.
fn is_from_webhook(message: &str) -> bool {
    message.contains("admission webhook") && message.contains("denied the request")
        || message.contains("failed calling webhook")
}

fn not_verified(object: &ObjectRef, reason: &str) -> Gap {
    Gap::new(GapKind::NotVerified, format!("the server dry run of {object}"), reason)
}
