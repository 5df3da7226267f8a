//! Searches on a user's cluster, which `seaworthy up` plays.

use super::{OPERATOR, TEST, arguments, check, with_operator};
use crate::support::up;
use std::process::Command;
use testkit::Cli;

const CONTEXT: [&str; 6] = ["--kubeconfig", "ship.yaml", "--context", "seaworthy", "--runs", "1"];

/// Sends a request that bypasses the proxy, and returns whether it succeeded.
fn request(cli: &Cli, arguments: &[&str]) -> bool {
    let mut command = Command::new("/bin/sh");
    command.arg("api.sh").args(arguments).current_dir(cli.directory());
    command.env("KUBECONFIG", "ship.yaml").env("MANAGER", "colleague").env("no_proxy", "*");
    command.output().unwrap().status.success()
}

#[test]
#[ignore = "needs curl"]
fn leftovers_stop_the_search_until_they_are_cleaned_up() {
    with_operator(|cli| {
        let _cluster = up(&cli, &[]);
        cli.write("fixed", "");
        assert!(request(&cli, &["POST", "configmaps", r#"{"metadata": {"name": "shared"}}"#]));

        let test = r#"sh test.sh && sh api.sh PATCH configmaps/shared '{"data": {"mode": "test"}}'"#;
        let mut command = arguments(OPERATOR, test, &CONTEXT);
        for _ in 0..2 {
            check(&cli.run(&command), 3, &["configmaps default/shared was changed"]);
        }

        command.extend(["--cleanup", r#"sh api.sh PATCH configmaps/shared '{"data": null}'"#]);
        check(&cli.run(&command), 0, &["No bug found"]);
        assert!(request(&cli, &["GET", "configmaps/shared"]));
        assert!(!request(&cli, &["GET", "secrets/key"]));
    });
}

#[test]
#[ignore = "needs curl"]
fn after_a_kill_only_the_searchs_own_objects_are_deleted() {
    with_operator(|cli| {
        let cluster = up(&cli, &[]);
        let test = r#"sh test.sh; sh api.sh PATCH secrets/key '{"metadata": {"finalizers": ["example.com/hold"]}}'; sleep 600"#;
        let mut search = cli.spawn(arguments(OPERATOR, test, &CONTEXT));
        testkit::poll(
            || search.wait_for_file("out/cleanup.json").contains("example.com/hold"),
            |is_saved| *is_saved,
        );
        drop(search);

        assert!(request(&cli, &["DELETE", "configmaps/settings"]));
        assert!(request(&cli, &["POST", "configmaps", r#"{"metadata": {"name": "settings"}}"#]));

        let command = arguments(OPERATOR, TEST, &CONTEXT);
        check(
            &cli.run(&command),
            3,
            &["Removed the finalizer example.com/hold", "configmaps default/settings is new"],
        );
        assert!(request(&cli, &["GET", "configmaps/settings"]));
        assert!(!request(&cli, &["GET", "secrets/key"]));

        drop(cluster);
        let _other = up(&cli, &[]);
        check(&cli.run(&command), 3, &["on another cluster"]);
    });
}

const LIMITED_ROLE: &str = "
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: tester}, rules: [
  {apiGroups: [''], resources: ['*'], verbs: [get, watch, create, patch, delete]},
  {apiGroups: [''], resources: [LISTED], verbs: [list]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: tester},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: tester}, subjects: [{kind: User, name: tester}]}
";

#[test]
#[ignore = "needs curl"]
fn a_forbidden_resource_is_reported_and_stops_the_search_if_it_is_written() {
    for (listed, code, message) in [
        ("configmaps, secrets", 0, "resources could not be listed"),
        ("configmaps", 3, "secrets cannot be listed"),
    ] {
        with_operator(|cli| {
            cli.write("fixed", "");
            cli.write("role.yaml", LIMITED_ROLE.replace("LISTED", listed));
            cli.write("tokens.csv", "admin-token,admin,1,system:masters\ntester-token,tester,2\n");
            let _cluster = up(&cli, &["--token-auth-file", "tokens.csv", "-f", "role.yaml"]);
            cli.write("ship.yaml", cli.read("ship.yaml").replace("admin-token", "tester-token"));

            check(&cli.run(arguments(OPERATOR, TEST, &CONTEXT)), code, &[message]);
        });
    }
}
