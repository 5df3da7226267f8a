//! The patches of `trial --fixes` as Kustomize components, and as a diff for Git.

use crate::common::cli;
use crate::external::tools::kubectls;
use testkit::{Cli, with_tools};

const SHOP: &str = include_str!("../fixtures/fixable-shop.yaml");

const DUPLICATE: &str = "---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {namespace: shop, name: checkout.old}
spec: {maxUnavailable: 0, selector: {matchLabels: {app: checkout}}}
";

const KUSTOMIZATION: &str =
    "{namespace: shop, resources: [shop.yaml], components: [fixes, fixes/needs-decision]}";

#[test]
#[ignore = "needs kubectl"]
fn kustomize_applies_the_patches_to_the_manifests() {
    with_tools(|| {
        let kubectl = Cli::new(kubectls()?.pop().expect("there is one").path);
        let cli = cli();
        cli.write("shop.yaml", [SHOP, DUPLICATE].concat());

        let mut cluster = cli.spawn([
            "up",
            "--listen",
            "127.0.0.1:0",
            "--kubeconfig",
            "config",
            "-f",
            "shop.yaml",
            "--after",
            "10m",
        ]);
        cluster.wait_for_file("config");
        cli.run(["trial", "--kubeconfig", "config", "--fixes", "fixes"]).exits(1);

        // Many repositories leave the namespace to the kustomization.
        cli.write("shop.yaml", [SHOP, DUPLICATE].concat().replace("{namespace: shop, ", "{"));
        cli.write("kustomization.yaml", KUSTOMIZATION);
        let built = kubectl.run(["kustomize", &cli.directory().display().to_string()]).exits(0).to_owned();

        // Only `ledger` keeps its single replica.
        assert_eq!(built.matches("replicas: 1\n").count(), 1, "{built}");
        assert!(!built.contains("app: review\n") && !built.contains("checkout.old"), "{built}");
        Ok(())
    });
}

#[test]
#[ignore = "needs git"]
fn git_applies_the_diffs_to_the_files_of_a_change() {
    let cli = cli();
    cli.write("running.yaml", SHOP.replace("{app: review}", "{app: reviews}"));
    let path = cli.write("my apps/shop.yaml", SHOP);

    let mut cluster =
        cli.spawn("up --listen 127.0.0.1:0 --kubeconfig config -f running.yaml --after 10m".split(' '));
    cluster.wait_for_file("config");
    cli.run(["trial", "--kubeconfig", "config", "--with", "my apps", "--fixes", "fixes"]).exits(1);
    assert_eq!(cli.read("my apps/shop.yaml"), SHOP);

    let apply = |diff: &str| {
        let mut git = std::process::Command::new("git");
        git.current_dir(cli.directory()).env("GIT_DIR", "none").args(["apply", diff]);
        assert!(git.status().unwrap().success(), "{}", cli.read(diff));
        std::fs::read_to_string(&path).unwrap()
    };
    assert_eq!(apply("fixes/source.diff"), cli.read("running.yaml"));
    assert_eq!(apply("fixes/needs-decision/source.diff").matches("replicas: 1\n").count(), 1);
}
