//! The file and line of the object of a finding.

use report::{Chapter, Examined, Finding, ObjectRef, Outcome};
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
