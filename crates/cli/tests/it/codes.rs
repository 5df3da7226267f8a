//! The registry of finding codes: every code can be listed, is documented, and can be waived.

use crate::common::cli;
use crate::support::json;
use report::{Code, Family};
use std::collections::BTreeSet;
// The registry has the codes of the crates that are linked.
use {explore as _, pipeline as _};

#[test]
fn every_code_is_listed() {
    assert!(cli().run(["codes", "--format", "markdown"]).exits(0).contains("| `POD_CRASH_LOOP` | fail |"));
    let listed = json(cli().run(["codes", "--format", "json"]).exits(0));
    assert_eq!(listed["codes"].as_array().unwrap().len(), Code::all().len());
    cli().run(["codes", "--format", "sarif"]).exits(2);
}

#[test]
fn every_code_has_a_complete_explanation() {
    for code in Code::all() {
        let rule = code.rule();
        assert!(!rule.causes.is_empty() && !rule.how_to_fix().is_empty(), "{code} needs causes and a fix");

        let texts =
            [&[rule.meaning, rule.example], rule.reasons, rule.causes, rule.remedy, rule.advice].concat();
        assert!(!texts.contains(&""), "{code} has an empty text");
    }
}

#[test]
fn reasons_and_misspellings_lead_to_codes() {
    assert!(Code::for_reason("crashloopbackoff").contains(&rules::codes::POD_CRASH_LOOP));
    assert_eq!(Code::for_reason("NoSuchReason"), []);
    assert_eq!(Code::similar("POD_CRASHLOOP")[0], rules::codes::POD_CRASH_LOOP);
    assert!(Code::similar("OOMKiled").contains(&rules::codes::POD_OOM_KILLED));
    assert_eq!(Code::similar("zzzzzzzz"), []);
    assert_eq!(Code::similar(""), []);
}

#[test]
fn the_rule_tables_match_the_registry() {
    let of_checks = rules::ALL.iter().flat_map(|check| check.rules).collect::<Vec<_>>();
    let of_active_checks = active_checks::CHECKS.iter().flat_map(|check| check.rules).collect();
    for (family, rules) in [(Family::Check, of_checks), (Family::ActiveCheck, of_active_checks)] {
        let registered: BTreeSet<Code> =
            Code::all().iter().copied().filter(|code| code.family() == family).collect();
        assert_eq!(rules.iter().map(|rule| rule.code).collect::<BTreeSet<_>>(), registered, "{family:?}");
    }
}

#[test]
fn findings_of_other_commands_can_be_waived() {
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let cli = cli();
    let address = format!("redis://{closed}");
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
