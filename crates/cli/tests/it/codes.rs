//! The registry of finding codes: every code can be listed, is documented, and can be waived.

use crate::common::cli;
use crate::support::json;
use report::{Code, Family};
use std::collections::BTreeSet;

#[test]
fn the_manual_lists_every_code() {
    let table = cli().run(["codes", "--format", "markdown"]).exits(0).to_owned();
    let page = format!(
        "# Finding codes\n\nEvery code that Seaworthy reports. `trial` and `rehearse` also report the codes of `check`.\n\
         [Waivers](cli.md#finding-codes-and-waivers) accept findings by code. To regenerate this page from `seaworthy codes`, run\n\
         `UPDATE_EXPECT=1 cargo test -p seaworthy --test it codes::`.\n\n{table}"
    );
    testkit::expect_file(env!("CARGO_MANIFEST_DIR"), "../../docs/CODES.md", &page);
    let listed = json(cli().run(["codes", "--format", "json"]).exits(0));
    assert_eq!(listed["codes"].as_array().unwrap().len(), Code::ALL.len());
    cli().run(["codes", "--format", "sarif"]).exits(2);
}

#[test]
fn the_rule_tables_match_the_registry() {
    let of_checks = rules::ALL.iter().flat_map(|check| check.rules).collect::<Vec<_>>();
    let of_active_checks = active_checks::CHECKS.iter().flat_map(|check| check.rules).collect();
    for (family, rules) in [
        (Family::Check, of_checks),
        (Family::ActiveCheck, of_active_checks),
        (Family::Probe, probe::RULES.iter().collect()),
    ] {
        let registered: BTreeSet<Code> =
            Code::ALL.iter().copied().filter(|code| code.family() == family).collect();
        assert_eq!(rules.iter().map(|rule| rule.code).collect::<BTreeSet<_>>(), registered, "{family:?}");
    }
}

#[test]
fn findings_of_other_commands_can_be_waived() {
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let (cli, address) = (cli(), format!("redis://{closed}"));
    let probe = |more: &[&str]| cli.run([&["probe", &address, "--format", "json"], more].concat());
    probe(&[]).exits(1);
    probe(&["--waive", "SERVER_TLS=another code"]).exits(1);
    let report = json(probe(&["--waive", "SERVER_UNREACHABLE=being replaced"]).exits(0));
    assert_eq!(report["verdict"]["counts"]["not_counted"], 1);
    probe(&["--waive", "SERVER_UNREACHBLE=typo"]).exits(2);

    let file =
        |until| format!("waivers: [{{code: SERVER_UNREACHABLE, reason: a, owner: b, until: {until}}}]");
    cli.write("valid.yaml", file("2999-01-01"));
    cli.write("expired.yaml", file("2001-01-01"));
    probe(&["--waivers", "valid.yaml"]).exits(0);
    assert!(probe(&["--waivers", "expired.yaml"]).exits(1).contains("WAIVER_EXPIRED"));
}

#[test]
fn a_waiver_does_not_hide_an_error() {
    let cli = cli();
    cli.write("declared.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: default}}");
    cli.write("broken.yaml", "kind: [");
    let drift = ["drift", "declared.yaml", "-f", "broken.yaml"];
    let without = cli.run(drift).code;
    assert_eq!(
        (without, cli.run([&drift[..], &["--waive", "OBJECT_GONE=a"]].concat()).code),
        (Some(3), Some(3))
    );
}
