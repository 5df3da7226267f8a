//! Each row of the upgrade data names the object that it affects, and spares a healthy counterpart.
//!
//! A case in `fixtures/known-facts` has the `objects` of a cluster, of which the first is affected by the `row`. Each of its
//! `fixes` replaces one text in them by another, after which the row must report nothing.

use std::collections::BTreeSet;

use object::{ObjectExt, Time, Value, value, yaml};
use report::{Finding, Outcome};
use rules::{Parameters, RuleSet, add_on_change_findings};
use view::{Unread, View};

const ADD_ONS: &str = include_str!("../fixtures/known-facts/add-ons.yaml");
const KUBERNETES: &str = include_str!("../fixtures/known-facts/kubernetes.yaml");

const SNIPPET: &str = "{apiVersion: networking.k8s.io/v1, kind: Ingress, \
    metadata: {name: web, namespace: shop, annotations: {nginx.ingress.kubernetes.io/server-snippet: x}}}";

/// Parses one object from each line.
fn objects(text: &str) -> Vec<Value> {
    text.lines().map(|line| yaml::parse(line).unwrap_or_else(|error| panic!("{line}: {error}"))).collect()
}

fn view(objects: Vec<Value>) -> View {
    View::from_objects(objects, Time::parse("2026-03-02T12:00:00Z").unwrap())
}

/// Returns a cluster with an add-on, whose Deployment reads the ConfigMap `settings`.
fn with_add_on(text: &str, image: &str, version: &str) -> View {
    let container = value!({"name": "main", "image": format!("{image}:{version}"), "args": ["--configmap=add-on/settings"]});
    let deployment = value!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "add-on", "namespace": "add-on"},
        "spec": {"template": {"spec": {"containers": [container]}}},
    });

    view(objects(text).into_iter().chain([deployment]).collect())
}

fn readiness(view: View, from: &str, to: &str) -> Vec<Finding> {
    let mut parameters = Parameters::default();
    parameters.set("upgrade-readiness.target", to).unwrap();

    let result =
        rules::find("upgrade-readiness").unwrap().run(&view.with_kubernetes_version(from), None, &parameters);
    assert_eq!(result.errors, [""; 0]);
    result.findings
}

fn check(table: &str, findings: impl Fn(&Value, &str) -> Vec<Finding>) {
    for case in yaml::parse(table).unwrap().items() {
        let row = case["row"].str();
        let text = case["objects"].str();
        let named = |text: &str| -> Vec<String> {
            let is_of_row =
                |finding: &Finding| finding.code == row || finding.subject.split(' ').any(|word| word == row);
            findings(case, text).into_iter().filter(is_of_row).map(|finding| finding.object.name).collect()
        };

        assert_eq!(named(text), [objects(text)[0].name()], "{row}: {:?}", findings(case, text));
        assert!(!case["fixes"].is_empty(), "{row} has no healthy counterpart");

        for (old, new) in case["fixes"].entries() {
            assert_eq!(named(&text.replace(old.as_str(), new.str())), [""; 0], "{row} with {new:?}");
        }
    }
}

#[test]
fn changes_of_kubernetes_name_the_affected_object() {
    check(KUBERNETES, |case, text| readiness(view(objects(text)), case["from"].str(), case["to"].str()));
}

#[test]
fn breaking_changes_of_add_ons_name_the_affected_object() {
    check(ADD_ONS, |case, text| {
        let [before, after] =
            ["from", "to"].map(|side| with_add_on(text, case["image"].str(), case[side].str()));

        let findings = add_on_change_findings(&before, &after, &Parameters::default());
        assert!(findings.iter().all(|finding| finding.code != "UPGRADE_ADDON_UNKNOWN"), "{findings:?}");
        assert!(add_on_change_findings(&after, &after, &Parameters::default()).is_empty());
        findings
    });
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a new data file must be found without a list")]
fn every_breaking_change_of_an_add_on_has_a_case() {
    let cases = yaml::parse(ADD_ONS).unwrap();
    let tested: BTreeSet<&str> = cases.items().iter().map(|case| case["row"].str()).collect();

    for file in std::fs::read_dir(testkit::in_crate("upgrade-data/add-on-changes")).unwrap() {
        let data = yaml::parse(&std::fs::read_to_string(file.unwrap().path()).unwrap()).unwrap();

        for row in data["addOnChanges"].items() {
            assert!(tested.contains(row["name"].str()), "{:?} has no case", row["name"]);
        }
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a new data file must be found without a list")]
fn the_built_in_changes_of_add_ons_are_frozen() {
    let mut rows = Vec::new();
    let mut pending = vec![std::path::PathBuf::from(testkit::in_crate("upgrade-data"))];

    while let Some(path) = pending.pop() {
        if let Ok(entries) = std::fs::read_dir(&path) {
            pending.extend(entries.map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|extension| extension == "yaml") {
            let data = yaml::parse(&std::fs::read_to_string(path).unwrap()).unwrap();
            rows.extend(data["addOnChanges"].items().iter().map(|row| row["name"].str().to_owned()));
        }
    }
    rows.sort();

    let frozen: Vec<&str> = include_str!("../fixtures/known-facts/frozen-rows.txt").lines().collect();
    assert_eq!(rows, frozen, "rows may only be removed; extend the comparison of charts or CRDs instead");
}

#[test]
fn a_rule_that_reads_one_replica_still_lists_every_affected_pod() {
    let pod = |name: &str, image: &str| {
        let owner =
            value!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "controller": true});

        value!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "shop", "ownerReferences": [owner]},
            "spec": {"nodeName": "a", "containers": [{"name": "main", "image": image}]}, "status": {"phase": "Running"},
        })
    };
    let node = value!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}});
    let cluster =
        vec![node, pod("db-0", "redis:7"), pod("db-1", "bitnami/redis:7"), pod("db-2", "bitnami/redis:7")];

    let findings = readiness(view(cluster), "1.34", "1.35");
    let of_image = findings.iter().filter(|finding| finding.code == "UPGRADE_IMAGE_UNAVAILABLE");
    let affected: Vec<&str> =
        of_image.flat_map(|finding| &finding.affected).map(|pod| pod.name.as_str()).collect();

    assert_eq!(affected, ["db-1", "db-2"]);
}

#[test]
fn a_breaking_change_that_was_passed_earlier_is_not_reported() {
    let [before, after] =
        ["1.12.6", "1.13.3"].map(|version| with_add_on(SNIPPET, "ingress-nginx/controller", version));

    assert!(add_on_change_findings(&before, &after, &Parameters::default()).is_empty());
}

#[test]
fn a_setting_that_no_longer_spares_an_object_is_reported() {
    let at = |version, allowed: &str| {
        let data = format!("{{annotations-risk-level: Critical, allow-snippet-annotations: '{allowed}'}}");
        let settings = format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: settings, namespace: add-on}}, data: {data}}}"
        );

        with_add_on(&format!("{SNIPPET}\n{settings}"), "ingress-nginx/controller", version)
    };
    let found = |before, after| add_on_change_findings(&before, &after, &Parameters::default());

    assert_eq!(found(at("1.11.3", "true"), at("1.12.1", "false"))[0].object.name, "web");
    assert_eq!(found(at("1.12.1", "true"), at("1.12.1", "false"))[0].object.name, "web");
    assert!(found(at("1.11.3", "true"), at("1.12.1", "true")).is_empty());
    assert!(found(at("1.11.3", "no"), at("1.12.1", "false")).is_empty());
}

#[test]
fn a_bundled_add_on_may_change_within_a_minor_version() {
    let cluster = |traefik: &str| {
        view(objects(&format!(
            "{{apiVersion: v1, kind: Node, metadata: {{name: a}}, status: {{nodeInfo: {{kubeletVersion: v1.32.1+k3s1}}}}}}
{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: traefik, namespace: kube-system}}, spec: {{template: {{spec: {{containers: [{{name: c, image: 'traefik:{traefik}'}}]}}}}}}}}
{{apiVersion: traefik.containo.us/v1alpha1, kind: IngressRoute, metadata: {{name: web, namespace: shop}}}}"
        )))
    };
    let is_reported = |traefik, to| {
        readiness(cluster(traefik), "1.32", to).iter().any(|finding| finding.object.name == "web")
    };

    assert!(is_reported("2.11.18", "1.32.5"));
    assert!(is_reported("2.11.18", "1.33"));
    assert!(!is_reported("3.3.2", "1.33"));
}

#[test]
fn a_breaking_change_that_cannot_be_checked_is_a_warning() {
    let at = |version| with_add_on("", "ingress-nginx/controller", version);
    let forbidden = at("1.12.6").with_unread(Unread::new("ingresses.networking.k8s.io", None, "forbidden"));

    let renamed = with_add_on("", "nginx-ingress-controller", "1.12.1");

    for after in [forbidden, at("latest"), renamed] {
        let findings = add_on_change_findings(&at("1.11.3"), &after, &Parameters::default());

        assert_eq!(
            findings.iter().map(|finding| finding.code.as_str()).collect::<Vec<_>>(),
            ["UPGRADE_ADDON_UNKNOWN"]
        );
    }
}

#[test]
fn a_manifest_with_a_version_that_its_crd_stops_serving_is_reported() {
    let cluster = |is_served: bool, manager: &str| {
        let versions = value!([{"name": "v1", "served": true}, {"name": "v1beta1", "served": is_served}]);
        let definition = value!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "queues.bus.example"},
            "spec": {"group": "bus.example", "names": {"kind": "Queue", "plural": "queues"}, "versions": versions},
        });
        let written = value!([{"apiVersion": "bus.example/v1beta1", "manager": manager}]);
        let queue = value!({"apiVersion": "bus.example/v1", "kind": "Queue", "metadata": {"name": "orders", "managedFields": written}});

        view(vec![definition, queue])
    };
    let found = |manager| {
        add_on_change_findings(&cluster(true, manager), &cluster(false, manager), &Parameters::default())
    };

    assert_eq!(found("helm")[0].object.name, "orders");
    assert!(found("bus-operator").is_empty());
}

#[test]
fn users_can_attach_a_rule_to_their_own_add_on() {
    let data = r#"
apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
addOns:
  - {name: router, images: [shop/router], versions: {"1.0-": "1.30-"}, source: s, checked: 2026-01-01}
addOnChanges:
  - name: needs-tls
    addOn: router
    versions: "2.0-"
    source: s
    checked: 2026-01-01
    rule: {code: NO_TLS, kinds: Ingress, require: "size(object.field('spec.tls', [])) > 0", message: has no TLS, remedy: add it}
"#;
    let parameters = Parameters::default().with_rules(RuleSet::parse("data.yaml", data).unwrap());
    let [before, after] = ["1.9", "2.1"].map(|version| with_add_on(SNIPPET, "shop/router", version));

    assert_eq!(add_on_change_findings(&before, &after, &parameters)[0].code, "NO_TLS");

    let misspelled = RuleSet::parse("data.yaml", &data.replace("addOn: router", "addOn: ruoter")).unwrap();
    let check = rules::find("upgrade-readiness").unwrap();
    let result = check.run(
        &after.with_kubernetes_version("1.33"),
        None,
        &Parameters::default().with_rules(misspelled),
    );
    assert!(result.errors.concat().contains("ruoter"), "{:?}", result.errors);
}

#[test]
fn the_advice_to_upgrade_an_add_on_names_what_that_would_break() {
    let advice = |text| {
        readiness(with_add_on(text, "ingress-nginx/controller", "1.11.3"), "1.30", "1.31")[0]
            .remedy
            .join("\n")
    };

    assert!(advice(SNIPPET).contains("Ingress shop/web has a snippet annotation"), "{}", advice(SNIPPET));
    assert!(!advice("").contains("snippet"));
}

#[test]
fn a_regression_is_a_warning_without_a_patch_version() {
    let pod = "{apiVersion: v1, kind: Pod, metadata: {name: prices, namespace: shop}, \
        spec: {containers: [{name: c, env: [{name: A, value: $€}]}]}}";
    let found = |to| readiness(view(objects(pod)), "1.33", to);

    assert_eq!(found("1.34.3")[0].outcome, Outcome::Fail);
    assert_eq!(found("1.34")[0].outcome, Outcome::Warn);
    assert!(found("1.34.4").is_empty());

    // 1.34.4 fixes this regression, but still has kubernetes#139132.
    assert_eq!(found("1.34.3")[0].remedy[0], "upgrade to 1.34.9 or later instead");
}
