use super::summary::Summary;
use super::*;
use crate::history::{self, History};
use crate::queue::Run;
use crate::store::Store;
use report::{
    Chapter, CheckResult, Draft, Finding, Impact, ObjectRef, Outcome, Problem, ProblemKind, ResourceCount,
    Source,
};
use std::collections::BTreeMap;
use std::rc::Rc;

struct Server {
    store: Store,
    latest: Latest,
    now: i64,
}

impl Server {
    fn new() -> Self {
        let store = Store::new(Rc::new(rusqlite::Connection::open_in_memory().unwrap())).unwrap();
        Self { store, latest: Latest { summaries: BTreeMap::new() }, now: 0 }
    }

    fn run(&mut self, task: &str, draft: Draft) {
        self.now += 60;
        let sql = "INSERT INTO runs (task, command, cause, variables, state, queued, ended)
                   VALUES (?, 'check', '', '', 'pass', 0, ?) RETURNING *";
        let run = self.store.rows::<Run>(sql, &[&task, &self.now]).unwrap().remove(0);

        let report = draft.conclude();
        let checks = history::checks_of(&report);
        history::update(&History {
            store: &self.store,
            run: &run,
            scope: "",
            report: &report,
            now: self.now,
            checks,
        })
        .unwrap();

        self.latest.summaries.retain(|_, summary| summary.run.task != task);
        self.latest.summaries.insert(run.id, Rc::new(Summary::new(run, Some(&report))));
    }

    fn event(&self, trigger: &str, cause: &str, upgrade_began: Option<i64>) {
        let sql = "INSERT INTO events (task, trigger, uid, cause, variables, waits_for, since, upgrade_began)
                   VALUES ('t', ?1, ?2, ?2, '', 'delay', ?3, ?4)";
        self.store.execute(sql, &[&trigger, &cause, &(self.now + 1), &upgrade_began]).unwrap();
    }

    fn status(&self, namespace: &str, layer: &str, stage: Stage) -> Status {
        let results = self.latest.results(&self.store, &self.latest.filter(namespace)).unwrap();
        Cell::new(&results, layer, stage).status()
    }

    fn compute(&self, namespace: &str) -> Status {
        self.status(namespace, "compute", Stage::Dependency)
    }
}

fn check(name: &str, layer: &str) -> CheckResult {
    CheckResult::new(name, layer, "")
        .with_stages(["dependency", "post-upgrade"])
        .with_looked_at([ResourceCount::new("pods", 3)])
}

fn healthy() -> CheckResult {
    check("pod-health", "compute")
}

fn database_down() -> CheckResult {
    let mut finding =
        Finding::unregistered("DOWN", Outcome::Fail, ObjectRef::new("v1", "Pod", "data", "db"), "");
    finding.impact = Some(Impact::Outage);
    finding.paths = vec![["blog/cart", "Deployment shop/web", "Service data/db"].map(str::to_owned).to_vec()];
    healthy().with_findings([finding])
}

fn report_of(checks: impl IntoIterator<Item = CheckResult>) -> Draft {
    let mut draft = Draft::new("check", Source::new("context", "prod"));
    draft.source.namespaces = ["blog", "data", "shop"].map(str::to_owned).into();
    draft.chapters.push(Chapter::of_checks("check", "Health checks", checks));
    draft
}

fn failed_run() -> Draft {
    let mut draft = Draft::new("check", Source::default());
    draft.problems.push(Problem::new(ProblemKind::CouldNotLook, "timed out"));
    draft
}

#[test]
fn only_a_check_that_examined_objects_passes() {
    let mut empty = healthy().with_not_given(true, []);
    empty.looked_at.clear();

    for (check, status) in [
        (healthy(), Status::Passed),
        (healthy().with_skipped("no pods"), Status::NotTested),
        (healthy().with_errors(["forbidden".to_owned()]), Status::NotTested),
        (empty, Status::NotTested),
    ] {
        let mut server = Server::new();
        server.run("t", report_of([check]));

        assert_eq!(server.compute(""), status);
        assert_eq!(server.status("", "compute", Stage::Drift), Status::NotTested);
    }
}

#[test]
fn volumes_pass_only_if_their_usage_was_read() {
    for (is_read, status) in [(true, Status::Passed), (false, Status::Partial)] {
        let claims = ResourceCount::new("persistentvolumeclaims", 1);
        let mut draft = report_of([check("volume-attachment", "storage").with_looked_at([claims])]);
        draft.records_coverage = true;
        draft
            .unread_sources
            .extend((!is_read).then(|| report::UnreadSource::new("usage", "add --prometheus")));

        let mut server = Server::new();
        server.run("t", draft);
        assert_eq!(server.status("", "storage", Stage::Dependency), status);
    }
}

#[test]
fn an_outage_fails_networking_and_the_namespaces_on_its_path() {
    let mut server = Server::new();
    server.run("t", report_of([database_down(), check("service-health", "networking")]));

    for layer in ["compute", "networking"] {
        assert_eq!(
            ["data", "shop", "blog", "typo"].map(|namespace| server.status(
                namespace,
                layer,
                Stage::Dependency
            )),
            [Status::Failed, Status::Failed, Status::Passed, Status::NotTested]
        );
    }
}

#[test]
fn a_rejected_login_counts_once_and_does_not_fail_networking() {
    let mut probes = check("call-probes", "dependencies").with_findings(database_down().findings);
    probes.probes.push(report::ProbeRecord { status: report::ProbeStatus::Failed, ..Default::default() });

    let mut server = Server::new();
    server.run("t", report_of([probes, check("service-health", "networking")]));

    let results = server.latest.results(&server.store, &server.latest.filter("")).unwrap();
    let tally = |layer| Cell::new(&results, layer, Stage::Dependency).tally();
    assert_eq!(["dependencies", "networking"].map(tally), ["1 failed", "1 passed"]);
}

#[test]
fn manifests_are_partly_tested_if_helm_releases_could_not_be_read() {
    let mut draft = report_of([check("drift", "drift").with_stages(["drift"])]);
    let mut server = Server::new();
    server.run("t", draft.clone());
    assert_eq!(server.status("", MANIFESTS, Stage::Drift), Status::Passed);

    draft.unread.push(report::Unread::new("secrets", "forbidden"));
    server.run("t", draft.clone());
    assert_eq!(server.status("", MANIFESTS, Stage::Drift), Status::Partial);

    let changed = Finding::unregistered("CHANGED", Outcome::Warn, ObjectRef::default(), "");
    draft.chapters[0].checks[0].findings.push(changed);
    server.run("t", draft);
    assert_eq!(server.status("", MANIFESTS, Stage::Drift), Status::Warning);
}

#[test]
fn a_failed_run_ends_a_pass_but_not_a_failure() {
    for (before, after) in [(healthy(), Status::NotTested), (database_down(), Status::Failed)] {
        let mut server = Server::new();
        server.run("t", report_of([before]));
        server.run("t", failed_run());

        assert_eq!(server.compute(""), after);
    }
}

#[test]
fn the_failure_of_a_rare_task_ends_only_when_another_task_has_seen_it_end() {
    let mut server = Server::new();
    server.run("rare", report_of([database_down()]));
    server.run("frequent", report_of([healthy()]));
    assert_eq!(server.compute(""), Status::Failed);

    server.run("frequent", report_of([database_down()]));
    server.run("frequent", report_of([healthy()]));
    assert_eq!(server.compute(""), Status::Passed);
}

#[test]
fn a_task_for_one_namespace_proves_nothing_about_the_others() {
    let mut draft = report_of([healthy()]);
    draft.source.narrowed = true;
    draft.source.namespaces.retain(|name| name == "shop");

    let mut server = Server::new();
    server.run("shop", draft);
    assert_eq!(
        ["", "shop", "blog"].map(|name| server.compute(name)),
        [Status::Partial, Status::Passed, Status::NotTested]
    );

    server.run("all", report_of([healthy()]));
    assert_eq!(server.compute(""), Status::Passed);
}

#[test]
fn dependencies_pass_only_if_every_call_was_probed() {
    let mut server = Server::new();
    let configured = check("call-health", "dependencies");
    server.run("t", report_of([configured.clone()]));
    assert_eq!(server.status("", "dependencies", Stage::Dependency), Status::Partial);

    for (status, reason, expected) in [
        (report::ProbeStatus::NotTested, "", Status::Partial),
        (report::ProbeStatus::Passed, "", Status::Passed),
        (report::ProbeStatus::Passed, "a Secret may have changed", Status::Partial),
    ] {
        let mut probes = check("call-probes", "dependencies");
        probes.probes.push(report::ProbeRecord { status, reason: reason.to_owned(), ..Default::default() });

        server.run("t", report_of([configured.clone(), probes]));
        assert_eq!(server.status("", "dependencies", Stage::Dependency), expected);
    }
}

#[test]
fn a_pass_from_before_an_upgrade_does_not_count_after_it() {
    let mut server = Server::new();
    server.run("t", report_of([healthy()]));
    server.event("a", "cluster upgraded from v1.33.4 to v1.34.3", Some(0));
    assert_eq!(server.status("", "compute", Stage::PostUpgrade), Status::NotTested);
    assert_eq!(server.compute(""), Status::Passed);

    server.run("t", report_of([healthy()]));
    assert_eq!(server.status("", "compute", Stage::PostUpgrade), Status::Passed);
}

#[test]
fn the_timeline_keeps_each_event_of_a_namespace_once() {
    let server = Server::new();
    for trigger in ["a", "b"] {
        for cause in [
            "Deployment shop/web was rolled out",
            "Deployment workshop/web was rolled out",
            "Node a was added",
        ] {
            server.event(trigger, cause, None);
        }
    }
    server.store.execute("DELETE FROM events", &[]).unwrap();

    let count = |namespace| {
        crate::timeline::latest(&server.store, &server.latest.filter(namespace), 10).unwrap().len()
    };
    assert_eq!(["", "shop", "blog"].map(count), [3, 2, 1]);
}
