//! Tests the tests of a plan, which run after each step of a live upgrade.

use super::{FORWARD, FakeLiveCluster, PLAN, codes, run_in_turn, upgrade_after, upgrade_one};
use rehearse::{Direction, Enforcement, LoadTest, Plan, Prober};
use report::{Chapter, Examined};
use rules::comparison::{Behavior, Observations, Observed, Subject};
use steps::BoxError;

impl FakeLiveCluster {
    /// Returns whether the command `damage` has run, and was not rolled back.
    pub(super) fn is_damaged(&self) -> bool {
        let commands = self.commands.borrow();
        commands.iter().rfind(|done| done.starts_with("damage")).is_some_and(|done| done.ends_with("1.36"))
    }
}

impl Prober for FakeLiveCluster {
    async fn connections(&self, _each_pod: bool) -> Result<Observations, BoxError> {
        let call = |name: &str| Subject::Call(name.to_owned());
        let status = if self.is_damaged() { 500 } else { 200 };

        let mut all = vec![Observed::new(call("route /"), Behavior::HttpStatus(status))];
        all.extend((self.broken == "mail").then(|| Observed::failed(call("shop to mail"), "refused")));
        Ok(Observations(all))
    }

    async fn enforcement(&self, _node: &str) -> Result<Enforcement, BoxError> {
        match self.broken {
            "policies" => Ok(Enforcement::Missing),
            "network plugin" if self.is_damaged() => Ok(Enforcement::Missing),
            "test image" => Err("cannot pull the image".into()),
            _ => Ok(Enforcement::Enforced),
        }
    }

    async fn load(&self, _test: &LoadTest, baseline: Option<&Chapter>) -> Result<Chapter, BoxError> {
        let mut chapter = Chapter::new("load", "Load test", Examined::count(1, "request"));
        chapter.errors.extend(baseline.map(|_| "the measurements vary".to_owned()));
        Ok(chapter)
    }

    fn take_doubt(&self) -> Option<String> {
        None
    }
}

/// Returns a plan with three steps, of which the second runs `command`.
fn plan(command: &str, test: &str) -> Plan {
    let text = format!(
        "{{apiVersion: seaworthy.dev/v1alpha1, kind: UpgradePlan, from: 1.35, soak: 1s, tests: [{{name: it, {test}}}], steps: [\
         {{upgrade: apiServers, to: 1.36, run: replace}}, {{upgrade: controllers, to: 1.36, run: {command}}}, \
         {{upgrade: addOns, to: 1.36, run: replace}}]}}"
    );
    Plan::parse("plan.yaml", &text).expect("a plan")
}

#[test]
#[ignore = "slow"]
fn a_regression_stops_the_upgrade_at_its_step_and_a_rollback_repairs_it() {
    let cases = [
        ("query: count", r#"its output was "1000", and is now "998""#),
        ("probe: cluster", "route /: HTTP 500 instead of 200"),
    ];
    for (test, message) in cases {
        let runs =
            [FORWARD, Direction::Forward { from: 3 }, Direction::Back { from: 3 }].map(|it| (it, true));

        let (runs, commands, _) = run_in_turn("[]", &runs, &plan("damage", test), false, ("", ""));

        for (run, step) in runs.iter().zip([2, 3]) {
            assert_eq!(
                (run.stopped, codes(&run.chapter)),
                (Some(step), vec!["UPGRADE_TEST_FAILED"]),
                "{test}"
            );
            assert!(run.chapter.findings[0].title.ends_with(message), "{}", run.chapter.findings[0].title);
        }
        assert!(!commands.contains(&"replace addOns  1.36".to_owned()), "the test still fails");
        assert_eq!((runs[2].stopped, codes(&runs[2].chapter)), (None, vec![]), "{test}");
    }
}

#[test]
#[ignore = "slow"]
fn a_test_that_proves_nothing_is_neither_a_pass_nor_a_regression() {
    for (test, broken, message) in [
        ("query: silent", "", "the query prints nothing"),
        ("query: clock", "", "its output changes even without an upgrade"),
        ("load: {url: 'http://shop/'}", "", "the measurements vary too much to be compared"),
        ("probe: cluster", "mail", "shop to mail: refused"),
    ] {
        let (upgraded, ..) = upgrade_one(&plan("replace", test), false, broken, "");

        let chapter = upgraded.chapter;
        assert_eq!((upgraded.stopped, codes(&chapter)), (None, vec!["UPGRADE_TEST_INCONCLUSIVE"]), "{test}");
        assert!(chapter.findings[0].title.ends_with(message), "{}", chapter.findings[0].title);
        assert_eq!(chapter.gaps.len(), 1, "{test}");
    }
}

#[test]
#[ignore = "slow"]
fn every_run_of_the_rollout_test_replaces_the_pods() {
    let plan = plan("replace", "steps: [{restart: {kind: Deployment, name: shop}}]");

    let (upgraded, _, after) = upgrade_one(&plan, false, "", "");

    assert_eq!((upgraded.stopped, codes(&upgraded.chapter)), (None, vec![]));
    assert_eq!(
        after.count("replicasets.apps"),
        5,
        "the first, one before the upgrade and one after each step"
    );
}

#[test]
#[ignore = "slow"]
fn a_rollout_fails_if_its_new_pods_are_refused_although_the_old_ones_are_ready() {
    let quota = "[{create: {apiVersion: v1, kind: ResourceQuota, metadata: {name: full}, spec: {hard: {pods: 2}}}}, {sleep: 10s}]";
    let plan = plan("replace", "steps: [{restart: {kind: Deployment, name: shop, timeout: 20s}}]");

    let (upgraded, ..) = upgrade_after(quota, FORWARD, &plan, false, ("", ""));

    let finding = upgraded.chapter.findings.iter().find(|finding| finding.object.kind == "Test");
    let title = &finding.expect("the test never passes").title;
    assert!(title.contains("0 of 2 replicas are updated") && title.contains("exceeded quota"), "{title}");
}

#[test]
fn every_kind_of_test_is_printed_as_it_was_read() {
    for test in [
        "run: sell",
        "query: count",
        "workflow: smoke.yaml",
        "probe: cluster",
        "load: {url: 'http://shop/', rate: 5, for: 30s}",
        "volume: {storageClass: fast, namespace: shop, image: busybox, imagePullSecrets: [registry]}",
    ] {
        let plan = plan("replace", test);
        assert_eq!(Plan::parse("printed.yaml", &plan.to_yaml()).expect("a plan"), plan, "{test}");
    }
}

#[test]
fn a_test_is_refused_if_it_is_ambiguous_or_unbounded() {
    let printed = plan("replace", "run: sell").to_yaml();
    for (test, message) in [
        ("run: a\n  query: b", "exactly one of"),
        ("query: a\n- name: it\n  query: b", "another test has the same name"),
        ("load: {url: 'http://shop/', rate: 1001}", "1000"),
        ("load: {url: 'http://shop/', for: 1h}", "between 1s and 10m"),
        ("load: {url: 'postgres://db/'}", "http://"),
    ] {
        let error = Plan::parse("plan.yaml", &printed.replace("run: sell", test)).expect_err(test);
        assert!(error.to_string().contains(message), "{error}");
    }
}

#[test]
#[ignore = "slow"]
fn a_deleted_workload_is_noticed_although_no_test_uses_it() {
    let (upgraded, ..) = upgrade_one(&plan("uninstall", "run: sell"), false, "", "");

    assert_eq!(upgraded.stopped, Some(2));
    assert!(codes(&upgraded.chapter).contains(&"UPGRADE_OBJECT_DELETED"), "{:?}", upgraded.chapter.findings);
}

#[test]
#[ignore = "slow"]
fn a_test_replaces_the_job_of_a_killed_run_but_no_other() {
    let create = |annotations: &str| {
        format!(
            "{{create: {{apiVersion: batch/v1, kind: Job, metadata: {{name: smoke, annotations: {annotations}}}, \
             spec: {{template: {{spec: {{restartPolicy: Never, containers: [{{name: test, image: busybox}}]}}}}}}}}}}"
        )
    };
    let is_marked = r"{waitFor: {kind: Job, name: smoke, jsonPath: '.metadata.annotations.seaworthy\.dev/upgrade-test', equals: 'true'}}";
    let plan = format!("{PLAN}- {{name: a Job runs, steps: [{}, {is_marked}]}}", create("{}"));
    let plan = Plan::parse("plan.yaml", &plan).expect("a plan");

    for (annotations, is_replaced) in [("{seaworthy.dev/upgrade-test: 'true'}", true), ("{}", false)] {
        let existing = format!("[{}]", create(annotations));
        let (result, _, after) = upgrade_after(&existing, FORWARD, &plan, false, ("", ""));

        assert_eq!(codes(&result.chapter).is_empty(), is_replaced, "{:?}", result.chapter.findings);
        assert_eq!(after.get("jobs.batch", "default", "smoke").is_none(), is_replaced);
    }
}
