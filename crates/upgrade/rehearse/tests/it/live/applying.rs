//! Tests how the steps of a plan are applied, and what stops them.

use super::{FORWARD, PLAN, codes, cordoned, upgrade_after, upgrade_one};
use rehearse::{Plan, UpgradeResult};
use view::View;

#[test]
#[ignore = "slow"]
fn a_plan_is_applied_step_by_step_and_rolled_back() {
    let plan = Plan::parse("plan.yaml", PLAN).expect("a plan");
    plan.check_live(1, "v1.35.2").expect("each step has a command");
    let (upgraded, commands, after) = upgrade_one(&plan, false, "", "");
    let UpgradeResult { chapter, stopped, .. } = upgraded;
    assert_eq!((stopped, codes(&chapter), &chapter.errors), (None, vec![], &vec![]), "{}", chapter.headline);
    let nodes = ["replace nodes n1 1.36", "replace nodes n2 1.36", "replace nodes n3 1.36"];
    let mut of_nodes: Vec<&str> =
        commands.iter().filter(|done| done.contains(" nodes ")).map(String::as_str).collect();
    assert_eq!(of_nodes[0], nodes[0], "the first node goes alone");
    of_nodes.sort_unstable();
    assert_eq!(of_nodes, nodes);
    assert_eq!(commands[..2], ["sell   ".to_owned(), "replace apiServers  1.36".to_owned()]);
    assert_eq!(
        commands.iter().filter(|done| done.starts_with("sell")).count(),
        4,
        "before, and after each step"
    );
    assert_eq!(cordoned(&after), Vec::<&str>::new());
    assert!(after.get("configmaps", "default", "made").is_none(), "what the tests made is gone");

    let back = plan.back(2);
    let steps: Vec<String> =
        back.steps.iter().map(|step| format!("{} {}", step.part.name(), step.to)).collect();
    assert_eq!(steps, ["nodes 1.35", "apiServers 1.35"]);
}

#[test]
#[ignore = "slow"]
fn add_ons_are_upgraded_by_steps_and_by_commands() {
    let steps = "
- upgrade: addOns
  to: 1.35
  steps:
  - {scale: {kind: Deployment, name: shop, replicas: 3}}
  - {check: {rules: [POD_NOT_READY, pod-health], timeout: 1m}}
  - {run: tell}
  back: [{scale: {kind: Deployment, name: shop, replicas: 2}}]
- {upgrade: addOns, to: 1.35, run: helm}
";
    let head = PLAN.split("steps:").next().expect("a head").replace("logs: logs\n", "");
    let plan = Plan::parse("plan.yaml", &format!("{head}steps:{steps}")).expect("a plan");
    plan.check_live(1, "v1.35.2").expect("steps need no command");
    let replicas =
        |view: &View| view.get("deployments.apps", "default", "shop").map(|of| of["spec"]["replicas"].int());
    let (upgraded, commands, after) = upgrade_one(&plan, false, "", "");
    assert_eq!((upgraded.stopped, codes(&upgraded.chapter)), (None, vec![]), "{:?}", upgraded.chapter);
    assert_eq!(commands, ["tell   ", "helm addOns  1.35"]);
    assert_eq!(replicas(&after), Some(3));
    let (_, _, after) = upgrade_one(&plan.back(1), false, "", "");
    assert_eq!(replicas(&after), Some(2));
}

#[test]
#[ignore = "slow"]
fn the_upgrade_stops_when_unchanged_pods_restart() {
    let restarts = PLAN.replace(
        "{upgrade: apiServers, to: 1.36, run: replace}",
        "{upgrade: apiServers, to: 1.36, run: restart}",
    );
    let plan = Plan::parse("plan.yaml", &restarts).expect("a plan");
    let (upgraded, _, _) = upgrade_one(&plan, false, "", "");
    assert_eq!((upgraded.stopped, codes(&upgraded.chapter)), (Some(1), vec!["UPGRADE_RESTARTS_PODS"]));
    let finding = &upgraded.chapter.findings[0];
    assert_eq!((finding.object.to_string().as_str(), finding.affected.len()), ("Deployment default/shop", 2));
}

#[test]
#[ignore = "slow"]
fn a_blocked_drain_stops_the_upgrade_and_uncordons_the_node() {
    let plan = Plan::parse("plan.yaml", PLAN).expect("a plan");
    let (upgraded, commands, after) = upgrade_one(&plan, true, "", "");
    assert!(codes(&upgraded.chapter).contains(&"UPGRADE_DRAIN_BLOCKED"), "{:?}", upgraded.chapter.findings);
    let stopped = upgraded.stopped.expect("it stops");
    assert!((2..=3).contains(&stopped), "the API servers were upgraded, and a node of the shop was not");
    assert!(commands.iter().any(|done| done == "replace apiServers  1.36"));
    assert_eq!(cordoned(&after), Vec::<&str>::new());
}

#[test]
#[ignore = "slow"]
fn a_failed_command_stops_the_upgrade_and_new_log_errors_are_reported() {
    let plan = Plan::parse("plan.yaml", PLAN).expect("a plan");
    let (upgraded, commands, after) = upgrade_one(&plan, false, "n1", "");
    assert_eq!((upgraded.stopped, codes(&upgraded.chapter)), (Some(2), vec!["UPGRADE_STEP_FAILED"]));
    let finding = &upgraded.chapter.findings[0];
    assert_eq!(finding.title, "upgrade to 1.36 failed: the command exited with code 3");
    assert_eq!(finding.evidence[0].observed, "no space left");
    assert!(!commands.iter().any(|done| done.contains("n2")), "no further node is touched");
    assert_eq!(cordoned(&after), ["n1"], "its pods are unknown");

    let (upgraded, commands, _) = upgrade_one(&plan, false, "apiServers", "");
    assert_eq!((upgraded.stopped, codes(&upgraded.chapter)), (Some(1), vec!["UPGRADE_STEP_FAILED"]));
    assert_eq!(
        upgraded.chapter.errors,
        ["1. API servers to 1.36: connection refused"],
        "the cause, and that the API server does not respond"
    );
    assert_eq!(
        commands.last().map(String::as_str),
        Some("replace apiServers  1.36"),
        "nothing else is tried"
    );

    let line = "E0131 09:30:00.000000  77 a.go:5] \"Mount failed\" pod=\"a/b\"\n";
    let (upgraded, _, _) = upgrade_one(&plan, false, "", line);
    assert_eq!((upgraded.stopped, codes(&upgraded.chapter)), (None, vec!["UPGRADE_NEW_ERRORS"]));
}

#[test]
fn a_live_plan_needs_a_command_for_each_part() {
    let without = PLAN.replace("nodes: [n1], run: replace", "nodes: [n1]");
    let plan = Plan::parse("plan.yaml", &without).expect("a plan");
    let refused =
        |first| plan.check_live(first, "v1.35.2").expect_err("not a plan for a real cluster").to_string();
    assert!(refused(1).starts_with("step 2 of the upgrade plan has no command"), "{}", refused(1));
    assert_eq!(refused(4), "the upgrade plan has no step 4; its last step is 3");
    let plan = Plan::parse("plan.yaml", PLAN).expect("a plan");
    assert_eq!(plan.check_live(2, "v1.36.3"), Ok(()));
    let elsewhere = plan.check_live(1, "v1.37.0").expect_err("another cluster").to_string();
    assert_eq!(
        elsewhere,
        "step 1 of the upgrade plan expects Kubernetes 1.35, but the API server reports v1.37.0"
    );
    let empty = PLAN.replace("run: sell", "run: ' '");
    assert!(
        Plan::parse("plan.yaml", &empty)
            .expect_err("no command")
            .to_string()
            .ends_with("the command is empty")
    );
}

#[test]
#[ignore = "slow"]
fn lossy_evictions_are_reported_or_stop_the_run() {
    let pod = |name: &str, volumes: &str| {
        let spec = format!("{{nodeName: n1, containers: [{{name: a, image: a}}], volumes: [{volumes}]}}");
        format!("- create: {{apiVersion: v1, kind: Pod, metadata: {{name: {name}}}, spec: {spec}}}\n")
    };
    let with_data = "- patch: {kind: Deployment, name: shop, merge: {spec: {template: {spec: {volumes: [{name: a, emptyDir: {}}]}}}}}\n";
    let steps = pod("bare", "") + with_data + "- sleep: 1m";
    let run = |setting: &str| {
        let plan = Plan::parse("plan.yaml", &format!("{PLAN}{setting}")).expect("a plan");
        upgrade_after(&steps, FORWARD, &plan, false, ("", ""))
    };
    let (upgraded, _, _) = run("");
    let found = codes(&upgraded.chapter);
    assert!(found.contains(&"UPGRADE_POD_LOST") && found.contains(&"UPGRADE_DATA_LOST"), "{found:?}");
    for (setting, pods) in [("unmanagedPods: stop", 1), ("emptyDirData: stop", 2)] {
        let (upgraded, commands, after) = run(setting);
        assert_eq!(
            (upgraded.stopped, codes(&upgraded.chapter)),
            (Some(1), vec!["UPGRADE_EVICTION_REFUSED"; pods])
        );
        assert!(commands.is_empty() && after.get("pods", "default", "bare").is_some(), "nothing was changed");
    }
}

#[test]
#[ignore = "slow"]
fn preexisting_conditions_remain_and_do_not_stop_the_upgrade() {
    let steps = "
- cordon: n2
- patch: {kind: Node, name: n3, merge: {metadata: {annotations: {seaworthy.dev/cordoned-by: rehearse}}, spec: {unschedulable: true}}}
- create: {apiVersion: v1, kind: ConfigMap, metadata: {name: made}}
- create: {apiVersion: v1, kind: Pod, metadata: {name: pending}, spec: {nodeSelector: {a: b}, containers: [{name: a, image: a}]}}
";
    let plan = PLAN.replace("soak: 30s", "soak: 10m").replace("[n1]", "[n3]").replace("[n2, n3]", "[n2]");
    let (upgraded, _, after) =
        upgrade_after(steps, FORWARD, &Plan::parse("plan.yaml", &plan).expect("a plan"), false, ("", ""));
    // The plan's test cannot create its ConfigMap, before or after the upgrade.
    assert_eq!((upgraded.stopped, codes(&upgraded.chapter)), (None, vec!["UPGRADE_TEST_INCONCLUSIVE"]));
    assert_eq!(cordoned(&after), ["n2"], "n3 was cordoned by an earlier run");
    assert!(after.get("configmaps", "default", "made").is_some(), "the plan's test did not create it");
}

#[test]
#[ignore = "slow"]
fn the_outages_of_all_steps_are_reported() {
    let service = |name: &str, replicas: u32| {
        let spec = "{containers: [{name: a, image: a, readinessProbe: {exec: {command: [a]}, initialDelaySeconds: 10}}]}";
        format!(
            "- create: {{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, spec: {{selector: {{app: {name}}}, ports: [{{port: 80}}]}}}}\n\
             - create: {{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}}}, spec: {{replicas: {replicas}, \
             selector: {{matchLabels: {{app: {name}}}}}, template: {{metadata: {{labels: {{app: {name}}}}}, spec: {spec}}}}}}}\n"
        )
    };
    let steps = [
        "- cordon: n2\n- cordon: n3\n",
        &service("first", 1),
        "- sleep: 30s\n- uncordon: n2\n- cordon: n1\n",
        &service("second", 1),
        "- sleep: 30s\n- uncordon: n1\n- uncordon: n3\n",
        &service("spread", 3),
        "- sleep: 30s",
    ];
    let plan = Plan::parse("plan.yaml", &PLAN.replace("[n2, n3]", "[n2]")).expect("a plan");
    let (upgraded, _, _) = upgrade_after(&steps.concat(), FORWARD, &plan, false, ("", ""));
    assert_eq!(codes(&upgraded.chapter), ["UPGRADE_SERVICE_SILENT"]);
    let mut services: Vec<&str> = upgraded.chapter.findings[0].affected.iter().map(|of| &*of.name).collect();
    services.sort_unstable();
    assert_eq!(services, ["first", "second"]);
}

#[test]
#[ignore = "slow"]
fn a_rule_of_the_user_stops_the_upgrade_only_if_a_step_violates_it_or_it_cannot_be_evaluated() {
    let upgrade = |require: &str, severity: &str| {
        let text = format!(
            "{{apiVersion: seaworthy.dev/v1alpha1, kind: RuleSet, rules: [{{code: MINE, kinds: [Node], \
             severity: {severity}, require: \"{require}\", message: m, remedy: r}}]}}"
        );
        let parameters =
            rules::Parameters::default().with_rules(rules::RuleSet::parse("r.yaml", &text).expect("rules"));
        let (upgraded, ..) =
            upgrade_one(&Plan::parse_with("plan.yaml", PLAN, parameters).expect("a plan"), false, "", "");
        (upgraded.stopped, upgraded.chapter.findings.len(), upgraded.chapter.outcome)
    };
    let is_old = "object.status.nodeInfo.kubeletVersion == 'v1.35.2'";
    assert_eq!(upgrade(is_old, "fail"), (Some(2), 1, report::Outcome::Fail));
    assert_eq!(upgrade(is_old, "warn"), (None, 3, report::Outcome::Warn));
    assert_eq!(upgrade("false", "fail"), (None, 0, report::Outcome::Fail));
    assert_eq!(upgrade("dyn(object).absent", "fail"), (Some(1), 0, report::Outcome::Error));
    assert_eq!(
        upgrade(&format!("{is_old} || dyn(object).absent"), "fail"),
        (Some(2), 0, report::Outcome::Error)
    );
}
