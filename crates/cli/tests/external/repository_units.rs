//! Units that kubectl and Helm render. Their objects have invalid names, so that the report shows what was rendered.

use crate::external::tools::{conda_program, run_tool};
use testkit::{Cli, HttpReply, HttpServer, Unavailable, with_tools};

const TEMPLATE: &str = "apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}_{{ .Values.a }}_{{ .Values.b }}_{{ .Values.c }}
";

const KUSTOMIZATION: &str = "apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: flux-system}
spec:
  path: ./apps
  sourceRef: {kind: GitRepository, name: flux-system}
  targetNamespace: shop
  postBuild: {substitute: {WORD: variable}}
";

const RELEASE: &str = "apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {name: charts}
spec: {url: 'URL'}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: values}
data: {values.yaml: '{a: map, b: map}', word: target}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: cart}
spec:
  chart: {spec: {chart: web, version: 1.x, sourceRef: {kind: HelmRepository, name: charts}}}
  valuesFrom:
  - {kind: ConfigMap, name: values}
  - {kind: ConfigMap, name: values, valuesKey: word, targetPath: c}
  values: {b: '${WORD}', c: inline}
  postRenderers:
  - kustomize:
      patches:
      - {target: {kind: ConfigMap}, patch: '- {op: add, path: /metadata/namespace, value: patched}'}
";

const APPLICATION: &str = "apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: cart}
spec:
  destination: {name: in-cluster, namespace: shop}
  sources:
  - {repoURL: shop, ref: values}
  - {repoURL: shop, path: overlay, kustomize: {namePrefix: prod-}}
  - repoURL: shop
    path: web
    helm:
      valueFiles: [$values/prod.yaml]
      valuesObject: {b: inline, c: inline}
      parameters: [{name: c, value: parameter}]
";

/// Returns a working directory with the chart `web`.
fn with_chart() -> Result<Cli, Unavailable> {
    let mut path = std::env::var("PATH").unwrap();
    for program in [conda_program("helm", "kubernetes-helm")?, conda_program("kubectl", "kubernetes-client")?]
    {
        path = format!("{path}:{}", program.parent().unwrap().display());
    }

    let cli = Cli::new(testkit::binary("seaworthy")).with_env("PATH", &path);
    cli.write("web/Chart.yaml", "{apiVersion: v2, name: web, version: 1.2.0}");
    cli.write("web/templates/map.yaml", TEMPLATE);
    Ok(cli)
}

#[track_caller]
fn check(cli: &Cli, arguments: &str, expected: &str) {
    let transcript = cli.run(["check", "-f"].into_iter().chain(arguments.split(' '))).transcript();
    assert!(transcript.contains(expected), "{expected} is not in:\n{transcript}");
}

#[test]
#[ignore = "needs kubectl and helm"]
fn charts_and_dependencies_are_downloaded_only_on_request() {
    with_tools(|| {
        let cli = with_chart()?;
        run_tool(&cli.directory(), &["tar", "czf", "web.tgz", "web"]).unwrap();
        let archive = std::fs::read(cli.directory().join("web.tgz")).unwrap();
        let index =
            "apiVersion: v1\nentries: {web: [{apiVersion: v2, name: web, version: 1.2.0, urls: [web.tgz]}]}";
        let server = HttpServer::start(move |request| match request.path() {
            "/index.yaml" => HttpReply::json(200, index),
            _ => HttpReply::json(200, archive.clone()),
        });
        let url = server.url();

        cli.write("flux/cluster/apps.yaml", KUSTOMIZATION);
        cli.write("flux/apps/release.yaml", RELEASE.replace("URL", &url));
        check(&cli, "flux", "--download");

        let dependency =
            format!("{{name: web, version: ^1.0.0, repository: '{url}', condition: web.enabled}}");
        cli.write(
            "shop/Chart.yaml",
            format!("{{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [{dependency}]}}"),
        );
        cli.write("shop/templates/map.yaml", TEMPLATE);
        cli.write("shop/values.schema.json", format!(r#"{{"$ref": "{url}/schema.json"}}"#));
        cli.write("shop/values.yaml", "{a: alone, web: {enabled: false}}");
        check(&cli, "shop", "shop_alone");
        cli.write("shop/values.yaml", "web: {enabled: true, a: dependency}");
        check(&cli, "shop", "--download");

        cli.write(
            "parts/kustomization.yaml",
            format!(
                "{{namespace: shop, images: [{{name: a, newTag: b}}], resources: ['{url}/a.yaml', local]}}"
            ),
        );
        cli.write("parts/local/kustomization.yaml", "configMapGenerator: [{name: local_part}]");
        check(&cli, "parts", "shop/local_part");
        assert!(server.requests().is_empty());

        check(&cli, "flux --download", "patched/cart_map_variable_target");
        check(&cli, "shop --download", "shop_dependency");
        assert!(!cli.directory().join("flux/apps/kustomization.yaml").exists());
        assert!(!cli.directory().join("shop/charts").exists());
        Ok(())
    });
}

#[test]
#[ignore = "needs kubectl and helm"]
fn an_application_combines_its_sources_and_their_settings() {
    with_tools(|| {
        let cli = with_chart()?;
        cli.write("argo/cart.yaml", APPLICATION);
        cli.write("prod.yaml", "{a: file, b: file}");
        cli.write("overlay/kustomization.yaml", "helmGlobals: {chartHome: ..}\nhelmCharts: [{name: web, releaseName: db, valuesInline: {a: inflated}}]");

        check(&cli, ".", "shop/cart_file_inline_parameter");
        check(&cli, ".", "shop/prod-db_inflated");
        Ok(())
    });
}

#[test]
#[ignore = "needs kubectl and helm"]
fn results_do_not_depend_on_the_builds_of_the_tools() {
    with_tools(|| {
        let cli = with_chart()?;
        cli.write("web/Chart.yaml", "{apiVersion: v2, name: web, version: 1.2.0, kubeVersion: '>=1.37.0'}");
        check(&cli, "web", "web___");

        cli.write("twice/kustomization.yaml", "namespace: shop\nresources: [a.yaml, base]");
        cli.write("twice/base/kustomization.yaml", "resources: [a.yaml]");
        cli.write("twice/a.yaml", KUSTOMIZATION);
        cli.write("twice/base/a.yaml", KUSTOMIZATION);
        check(&cli, "twice", "is also defined in a.yaml");
        cli.write("twice/base/kustomization.yaml", "nameSufix: a");
        check(&cli, "twice", "kubectl failed: couldn't make target for path 'base'");
        Ok(())
    });
}

#[test]
#[ignore = "needs kubectl and helm"]
fn a_chart_of_applications_passes_its_values_down() {
    with_tools(|| {
        let cli = with_chart()?;
        let declare = |chart: &str, path: &str, value: &str| {
            cli.write(&format!("{chart}/Chart.yaml"), "{apiVersion: v2, name: apps, version: 1.0.0}");
            let application = format!(
                "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: {path}}}\n\
                 spec: {{source: {{repoURL: shop, path: {path}, helm: {{values: 'a: {value}'}}}}}}"
            );
            cli.write(&format!("{chart}/templates/{path}.yaml"), application);
        };
        declare("team", "web", "{{ .Values.a }}");
        declare("top", "team", "passed");
        declare("top", "typo", "passed");

        let transcript = cli.run(["check", "-f", "."]).transcript();
        assert!(transcript.contains("web_passed") && !transcript.contains("web___"), "{transcript}");
        assert!(transcript.contains("the path typo does not exist"), "{transcript}");
        Ok(())
    });
}
