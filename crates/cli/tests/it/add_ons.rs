//! `rehearse --with`, and the other steps of a plan that upgrade add-ons.

use crate::common::cli;
use crate::support::json;
use testkit::Cli;

const OLD: &str = include_str!("../fixtures/add-ons/gate-1.yaml");
const NEW: &str = include_str!("../fixtures/add-ons/gate-2.yaml");

/// Returns a dump of two nodes, the add-on `gate` and some more objects.
fn cluster_with(objects: &str) -> Cli {
    let node = |name: &str| {
        format!(
            "---\n{{apiVersion: v1, kind: Node, metadata: {{name: {name}}}, status: {{nodeInfo: {{kubeletVersion: v1.33.4}},
              allocatable: {{cpu: '4', memory: 16Gi, pods: '110'}}, conditions: [{{type: Ready, status: 'True'}}]}}}}\n"
        )
    };

    let cli = cli();
    cli.write("cluster.yaml", format!("{OLD}{}{}---\n{objects}", node("a"), node("b")));
    cli.write("new.yaml", NEW);
    cli
}

#[track_caller]
fn rehearse(cli: &Cli, options: &str, code: i32) -> String {
    let command = format!("rehearse --controllers model -f cluster.yaml {options}");
    cli.run(command.split_whitespace()).exits(code).to_owned()
}

fn write_plan(cli: &Cli, fields: &str) {
    let header = "apiVersion: seaworthy.dev/v1alpha1, kind: UpgradePlan, from: 1.33.4, soak: 1m";
    cli.write("plan.yaml", format!("{{{header}, steps: [{{upgrade: addOns, to: 1.33.4, {fields}}}]}}"));
}

fn gate(width: u32) -> String {
    format!(
        "{{apiVersion: example.com/v1, kind: Gate, metadata: {{name: north, namespace: default}}, spec: {{width: {width}}}}}"
    )
}

#[test]
fn manifests_are_upgraded_and_rolled_back() {
    let cli = cluster_with(&gate(5));

    let text = rehearse(&cli, "--with new.yaml --runbook runbook.md", 0);

    assert!(text.contains("Rollback of new.yaml: as far as tested, 1 of 1 workload stays up"), "{text}");
    assert!(text.contains("2 restarted") && text.contains("\nAdd-on upgrade passed in simulation"), "{text}");

    let runbook = cli.read("runbook.md");
    assert!(
        runbook.contains("kubectl apply --namespace default --recursive --filename ./new.yaml"),
        "{runbook}"
    );
    assert!(!runbook.contains("kubectl drain") && !runbook.contains("made-up-token"), "{runbook}");
}

#[test]
#[ignore = "slow"]
fn a_custom_resource_that_fails_the_new_schema_blocks_the_upgrade() {
    let text = rehearse(&cluster_with(&gate(50)), "--with new.yaml", 1);

    assert!(text.contains("ARRIVAL_BREAKS_RESOURCES") && text.contains("Gate default/north"), "{text}");
    assert!(text.contains("Add-on upgrade is blocked by 1 problem"), "{text}");
}

#[test]
#[ignore = "slow"]
fn a_new_manifest_with_an_api_that_the_upgrade_removes_blocks_it() {
    let cli = cluster_with("");
    cli.write("cluster.yaml", cli.read("cluster.yaml").replace("v1.33.4", "v1.31.4"));

    for (version, code) in [("v1beta3", 1), ("v1", 0)] {
        cli.write(
            "new.yaml",
            format!(
                "{{apiVersion: flowcontrol.apiserver.k8s.io/{version}, kind: FlowSchema, metadata: {{name: gate}},
                  spec: {{priorityLevelConfiguration: {{name: workload-low}}}}}}"
            ),
        );

        for command in ["rehearse", "trial"] {
            let line = format!("{command} --controllers model -f cluster.yaml --with new.yaml --to 1.32");
            let text = cli.run(line.split(' ')).exits(code).to_owned();
            assert_eq!(text.contains("UPGRADE_API_REMOVED"), code == 1, "{text}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_new_storage_version_prevents_the_rollback_of_a_crd() {
    let cli = cluster_with("");
    let v2 = "  versions:\n  - {name: v2, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}\n";
    cli.write("new.yaml", OLD.replace("storage: true", "storage: false").replace("  versions:\n", v2));

    let report = json(&rehearse(&cli, "--with new.yaml -o json", 0));

    let finding = &report["chapters"][1]["findings"][0];
    assert_eq!(finding["code"], "UPGRADE_NO_WAY_BACK", "{report}");
    assert!(finding["title"].as_str().unwrap().contains("storedVersions"), "{finding}");
}

#[test]
#[ignore = "slow"]
fn a_known_breaking_change_of_the_new_version_is_reported() {
    let controller = |version: &str| {
        format!(
            "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: nginx, namespace: default}},
              spec: {{selector: {{matchLabels: {{app: nginx}}}}, template: {{metadata: {{labels: {{app: nginx}}}},
                spec: {{containers: [{{name: nginx, image: 'registry.k8s.io/ingress-nginx/controller:{version}'}}]}}}}}}}}"
        )
    };
    let ingress =
        "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: shop, namespace: default,
        annotations: {nginx.ingress.kubernetes.io/server-snippet: 'gzip on;'}},
        spec: {defaultBackend: {service: {name: shop, port: {number: 80}}}}}";
    let cli = cluster_with(&format!("{}\n---\n{ingress}", controller("v1.11.5")));
    cli.write("patch.yaml", controller("v1.11.6"));
    cli.write("minor.yaml", controller("v1.12.1"));

    rehearse(&cli, "--with patch.yaml", 0);

    let trial = cli.run("trial -f cluster.yaml --with minor.yaml".split(' '));
    for text in [&rehearse(&cli, "--with minor.yaml", 1), trial.exits(1)] {
        assert!(text.contains("Ingress default/shop  UPGRADE_ADDON_BREAKING_CHANGE"), "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn kubernetes_is_upgraded_with_the_new_add_on() {
    let cli = cluster_with("");
    let budget = "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: gate},
        spec: {maxUnavailable: 0, selector: {matchLabels: {app: gate}}}}";
    cli.write("new.yaml", format!("{NEW}---\n{budget}"));

    let text = rehearse(&cli, "--with new.yaml --to 1.34", 1);

    assert!(text.contains("UPGRADE_DRAIN_BLOCKED") && text.contains("Upgrade to 1.34 is blocked"), "{text}");
}

#[test]
#[ignore = "slow"]
fn the_plan_names_the_files() {
    let cli = cluster_with(&gate(50));

    let plan = rehearse(&cli, "--with new.yaml --plan-only", 0);
    assert!(
        plan.contains("- new.yaml") && !plan.contains("made-up-token") && !plan.contains("apiServers"),
        "{plan}"
    );

    cli.write("plan.yaml", plan);
    assert!(rehearse(&cli, "--plan plan.yaml", 1).contains("ARRIVAL_BREAKS_RESOURCES"));

    let report = json(cli.run("trial -f cluster.yaml --plan plan.yaml -o json".split(' ')).exits(0));
    let mut gaps = report["coverage"]["gaps"].as_array().unwrap().iter();
    assert!(gaps.any(|gap| gap["subject"] == "step \"add-on new.yaml\""), "{report}");
}

#[test]
fn the_plan_gets_no_secret_from_the_command_line() {
    let cli = cluster_with("");
    cli.write("chart/Chart.yaml", "{apiVersion: v2, name: gate, version: 1.0.0}");
    let helm = cli.write("bin/helm", "#!/bin/sh\nif [ $1 = show ]; then echo 'name: gate'; fi");
    std::fs::set_permissions(&helm, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let cli = cli.with_env("PATH", helm.parent().unwrap().to_str().unwrap());

    assert!(rehearse(&cli, "--with chart --set image.tag=2 --plan-only", 0).contains("image.tag=2"));

    let refused =
        cli.run("rehearse -f cluster.yaml --with chart --set a=1,db.password=abc --plan-only".split(' '));
    assert!(
        refused.exits(2).is_empty() && refused.stderr.contains("db.password"),
        "{}",
        refused.transcript()
    );
}

#[test]
fn a_command_is_reported_as_not_simulated() {
    let cli = cluster_with("");
    write_plan(&cli, "run: helm upgrade gate ./gate");

    let text = rehearse(&cli, "--plan plan.yaml -v", 0);

    assert!(
        text.contains("UPGRADE_STEP_NOT_SIMULATED") && text.contains("Add-on upgrade is not verified"),
        "{text}"
    );
    assert!(text.contains("not simulated: step 1"), "{text}");
    assert!(!text.contains("PASS") && !text.contains("passed") && !text.contains("succeeded"), "{text}");
}

#[test]
#[ignore = "slow"]
fn inline_steps_report_their_restarts_and_their_rollback() {
    let cli = cluster_with("");
    let set_image = |image: &str| {
        let template = format!("{{spec: {{containers: [{{name: gate, image: '{image}'}}]}}}}");
        format!(
            "[{{patch: {{kind: Deployment, namespace: default, name: gate, merge: {{spec: {{template: {template}}}}}}}}}]"
        )
    };
    write_plan(&cli, &format!("steps: {}, back: {}", set_image("gate:2"), set_image("gate:1")));

    let report = json(&rehearse(&cli, "--plan plan.yaml -o json", 0));

    let [upgrade, rollback] = [0, 1].map(|at| &report["chapters"][at]);
    assert_eq!(upgrade["tables"][0]["rows"][0][2], "1 workload restarted", "{upgrade}");
    assert_eq!(rollback["headline"], "as far as tested, 1 of 1 workload stays up");
    assert_eq!(rollback["tables"][0]["rows"][0][2], "1", "{rollback}");
}

#[test]
#[ignore = "slow"]
fn a_vendors_kube_proxy_keeps_its_tag() {
    let plan = |tag: &str| {
        let proxy = format!(
            "{{apiVersion: apps/v1, kind: DaemonSet, metadata: {{name: kube-proxy, namespace: kube-system}},
              spec: {{selector: {{matchLabels: {{app: proxy}}}}, template: {{metadata: {{labels: {{app: proxy}}}},
                spec: {{containers: [{{name: proxy, image: 'example.com/kube-proxy:{tag}'}}]}}}}}}}}"
        );
        rehearse(&cluster_with(&proxy), "--to 1.34.4 --plan-only", 0)
    };

    assert!(plan("v1.33.3").contains("kube-proxy:v1.34.4"));
    assert!(!plan("v1.33.3-eksbuild.6").contains("kube-proxy:"));
}

#[test]
fn mistakes_in_a_step_are_usage_errors() {
    let cli = cluster_with("");

    for (fields, message) in [
        ("with: missing.yaml", "step 1 of the upgrade plan"),
        ("with: new.yaml, set: [a=b]", "need a Helm chart"),
        ("run: 'true', values: [prod.yaml]", "need `with: PATH`"),
        ("with: new.yaml, back: [{sleep: 1s}]", "replaces `steps` and `back`"),
    ] {
        write_plan(&cli, fields);
        let output = cli.run("rehearse -f cluster.yaml --plan plan.yaml".split(' '));
        assert!(output.code == Some(2) && output.stderr.contains(message), "{}", output.transcript());
    }
}
