//! Compares strategic merge patches with upstream's results.
//!
//! `fixtures/strategic-1.36.3.jsonl` has one case per line: kind, original, patch, and the result or error of
//! `k8s.io/apimachinery/pkg/util/strategicpatch` v0.36.3. The first cases are hand-written, and the others
//! are randomly generated.

use object::{Value, value};
use schema::{KubernetesVersion, Schema};

const CASES: &str = include_str!("../fixtures/strategic-1.36.3.jsonl");

fn apply(case: &Value) -> (Value, String) {
    let kind = case["kind"].str();
    let group = if kind == "Deployment" { "apps" } else { "" };
    let ty = Schema::for_version(KubernetesVersion::V1_36)
        .type_for_kind(group, "v1", kind)
        .expect("a built-in kind");
    match patch::strategic(&case["original"], &case["patch"], ty) {
        Ok(result) => (result, String::new()),
        Err(error) => (Value::Null, error.to_string()),
    }
}

#[test]
fn patch_results_match_upstream() {
    let mut differences = Vec::new();
    for (at, line) in CASES.lines().enumerate() {
        let case: Value = line.parse().expect("a case is JSON");
        let (result, error) = apply(&case);
        if result != case["result"] || error != case["error"].str() {
            let wanted = if case["error"].is_null() { &case["result"] } else { &case["error"] };
            let found = if error.is_empty() { result.to_string() } else { error };
            differences.push(format!(
                "case {}: {} of {}\n  upstream {wanted}\n  ours     {found}",
                at + 1,
                case["patch"],
                case["original"]
            ));
        }
    }
    assert!(differences.is_empty(), "{} differ:\n{}", differences.len(), differences.join("\n"));
}

#[test]
fn untouched_subtrees_are_shared() {
    let object = value!({"spec": {"containers": [{"name": "a", "args": ["1"]}, {"name": "b"}], "nodeSelector": {"x": "y"}}});
    let case = value!({"kind": "Pod", "original": &object, "patch": {"spec": {"containers": [{"name": "b", "image": "i"}]}}});
    let (patched, _) = apply(&case);
    assert_eq!(patched["spec"]["containers"][1]["image"], "i");
    assert!(patched["spec"]["nodeSelector"].same(&object["spec"]["nodeSelector"]));
    assert!(patched["spec"]["containers"][0].same(&object["spec"]["containers"][0]));
}
