//! Tests that archives can be read by `source` and follow Velero's layout.

use base64ct::{Base64, Encoding};
use copy::{LeftoverName, NameMap, rename, write};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use object::{ObjectExt, Value, json, value};
use source::{Loaded, Options, Record, UnreadList, read_path};
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use view::View;

fn folder(name: &str) -> PathBuf {
    let folder = testkit::build_scratch().join(name);
    drop(std::fs::remove_dir_all(&folder));
    std::fs::create_dir_all(&folder).expect("a folder");
    folder
}

fn record() -> Record {
    Record {
        format: source::RECORD_FORMAT,
        taken: "2026-02-01T12:00:00Z".to_owned(),
        kubernetes_version: "v1.36.3".to_owned(),
        secrets: true,
        unread: vec![UnreadList {
            resource: "nodes".into(),
            reason: "forbidden (403)".into(),
            ..UnreadList::default()
        }],
        served: vec!["apps/v1".to_owned(), "v1".to_owned()],
        ..Record::default()
    }
}

/// A Deployment, a role with a colon in its name, a Helm release and a custom resource with an odd plural.
fn cluster() -> View {
    let release = json::to_string(&value!({"name": "web", "manifest": "image: registry.shop.example/web:1"}));
    let mut packed = GzEncoder::new(Vec::new(), Compression::default());
    packed.write_all(release.as_bytes()).expect("memory");
    let release = Base64::encode_string(&packed.finish().expect("memory"));
    let objects = [
        value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "uid": "1"}}),
        value!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "shop", "uid": "2"},
            "spec": {"template": {"spec": {"containers": [{"name": "web", "image": "registry.shop.example/web:1"}]}}},
        }),
        value!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "system:node", "uid": "3"},
        }),
        value!({
            "apiVersion": "v1", "kind": "Secret", "type": "helm.sh/release.v1",
            "metadata": {"name": "sh.helm.release.v1.web.v1", "namespace": "shop", "uid": "4"},
            "data": {"release": Base64::encode_string(release.as_bytes())},
        }),
        value!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": "geese.farm.example", "uid": "5"},
            "spec": {"group": "farm.example", "names": {"kind": "Goose", "plural": "geese"}},
        }),
        value!({"apiVersion": "farm.example/v1", "kind": "Goose", "metadata": {"name": "g", "namespace": "shop", "uid": "6"}}),
    ];
    let mut plurals = view::Plurals::new();
    for object in &objects {
        plurals.learn(object);
    }
    View::from_objects_with(objects, object::Time::from_unix_seconds(0), plurals)
}

fn texts(view: &View) -> Vec<String> {
    view.snapshot()
        .iter()
        .map(|(resource, object)| format!("{resource} {}", json::to_string(object)))
        .collect()
}

fn read(path: &Path) -> Loaded {
    read_path(path, &Options { secrets: true, ..Options::default() }).expect("a copy")
}

#[test]
fn a_copy_round_trips_with_its_record() {
    let path = folder("whole").join("shop.tar.gz");
    let view = cluster();
    let written = write(&path, view.snapshot().iter(), &record()).expect("it is written");
    assert_eq!((written.objects, written.bytes), (6, std::fs::metadata(&path).expect("a file").len()));
    let loaded = read(&path);
    assert_eq!(texts(&loaded.view), texts(&view));
    assert_eq!(loaded.record.as_ref(), Some(&record()));
    assert_eq!(loaded.view.now().rfc3339(), "2026-02-01T12:00:00Z");
    assert_eq!(loaded.view.kubernetes_version(), Some("v1.36.3"));
    // A resource that was listed is known to be empty; one that could not be read is not.
    assert!(loaded.view.readable("pods").is_ok() && loaded.view.readable("nodes").is_err());
    assert_eq!((loaded.problems.len(), loaded.notes.len()), (0, 0), "{:?}", loaded.notes);
    let left: Vec<_> = std::fs::read_dir(path.parent().expect("a folder")).expect("it").collect();
    assert_eq!(left.len(), 1, "nothing is left beside it");
}

#[test]
fn a_copy_has_the_layout_of_a_velero_backup() {
    let folder = folder("store").join("monday");
    std::fs::create_dir(&folder).expect("a folder");
    write(&folder, cluster().snapshot().iter(), &record()).expect("it is written");
    let file = |name: &str| std::fs::File::open(folder.join(name)).expect("a file");
    let mut archive = tar::Archive::new(GzDecoder::new(file("monday.tar.gz")));
    let mut files = BTreeMap::new();
    for entry in archive.entries().expect("a tar") {
        let mut entry = entry.expect("an entry");
        let path = entry.path().expect("a path").display().to_string();
        let mut text = String::new();
        entry.read_to_string(&mut text).expect("text");
        files.insert(path, text);
    }
    assert_eq!(files["metadata/version"], "1.1.0\n");
    for path in [
        "resources/deployments.apps/namespaces/shop/web.json",
        "resources/deployments.apps/v1-preferredversion/namespaces/shop/web.json",
        "resources/clusterroles.rbac.authorization.k8s.io/cluster/system:node.json",
        "resources/geese.farm.example/namespaces/shop/g.json",
        "resources/namespaces/cluster/shop.json",
    ] {
        assert!(files.contains_key(path), "{path} among {:?}", files.keys());
    }
    let mut text = String::new();
    file("velero-backup.json").read_to_string(&mut text).expect("text");
    let backup = json::parse(text.as_bytes()).expect("JSON");
    assert_eq!((backup.name(), backup["status"]["phase"].str()), ("monday", "Completed"));
    assert_eq!(backup["status"]["formatVersion"], "1.1.0");
    let mut listed = String::new();
    GzDecoder::new(file("monday-resource-list.json.gz")).read_to_string(&mut listed).expect("text");
    let listed = json::parse(listed.as_bytes()).expect("JSON");
    assert_eq!(listed["apps/v1/Deployment"], value!(["shop/web"]));
}

#[test]
fn names_are_replaced_in_all_strings_and_helm_releases() {
    let map = "apiVersion: seaworthy.dev/v1alpha1\nkind: Names\nnames: [{from: shop, to: stage}, {from: shop.example, to: shop.test}, {from: farm, to: barn}]\n";
    let names = NameMap::parse("names.yaml", map).expect("names");
    let renamed = rename(&cluster(), &names).expect("no two have one name");
    assert_eq!(renamed.leftovers, []);
    let resources: Vec<String> = renamed.objects.iter().map(|(resource, _)| resource.to_string()).collect();
    assert!(resources.contains(&"geese.barn.example".to_owned()), "{resources:?}");
    let view = View::from_objects(renamed.objects.into_iter().map(|(_, object)| object), cluster().now());
    let web = view.get("deployments.apps", "stage", "web").expect("it lies in the new namespace");
    let image = &web["spec"]["template"]["spec"]["containers"].items()[0]["image"];
    assert_eq!(*image, "registry.shop.test/web:1");
    let secret = view.get("secrets", "stage", "sh.helm.release.v1.web.v1").expect("the release");
    let decode = |text: &str| Base64::decode_vec(text).expect("base64");
    let packed = decode(&String::from_utf8(decode(secret["data"]["release"].str())).expect("text"));
    let mut release = String::new();
    GzDecoder::new(&packed[..]).read_to_string(&mut release).expect("text");
    assert!(release.contains("registry.shop.test/web:1"), "{release}");

    let map = map.replace("{from: shop, to: stage}", "{from: web, to: g}, {from: node, to: web}");
    let both = |name: &str| value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "shop"}});
    let view = View::from_objects([both("web"), both("g")], cluster().now());
    let error =
        rename(&view, &NameMap::parse("names.yaml", &map).expect("names")).expect_err("two of one name");
    assert_eq!(error.to_string(), "configmaps: shop/g and shop/web would both be renamed to shop/g");
}

#[test]
fn names_left_in_a_certificate_are_reported() {
    let der = b"\x30\x82\x01\x00\xff\x0cshop.example\x30\x00\xfe";
    let pem =
        format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", Base64::encode_string(der));
    let secret = value!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "tls", "namespace": "web"},
        "data": {"tls.crt": Base64::encode_string(pem.as_bytes())},
    });
    let map =
        "apiVersion: seaworthy.dev/v1alpha1\nkind: Names\nnames: [{from: shop.example, to: shop.test}]\n";
    let view = View::from_objects([secret.clone()], object::Time::from_unix_seconds(0));
    let renamed = rename(&view, &NameMap::parse("names.yaml", map).expect("names")).expect("renamed");
    let expected = LeftoverName {
        object: "Secret web/tls".to_owned(),
        field: "data.tls.crt".to_owned(),
        name: "shop.example".to_owned(),
    };
    assert_eq!(renamed.leftovers, [expected]);
    let kept: &Value = &renamed.objects[0].1;
    assert_eq!(kept["data"], secret["data"]);
}

#[test]
fn newer_formats_and_truncated_copies_are_reported() {
    let path = folder("later").join("later.tar.gz");
    let later = Record { format: source::RECORD_FORMAT + 1, ..record() };
    write(&path, cluster().snapshot().iter(), &later).expect("it is written");
    let loaded = read(&path);
    assert!(loaded.problems[0].message.contains("upgrade Seaworthy"), "{:?}", loaded.problems);

    write(&path, cluster().snapshot().iter(), &record()).expect("it is written");
    let whole = std::fs::read(&path).expect("bytes");
    std::fs::write(&path, &whole[..whole.len() * 2 / 3]).expect("cut off");
    let loaded = read(&path);
    assert!(
        loaded.problems.iter().any(|problem| problem.message.contains("truncated")),
        "{:?}",
        loaded.problems
    );
}

#[test]
fn resources_missing_from_the_input_files_stay_unknown() {
    let path = folder("part").join("part.tar.gz");
    let lack = UnreadList {
        resource: "pods".into(),
        reason: "not given".into(),
        is_not_given: true,
        ..UnreadList::default()
    };
    write(&path, cluster().snapshot().iter(), &Record { unread: vec![lack], ..record() })
        .expect("it is written");
    let loaded = read(&path);
    assert!(loaded.view.readable("pods").is_err_and(|unread| unread.is_not_given));
}
