//! How `copy load` tests a mask, and what it does if the mask has changed.

use super::load::{CLAIM_PATH, COPY, list, load};
use serde_json::{Value, json};
use testkit::{RunOutput, TestDir};

const DUMP: &str = "COPY customers (name, email, phone, number) FROM stdin;\nLovelace\tada@real.example\t+44 20 7946 0958\tC-1815\n\\.\n";
const MASK_EMAIL: &str = "sed s/ada@real/1@masked/";
const MASK_BOTH: &str = "sed -e s/ada@real/1@masked/ -e s/0958/0000/";

/// What a run with `mask: 'true'` has stored. The hash must not change between releases.
const MASKED: &str = r#"{"metadata": {"annotations": {"seaworthy.dev/copied-data": "masked", "seaworthy.dev/mask": "debc2f07db78d52d"}}}"#;
const PODS: &str = "/api/v1/namespaces/shop/pods";

/// Loads [`DUMP`] with an entry that has these fields, and returns the output and what `load` has received.
fn dump(mut entry: Value) -> (RunOutput, String) {
    let directory = TestDir::new();
    let [source, target] = ["source", "target"].map(|name| directory.path().join(name));
    std::fs::write(&source, DUMP).unwrap();

    entry["claim"] = json!("shop/data-db-0");
    entry["dump"] = json!(format!("cat '{}'", source.display()));
    entry["load"] = json!(format!("exec > '{}'; cat; echo committed", target.display()));
    entry["check"] = json!({"source": "echo 1", "copy": "echo 1"});

    let copy = "{apiVersion: v1, kind: Namespace, metadata: {name: kube-system, uid: prod}}\n---\n\
        {apiVersion: v1, kind: Namespace, metadata: {name: shop}}";
    let (output, _) = load(copy, &entry.to_string(), "--format json", &[]);
    for value in ["Lovelace", "real.example", "7946 ", "C-1815"] {
        assert!(!output.transcript().contains(value), "{value}: {}", output.transcript());
    }
    (output, std::fs::read_to_string(target).unwrap_or_default())
}

#[track_caller]
fn assert_reports(output: &RunOutput, code: i32, expected: &str) {
    assert!(
        output.code == Some(code) && output.transcript().contains(expected),
        "{expected}: {}",
        output.transcript()
    );
}

#[test]
fn a_forgotten_column_stops_the_load_before_it_gets_a_value() {
    let (output, loaded) = dump(json!({"mask": MASK_EMAIL}));
    assert_reports(&output, 1, "the mask left 1 original value in customers.phone");
    assert_eq!(loaded, "");

    let (output, loaded) = dump(json!({"mask": MASK_BOTH}));
    assert_reports(&output, 0, "searched only for the sampled values");
    assert_eq!(loaded, DUMP.replace("ada@real", "1@masked").replace("0958", "0000") + "committed\n");
}

#[test]
fn only_the_accepted_place_and_kind_may_keep_values() {
    for (place, kind, code) in [("*.phone", "phone", 0), ("*.fax", "phone", 1), ("*", "card", 1)] {
        let (output, _) = dump(
            json!({"mask": MASK_EMAIL, "accept": [{"place": place, "kind": kind, "reason": "our shops"}]}),
        );

        assert_reports(&output, code, "customers.phone");
    }
}

#[test]
fn patterns_are_searched_and_what_was_not_tested_is_reported() {
    for (entry, code, expected) in [
        (json!({"mask": MASK_BOTH, "patterns": {"customer": "C-[0-9]{4}"}}), 1, "in customers.number"),
        (
            json!({"mask": MASK_BOTH, "patterns": {"customer": "K-[0-9]{4}"}}),
            0,
            "matches nothing in the original data",
        ),
        (json!({"mask": "printf '\\037\\213'; wc -c"}), 0, "compressed or encrypted data cannot be searched"),
        (json!({"mask": "cat >&2; echo duplicate key >&2"}), 0, "duplicate key"),
        (json!({"mask": "cat >&2; echo syntax error >&2; exit 4"}), 3, "syntax error"),
        (json!({"mask": "cat", "patterns": {"customer": "("}}), 2, "invalid regular expression"),
        (json!({"mask": "cat", "patterns": {"customer": "x*"}}), 2, "matches the empty text"),
        (json!({"mask": "cat", "accept": [{"place": "*"}]}), 2, "`reason`"),
        (json!({"mask": "cat", "accept": [{"place": "*", "kind": "fone", "reason": "ours"}]}), 2, "fone"),
        (json!({"patterns": {"customer": "C"}}), 2, "`mask`, which is missing"),
    ] {
        assert_reports(&dump(entry).0, code, expected);
    }
}

#[test]
fn a_changed_mask_or_an_unsafe_refresh_is_refused_before_any_write() {
    let same = "{claim: shop/*, mask: 'true'}";
    let refresh = "--data-from prod --refresh";
    let operator = json!([{"apiVersion": "db.example/v1", "kind": "Database", "name": "db", "uid": "db", "controller": true}]);

    for (entry, options, owners, expected) in [
        ("{claim: shop/*, mask: 'rm phones'}", "--data-from prod", json!([]), "pass --refresh"),
        ("{claim: shop/*, mask: 'true', patterns: {id: C}}", "--data-from prod", json!([]), "pass --refresh"),
        ("", refresh, json!([]), "with unmasked ones"),
        ("", "--refresh", json!([]), "no data to copy again"),
        (same, refresh, json!([]), "it is not in the archive"),
        (same, refresh, operator, "its controller would create it again"),
    ] {
        let pod = json!({
            "metadata": {"name": "other", "namespace": "shop", "ownerReferences": owners},
            "spec": {"containers": [{}], "volumes": [{"persistentVolumeClaim": {"claimName": "data-db-0"}}]},
        });
        let replies = [(CLAIM_PATH, 200, MASKED.to_owned()), (PODS, 200, list("Pod", &pod.to_string()))];
        let (output, writes) = load(COPY, entry, options, &replies);

        assert_reports(&output, 2, expected);
        assert!(writes.is_empty(), "{expected}: {writes:?}");
    }
}

#[test]
fn a_volume_that_is_kept_does_not_count_as_searched() {
    let without_hash = MASKED.replace("seaworthy.dev/mask", "other");

    for (claim, expected) in
        [(MASKED.to_owned(), "applied the same mask"), (without_hash, "without recording or testing")]
    {
        let options = "--data-from prod --format json";
        let (output, _) = load(COPY, "{claim: shop/*, mask: 'true'}", options, &[(CLAIM_PATH, 200, claim)]);

        assert!(output.stdout.contains(expected), "{}", output.transcript());
    }
}
