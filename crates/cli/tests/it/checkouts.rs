//! `guest list`, and `guest build` of a Kubernetes checkout, as far as they need no Go.

use crate::common::cli;
use testkit::Cli;

#[test]
fn invalid_checkouts_and_builds_are_rejected() {
    let cli = cli();
    cli.write("operator/go.mod", "module k8s.io/kubernetes-operator\n");
    cli.write("partial/go.mod", "module k8s.io/kubernetes\n");

    check_error(
        &cli,
        "guest build kubernetes@./operator",
        "./operator is not a checkout of kubernetes/kubernetes",
    );
    check_error(&cli, "guest build partial", "cannot read the Kubernetes version from partial/staging");
    check_error(&cli, "guest build kubernetes@master", "check it out and run");
    check_error(&cli, "guest build ./operator --only scheduler", "--only applies only to");

    let simulate = "simulate rolling-update --component scheduler=guest:kubernetes@";
    check_error(&cli, &format!("{simulate}1.99.0-dev.0123456789ab"), "a build of a checkout");
    check_error(&cli, &format!("{simulate}./partial"), "use the name that it prints");
}

#[test]
fn an_empty_list_names_no_version() {
    let listed = cli().run(["guest", "list"]);

    assert_eq!(listed.exits(0), "");
    assert!(listed.stderr.contains("seaworthy guest build kubernetes@"), "{}", listed.transcript());
}

fn check_error(cli: &Cli, line: &str, expected: &str) {
    let ran = cli.run(line.split(' '));
    ran.exits(2);
    assert!(ran.stderr.contains(expected), "{}", ran.transcript());
}
