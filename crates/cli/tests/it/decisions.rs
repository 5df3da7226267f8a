//! How users get from Undecided to Go: by completing the input, or by accepting a gap.

use crate::common::cli;
use crate::reading_less::{ACCOUNT, ENDPOINTS, HEALTHY};
use crate::support::json;
use schema::{KubernetesVersion, Schema, Verb};
use testkit::Cli;

const TRIAL: &str = "trial --controllers model -f dump.yaml -o json --require-go";

#[track_caller]
fn decides(cli: &Cli, decision: &str, exit_code: i32) -> serde_json::Value {
    let output = cli.run(TRIAL.split(' '));
    let report = json(&output.stdout);

    assert_eq!(report["decision"], decision, "{}", report["coverage"]);
    output.exits(exit_code);
    report
}

#[test]
#[ignore = "slow"]
fn a_gap_is_accepted_only_by_its_name() {
    let cli = cli();
    cli.write("dump.yaml", HEALTHY);

    cli.write("seaworthy.yaml", "accept: [{name: the rest of the clutser, reason: there is no more}]");
    assert!(decides(&cli, "unknown", 3)["notes"].to_string().contains("no gap has that name"));

    cli.write("seaworthy.yaml", "accept: [{name: the rest of *, reason: there is no more}]");
    assert!(decides(&cli, "go", 0)["coverage"].to_string().contains("there is no more"));
}

#[test]
#[ignore = "slow"]
fn a_selected_label_that_the_template_lacks_needs_something_that_sets_it() {
    let elected = include_str!("../fixtures/verdicts/clusters/label-set-by-program.yaml");
    let uniform = elected.replace("vault-active: 'false'", "vault-active: 'true'");
    let role = |verb: &str| {
        let head = "apiVersion: rbac.authorization.k8s.io/v1, metadata: {name: vault, namespace: secrets}";
        format!(
            "\n---\n{{{head}, kind: Role, rules: [{{apiGroups: [''], resources: [pods], verbs: [{verb}]}}]}}\
             \n---\n{{{head}, kind: RoleBinding, roleRef: {{kind: Role, name: vault}}, \
             subjects: [{{kind: ServiceAccount, name: default}}]}}"
        )
    };
    let is_unknown = |pods: &str, rbac: &str| {
        let cli = cli();
        cli.write("dump.yaml", [pods, rbac].concat());
        cli.run(TRIAL.split(' ')).stdout.contains("the pod labels of StatefulSet secrets/vault")
    };

    assert!(is_unknown(&uniform, ""));
    assert!(is_unknown(elected, &role("get")));
    assert!(!is_unknown(elected, ""));
    assert!(!is_unknown(&uniform, &role("patch")));
}

#[test]
fn accepting_a_gap_takes_a_name_and_a_reason() {
    let cli = cli();
    cli.write("dump.yaml", HEALTHY);

    for entry in
        ["{name: secrets}", "{name: secrets, reason: ' '}", "{name: '*', reason: anything}", "secrets"]
    {
        cli.write("seaworthy.yaml", format!("accept: [{entry}]"));

        let output = cli.run(["trial", "-f", "dump.yaml"]);
        output.exits(2);
        assert!(output.stderr.contains("seaworthy.yaml:1"), "{}", output.stderr);
    }
}

/// Returns the healthy cluster, with a List for each resource but one.
fn dump_without(omitted: &str) -> String {
    let mut dump = [HEALTHY, ACCOUNT, ENDPOINTS].concat();
    let mut listed = std::collections::BTreeSet::new();

    for version in KubernetesVersion::SUPPORTED {
        for resource in Schema::for_version(*version).resources_by_default() {
            let is_wanted = resource.verbs.contains(Verb::List) && &*resource.plural != omitted;

            if is_wanted && listed.insert(resource.group_resource()) {
                dump += &format!(
                    "\n---\n{{apiVersion: {}, kind: {}List, items: []}}",
                    resource.api_version(),
                    resource.kind
                );
            }
        }
    }
    dump
}

#[test]
#[ignore = "slow"]
fn a_dump_is_go_if_it_covers_every_resource() {
    let cli = cli();

    cli.write("dump.yaml", dump_without("resourcequotas"));
    assert!(decides(&cli, "unknown", 3)["coverage"]["summary"].to_string().contains("resourcequotas"));

    cli.write("dump.yaml", dump_without("events"));
    decides(&cli, "go", 0);
}

/// With these, the healthy cluster has every resource that is never empty, and so looks like a full dump.
const SYSTEM_OBJECTS: &str = "
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: shop, uid: s1}}
---
{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.apps, uid: s2}, spec: {group: apps, version: v1, groupPriorityMinimum: 1, versionPriority: 1}}
---
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: a, namespace: shop, uid: s3}}
---
{apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: FlowSchema, metadata: {name: a, uid: s4}, spec: {priorityLevelConfiguration: {name: exempt}}}
---
{apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: PriorityLevelConfiguration, metadata: {name: exempt, uid: s5}, spec: {type: Exempt}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: a, uid: s6}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: a, uid: s7}, roleRef: {kind: ClusterRole, name: a}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: a, namespace: shop, uid: s8}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: a, namespace: shop, uid: s9}, roleRef: {kind: Role, name: a}}
---
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: a, uid: s10}, value: 1}";

#[test]
#[ignore = "slow"]
fn a_full_dump_must_list_the_resources_that_decide_claims() {
    let cli = cli();

    cli.write("dump.yaml", dump_without("podtemplates") + SYSTEM_OBJECTS);
    assert!(decides(&cli, "go", 0).to_string().contains("like the dump"));

    cli.write("dump.yaml", dump_without("resourcequotas") + SYSTEM_OBJECTS);
    decides(&cli, "unknown", 3);

    cli.write("seaworthy.yaml", "accept: [{name: resourcequotas, reason: we have none}]");
    decides(&cli, "go", 0);
}

#[test]
fn check_excuses_the_pdb_of_an_operator_unless_that_is_stopped() {
    let cli = cli();

    for replicas in [0, 1] {
        let dump = format!(
            "
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{name: osd, namespace: ceph}}
spec: {{maxUnavailable: 0, selector: {{matchLabels: {{app: rook-ceph-osd}}}}}}
status: {{expectedPods: 1, currentHealthy: 1, desiredHealthy: 1, disruptionsAllowed: 0}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: rook-ceph-operator, namespace: ceph}}
spec: {{replicas: {replicas}}}
status: {{readyReplicas: {replicas}}}"
        );
        cli.write("dump.yaml", dump);

        let output = cli.run(["check", "-f", "dump.yaml", "-o", "json"]).stdout;
        assert_eq!(output.contains("ceph/rook-ceph-operator has no Ready pod"), replicas == 0, "{output}");
        assert_eq!(output.contains("its operator unblocks the drain"), replicas == 1, "{output}");
    }
}
