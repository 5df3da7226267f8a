//! How users get from Undecided to Go: by completing the input, or by accepting a gap.

use crate::common::cli;
use crate::reading_less::{ACCOUNT, ENDPOINTS, HEALTHY};
use crate::support::json;
use schema::{KubernetesVersion, Schema, Verb};
use testkit::Cli;

const TRIAL: &str = "trial --controllers model -f dump.yaml -o json --require-go";

#[track_caller]
fn decides(cli: &Cli, decision: &str, exit_code: i32) -> serde_json::Value {
    let output = cli.run(TRIAL.split(' '));
    let report = json(&output.stdout);

    assert_eq!(report["decision"], decision, "{}", report["coverage"]);
    output.exits(exit_code);
    report
}

#[test]
#[ignore = "slow"]
fn a_gap_is_accepted_only_by_its_name() {
    let cli = cli();
    cli.write("dump.yaml", HEALTHY);

    cli.write("seaworthy.yaml", "accept: [{name: the rest of the clutser, reason: there is no more}]");
    assert!(decides(&cli, "unknown", 3)["notes"].to_string().contains("no gap has that name"));

    cli.write("seaworthy.yaml", "accept: [{name: the rest of *, reason: there is no more}]");
    assert!(decides(&cli, "go", 0)["coverage"].to_string().contains("there is no more"));
}

#[test]
fn accepting_a_gap_takes_a_name_and_a_reason() {
    let cli = cli();
    cli.write("dump.yaml", HEALTHY);

    for entry in
        ["{name: secrets}", "{name: secrets, reason: ' '}", "{name: '*', reason: anything}", "secrets"]
    {
        cli.write("seaworthy.yaml", format!("accept: [{entry}]"));

        let output = cli.run(["trial", "-f", "dump.yaml"]);
        output.exits(2);
        assert!(output.stderr.contains("seaworthy.yaml:1"), "{}", output.stderr);
    }
}

/// Returns the healthy cluster, with a List for each resource but one.
fn dump_without(omitted: &str) -> String {
    let mut dump = [HEALTHY, ACCOUNT, ENDPOINTS].concat();
    let mut listed = std::collections::BTreeSet::new();

    for version in KubernetesVersion::SUPPORTED {
        for resource in Schema::for_version(*version).resources_by_default() {
            let is_wanted = resource.verbs.contains(Verb::List) && &*resource.plural != omitted;

            if is_wanted && listed.insert(resource.group_resource()) {
                dump += &format!(
                    "\n---\n{{apiVersion: {}, kind: {}List, items: []}}",
                    resource.api_version(),
                    resource.kind
                );
            }
        }
    }
    dump
}

#[test]
#[ignore = "slow"]
fn a_dump_is_go_if_it_covers_every_resource() {
    let cli = cli();

    cli.write("dump.yaml", dump_without("resourcequotas"));
    assert!(decides(&cli, "unknown", 3)["coverage"]["summary"].to_string().contains("resourcequotas"));

    cli.write("dump.yaml", dump_without("events"));
    decides(&cli, "go", 0);
}
