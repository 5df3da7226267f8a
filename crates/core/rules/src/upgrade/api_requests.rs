//! Requests to an API version that the upgrade removes, according to the API server's metrics and OpenShift's counts.

use std::collections::BTreeSet;

use object::{ObjectExt, Value};
use report::{Evidence, ObjectRef};
use schema::{Schema, api_version};
use view::RequestedApi;

use super::Upgrade;
use crate::codes;
use crate::context::CheckContext;
use crate::format::listed;
use crate::rule_file::upgrade_data::version_range::Version;

const METRIC: &str = "apiserver_requested_deprecated_apis";
const REQUEST_COUNTS: &str = "apirequestcounts.apiserver.openshift.io";

/// Users that list every served resource, and that are upgraded with the control plane.
const CONTROL_PLANE_USERS: [&str; 6] = [
    "system:apiserver",
    "system:cluster-policy-controller",
    "system:kube-controller-manager",
    "system:serviceaccount:kube-system:generic-garbage-collector",
    "system:serviceaccount:kube-system:namespace-controller",
    "system:serviceaccount:kube-system:resourcequota-controller",
];

pub(super) fn judge(context: &mut CheckContext<'_>, upgrade: Upgrade) {
    let counted = request_counts(context, upgrade);

    let requested = match context.view().requested_deprecated_apis() {
        Ok(requested) => requested,
        Err(reason) => {
            return context.note(format!(
                "the metric {METRIC} was not read, so clients that only read from a removed API are \
                 unknown: {reason}"
            ));
        }
    };

    let removed: Vec<&RequestedApi> = requested.iter().filter(|api| is_removed(api, upgrade)).collect();
    if removed.is_empty() {
        context.note(format!(
            "the metric {METRIC} shows no request to an API that {} removes; it covers only APIs that are already \
             deprecated, on one API server since its last start",
            upgrade.to
        ));
    }

    for object in removed.into_iter().map(reference).filter(|object| !counted.contains(object)) {
        let title =
            format!("a client has requested this API, which Kubernetes {} no longer serves", upgrade.to);
        let finding = context.finding_on(codes::UPGRADE_API_REQUESTED, object, title);
        context.report(finding.evidence(Evidence::new(METRIC, "1")));
    }
}

/// Reports the removed APIs for which OpenShift has counted requests in the last 24 hours, and returns them.
fn request_counts(context: &mut CheckContext<'_>, upgrade: Upgrade) -> BTreeSet<ObjectRef> {
    let mut reported = BTreeSet::new();

    for count in context.view().list(REQUEST_COUNTS) {
        // The name is `RESOURCE.VERSION.GROUP`.
        let mut parts = count.name().splitn(3, '.').map(str::to_owned);
        let [resource, version, group] = [(); 3].map(|()| parts.next().unwrap_or_default());
        let removed_release = count["status"]["removedInRelease"].str().to_owned();
        let api = RequestedApi { group, version, resource, removed_release };

        let requests = count["status"]["requestCount"].int();
        let users = users_of(count);
        let clients: Vec<&str> =
            users.iter().copied().filter(|user| !CONTROL_PLANE_USERS.contains(user)).collect();
        if requests == 0 || !is_removed(&api, upgrade) || clients.is_empty() && !users.is_empty() {
            continue;
        }

        let named = if clients.is_empty() { "a client".to_owned() } else { listed(&clients) };
        let title = format!(
            "Kubernetes {} no longer serves this API, which {named} requested in the last 24 hours",
            upgrade.to
        );
        let mut finding = context
            .finding_on(codes::UPGRADE_API_REQUESTED, reference(&api), title)
            .because("after the upgrade, these requests fail")
            .evidence(Evidence::new("/status/requestCount", requests.to_string()).on(ObjectRef::of(count)));
        finding.remedy = vec![
            "update the clients before the upgrade; this command shows their requests:".to_owned(),
            format!("oc get apirequestcount {} -o yaml", redact::name_argument(count.name())),
        ];

        context.report(finding);
        reported.insert(reference(&api));
    }

    reported
}

fn users_of(count: &Value) -> BTreeSet<&str> {
    let hours = count["status"]["last24h"].items().iter().chain([&count["status"]["currentHour"]]);
    let users = hours.flat_map(|hour| hour["byNode"].items()).flat_map(|node| node["byUser"].items());

    users.map(|user| user["username"].str()).collect()
}

fn reference(api: &RequestedApi) -> ObjectRef {
    ObjectRef::new("", "API", "", &format!("{}/{}", api_version(&api.group, &api.version), api.resource))
}

/// The tables know what a version serves. The metric has only the plan of the older version, which can change.
fn is_removed(api: &RequestedApi, upgrade: Upgrade) -> bool {
    let serves =
        |release| Schema::for_version(release).resource(&api.group, &api.version, &api.resource).is_some();
    match upgrade.tables() {
        Some((from, to)) if serves(from) && !serves(to) => true,
        Some((_, to)) if serves(to) && !upgrade.is_beyond_tables() => false,
        _ => Version::find(&api.removed_release)
            .is_some_and(|planned| !planned.is_after(&Version::of_kubernetes(upgrade.to.minor))),
    }
}
