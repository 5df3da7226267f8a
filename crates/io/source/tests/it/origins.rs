//! The file and line of a finding's object and field.

use report::{Chapter, Evidence, Examined, Finding, ObjectRef, Outcome};
use source::repository::{Rendered, RenderedObject, Rendering, Unit};
use source::{Options, Origins, read_objects, read_path, read_stream};
use testkit::TestDir;

fn finding(name: &str) -> Finding {
    Finding::unregistered("POD_FAILED", Outcome::Fail, ObjectRef::new("v1", "Pod", "shop", name), "failed")
}

fn lines(origins: &Origins, findings: impl IntoIterator<Item = Finding>) -> Vec<Option<usize>> {
    let mut chapters = [Chapter::new("check", "Checks", Examined::NOTHING)];
    chapters[0].findings.extend(findings);
    origins.locate(&mut chapters);
    chapters[0].findings.iter().map(|finding| Some(finding.location.as_ref()?.line)).collect()
}

/// Replaces `A` and `B` with two pods, and checks their lines.
#[track_caller]
fn check(name: &str, text: &str, expected: [usize; 2]) {
    let pod = |name| {
        format!(
            r#"{{"apiVersion": "v1", "kind": "Pod", "metadata": {{"name": "{name}", "namespace": "shop"}}}}"#
        )
    };
    let directory = TestDir::new();
    let path = directory.write(name, text.replace('A', &pod("a")).replace('B', &pod("b")));
    let loaded = read_path(&path, &Options::default()).unwrap();
    assert_eq!(lines(&loaded.origins, ["a", "b"].map(finding)), expected.map(Some), "{:?}", loaded.problems);
}

#[test]
fn documents_and_items_have_their_own_lines() {
    let block = |name| format!("apiVersion: v1\nkind: Pod\nmetadata: {{name: {name}, namespace: shop}}\n");
    check("pods.yaml", &format!("# pods\n---\n{}---\n\n# next\n{}", block("a"), block("b")), [3, 9]);
    check("pods.yaml", "---\napiVersion: v1\nitems:\n- A\n\n# next\n-\n  B\nkind: List\n", [4, 7]);
    check("pods.yaml", "kind: List\nother:\n- x\nitems:\n  - A\n  - B\nlast:\n  - x\n", [5, 6]);
    check("pods.yaml", "# pods\n- A\n- B\n", [2, 3]);
    check("pods.json", "\n{\"kind\": \"List\",\n \"items\": [\n  A,\n\n  B\n]}", [4, 6]);
    check("pods.json", "[\n A,\n B\n]", [2, 3]);
    check("pods.json", "A\n\nB\n", [1, 3]);
}

#[test]
fn an_item_of_a_list_in_flow_style_has_the_line_of_the_list() {
    check("pods.yaml", "\nkind: List\nitems: [\n  A,\n  B]\n", [2, 2]);
}

const DEPLOYMENT: &str = "\napiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\n";

#[test]
fn an_object_that_is_not_in_the_files_gets_its_owners_location() {
    let directory = TestDir::new();
    let objects = read_objects(&[directory.write("web.yaml", DEPLOYMENT)], None).unwrap();
    let owned = finding("web-1").owned_by(ObjectRef::new("apps/v1", "Deployment", "shop", "web"));
    assert_eq!(lines(&objects.origins, [owned, finding("other")]), [Some(2), None]);
}

#[test]
fn a_stream_has_no_file() {
    let loaded = read_stream(DEPLOYMENT.as_bytes(), &Options::default()).unwrap();
    let owned = finding("web-1").owned_by(ObjectRef::new("apps/v1", "Deployment", "default", "web"));
    assert_eq!(lines(&loaded.origins, [owned]), [None]);
}

const RENDERED: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: prod-web, namespace: shop}
spec:
  replicas: 3
  template:
    spec:
      containers:
      - name: proxy
        image: proxy:1
      - name: app
        image: web:2
        workingDir: /srv
        resources: {limits: {cpu: 2}}
";

fn web() -> Finding {
    Finding::unregistered(
        "X",
        Outcome::Fail,
        ObjectRef::new("apps/v1", "Deployment", "shop", "prod-web"),
        "wrong",
    )
}

fn in_container(path: &str) -> Finding {
    web().at_field(format!("/spec/template/spec/containers/{path}"))
}

/// Returns a unit that renders some files as [`RENDERED`].
fn unit(directory: &TestDir, files: &[(&str, &str)], template: Option<&str>) -> Unit {
    let paths: Vec<_> = files.iter().map(|(name, text)| directory.write(name, text)).collect();
    let object = object::yaml::parse(RENDERED).unwrap();
    let objects =
        vec![RenderedObject { object, file: template.map(Into::into), ..RenderedObject::default() }];

    Unit {
        values_files: paths.iter().filter(|path| path.ends_with("values.yaml")).cloned().collect(),
        inputs: paths.into_iter().collect(),
        rendering: Rendering::Done(Rendered { objects, ..Rendered::default() }),
        ..Unit::default()
    }
}

#[track_caller]
fn assert_shown_at(origins: &Origins, finding: Finding, expected: &str) {
    let mut chapters = [Chapter::new("check", "Checks", Examined::NOTHING)];
    chapters[0].findings.push(finding);
    origins.locate(&mut chapters);

    let shown = chapters[0].findings[0].shown_location().expect("a location").to_string();
    assert!(shown.ends_with(expected), "{shown} is not {expected}");
}

#[test]
fn evidence_leads_to_the_field_and_the_location_stays_at_the_object() {
    let directory = TestDir::new();
    let origins = read_objects(&[directory.write("web.yaml", RENDERED)], None).unwrap().origins;
    let of_pod = |path: &str| finding("web-1").owned_by(web().object).evidence(Evidence::new(path, "wrong"));

    assert_shown_at(&origins, of_pod("/spec/containers/1/image"), "web.yaml:12");
    assert_shown_at(&origins, of_pod("/spec/containers/1/absent"), "web.yaml:11");
    assert_shown_at(&origins, of_pod("/status/phase"), "web.yaml:1");
    assert_eq!(lines(&origins, [in_container("1/image")]), [Some(1)]);
}

#[test]
fn a_field_of_an_overlay_leads_to_the_file_that_sets_it() {
    let base =
        RENDERED.replace("prod-web", "web").replace("      - name: proxy\n        image: proxy:1\n", "");
    let base = base.replace("web:2", "web").replace("/srv", "/");
    let patch = "kind: Deployment\nmetadata: {name: web}\nspec: {template: {spec: {containers: [\n  {name: proxy, image: 'proxy:1'}]}}}";
    let kustomization = "images: [{name: web, newTag: '2'}]\npatches:\n- patch: |\n    - op: add\n      \
                         path: /spec/template/spec/containers/1/workingDir\n      value: /srv\n";
    let other = RENDERED.replace("prod-web", "api");

    let directory = TestDir::new();
    let files = [
        ("api.yaml", other.as_str()),
        ("base.yaml", base.as_str()),
        ("patch.yaml", patch),
        ("kustomization.yaml", kustomization),
    ];
    let origins = Origins::of_units(directory.path(), [&unit(&directory, &files, None)]);

    assert_shown_at(&origins, web(), "base.yaml:1");
    assert_shown_at(&origins, in_container("1/resources/limits/cpu"), "base.yaml:12");
    assert_shown_at(&origins, in_container("0/image"), "patch.yaml:4");
    assert_shown_at(&origins, in_container("1/image"), "kustomization.yaml:1");
    assert_shown_at(&origins, in_container("1/workingDir"), "kustomization.yaml:6");
}

#[test]
fn a_field_of_a_chart_leads_to_its_value_or_else_to_the_template() {
    let template = format!("kind: Service\n---\n{RENDERED}")
        .replace("replicas: 3", "replicas: {{ .Values.count }}")
        .replace("web:2", "web:{{ .Chart.AppVersion }}")
        .replace("{limits: {cpu: 2}}", "{{ toJson .Values.resources }}");
    let defaults = "count: 1\nother: {cpu: 2, workingDir: /srv}\nresources: {limits: {cpu: 2}}\n";

    let directory = TestDir::new();
    let files = [
        ("prod/values.yaml", "\ncount: 3\n"),
        ("web/values.yaml", defaults),
        ("web/templates/all.yaml", template.as_str()),
    ];
    let chart = unit(&directory, &files, Some("web/templates/all.yaml"));
    let origins = Origins::of_units(directory.path(), [&chart]);

    assert_shown_at(&origins, web(), "all.yaml:3");
    assert_shown_at(&origins, web().at_field("/spec/replicas"), "prod/values.yaml:2");
    assert_shown_at(&origins, in_container("1/resources/limits/cpu"), "web/values.yaml:3");
    assert_shown_at(&origins, in_container("1/image"), "all.yaml:14");
    assert_shown_at(&origins, in_container("1/workingDir"), "all.yaml:15");
    assert_shown_at(&origins, finding("release").at_helm_value("/count"), "prod/values.yaml:2");
    assert_shown_at(&origins, in_container("1/absent"), "all.yaml:13");

    let edited = [directory.path().join("web/templates/all.yaml")].into();
    let origins = Origins::of_change(directory.path(), [&chart], &edited);
    assert_shown_at(&origins, web().at_field("/spec/replicas"), "all.yaml:7");
}

#[test]
fn an_error_of_helm_leads_to_the_line_of_the_template() {
    let directory = TestDir::new();
    let inputs = ["chart/charts/db/templates/a.yaml", "chart/templates/a.yaml"]
        .map(|name| directory.write(name, ""))
        .into();
    let locate = |message: &str| source::location_in_error(message, directory.path(), &inputs);

    let found = locate("execution error at (web/templates/a.yaml:8:18): no host").unwrap();
    assert!(found.to_string().ends_with("chart/templates/a.yaml:8"), "{found}");
    assert_eq!(locate("chart requires kubeVersion: >=1.40."), None);
}
