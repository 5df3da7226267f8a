//! The units of repositories that need neither kubectl nor Helm.

use object::{ObjectExt, Value};
use source::repository::{self, RenderOptions, Rendering, Unit, has_unknown_value};
use source::{Environment, RepositoryOptions};
use std::path::Path;
use testkit::TestDir;

fn config_map(name: &str, data: &str) -> String {
    format!("---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}, data: {{{data}}}}}\n")
}

fn flux(name: &str, spec: &str) -> String {
    format!(
        "---\napiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: {name}}}\n\
         spec: {{sourceRef: {{kind: GitRepository, name: flux-system}}, {spec}}}\n"
    )
}

fn argo(kind: &str, name: &str, spec: &str) -> String {
    format!(
        "---\n{{apiVersion: argoproj.io/v1alpha1, kind: {kind}, metadata: {{name: {name}}}, spec: {{{spec}}}}}\n"
    )
}

fn read(root: &Path, path: &str) -> Vec<Unit> {
    repository::read(root, &[root.join(path)], &RenderOptions::default(), &|_| true).unwrap()
}

fn summary(units: &[Unit]) -> Vec<String> {
    let describe = |unit: &Unit| {
        let result = match &unit.rendering {
            Rendering::Unknown(reason) => format!("unknown: {reason}"),
            Rendering::Failed(problem) => format!("failed: {problem}"),
            _ => unit.objects().iter().map(|it| it.object.name()).collect::<Vec<_>>().join(" "),
        };
        format!("{} | {} | {result}", unit.environment, unit.name)
    };
    units.iter().map(describe).collect()
}

fn find<'a>(units: &'a [Unit], name: &str) -> &'a Value {
    units.iter().flat_map(Unit::objects).map(|it| &it.object).find(|it| it.name() == name).unwrap()
}

#[test]
fn each_flux_cluster_is_an_environment_with_its_own_variables() {
    let files = TestDir::new();
    files.write("apps/web.yaml", config_map("'web-${STAGE}'", ""));
    files.write("apps/draft.yaml", config_map("draft", ""));
    files.write(".sourceignore", "draft.*\n");
    for stage in ["prod", "test"] {
        let apps = flux("apps", "path: ./apps, postBuild: {substituteFrom: [{kind: ConfigMap, name: vars}]}");
        files.write(&format!("{stage}/apps.yaml"), apps);
        files.write(&format!("{stage}/flux-system/sync.yaml"), flux("root", &format!("path: ./{stage}")));
        files.write(&format!("{stage}/vars.yaml"), config_map("vars", &format!("STAGE: {stage}")));
    }

    let all = [
        "prod | Kustomization apps | web-prod",
        "prod | Kustomization root | apps root vars",
        "test | Kustomization apps | web-test",
        "test | Kustomization root | apps root vars",
    ];
    let units = read(files.path(), ".");
    assert_eq!(summary(&units), all);
    assert!(units[0].inputs.contains(Path::new("prod/vars.yaml")));
    assert!(!units[0].inputs.contains(Path::new("test/vars.yaml")));

    assert_eq!(summary(&read(files.path(), "prod")), all[..2]);
    assert_eq!(summary(&read(files.path(), "apps")), [all[0], all[2]]);
}

#[test]
fn variables_are_substituted_as_flux_documents_it() {
    let files = TestDir::new();
    files.write("cluster/apps.yaml", flux("apps", "path: apps, postBuild: {substitute: {A: shop, B: '3'}}"));
    let data = "text: '${A:1:2},${A/sh/t},${A^^},${C:=${A}},${C},$A,$${A}', number: '${B}'";
    let exempt = "exempt, labels: {kustomize.toolkit.fluxcd.io/substitute: disabled}";
    files.write("apps/all.yaml", config_map("web", data) + &config_map(exempt, data));

    let units = read(files.path(), "apps");
    assert_eq!(find(&units, "web")["data"]["text"], "ho,top,SHOP,shop,,$A,${A}");
    assert_eq!(find(&units, "web")["data"]["number"], 3);
    assert_eq!(find(&units, "exempt")["data"]["number"], "${B}");
    assert!(units[0].assumptions.is_empty());
}

#[test]
fn an_encrypted_secret_has_its_keys_and_unknown_values() {
    let files = TestDir::new();
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: vars}, \
                  data: {HOST: 'ENC[AES256_GCM,data:AA==,type:str]'}, sops: {version: 3.9.0}}";
    files.write("cluster/secret.yaml", secret);
    files.write(
        "cluster/apps.yaml",
        flux("apps", "path: apps, postBuild: {substituteFrom: [{kind: Secret, name: vars}]}"),
    );
    files.write("apps/all.yaml", config_map("web", "host: '${HOST}'") + &config_map("other", ""));

    let units = read(files.path(), ".");
    assert!(find(&units, "vars").get("sops").is_none());
    assert_eq!(
        ["vars", "web", "other"].map(|name| has_unknown_value(find(&units, name))),
        [true, true, false]
    );
    assert_eq!(units[0].assumptions, ["these variables are encrypted or not in the repository: HOST"]);
}

#[test]
fn a_remote_base_leaves_the_other_parts_of_a_cluster_readable() {
    let files = TestDir::new();
    files.write("cluster/apps.yaml", flux("apps", "path: apps"));
    files.write("apps/web.yaml", config_map("web", ""));
    files.write("apps/db/kustomization.yaml", "resources: ['http://ada:pass@127.0.0.1:1/db.yaml']");

    let lines = summary(&read(files.path(), "apps"));
    assert!(lines[0].contains("unknown: 127.0.0.1:1/db.yaml is not in the repository"), "{lines:?}");
    assert_eq!(lines[1], "cluster | Kustomization apps (part apps) | web");
}

#[test]
fn applications_are_rendered_only_from_the_working_tree() {
    let files = TestDir::new();
    for name in ["a", "b", "deep/c"] {
        files.write(&format!("web/{name}.yaml"), config_map(name, ""));
    }
    for (name, source) in [
        ("flat", "repoURL: 'git@example.com:shop.git', path: web"),
        ("gone", "repoURL: shop, path: gone"),
        ("other", "repoURL: library, path: deploy"),
        ("pinned", "repoURL: shop, path: web, targetRevision: v1.2.0"),
        ("plugin", "repoURL: shop, path: web, plugin: {}"),
        ("tree", "repoURL: shop, path: web, directory: {recurse: true, exclude: '{b,x}.yaml'}"),
    ] {
        let spec = format!("destination: {{name: prod}}, source: {{{source}}}");
        files.write(&format!("argo/{name}.yaml"), argo("Application", name, &spec));
    }

    let expected = [
        "prod | Application flat | a b",
        "prod | Application gone | failed: argo/gone.yaml:2: the path gone does not exist",
        "prod | Application other | unknown: its source library is another repository",
        "prod | Application pinned | unknown: it deploys revision v1.2.0, and not the working tree",
        "prod | Application plugin | unknown: it needs an Argo CD plugin, and plugins are never run",
        "prod | Application tree | a deep/c",
    ];
    assert_eq!(summary(&read(files.path(), "."))[1..], expected);
}

#[test]
fn application_sets_are_expanded_unless_they_need_a_cluster() {
    let files = TestDir::new();
    files.write("apps/web/all.yaml", config_map("web", ""));
    let template = "template: {metadata: {name: '{{.path.basename}}-{{ .stage }}'}, \
                    spec: {destination: {name: '{{.stage}}'}, source: {repoURL: shop, path: '{{.path.path}}'}}}";
    let matrix = "matrix: {generators: [{list: {elements: [{stage: prod}, {stage: test}]}}, \
                  {git: {repoURL: shop, directories: [{path: 'apps/*'}]}}]}";
    for (name, generator) in [("apps", matrix), ("fleet", "clusters: {}")] {
        let spec = format!("generators: [{{{generator}}}], {template}");
        files.write(&format!("argo/{name}.yaml"), argo("ApplicationSet", name, &spec));
    }

    let lines = summary(&read(files.path(), "."));
    assert!(lines[0].starts_with("argo | ApplicationSet fleet | unknown"), "{lines:?}");
    assert_eq!(lines[2..], ["prod | Application web-prod | web", "test | Application web-test | web"]);
}

#[test]
fn plain_directories_stay_together_unless_they_define_the_same_object() {
    let files = TestDir::new();
    files.write("prod/db/all.yaml", config_map("db", ""));
    files.write("prod/web/all.yaml", config_map("web", ""));
    files.write("docs/site.yaml", "title: [unfinished");
    assert_eq!(summary(&read(files.path(), ".")), [". | prod/db | db", ". | prod/web | web"]);
    assert!(!repository::needs_rendering(files.path(), true));

    files.write("test/web/all.yaml", config_map("web", ""));
    assert_eq!(
        summary(&read(files.path(), ".")),
        ["prod | prod/db | db", "prod | prod/web | web", "test | test/web | web"]
    );
}

#[test]
fn plugins_downloads_and_paths_out_of_the_repository_are_refused() {
    let files = TestDir::new();
    let root = files.path().join("repo");
    let private = files.write("private.yaml", config_map("private", ""));
    files.write("repo/.git/config", "");
    files.write("repo/app/exec.yaml", "{apiVersion: example.com/v1, kind: Script, metadata: {name: a}}");
    files.write(
        "repo/app/patch.yaml",
        "{apiVersion: builtin, kind: PatchTransformer, path: ../../private.yaml}",
    );
    std::os::unix::fs::symlink(&private, root.join("app/link.yaml")).unwrap();

    let absolute = format!("resources: ['{}']", private.display());
    for (kustomization, reason) in [
        (absolute.as_str(), "outside the repository"),
        ("resources: [../../private.yaml]", "outside the repository"),
        ("Resources: [link.yaml]", "outside the repository"),
        ("configMapGenerator: [{name: a, files: [key=../.git/config]}]", "outside the repository"),
        ("transformers: [patch.yaml]", "outside the repository"),
        ("generators: [exec.yaml]", "plugins are never run"),
        ("patches: [{path: 'http://127.0.0.1:1/patch.yaml'}]", "--download"),
        ("helmCharts: [{name: web, repo: 'http://127.0.0.1:1'}]", "--download"),
        ("resources: [../app]", "app includes itself"),
    ] {
        files.write("repo/app/kustomization.yaml", kustomization);
        let lines = summary(&read(&root, "."));
        assert!(lines[0].contains(reason), "{kustomization}: {lines:?}");
    }

    files.write("repo/app/Chart.yaml", "name: app");
    assert_eq!(
        summary(&read(&root, ".")),
        ["app | app | unknown: app/link.yaml leads outside the repository"]
    );
}

#[test]
fn a_generated_artifact_stands_for_its_directory_unless_files_are_moved() {
    let files = TestDir::new();
    files.write("apps/prod/web.yaml", config_map("web", ""));
    files.write(
        "cluster/apps.yaml",
        flux("apps", "path: ./prod").replace("GitRepository", "ExternalArtifact"),
    );

    for (to, expected) in [("prod", "| web"), ("moved", "is not a directory of this repository")] {
        let generator = format!(
            "apiVersion: source.extensions.fluxcd.io/v1beta1\nkind: ArtifactGenerator\nmetadata: {{name: all}}\nspec:\n  \
             sources: [{{alias: repo, kind: GitRepository, name: flux-system}}]\n  \
             artifacts: [{{name: flux-system, copy: [{{from: '@repo/apps/prod/**', to: '@artifact/{to}/'}}]}}]"
        );
        files.write("cluster/artifacts.yaml", generator);

        let lines = summary(&read(files.path(), "cluster"));
        assert!(lines[0].ends_with(expected), "{lines:?}");
    }
}

#[test]
fn remote_clusters_stay_apart_and_a_cycle_of_dependencies_fails() {
    let files = TestDir::new();
    files.write("apps/web.yaml", config_map("web", ""));
    let write = |namespace: &str, other: &str| {
        let spec = format!(
            "path: apps, kubeConfig: {{secretRef: {{name: admin}}}}, dependsOn: [{{name: apps, namespace: {other}}}]"
        );
        files.write(&format!("hub/{namespace}.yaml"), flux(&format!("apps, namespace: {namespace}"), &spec));
    };

    write("prod", "test");
    write("test", "elsewhere");
    let expected =
        ["hub:prod/admin | Kustomization prod/apps | web", "hub:test/admin | Kustomization test/apps | web"];
    assert_eq!(summary(&read(files.path(), "apps")), expected);

    write("test", "prod");
    let lines = summary(&read(files.path(), "apps"));
    assert!(
        lines[0].contains("failed: hub/prod.yaml: Kustomization prod/apps waits for itself"),
        "{lines:?}"
    );
}

#[test]
fn only_an_overlay_that_the_user_builds_may_have_a_base_in_another_checkout() {
    let files = TestDir::new();
    files.write("common/kustomization.yaml", "resources: [web.yaml]");
    files.write("common/web.yaml", config_map("web", ""));
    files.write("team/.git/HEAD", "");
    files.write("team/prod/kustomization.yaml", "resources: [../../common]");

    let paths = [files.path().join("team/prod")];
    let options = RepositoryOptions::default();
    let objects = |environment: Environment| environment.units().flat_map(Unit::objects).count();

    assert_eq!(objects(Environment::of_change(&paths, &options).unwrap()), 1);
    assert_eq!(objects(Environment::one(&paths, &options, None).unwrap()), 0);
}

#[test]
fn a_directory_gets_the_namespace_of_an_application_whose_source_is_unknown() {
    let files = TestDir::new();
    let spec = "source: {repoURL: 'local://shop', path: .}, destination: {namespace: shop}";
    files.write("apps/shop.yaml", argo("Application", "shop", spec));
    files.write("shop/all.yaml", config_map("a, namespace: shop", "") + &config_map("b", ""));
    files.write(
        "shop/more.yaml",
        config_map("e, namespace: shop", "") + &config_map("f, namespace: tools", ""),
    );
    files.write("bank/all.yaml", config_map("c, namespace: bank", "") + &config_map("d", ""));

    let units = read(files.path(), ".");
    let unit = |name: &str| units.iter().find(|unit| unit.name == name).unwrap();

    assert_eq!(unit("shop").namespace.as_deref(), Some("shop"));
    assert_eq!(unit("shop").assumptions, ["it is assumed to have the namespace of Application shop"]);
    assert_eq!(unit("bank").namespace, None);
}

#[test]
fn a_duplicate_key_is_found_in_json() {
    let files = TestDir::new();
    let duplicate_lines = |second_key: &str| {
        let head = r#""apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web"}"#;
        files.write("web.json", format!("{{{head}, \"data\": {{\"a\": \"1\",\n\"{second_key}\": \"2\"}}}}"));

        let given = source::read_objects(&[files.path().join("web.json")], None).unwrap();
        given.caveats.duplicates.iter().map(|duplicate| duplicate.line).collect::<Vec<_>>()
    };

    assert_eq!(duplicate_lines("a"), [Some(2)]);
    assert_eq!(duplicate_lines("b"), []);
}
