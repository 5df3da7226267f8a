//! `check`, `drift` and `up` on a repository. Argo CD applies its directories as they are, so no tool is needed.

use crate::support::up;
use testkit::Cli;

const CHART: &str = "{apiVersion: v2, name: web, version: 1.0.0}";
const WIDGET: &str = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: a}, spec: large}";

fn service(protocol: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Service, metadata: {{name: web}}, spec: {{ports: [{{port: 80, protocol: {protocol}}}]}}}}"
    )
}

/// Returns a repository with the environments `prod` and `staging`, whose objects have the same names.
fn repository() -> Cli {
    let cli = crate::common::cli().with_env("PATH", "/nonexistent");
    cli.write("repo/.git/HEAD", "ref: refs/heads/main\n");

    for (name, protocol) in [("prod", "TCP"), ("staging", "UDP")] {
        let application = format!(
            "apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {{name: {name}, namespace: argocd}}
spec:
  source: {{repoURL: 'https://git.example.com/shop', path: {name}}}
  destination: {{name: {name}, namespace: shop}}
"
        );
        cli.write(&format!("repo/apps/{name}.yaml"), application);
        cli.write(&format!("repo/{name}/web.yaml"), service(protocol));
        cli.write(
            &format!("repo/{name}/site.yaml"),
            format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: site}}, data: {{stage: {name}}}}}"),
        );
    }
    cli
}

#[track_caller]
fn expect(cli: &Cli, command: &str, code: i32, text: &str) {
    let output = cli.run(command.split(' '));
    let transcript = output.transcript();

    output.exits(code);
    assert!(transcript.split_whitespace().collect::<Vec<_>>().join(" ").contains(text), "{transcript}");
}

#[test]
fn environments_are_checked_apart() {
    let cli = repository();
    expect(&cli, "check -f repo --strict", 0, "environments");

    cli.write("repo/staging/web.yaml", service("HTTP"));
    expect(&cli, "check -f repo", 1, "Service shop/web in environment staging");
    expect(&cli, "check -f repo -n shop,argocd", 1, "staging/web.yaml:1");
    expect(&cli, "check -f repo -n shop,argocd", 1, "input repo, namespaces shop, argocd");
    expect(&cli, "check -f repo --environment prod", 0, "other environments");
    expect(&cli, "check -f repo --environment test", 2, "prod, staging");
}

#[test]
fn applications_among_the_manifests_of_one_cluster_are_followed_only_on_request() {
    let cli = repository();
    std::fs::remove_dir_all(cli.directory().join("repo/staging")).unwrap();
    cli.write("repo/prod/web.yaml", service("HTTP"));

    expect(&cli, "check -f repo", 1, "Service web MANIFEST_INVALID");
    expect(&cli, "check -f repo", 1, "Applications were not rendered");
    expect(&cli, "check -f repo --environment prod", 1, "Service shop/web in environment prod");
}

#[test]
fn a_baseline_accepts_a_finding_only_in_its_environment() {
    let cli = repository();
    cli.write("repo/staging/web.yaml", service("HTTP"));
    cli.run(["check", "-f", "repo", "-o", "known.json"]).exits(1);
    expect(&cli, "check -f repo --baseline known.json", 0, "0 new, 0 worse, 0 gone, 1 unchanged");

    cli.write("repo/prod/web.yaml", service("HTTP"));
    expect(&cli, "check -f repo --baseline known.json", 1, "1 new, 0 worse, 0 gone, 1 unchanged");
}

#[test]
fn two_objects_with_one_name_fail_if_they_differ() {
    let cli = repository();
    cli.write("repo/prod/copy.yaml", service("TCP"));
    cli.run(["check", "-f", "repo", "--strict"]).exits(0);

    cli.write("repo/prod/copy.yaml", service("SCTP"));
    expect(&cli, "check -f repo", 1, "MANIFEST_DUPLICATE");
}

#[test]
fn a_crd_of_another_environment_validates_a_custom_resource() {
    let cli = repository();
    cli.write("repo/prod/widget.yaml", WIDGET);
    cli.run(["check", "-f", "repo"]).exits(0);

    let crd = "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object}}}}}
";
    cli.write("repo/crds/widgets.yaml", crd);
    expect(&cli, "check -f repo", 1, "Widget shop/a in environment prod");
}

#[test]
fn a_missing_tool_makes_the_check_incomplete() {
    let cli = repository();
    cli.write("repo/chart/Chart.yaml", CHART);

    expect(&cli, "check -f repo", 3, "helm is not on the PATH");
    expect(&cli, "check -f repo/chart", 3, "helm is not on the PATH");
}

#[test]
fn a_remote_base_is_a_gap() {
    let cli = repository();
    cli.write("repo/remote/kustomization.yaml", "resources: ['https://git.example.com/base']");

    expect(&cli, "check -f repo", 0, "1 unit could not be rendered");
    expect(&cli, "check -f repo/remote", 3, "--download");

    // Naming the overlay as a change asks for its bases.
    expect(&cli, "trial -f repo/prod --with repo/remote", 2, "kubectl is not on the PATH");
}

#[test]
fn a_cluster_that_starts_from_an_environment_has_no_drift_from_it() {
    let cli = repository();
    cli.write("repo/prod/widget.yaml", WIDGET);
    let _cluster = up(&cli, &["-f", "repo", "--environment", "prod"]);
    std::fs::remove_file(cli.directory().join("repo/prod/widget.yaml")).unwrap();

    expect(&cli, "drift --kubeconfig ship.yaml repo --environment prod", 0, "No drift");
    expect(&cli, "drift --kubeconfig ship.yaml repo --environment staging", 1, "Service shop/web");
    expect(&cli, "drift --kubeconfig ship.yaml repo", 2, "--environment");
}

#[test]
fn an_upgrade_never_applies_the_placeholders_of_an_encrypted_secret() {
    let cli = repository();
    cli.write("secrets/kustomization.yaml", "resources: [db.yaml]");
    cli.write(
        "secrets/db.yaml",
        "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {a: 'ENC[AES256_GCM,data:YQ==,type:str]'}, sops: {mac: a}}",
    );

    expect(&cli, "rehearse -f repo/prod --with secrets", 2, "it is encrypted");
    expect(&cli, "rehearse -f repo/prod --with repo --environment prod", 2, "a whole repository");
}
