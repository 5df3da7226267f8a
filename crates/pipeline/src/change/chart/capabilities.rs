//! The `.Capabilities` of a cluster, for `helm template`.

use object::ObjectExt;
use schema::Schema;
use std::collections::BTreeSet;
use view::View;

pub(in crate::change) fn kube_version(view: &View) -> String {
    let of_kubelets =
        || view.list("nodes").filter_map(|node| node["status"]["nodeInfo"]["kubeletVersion"].as_str()).max();
    let simulated = || Schema::for_version(scenario::simulation::version_of(view).0).patch_version();

    view.kubernetes_version().or_else(of_kubelets).unwrap_or_else(|| simulated()).to_owned()
}

/// Returns the entries of `.Capabilities.APIVersions`: each served API version, alone and with each of its kinds.
pub(in crate::change) fn api_versions(view: &View) -> BTreeSet<String> {
    let schema = Schema::for_version(scenario::simulation::version_of(view).0);
    let mut kinds: Vec<(String, &str)> =
        schema.resources_by_default().map(|it| (it.api_version(), &*it.kind)).collect();

    for spec in view.list("customresourcedefinitions.apiextensions.k8s.io").map(|crd| &crd["spec"]) {
        let served = spec["versions"].items().iter().filter(|version| version["served"].bool());
        let served = served.map(|version| schema::api_version(spec["group"].str(), version["name"].str()));
        kinds.extend(served.map(|api_version| (api_version, spec["names"]["kind"].str())));
    }

    // A dump may have objects without their CRDs.
    let present = view.resources().filter_map(|resource| view.list(resource).next());
    kinds.extend(present.map(|object| (object.api_version().to_owned(), object.kind())));

    let services = view.list("apiservices.apiregistration.k8s.io").map(|service| &service["spec"]);
    let aggregated = services.map(|spec| schema::api_version(spec["group"].str(), spec["version"].str()));
    let all =
        kinds.into_iter().flat_map(|(api_version, kind)| [format!("{api_version}/{kind}"), api_version]);

    // Helm parses the flag as CSV.
    all.chain(aggregated).filter(|entry| !entry.is_empty() && !entry.contains([',', '"', '\n'])).collect()
}
