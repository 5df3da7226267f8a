//! Which resources are read, and how much of their objects.

use super::{access, failed, list, lists_of, ok, page_of, read_cluster, read_only, refuse, server};
use object::value;
use source::{Options, Progress};
use testkit::TestDir;

#[test]
fn only_requested_resources_are_read_and_reported() {
    let core = &["/v1/pods/Pod", "/v1/secrets/Secret", "!/v1/namespaces/Namespace"];
    let groups = &[
        "apps/v1/deployments/Deployment",
        "networking.k8s.io/v1/ingresses/Ingress",
        "x.io/v1/buckets/Bucket",
        "x.io/v1/ships/Ship",
    ];
    let server = server(core, groups, |request| match request.path() {
        "/api/v1/pods" => list("PodList", &["x/a"]),
        "/apis/networking.k8s.io/v1/ingresses" => ok(&value!({"kind": "IngressList", "items": [{
            "metadata": {"namespace": "x", "name": "front"},
            "spec": {"defaultBackend": {"resource": {"apiGroup": "x.io", "kind": "Bucket", "name": "b"}}},
        }]})),
        "/apis/x.io/v1/buckets" => list("BucketList", &["x/b"]),
        "/apis/apps/v1/deployments" => list("DeploymentList", &["x/web"]),
        path => refuse(500, path),
    });
    let reported = std::cell::RefCell::new(Vec::new());
    let report = |progress: &Progress| reported.borrow_mut().push((progress.done, progress.total));
    let resources: &[&str] = &["pods", "deployments.apps", "ingresses.networking.k8s.io", "jobs.batch"];
    let options = Options { resources: Some(resources), progress: Some(&report), ..Options::default() };
    let loaded = read_cluster(&access(&TestDir::new(), &server.url()), &options).unwrap();
    assert_eq!((loaded.objects, server.requests().len()), (4, 7), "{:?}", server.requests());
    assert_eq!(reported.into_inner()[..3], [(1, 3), (2, 3), (3, 3)]);
    assert_eq!(loaded.view.count("buckets.x.io"), 1, "the Ingress names one, so it is read");
    assert!(loaded.view.readable("deployments.apps").is_ok());
    assert!(loaded.view.readable("jobs.batch").is_ok(), "the API server does not serve Jobs, so none exist");
    for unwanted in ["secrets", "namespaces", "ships.x.io", "services"] {
        assert!(loaded.view.readable(unwanted).is_err(), "{unwanted} were not listed");
    }
    let is_reported = |unread: &&view::Unread| !unread.is_not_given;
    assert_eq!(loaded.view.unread().iter().find(is_reported), None);
}

#[test]
fn all_custom_objects_are_read_and_only_those_of_named_kinds_keep_all_metadata() {
    let groups = &["x.io/v1/peers/Peer", "x.io/v1/ships/Ship", "x.io/v1/mice/Mouse", "a.y.io/v1/keys/Key"];
    let server = server(&[], groups, |request| {
        page_of(request, if request.path().ends_with("ships") { 1_200 } else { 2 })
    });
    let loaded = read_only(&server, &[source::CUSTOM, "Mouse.x.io", "*.y.io"]);
    assert_eq!(
        (loaded.view.count("ships.x.io"), loaded.objects, failed(&loaded)),
        (1_200, 1_206, Vec::new())
    );
    for (resource, is_whole) in
        [("peers.x.io", false), ("ships.x.io", false), ("mice.x.io", true), ("keys.a.y.io", true)]
    {
        let metadata = &loaded.view.get(resource, "x", "item-1").unwrap()["metadata"];
        assert!(loaded.view.readable(resource).is_ok());
        assert_eq!(metadata["managedFields"][0]["manager"], "kubectl", "{resource}");
        assert_eq!(metadata["managedFields"][0]["fieldsV1"]["f:spec"].is_empty(), !is_whole, "{resource}");
        assert_eq!(metadata["annotations"].entries().count(), 1 + usize::from(is_whole), "{resource}");
    }
}

#[test]
fn a_custom_resource_that_is_not_read_completely_is_unread_and_has_no_objects() {
    let groups = &["x.io/v1/keys/Key", "x.io/v1/ships/Ship", "x.io/v1/ghosts/Ghost"];
    let server = server(&["!/v1/namespaces/Namespace"], groups, |request| match request.path() {
        "/api/v1/namespaces" => list("NamespaceList", &["a", "b"]),
        "/apis/x.io/v1/ships" if request.parameter("continue").is_none() => page_of(request, 600),
        "/apis/x.io/v1/ships" => refuse(500, "conversion webhook failed"),
        "/apis/x.io/v1/ghosts" => refuse(404, "the CRD is gone"),
        path => refuse(403, path),
    });
    let loaded = read_only(&server, &["namespaces", source::CUSTOM]);
    let expected = [
        "keys.x.io could not be read: forbidden (403): RBAC does not allow the verb list",
        "ships.x.io could not be read: internal server error (500): conversion webhook failed",
    ];
    assert_eq!(failed(&loaded), expected);
    assert_eq!((loaded.objects, lists_of(&server, "/apis/x.io/v1/namespaces/a/keys")), (2, 0));
}

#[test]
fn computed_mirrored_secret_and_bulk_resources_are_read_only_by_name() {
    let groups = &[
        "computed.io/v1/usages/Usage",
        "crd.projectcalico.org/v1/ippools/IPPool",
        "projectcalico.org/v3/ippools/IPPool",
        "oauth.openshift.io/v1/oauthaccesstokens/OAuthAccessToken",
        "cilium.io/v2/ciliumendpoints/CiliumEndpoint",
    ];
    let server = server(&[], groups, |request| page_of(request, 1));
    let loaded = read_only(&server, &[source::CUSTOM]);
    assert_eq!((loaded.view.count("ippools.crd.projectcalico.org"), server.requests().len()), (1, 4));
    assert!(failed(&loaded).is_empty() && loaded.view.readable("ciliumendpoints.cilium.io").is_err());
    assert!(
        loaded.notes[0].ends_with("were not read (in cilium.io, oauth.openshift.io)"),
        "{:?}",
        loaded.notes
    );
    assert_eq!(read_only(&server, &["Usage.computed.io", "*.cilium.io", "*.openshift.io"]).objects, 2);
}
