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
