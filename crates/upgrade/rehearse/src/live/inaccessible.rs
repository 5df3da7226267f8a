//! Finds the objects that the API server no longer serves after a rollback.

use crate::Release;
use crate::codes;
use api::Request;
use object::{ObjectExt, Value};
use report::{Finding, ObjectRef, Outcome, plural};
use steps::Client;
use view::View;

/// Returns a finding for each resource that had objects `before` the rollback to `release`, and is not served `after` it.
pub(super) async fn findings(
    cluster: &impl Client,
    before: &View,
    after: &View,
    release: Release,
) -> Vec<Finding> {
    let mut found = Vec::new();
    for resource in before.resources().filter(|resource| after.count(*resource) == 0) {
        let objects: Vec<&Value> = before.list(resource).filter(|object| !is_of_api_server(object)).collect();
        let Some(first) = objects.first() else { continue };
        let (_, version) = schema::split_api_version(first.api_version());
        // If the resource is still served, its objects were deleted. The 404 for an unknown API has no Status body.
        let listed = cluster.request(Request::list(&resource.with_version(version), "")).await;
        if !listed.is_err_and(|error| error.code() == 404) {
            continue;
        }
        let count = plural(objects.len(), "object");
        let title = format!(
            "the rollback to {release} made {count} inaccessible: {} is not served",
            first.api_version()
        );
        let finding = Finding::new(codes::UPGRADE_NO_WAY_BACK, Outcome::Warn, ObjectRef::new("", first.kind(), "", ""), title)
            .because("the objects are still in etcd, but no client can read or delete them")
            .remedy("upgrade again, or enable another version of this API with the kube-apiserver flag --runtime-config");
        found.push(finding.affecting(objects.into_iter().map(ObjectRef::of)));
    }
    found
}

/// The API server creates some objects for its own use, such as IPAddresses. The old version does not need them.
fn is_of_api_server(object: &Value) -> bool {
    let managers = object["metadata"]["managedFields"].items();
    !managers.is_empty() && managers.iter().all(|entry| entry["manager"] == "kube-apiserver")
}
