//! `trial --base` on Git repositories.

use crate::external::tools::{conda_program, kubectls};
use std::process::Command;
use testkit::{Cli, HttpReply, HttpServer, Unavailable, with_tools};

const PATH: &str = "/usr/bin:/bin";
const COMMIT: &str = "git add -A && git -c user.name=a -c user.email=a@example.com commit -qm state";

const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - {name: web, image: 'web:1', envFrom: [{secretRef: {name: login}}]}
";
const LOGIN: &str = "{apiVersion: v1, kind: Secret, metadata: {name: login, namespace: shop}, stringData: {password: Sesame4Opens}}";

fn shell(cli: &Cli, script: &str) -> String {
    let mut shell = Command::new("/bin/sh");
    let output = shell
        .args(["-ec", script])
        .env_clear()
        .env("PATH", PATH)
        .current_dir(cli.directory())
        .output()
        .unwrap();

    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn repository(files: &[(&str, &str)]) -> Cli {
    let cli = crate::common::cli().with_env("PATH", PATH);
    for (name, text) in files {
        cli.write(name, text);
    }

    shell(&cli, &format!("git init -q && {COMMIT}"));
    cli
}

/// Returns the output on one line, after checking the exit code and the `expected` parts.
#[track_caller]
fn trial(cli: &Cli, options: &str, code: i32, expected: &[&str]) -> String {
    let output = cli.run(format!("trial --base {options}").split(' '));
    output.exits(code);

    let text = output.transcript().split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        expected.iter().all(|part| text.contains(part)) && !text.contains("Sesame"),
        "{}",
        output.transcript()
    );
    text
}

#[test]
#[ignore = "needs git"]
fn only_changed_units_are_simulated_and_the_checkout_stays_as_it_is() {
    let other = WEB.replace("web", "cart");
    let cli = repository(&[
        ("web/all.yaml", WEB),
        ("cart/all.yaml", &other),
        (".gitattributes", "*.yaml filter=mark"),
    ]);
    shell(
        &cli,
        "for key in filter.mark.smudge filter.mark.clean core.fsmonitor; do git config $key 'touch ran; cat'; done",
    );
    cli.write("compose.yaml", "services: {web: {image: web}}");
    trial(&cli, "HEAD --require-go", 0, &["Decision: Go", "the manifests are the same as in HEAD"]);

    cli.write("web/all.yaml", WEB.replace("web:1", "web:2"));
    let files = || shell(&cli, "find . -type f -exec cksum {} + | sort");
    let before = files();

    trial(
        &cli,
        "HEAD",
        0,
        &["Decision: Undecided; at best Go, if", "1 of 1 workload stays up", "Deployment shop/web changed"],
    );
    assert_eq!(files(), before);
    assert!(!cli.directory().join("ran").exists());
}

#[test]
#[ignore = "needs git"]
fn a_reference_from_an_unchanged_unit_can_break() {
    let cli = repository(&[("web/all.yaml", WEB), ("secrets/login.yaml", LOGIN)]);

    cli.write("secrets/login.yaml", LOGIN.replace("password", "phrase"));
    trial(&cli, "HEAD", 0, &["Secret shop/login"]);

    cli.write("secrets/login.yaml", LOGIN.replace("login", "account"));
    trial(&cli, "HEAD", 1, &["FAIL Deployment shop/web ARRIVAL_BREAKS_REFERENCE", "web/all.yaml:10"]);
}

#[test]
#[ignore = "needs git"]
fn a_release_in_another_cluster_needs_its_namespace_and_may_need_more() {
    const HUB: &str = "\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: tenants, namespace: flux-system}
spec: {prune: true, path: ./tenants, kubeConfig: {secretRef: {name: edge}}, sourceRef: {kind: GitRepository, name: flux-system}}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: web, namespace: flux-system}
spec:
  targetNamespace: shop
  kubeConfig: {secretRef: {name: edge}}
  chart: {spec: {chart: web, sourceRef: {kind: HelmRepository, name: charts}}}
";
    let namespace = |name: &str| format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}");
    let cli = repository(&[
        ("hub/all.yaml", HUB),
        ("tenants/shop.yaml", &namespace("shop")),
        ("tenants/lab.yaml", &namespace("lab")),
        ("tenants/login.yaml", LOGIN),
    ]);

    shell(&cli, "rm tenants/login.yaml");
    trial(&cli, "HEAD", 0, &["the removal of Secret shop/login"]);

    shell(&cli, "rm tenants/shop.yaml");
    trial(&cli, "HEAD", 1, &["refers to Namespace shop, which the change removes"]);
}

#[test]
#[ignore = "needs git"]
fn flux_prunes_a_directory_that_it_no_longer_deploys() {
    let deploying = |name: &str| {
        format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: {name}, namespace: flux-system}}\n\
             spec: {{prune: true, path: ./{name}, sourceRef: {{kind: GitRepository, name: flux-system}}}}"
        )
    };
    let cli = repository(&[
        ("web/all.yaml", WEB),
        ("secrets/login.yaml", LOGIN),
        ("prod/self.yaml", &deploying("prod")),
        ("prod/web.yaml", &deploying("web")),
        ("prod/secrets.yaml", &deploying("secrets")),
    ]);

    shell(&cli, "rm prod/secrets.yaml");
    trial(&cli, "HEAD", 1, &["FAIL Your change:", "Secret shop/login pruned", "ARRIVAL_BREAKS_REFERENCE"]);

    shell(&cli, "rm prod/web.yaml");
    trial(&cli, "HEAD", 0, &["Deployment shop/web pruned"]);
}

#[test]
#[ignore = "needs git"]
fn environments_are_tested_apart_and_a_cluster_runs_only_one() {
    let cli = repository(&[("prod/web.yaml", WEB), ("staging/web.yaml", WEB), (".cluster.yaml", WEB)]);
    cli.write("prod/web.yaml", WEB.replace("app: web", "app: site"));
    cli.write("staging/web.yaml", WEB.replace("web:1", "web:2"));

    let text = trial(&cli, "HEAD", 1, &["FAIL Your change in prod", "Your change in staging", "immutable"]);
    assert!(!text.contains("FAIL Your change in staging"), "{text}");
    trial(&cli, "HEAD --environment staging", 0, &["excluded: environment prod"]);

    trial(&cli, "HEAD -f .cluster.yaml", 2, &["several environments: prod, staging"]);
    trial(&cli, "HEAD -f .cluster.yaml --environment prod", 1, &["immutable", "prod/web.yaml:5"]);
}

#[test]
#[ignore = "needs git"]
fn a_broken_file_or_a_duplicate_fails_only_the_change_that_adds_it() {
    let cli = repository(&[("web/all.yaml", WEB), ("secrets/login.yaml", LOGIN)]);

    cli.write("secrets/more.yaml", WEB.replace("web:1", "web:2"));
    trial(&cli, "HEAD", 1, &["MANIFEST_DUPLICATE"]);

    cli.write("secrets/more.yaml", "apiVersion: v1\nkind: [");
    trial(&cli, "HEAD", 1, &["ARRIVAL_NOT_RENDERED", "secrets/more.yaml"]);

    shell(&cli, COMMIT);
    cli.write("secrets/login.yaml", LOGIN.replace("password", "phrase"));
    trial(&cli, "HEAD", 0, &[]);
}

#[test]
#[ignore = "needs git"]
fn what_was_not_rendered_is_never_safe() {
    let cli = repository(&[("web/all.yaml", WEB), ("db/main.jsonnet", "{replicas: 3}")]);
    cli.write("db/main.jsonnet", "{replicas: 0}");

    trial(&cli, "HEAD", 0, &["Decision: Undecided", "is not verified for db/main.jsonnet"]);
    trial(&cli, "HEAD --with web", 0, &["not verified for the rest of the repository"]);

    cli.write("web/kustomization.yaml", "resources: [all.yaml]");
    shell(&cli, COMMIT);
    cli.write("web/unlisted.yaml", LOGIN);
    trial(&cli, "HEAD", 0, &["is not verified for web/unlisted.yaml"]);
}

#[test]
#[ignore = "needs git"]
fn the_clone_may_lack_an_image_but_no_manifest() {
    let cli = repository(&[("web.yaml", WEB), ("logo.png", "pixels")]);
    let forget = |file: &str| {
        shell(&cli, &format!("rm -f .git/objects/$(git rev-parse HEAD:{file} | sed 's,..,&/,')"))
    };

    forget("logo.png");
    trial(&cli, "HEAD", 0, &["Decision: Go"]);

    forget("web.yaml");
    trial(&cli, "HEAD", 3, &["the clone lacks web.yaml"]);
}

#[test]
#[ignore = "needs git"]
fn options_that_match_nothing_are_errors() {
    let cli = repository(&[("web/all.yaml", WEB), ("docs/README", "")]);

    trial(&cli, "nowhere", 2, &["has no commit \"nowhere\""]);
    trial(&cli, "HEAD --with docs", 2, &["no manifests"]);
    trial(&cli, "HEAD --environment prod", 2, &["no environment \"prod\""]);
    trial(&cli, "HEAD --set a=b", 2, &["need a chart"]);
    trial(&cli, "HEAD --to 1.36", 2, &["--to needs a cluster"]);
}

#[test]
#[ignore = "needs git and kubectl"]
fn an_edit_that_fails_in_several_overlays_is_explained_once() {
    with_tools(|| {
        let kubectl = kubectls()?.pop().expect("at least one").path;
        let cli = repository(&[
            ("base/web.yaml", WEB),
            ("base/kustomization.yaml", "resources: [web.yaml]"),
            ("prod/kustomization.yaml", "{resources: [../base], namespace: prod}"),
            ("staging/kustomization.yaml", "{resources: [../base], namespace: staging}"),
        ]);
        let cli = cli.with_env("PATH", &format!("{}:{PATH}", kubectl.parent().unwrap().display()));

        cli.write("base/web.yaml", WEB.replace("app: web", "app: site"));
        let text = trial(&cli, "HEAD", 1, &["FAIL Your change in prod", "FAIL Your change in staging"]);
        assert_eq!(text.matches("base/web.yaml:5").count(), 1, "{text}");
        Ok(())
    });
}

#[test]
#[ignore = "needs git and helm"]
fn a_chart_has_the_values_of_each_revision_and_is_pruned() {
    with_tools(|| {
        let helm = conda_program("helm", "kubernetes-helm")?;
        let template = WEB.replace("web:1", "web:{{ .Values.tag }}");
        let cli = repository(&[
            ("chart/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}"),
            ("chart/templates/web.yaml", &template),
            ("chart/templates/login.yaml", LOGIN),
            ("prod.yaml", "tag: 1"),
        ]);
        let cli = cli.with_env("PATH", &format!("{}:{PATH}", helm.parent().unwrap().display()));

        cli.write("prod.yaml", "tag: 2");
        trial(&cli, "HEAD -n shop --values prod.yaml", 0, &["1 restarted", "upgrade of release shop/web"]);

        shell(&cli, "git checkout -q prod.yaml && rm chart/templates/login.yaml");
        trial(&cli, "HEAD -n shop --values prod.yaml", 1, &["Secret shop/login"]);
        Ok(())
    });
}

/// Returns a repository whose chart has the template [`with_argument`].
fn chart_repository(file: &str, text: &str) -> Result<Cli, Unavailable> {
    let helm = conda_program("helm", "kubernetes-helm")?;
    let cli = repository(&[
        ("chart/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0, appVersion: '1'}"),
        ("chart/templates/web.yaml", &with_argument("{{ .Values.days }}")),
        (file, text),
    ]);
    Ok(cli.with_env("PATH", &format!("{}:{PATH}", helm.parent().unwrap().display())))
}

fn with_argument(argument: &str) -> String {
    WEB.replace(
        "'web:1'",
        &["'web:{{ .Values.tag | default .Chart.AppVersion }}', args: ['", argument, "']"].concat(),
    )
}

#[test]
#[ignore = "needs git and helm"]
fn the_charts_of_both_revisions_are_compared() {
    const APPLICATION: &str = "\
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: web}
spec:
  destination: {name: in-cluster, namespace: shop}
  source: {repoURL: shop, path: chart, helm: {valuesObject: {days: 400, tag: 1, phrase: Sesame4Opens}}}
";

    with_tools(|| {
        let cli = chart_repository("apps/web.yaml", APPLICATION)?;

        cli.write("chart/templates/web.yaml", with_argument(r#"--days={{ get .Values "days" }}"#));
        let text = trial(&cli, "HEAD -v", 0, &[]);
        assert!(!text.contains("VALUES_OUTDATED") && !text.contains("IMAGE_PINNED"), "{text}");

        cli.write("chart/Chart.yaml", "{apiVersion: v2, name: web, version: 2.0.0, appVersion: '2'}");
        cli.write("chart/templates/web.yaml", with_argument("--new"));
        trial(&cli, "HEAD -v", 0, &["ignores these values: days", "on the image web:1", "apps/web.yaml:6"]);
        Ok(())
    });
}

#[test]
#[ignore = "needs git and helm"]
fn lookup_neither_passes_nor_fails_without_a_cluster() {
    const GUARD: &str =
        r#"{{ if (lookup "v1" "Secret" "shop" "login") }}{{ fail "migrate first" }}{{ end }}"#;

    with_tools(|| {
        let cli = chart_repository(".cluster.yaml", LOGIN)?;

        cli.write("chart/templates/guard.yaml", GUARD);
        trial(&cli, "HEAD -v", 0, &["Decision: Undecided", "`lookup` in chart"]);

        let report =
            cli.run("trial -f .cluster.yaml --with chart --controllers model --format json".split(' '));
        let report = object::json::parse(report.stdout.as_bytes()).unwrap();
        let mut gaps = report["coverage"]["gaps"].items().iter();
        assert!(gaps.any(|gap| gap["subject"] == "`lookup` in the chart" && gap["prevents_go"].bool()));

        cli.write("chart/templates/guard.yaml", GUARD.replace("if", "if not"));
        trial(&cli, "HEAD -v", 0, &["Decision: Undecided", "`lookup` finds nothing"]);

        cli.write("chart/templates/guard.yaml", r#"{{ fail "always" }}"#);
        trial(&cli, "HEAD", 1, &["ARRIVAL_NOT_RENDERED"]);
        Ok(())
    });
}

#[test]
#[ignore = "needs git and helm"]
fn the_summary_says_that_the_base_cannot_be_rendered() {
    with_tools(|| {
        let cli = chart_repository("chart/templates/broken.yaml", "{{ end }}")?;

        cli.write("chart/templates/broken.yaml", LOGIN);
        trial(&cli, "HEAD", 0, &["chart cannot be rendered in the base"]);
        Ok(())
    });
}

#[test]
#[ignore = "needs git and helm"]
fn a_remote_schema_is_not_downloaded_for_a_cluster_either() {
    with_tools(|| {
        let cli = chart_repository(".cluster.yaml", LOGIN)?;
        let server = HttpServer::start(|_| HttpReply::json(200, "{}"));

        cli.write("chart/values.schema.json", format!(r#"{{"$ref": "{}/a.json"}}"#, server.url()));
        cli.write("chart/values.yaml", "days: 7");
        trial(&cli, "HEAD -f .cluster.yaml --controllers model -v", 0, &["the values were not validated"]);
        assert!(server.requests().is_empty());
        Ok(())
    });
}

#[test]
#[ignore = "needs git"]
fn a_service_is_compared_with_the_calls_and_node_ports_of_other_directories() {
    let service = |name: &str, port: &str| {
        format!(
            "{{apiVersion: v1, kind: Service, metadata: {{name: {name}, namespace: shop}}, \
             spec: {{type: NodePort, selector: {{app: {name}}}, ports: [{{{port}}}]}}}}"
        )
    };
    let caller = WEB.replace("envFrom:", "env: [{name: CART_URL, value: 'http://cart:9090'}], envFrom:");
    let cli = repository(&[
        ("web/all.yaml", &caller),
        ("web/service.yaml", &service("web", "port: 80, nodePort: 30000")),
        ("cart/all.yaml", &service("cart", "port: 9090, nodePort: 30001")),
    ]);

    for (port, code, text) in [
        ("port: 80, nodePort: 30001", 1, "would call port 9090"),
        ("port: 9090, nodePort: 30000", 1, "already allocated"),
        ("port: 9090, nodePort: 30001, targetPort: 80", 0, "none of its pods ran"),
    ] {
        cli.write("cart/all.yaml", service("cart", port));
        trial(&cli, "HEAD -v", code, &[text]);
    }
}

#[test]
#[ignore = "needs git"]
fn a_port_that_changes_on_one_side_only_is_not_verified() {
    let web = |passed: u16, declared: u16| {
        WEB.replace(
            "envFrom:",
            &format!("args: [--port={passed}], ports: [{{containerPort: {declared}}}], envFrom:"),
        )
    };
    let cli = repository(&[("web/all.yaml", &web(9898, 9898)), ("web/login.yaml", LOGIN)]);

    for (passed, declared) in [(8080, 9898), (9898, 8080), (8080, 8080)] {
        cli.write("web/all.yaml", web(passed, declared));
        let text = trial(&cli, "HEAD -v", 0, &[]);
        assert_eq!(text.contains("no longer agree on port 9898"), passed != declared, "{text}");
    }
}

#[test]
#[ignore = "needs git"]
fn a_directory_that_is_tested_apart_from_shared_ones_is_not_verified() {
    let cli = repository(&[("web/all.yaml", WEB), ("sample/all.yaml", WEB), ("login/all.yaml", LOGIN)]);
    cli.write("web/all.yaml", WEB.replace("web:1", "web:2"));

    trial(&cli, "HEAD", 0, &["references between directories"]);
    assert!(!trial(&cli, "HEAD --with web --with login", 0, &[]).contains("between directories"));
}

const SERVICE: &str = "\
apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop}
spec:
  selector: {app: web} # the pods
  ports: [{port: 80, targetPort: http}]
";

fn web_with_port(name: &str) -> String {
    WEB.replace(
        "envFrom: [{secretRef: {name: login}}]",
        &format!("ports: [{{name: {name}, containerPort: 80}}]"),
    )
}

#[test]
#[ignore = "needs git"]
fn the_diff_of_the_fixes_corrects_a_change() {
    let cli = repository(&[("web/all.yaml", &web_with_port("http")), ("network/all.yaml", SERVICE)]);

    cli.write("network/all.yaml", SERVICE.replace("app: web", "app: webb"));
    trial(&cli, "HEAD --fixes fixes", 1, &["With this patch 1 problem is gone."]);
    shell(&cli, "git apply fixes/source.diff");
    assert_eq!(cli.read("network/all.yaml"), SERVICE);

    // The patches are not part of the change, whether they stay or are deleted.
    trial(&cli, "HEAD", 0, &["Decision: Go"]);
    trial(&cli, "HEAD --fixes fixes", 0, &["Decision: Go"]);
    assert!(!cli.directory().join("fixes/source.diff").exists());

    // The patch is for a unit that the change has not touched.
    cli.write("web/all.yaml", web_with_port("main"));
    trial(&cli, "HEAD --fixes fixes", 1, &["For 1 of 1, source.diff"]);
    shell(&cli, "git apply fixes/source.diff");
    trial(&cli, "HEAD", 0, &[]);
}

#[test]
#[ignore = "needs git"]
fn a_refusal_points_to_the_changed_field_that_causes_it() {
    const DATABASE: &str = "\
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  replicas: 1
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: db, image: 'db:1'}]}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
";
    const NAMESPACE: &str = "{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {pod-security.kubernetes.io/enforce: baseline}}}";
    let web = web_with_port("http");
    let cli = repository(&[("db.yaml", DATABASE), ("web.yaml", &web), ("shop.yaml", NAMESPACE)]);

    cli.write("db.yaml", DATABASE.replace(": 1", ": 2"));
    cli.write("web.yaml", web.replace("web:1", "web:2") + "      hostPID: true\n");
    trial(&cli, "HEAD", 1, &["--> db.yaml:12", "--> web.yaml:11"]);
}

#[test]
#[ignore = "needs git and kubectl"]
fn a_fix_edits_a_shared_file_only_if_it_suits_each_environment() {
    with_tools(|| {
        let kubectl = kubectls()?.pop().expect("at least one").path;
        let cli = repository(&[
            ("base/service.yaml", SERVICE),
            ("base/kustomization.yaml", "resources: [service.yaml]"),
            ("prod/web.yaml", &web_with_port("http")),
            ("prod/kustomization.yaml", "resources: [../base, web.yaml]"),
            ("staging/web.yaml", &web_with_port("http")),
            ("staging/kustomization.yaml", "resources: [../base, web.yaml]"),
        ]);
        let cli = cli.with_env("PATH", &format!("{}:{PATH}", kubectl.parent().unwrap().display()));

        cli.write("prod/web.yaml", web_with_port("main"));
        trial(&cli, "HEAD --fixes fixes", 1, &["With this patch"]);
        assert!(!cli.directory().join("fixes/source.diff").exists());

        cli.write("staging/web.yaml", web_with_port("main"));
        trial(&cli, "HEAD --fixes fixes", 1, &["For 1 of 1, source.diff"]);
        shell(&cli, "git apply fixes/source.diff");
        trial(&cli, "HEAD", 0, &[]);
        Ok(())
    });
}

#[test]
#[ignore = "needs git"]
fn a_change_to_plain_manifests_gets_a_diff_without_a_revision() {
    let manifests = format!("{}---\n{SERVICE}", web_with_port("http"));
    let cli = repository(&[("old.yaml", &manifests), ("new.yaml", &manifests.replace("web} #", "webb} #"))]);

    cli.run("trial -f old.yaml --with new.yaml --fixes fixes".split(' ')).exits(1);
    shell(&cli, "git apply fixes/source.diff");
    assert_eq!(cli.read("new.yaml"), manifests);
}
