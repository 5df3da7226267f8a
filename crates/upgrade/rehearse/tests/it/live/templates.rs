//! Tests that every pod template starts on an upgraded node, or is named as a gap.

use super::canary::{deployment, plan, results};
use super::{FORWARD, FakeLiveCluster, codes, run_in_turn, upgrade_after};
use api::{Request, Verb};
use object::{GroupVersionResource, ObjectExt, Time, Value, value, yaml};
use rehearse::{ClusterPart, Direction, Plan, PlanStep};
use report::{Chapter, GapKind};
use std::time::Duration;
use steps::Client;
use view::{CopyMark, View};

const AGENT: &str = "
- create: {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: agent}, spec: {selector: {matchLabels: {app: agent}},
    template: {metadata: {labels: {app: agent}}, spec: {containers: [{name: a, image: a}]}}}}
- sleep: 1m
";
/// The first pods of that DaemonSet exist at this time, and the upgrade begins after it.
const AGENT_STARTED: Duration = Duration::from_secs(100);
const SECOND_POOL: &str = "
- patch: {kind: Node, name: n1, merge: {metadata: {labels: {pool: first}}}}
- patch: {kind: Node, name: n2, merge: {metadata: {labels: {pool: first}}}}
- patch: {kind: Node, name: n3, merge: {metadata: {labels: {node-role.kubernetes.io/control-plane: ''}}}}
";
const ISOLATE: &str = "- run: isolate\n";

impl FakeLiveCluster {
    /// Isolates the namespace `default`, as `copy load --block-egress` does.
    pub(super) async fn isolate(&self) {
        let policies = GroupVersionResource::new("networking.k8s.io", "v1", "networkpolicies");
        let policy = value!({
            "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
            "metadata": {"name": rules::isolation::POLICY, "namespace": "default"},
            "spec": {"podSelector": {}, "policyTypes": ["Egress"]},
        });
        let policy = self.request(Request::create(&policies, policy)).await.expect("a policy");

        let view = self.snapshot().await.expect("a view");
        let mut mark = CopyMark::new("production", view::cluster_id(&view).expect("an ID"));
        mark.add_isolated(&policy);

        let config_maps = GroupVersionResource::new("", "v1", "configmaps");
        self.request(Request::create(&config_maps, mark.to_object())).await.expect("a mark");
    }

    /// Sends a request. While `n1` is upgraded, the fault `jobs` fails new Jobs, and `agent` the DaemonSet's new pods.
    pub(super) async fn request_with_failing_starts(
        &self,
        mut request: Request,
    ) -> Result<Value, api::ApiError> {
        let last = self.commands.borrow().iter().rfind(|done| done.starts_with("replace nodes n1")).cloned();
        let fault = if last.is_some_and(|done| done.ends_with("1.36")) { self.broken } else { "" };

        if request.verb == Verb::Create && &*request.resource == "jobs" {
            self.commands.borrow_mut().push("job".to_owned());
            if fault == "jobs" || fault == "second job" && job_count(&self.commands.borrow()) == 2 {
                let containers = value!([{"name": "a", "image": "a", "command": ["sh", "-c", "exit 3"]}]);
                request
                    .body
                    .as_mut()
                    .expect("a Job")
                    .set(&["spec", "template", "spec", "containers"], containers);
            }
        }

        let breaks_agent = fault == "agent" && request.verb == Verb::List && &*request.resource == "pods";
        let mut response = self.user.request(request).await?;
        if breaks_agent {
            for pod in response.slot(&["items"]).items_mut().expect("a list") {
                let created = Time::parse(pod["metadata"]["creationTimestamp"].str()).expect("a time");
                if pod.label("app") == Some("agent") && created > self.epoch + AGENT_STARTED {
                    let status =
                        value!({"name": "a", "state": {"waiting": {"reason": "CreateContainerError"}}});
                    pod.set(&["status"], value!({"phase": "Pending", "containerStatuses": [status]}));
                }
            }
        }
        Ok(response)
    }
}

fn cron_job(name: &str, script: &str, spec: &str) -> String {
    format!(
        "- create: {{apiVersion: batch/v1, kind: CronJob, metadata: {{name: {name}}}, spec: {{suspend: true, schedule: '0 3 * * *', \
         jobTemplate: {{spec: {{template: {{spec: {{restartPolicy: OnFailure, \
         containers: [{{name: a, image: a, command: [sh, -c, '{script}']}}], {spec}}}}}}}}}}}}}\n"
    )
}

fn plan_with(fields: &str) -> Plan {
    Plan::parse("plan.yaml", &(plan("n2, n3").to_yaml() + fields)).expect("a plan")
}

fn unstarted(chapter: &Chapter) -> Vec<&str> {
    let gaps =
        chapter.gaps.iter().filter(|gap| gap.kind == GapKind::NotVerified && !gap.objects().is_empty());
    gaps.map(|gap| gap.subject.as_str()).collect()
}

fn job_count(commands: &[String]) -> usize {
    commands.iter().filter(|done| *done == "job").count()
}

/// The time of the view is the start of the simulation.
fn restarted_agents(view: &View) -> Vec<&Value> {
    let is_new = |pod: &Value| {
        Time::parse(pod["metadata"]["creationTimestamp"].str())
            .is_ok_and(|at| at > view.now() + AGENT_STARTED)
    };
    view.list("pods").filter(|pod| pod.label("app") == Some("agent") && is_new(pod)).collect()
}

#[test]
fn a_generated_plan_names_the_cron_jobs_that_production_runs() {
    let objects = [
        ("daily", false, ""),
        ("copied", true, "seaworthy.dev/was: 'suspend: false'"),
        ("restore", true, ""),
    ];
    let objects = objects.map(|(name, suspend, annotation)| {
        let metadata = format!("{{namespace: shop, name: {name}, annotations: {{{annotation}}}}}");
        yaml::parse(&format!(
            "{{apiVersion: batch/v1, kind: CronJob, metadata: {metadata}, spec: {{suspend: {suspend}}}}}"
        ))
        .expect("YAML")
    });

    let plan =
        Plan::new(&View::from_objects(objects, Time::default()), Some("1.35"), "1.36").expect("a plan");

    let text = plan.to_yaml();
    assert_eq!(yaml::parse(&text).expect("YAML")["runCronJobs"], value!(["shop/copied", "shop/daily"]));
    assert!(plan.restarts_daemon_sets);
    assert_eq!(Plan::parse("plan.yaml", &text), Ok(plan));

    let error = Plan::parse("plan.yaml", &text.replace("shop/daily", "daily")).expect_err("no namespace");
    assert!(error.to_string().contains("NAMESPACE/NAME"), "{error}");
}

#[test]
#[ignore = "slow"]
fn older_plans_start_nothing_more_and_name_what_has_not_started() {
    let steps = [
        &deployment("idle", 0, ""),
        &deployment("single", 1, ""),
        &cron_job("nightly", "exit 0", ""),
        ISOLATE,
        AGENT,
    ];

    for has_canary in [false, true] {
        let plan = Plan { has_canary, ..plan("n2, n3") };
        let (upgraded, commands, after) = upgrade_after(&steps.concat(), FORWARD, &plan, false, ("", ""));

        assert_eq!(upgraded.stopped, None);
        assert_eq!(
            unstarted(&upgraded.chapter),
            ["DaemonSet default/agent", "Deployment default/idle", "CronJob default/nightly"]
        );
        assert_eq!((job_count(&commands), restarted_agents(&after).len()), (0, 0));
    }
}

#[test]
#[ignore = "slow"]
fn a_healthy_upgrade_starts_every_template_in_its_pool() {
    let steps = [
        SECOND_POOL,
        "- patch: {kind: Deployment, name: shop, merge: {spec: {template: {spec: {nodeSelector: {pool: first}}}}}}\n",
        &cron_job("nightly", "exit 0", "nodeSelector: {pool: first}"),
        &cron_job("pinned", "exit 0", "nodeSelector: {kubernetes.io/hostname: n3}"),
        ISOLATE,
        AGENT,
    ];
    let plan = plan_with("restartDaemonSets: true\nrunCronJobs: [default/nightly, default/pinned]");

    let (upgraded, _, after) = upgrade_after(&steps.concat(), FORWARD, &plan, false, ("", ""));

    assert_eq!(
        (upgraded.stopped, codes(&upgraded.chapter), unstarted(&upgraded.chapter)),
        (None, vec![], vec![])
    );
    assert_eq!(
        results(&upgraded.chapter),
        [
            "completed: CronJob default/nightly, CronJob default/pinned",
            "ready: DaemonSet default/agent, Deployment default/shop"
        ]
    );

    let mut nodes: Vec<&str> = restarted_agents(&after).into_iter().map(ObjectExt::node_name).collect();
    nodes.sort_unstable();
    assert_eq!(nodes, ["n1", "n3"]);
    assert_eq!(after.count("jobs.batch"), 0);
}

#[test]
#[ignore = "slow"]
fn a_template_that_fails_on_the_canary_stops_the_upgrade_and_a_resumed_run() {
    let steps = [&cron_job("nightly", "exit 0", ""), ISOLATE, AGENT].concat();
    let plan = plan_with("restartDaemonSets: true\nrunCronJobs: [default/nightly]");
    let runs = [(FORWARD, true), (Direction::Forward { from: 3 }, true)];

    for (fault, name, problem) in
        [("agent", "agent", "CreateContainerError"), ("jobs", "nightly", "exited with code 3")]
    {
        let (runs, commands, after) = run_in_turn(&steps, &runs, &plan, false, (fault, ""));

        assert_eq!(runs.iter().map(|run| run.stopped).collect::<Vec<_>>(), [Some(2), Some(3)], "{fault}");
        for run in &runs {
            assert_eq!(codes(&run.chapter), ["UPGRADE_CANARY_FAILED"]);
            let finding = &run.chapter.findings[0];
            assert!(finding.object.name == name && finding.title.ends_with(problem), "{finding:?}");
        }
        assert!(!commands.iter().any(|done| done.contains("n2")), "{commands:?}");
        assert_eq!(after.count("jobs.batch"), 0);
    }
}

#[test]
#[ignore = "slow"]
fn a_rollback_replaces_the_daemon_set_pod_of_the_canary() {
    let plan = plan_with("restartDaemonSets: true");
    let runs = [(FORWARD, true), (Direction::Back { from: 2 }, true)];

    let (_, _, stopped) = run_in_turn(AGENT, &runs[..1], &plan, false, ("agent", ""));
    let (runs, _, restored) = run_in_turn(AGENT, &runs, &plan, false, ("agent", ""));

    assert_eq!((runs[1].stopped, codes(&runs[1].chapter)), (None, vec![]));
    assert_eq!(restarted_agents(&restored).len(), 1);
    assert_ne!(restarted_agents(&restored)[0].uid(), restarted_agents(&stopped)[0].uid());
}

#[test]
#[ignore = "slow"]
fn a_cron_job_that_is_not_isolated_already_fails_or_is_misspelled_is_a_gap() {
    for (steps, jobs, reason) in [
        (cron_job("nightly", "exit 0", ""), 0, "could act on production"),
        (cron_job("nightly", "exit 0", "hostNetwork: true") + ISOLATE, 0, "could act on production"),
        (
            cron_job("nightly", "exit 7", "") + ISOLATE,
            1,
            "fails on the old nodes: container a exited with code 7",
        ),
        (ISOLATE.to_owned(), 0, "was not found"),
    ] {
        let (upgraded, commands, _) =
            upgrade_after(&steps, FORWARD, &plan_with("runCronJobs: [default/nightly]"), false, ("", ""));

        let chapter = upgraded.chapter;
        assert_eq!(
            (upgraded.stopped, codes(&chapter)),
            (None, vec!["UPGRADE_CANARY_INCOMPLETE"]),
            "{reason}"
        );
        assert_eq!((unstarted(&chapter), job_count(&commands)), (vec!["CronJob default/nightly"], jobs));
        assert!(chapter.gaps.iter().any(|gap| gap.reason.contains(reason)), "{:?}", chapter.gaps);
    }
}

#[test]
#[ignore = "slow"]
fn only_the_jobs_of_a_killed_run_are_deleted() {
    let job = |metadata: &str| {
        format!(
            "- create: {{apiVersion: batch/v1, kind: Job, metadata: {{{metadata}}}, spec: {{suspend: true, \
             template: {{spec: {{restartPolicy: Never, containers: [{{name: a, image: a}}]}}}}}}}}\n"
        )
    };
    let steps = job("name: left, labels: {seaworthy.dev/upgrade-canary: 'true'}") + &job("name: own");

    let (upgraded, _, after) = upgrade_after(&steps, FORWARD, &plan(""), false, ("", ""));

    assert_eq!(after.list("jobs.batch").map(ObjectExt::name).collect::<Vec<_>>(), ["own"]);
    assert_eq!(unstarted(&upgraded.chapter), ["Job default/own"]);
}

#[test]
#[ignore = "slow"]
fn a_cron_job_that_fails_once_on_the_canary_is_a_gap() {
    let steps = cron_job("nightly", "exit 0", "") + ISOLATE;
    let plan = plan_with("runCronJobs: [default/nightly]\n");

    for (fault, expects_gap) in [("second job", true), ("", false)] {
        let (upgraded, ..) = upgrade_after(&steps, FORWARD, &plan, false, (fault, ""));

        let has_gap = upgraded.chapter.gaps.iter().any(|gap| gap.subject == "CronJob default/nightly");
        assert_eq!((upgraded.stopped, has_gap), (None, expects_gap));
    }
}

#[test]
#[ignore = "slow"]
fn a_template_is_a_gap_in_a_pool_where_it_can_run_and_has_not_started() {
    let steps = [SECOND_POOL, &cron_job("nightly", "exit 0", ""), ISOLATE].concat();
    let plan = plan_with("runCronJobs: [default/nightly]");

    let (upgraded, ..) = upgrade_after(&steps, FORWARD, &plan, false, ("", ""));

    let gap = upgraded.chapter.gaps.iter().find(|gap| gap.subject == "CronJob default/nightly");
    assert_eq!(gap.expect("a gap").reason, "not started in the node pool of n3, where it can also run");
    assert_eq!(upgraded.stopped, None);
}

#[test]
#[ignore = "slow"]
fn a_node_that_ignores_policies_gets_no_workload_and_stops_every_run() {
    let steps = cron_job("nightly", "exit 0", "") + ISOLATE;
    let plan = plan_with("runCronJobs: [default/nightly]");
    let runs = [(FORWARD, true), (Direction::Forward { from: 3 }, true)];

    let (runs, commands, after) = run_in_turn(&steps, &runs, &plan, false, ("policies", ""));

    assert_eq!(runs.iter().map(|run| run.stopped).collect::<Vec<_>>(), [Some(2), Some(3)]);
    assert_eq!(codes(&runs[0].chapter), ["UPGRADE_CANARY_FAILED"]);
    assert_eq!(runs[0].chapter.findings[0].object.name, "n1");
    assert_eq!((job_count(&commands), after.pods_on_node("n1").count()), (1, 0));

    let (not_isolated, ..) = upgrade_after("[]", FORWARD, &plan, false, ("policies", ""));
    assert_eq!(not_isolated.stopped, None);
}

#[test]
#[ignore = "slow"]
fn a_node_whose_policies_cannot_be_tested_is_a_gap_and_runs_no_cron_job() {
    let steps = cron_job("nightly", "exit 0", "") + ISOLATE;
    let plan = plan_with("runCronJobs: [default/nightly]");

    for (fault, expects_gap, jobs) in [("test image", true, 1), ("", false, 2)] {
        let (upgraded, commands, _) = upgrade_after(&steps, FORWARD, &plan, false, (fault, ""));

        let has_gap = upgraded.chapter.gaps.iter().any(|gap| gap.subject == "NetworkPolicies on n1");
        assert_eq!((upgraded.stopped, has_gap, job_count(&commands)), (None, expects_gap, jobs));
    }
}

#[test]
#[ignore = "slow"]
fn an_add_on_step_that_ends_the_enforcement_of_policies_stops_the_upgrade() {
    let mut plan = plan_with("runCronJobs: []");
    let add_on =
        PlanStep { part: ClusterPart::AddOns, run: Some("damage".to_owned()), ..plan.steps[0].clone() };
    plan.steps.insert(1, add_on);

    let (broken, ..) = upgrade_after(ISOLATE, FORWARD, &plan, false, ("network plugin", ""));
    assert_eq!(broken.stopped, Some(2));
    assert_eq!(codes(&broken.chapter), ["UPGRADE_CANARY_FAILED"]);

    let (healthy, ..) = upgrade_after(ISOLATE, FORWARD, &plan, false, ("", ""));
    assert_eq!(healthy.stopped, None);
}
