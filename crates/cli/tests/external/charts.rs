//! `trial --with` renders charts and Kustomize directories with the real tools.

use crate::external::tools::conda_program;
use std::process::Command;
use testkit::{Cli, CratePath, Unavailable, with_tools};

static FIXTURES: CratePath = CratePath::new("tests/fixtures/changes");

/// Names its objects after what it knows about the cluster and the release.
const TEMPLATE: &str = r#"
{{- if eq .Values.mode "fail" }}{{ fail (printf "bad value %s" .Values.phrase) }}{{ end }}
apiVersion: v1
kind: Secret
metadata: {name: "{{ .Release.Name }}-{{ .Capabilities.KubeVersion.Minor }}-{{ .Capabilities.APIVersions.Has "apps/v1/Deployment" }}"}
stringData: {phrase: {{ quote .Values.phrase }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: echo, labels: {phrase: "{{ .Values.phrase }}{{ if eq .Values.mode "invalid" }}!{{ end }}"}}
"#;

fn cli_with(program: &str, package: &str) -> Result<Cli, Unavailable> {
    let path = conda_program(program, package)?;
    Ok(crate::common::cli().with_env("PATH", &path.parent().expect("a directory").display().to_string()))
}

#[track_caller]
fn trial(cli: &Cli, options: &[&str], code: i32) -> String {
    let output =
        cli.run([&["trial", "-f", &format!("{FIXTURES}/cluster.yaml"), "-n", "shop"], options].concat());
    output.exits(code);
    output.transcript()
}

#[test]
#[ignore = "needs helm"]
fn a_chart_is_rendered_for_the_cluster_and_its_values_are_not_shown() {
    with_tools(|| {
        let cli = cli_with("helm", "kubernetes-helm")?;
        cli.write("-a $(chart)/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}");
        cli.write("-a $(chart)/values.yaml", "mode: valid");
        cli.write("-a $(chart)/templates/all.yaml", TEMPLATE);
        cli.write("a,b.yaml", "phrase: Sesame4Opens");

        let text = trial(&cli, &["--with=-a $(chart)", "--values=a,b.yaml"], 0);
        assert!(text.contains("Secret shop/web-34-true"), "{text}");

        let mut package = Command::new(conda_program("helm", "kubernetes-helm")?);
        crate::external::real_cluster::succeed(
            package.args(["package", "./-a $(chart)"]).current_dir(cli.directory()),
        );
        for (mode, code) in [("mode=invalid", 1), ("mode=fail", 2)] {
            for values in ["--values=a,b.yaml", "--set=phrase=Sesame4Opens"] {
                let text = trial(&cli, &["--with=web-1.0.0.tgz", "--set", mode, values, "-v"], code);
                assert!(text.contains("*****") && !text.contains("Sesame4Opens"), "{text}");
            }
        }
        Ok(())
    });
}

#[test]
#[ignore = "needs kubectl"]
fn a_kustomize_directory_is_rendered() {
    with_tools(|| {
        let cli = cli_with("kubectl", "kubernetes-client")?;
        let text = trial(&cli, &["--with", &format!("{FIXTURES}/kubectl/too-much-cpu")], 1);
        assert!(text.contains("Deployment shop/web  POD_UNSCHEDULABLE"), "{text}");

        cli.write("broken/kustomization.yaml", "resources: [absent.yaml]");
        assert!(trial(&cli, &["--with", "broken"], 2).contains("absent.yaml"));
        Ok(())
    });
}

#[test]
#[ignore = "needs helm"]
fn a_generated_certificate_and_key_are_valid() {
    const TLS: &str = r#"{{ $it := genSelfSignedCert "a.example.com" nil (list "a.example.com") 365 }}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata: {name: own}
data: {tls.crt: "{{ b64enc $it.Cert }}", tls.key: "{{ b64enc $it.Key }}"}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: own}
spec: {tls: [{hosts: [a.example.com], secretName: own}], rules: [{host: a.example.com}]}
"#;

    with_tools(|| {
        let cli = cli_with("helm", "kubernetes-helm")?;
        write_chart(&cli, 1, "{}", TLS);

        let text = trial(&cli, &["--with=web", "--controllers=model", "-v"], 0);
        assert!(!text.contains("ROUTE_TLS"), "{text}");
        Ok(())
    });
}

const DEPLOYMENT: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: "web:{{ .Values.tag | default .Chart.AppVersion }}", args: [ARGS]}]}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: "revision-{{ .Release.Revision }}"}}
"#;

fn write_chart(cli: &Cli, version: u32, defaults: &str, template: &str) {
    cli.write(
        "web/Chart.yaml",
        format!("{{apiVersion: v2, name: web, version: {version}.0.0, appVersion: '{version}.0'}}"),
    );
    cli.write("web/values.yaml", defaults);
    cli.write("web/templates/all.yaml", template);
}

#[test]
#[ignore = "needs helm"]
fn a_new_chart_is_compared_with_the_installed_release_and_gets_its_values() {
    with_tools(|| {
        let cli = cli_with("helm", "kubernetes-helm")?;
        let mut cluster = cli.spawn(["up", "--listen=127.0.0.1:0", "--kubeconfig=config"]);
        cluster.wait_for_file("config");

        let run = |source: &str, code| {
            let output = cli.run(format!("trial --controllers=model --with=web -v {source}").split(' '));
            output.exits(code);
            assert!(!output.transcript().contains("swordfish"), "{}", output.transcript());
            output.transcript().split_whitespace().collect::<Vec<_>>().join(" ")
        };

        let original = DEPLOYMENT.replace("ARGS", "'--keep={{ .Values.days }}'");
        write_chart(&cli, 1, "{days: 7, path: /old}", &original);
        let install =
            "install prod ./web --kubeconfig=config --set=days=400,tag=1.0,path=/old,phrase=swordfish";
        let mut helm = Command::new(conda_program("helm", "kubernetes-helm")?);
        crate::external::real_cluster::succeed(helm.args(install.split(' ')).current_dir(cli.directory()));

        // This version reads the value in another way, and needs `lookup`.
        let lookup =
            r#"{{ if not (lookup "v1" "ConfigMap" "default" "revision-1") }}{{ fail "lost" }}{{ end }}"#;
        let compatible = original.replace(".Values.days", r#"get .Values "days""#);
        for template in [compatible.clone(), format!("{compatible}{lookup}")] {
            write_chart(&cli, 2, "{path: /old}", &template);
            let text = run("--kubeconfig=config", 0);
            assert!(text.contains("revision-2") && !text.contains("ARRIVAL_"), "{text}");
        }

        write_chart(&cli, 2, "{path: /new}", &DEPLOYMENT.replace("ARGS", "--new"));
        let text = run("--kubeconfig=config", 0);
        for expected in ["ignores these values: days", "chart changes: path", "on the image web:1.0"] {
            assert!(text.contains(expected), "{text}");
        }

        cli.run("copy take -o copy.tar.gz --kubeconfig=config".split(' ')).exits(0);
        let text = run("-f copy.tar.gz", 0);
        assert!(text.contains("revision-2") && text.contains("the values of release default/prod"), "{text}");

        write_chart(&cli, 2, "{}", r#"{{ fail (printf "bad phrase %s" .Values.phrase) }}"#);
        assert!(run("--kubeconfig=config", 1).contains("bad phrase *****"));

        let quoting = r#"{{ fail (toJson (lookup "v1" "ConfigMap" "default" "revision-1")) }}"#;
        write_chart(&cli, 2, "{}", quoting);
        let text = run("--kubeconfig=config", 1);
        assert!(text.contains("templates/all.yaml:1") && !text.contains("revision-1"), "{text}");
        Ok(())
    });
}
