//! Reading less of a cluster never hides a problem silently, and never invents one.

use crate::common::{brief, harbor};
use object::{ObjectExt, Value};
use report::{CheckResult, Finding};
use rules::{Parameters, codes};
use std::collections::BTreeSet;
use view::{Unread, UnreadCause, View};

/// A whole cluster, and the checks that it was written for.
struct Fixture {
    name: String,
    view: View,
    parameters: Parameters,
    checks: Vec<&'static str>,
}

impl Fixture {
    fn run(&self, view: &View) -> Vec<CheckResult> {
        rules::run_all(view, None, &self.parameters, &self.checks)
    }

    fn without(&self, is_removed: impl Fn(&object::GroupResource, &Value) -> bool) -> View {
        let mut snapshot = self.view.snapshot().clone();
        for (resource, object) in self.view.snapshot().iter() {
            if is_removed(resource, object) {
                snapshot.remove(resource, object.namespace(), object.name());
            }
        }
        self.view.clone().with_snapshot(snapshot)
    }
}

fn fixtures() -> Vec<Fixture> {
    let mut all = vec![Fixture {
        name: "harbor".to_owned(),
        view: harbor(),
        parameters: Parameters::default(),
        checks: Vec::new(),
    }];

    testkit::each_file("tests/fixtures", |file| {
        for case in file.cases() {
            let view = crate::fixtures::view(case);
            if view.unread().is_empty() && view.namespace().is_none() {
                let checks = rules::find(&case.command).iter().map(|check| check.name).collect();
                let parameters = crate::fixtures::parameters(case);
                all.push(Fixture { name: case.at.clone(), view, parameters, checks });
            }
        }
    });
    all
}

/// Returns whether the results have a finding, perhaps as part of one about several objects, or as the symptom of another.
fn is_among(finding: &Finding, results: &[CheckResult]) -> bool {
    let is_same = |known: &Finding| {
        // One namespace shows that a PVC is Pending, but not that its provisioner runs nowhere.
        let adds_cause = known.code == codes::CLAIM_DRIVER_MISSING && finding.code == codes::CLAIM_PENDING;

        (known.code == finding.code || adds_cause)
            && known.outcome >= finding.outcome
            && (known.object == finding.object || known.affected.contains(&finding.object))
    };

    let mut notes = results.iter().flat_map(|result| &result.notes);
    results.iter().flat_map(|result| &result.findings).any(is_same)
        || notes.any(|note| note.subjects.contains(&finding.object) && note.text.contains(&finding.title))
}

#[test]
#[ignore = "slow"]
fn a_check_that_loses_a_finding_to_an_unreadable_resource_names_the_resource() {
    let mut lost = 0;
    let mut silent = Vec::new();

    for fixture in fixtures() {
        let whole = fixture.run(&fixture.view);

        for resource in fixture.view.resources() {
            let unread = Unread::new(resource, None, "forbidden").with_cause(UnreadCause::Forbidden);
            let view = fixture.without(|of, _| of == resource).with_unread(unread);

            for (before, after) in whole.iter().zip(fixture.run(&view)) {
                if after.findings.len() >= before.findings.len() {
                    continue;
                }
                lost += 1;
                if !after.unknown.contains(&resource.to_string()) {
                    silent.push(format!("{}: {} without {resource}", fixture.name, after.name));
                }
            }
        }
    }

    assert!(silent.is_empty(), "{silent:#?}");
    assert!(lost > 200, "{lost}");
}

#[test]
#[ignore = "slow"]
fn selecting_a_namespace_adds_no_finding() {
    let mut kept = 0;
    let mut added = Vec::new();

    for fixture in fixtures() {
        let whole = fixture.run(&fixture.view);

        // A namespace without objects stands for a team that has nothing to do with the fixture.
        let used = fixture.view.snapshot().iter().map(|(_, object)| object.namespace());
        let namespaces: BTreeSet<&str> = used.filter(|name| !name.is_empty()).chain(["empty"]).collect();

        for namespace in namespaces {
            // Advice on the cluster's own components is given only to those who ask for this namespace.
            if namespace == "kube-system"
                && fixture.checks.iter().any(|name| rules::find(name).unwrap().is_advice())
            {
                continue;
            }

            let view = fixture.without(|_, object| match object.kind() {
                "Namespace" => object.name() != namespace,
                _ => !["", namespace].contains(&object.namespace()),
            });

            for finding in
                fixture.run(&view.with_namespace(namespace)).iter().flat_map(|result| &result.findings)
            {
                if is_among(finding, &whole) {
                    kept += 1;
                } else {
                    added.push(format!("{}: -n {namespace}: {}", fixture.name, brief(finding)));
                }
            }
        }
    }

    assert!(added.is_empty(), "{added:#?}");
    assert!(kept > 200, "{kept}");
}

#[test]
fn an_unreadable_resource_concerns_only_the_checks_that_need_it() {
    let view = harbor().with_unread(Unread::new("ingresses.networking.k8s.io", None, "timed out"));

    let results = rules::run_all(&view, None, &Parameters::default(), &["route-health", "node-health"]);

    assert_eq!(results[0].unknown, ["ingresses.networking.k8s.io"]);
    assert!(results[1].unknown.is_empty(), "{:?}", results[1].unknown);
}

#[test]
fn a_provisioner_is_missing_only_if_every_sign_of_it_could_be_read() {
    const PENDING: &str = "
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: nfs}, provisioner: example.com/nfs}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {namespace: data, name: stuck, creationTimestamp: '2026-02-01T00:00:00Z'}
spec: {storageClassName: nfs}
status: {phase: Pending}";
    let now = object::Time::parse("2026-03-02T12:00:00Z").unwrap();
    let whole = View::from_objects(object::yaml::parse_all(PENDING).unwrap(), now);
    let run =
        |view: &View| rules::run_all(view, None, &Parameters::default(), &["volume-attachment"]).remove(0);
    assert_eq!(run(&whole).findings[0].code, codes::CLAIM_DRIVER_MISSING);

    let mut partial = vec![("pods", whole.clone().with_namespace("data"))];
    for resource in ["pods", "leases.coordination.k8s.io", "persistentvolumes", "csinodes.storage.k8s.io"] {
        partial.push((resource, whole.clone().with_unread(Unread::new(resource, None, "timed out"))));
    }

    for (resource, view) in partial {
        let result = run(&view);
        let found: Vec<&str> = result.findings.iter().map(|finding| finding.code.as_str()).collect();

        assert_eq!(found, ["CLAIM_PENDING"], "{resource}");
        assert!(result.unknown.iter().any(|unknown| unknown == resource), "{:?}", result.unknown);
    }
}
