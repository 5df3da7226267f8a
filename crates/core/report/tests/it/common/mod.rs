//! A report in which every field of the format is set.

use report::{
    Chapter, Chart, ChartKind, CheckResult, Draft, Evidence, Examined, Figure, Finding, Goal, Impact,
    Location, NotGiven, ObjectRef, Outcome, Problem, ProblemKind, Report, ResourceCount, Source, Standing,
    Table, Unread,
};

fn pod(name: &str) -> ObjectRef {
    ObjectRef::new("v1", "Pod", "shop", name)
}

fn crash_loop() -> Finding {
    Finding::new(
        crate::codes::POD_CRASH_LOOP,
        Outcome::Fail,
        pod("search-6f-a"),
        "container app is in CrashLoopBackOff (9 restarts)",
    )
    .about(["Deployment", "shop", "search", "container app"])
    .owned_by(ObjectRef::new("apps/v1", "Deployment", "shop", "search"))
    .affecting([pod("search-6f-a"), pod("search-6f-b")])
    .evidence(
        Evidence::new("/status/containerStatuses/0/state/waiting/reason", "CrashLoopBackOff")
            .expected("running"),
    )
    .evidence(
        Evidence::new("/status/conditions/0", "False")
            .on(ObjectRef::new("v1", "Node", "", "worker-1"))
            .by("kubelet at 10:00"),
    )
    .because("the Deployment has fewer ready replicas than desired")
    .remedy("kubectl logs --previous -n shop search-6f-a -c app")
    .since("2026-11-20T10:00:00Z")
}

fn injected() -> Finding {
    let mut finding = Finding::new(
        crate::codes::CLAIM_UNUSED,
        Outcome::Warn,
        ObjectRef::new("v1", "PersistentVolumeClaim", "data", "old"),
        "no pod uses it",
    );
    finding.set_standing(Standing::Expected, "injected by fault 2");
    finding
}

/// Makes the report that sets every field.
pub fn whole() -> Report {
    let mut crashing = crash_loop();
    crashing.stages = vec!["provisioning".to_owned()];
    crashing.impact = Some(Impact::Outage);
    crashing.basis = Some(report::Basis::Simulated);
    crashing.diagnosis = vec![report::Observation::new(report::ObservationKind::Log, "panic: no index")];
    crashing.consequences =
        vec!["Deployment shop/search has no ready pods, so shop.example.com/search is down".to_owned()];
    crashing.paths = vec![
        ["shop.example.com/search", "Service shop/search", "Deployment shop/search"]
            .map(str::to_owned)
            .to_vec(),
    ];
    crashing.location = Some(Location { file: "dump/pods.yaml".to_owned(), line: 3 });
    crashing.field_location = Some(Location { file: "dump/pods.yaml".to_owned(), line: 12 });
    let service = ObjectRef::new("v1", "Service", "shop", "search");
    let mut symptom = Finding::unregistered("NO_ENDPOINTS", Outcome::Fail, service, "has no ready endpoints");
    symptom.caused_by = Some(crashing.identity.clone());
    let compute = CheckResult::new("pod-health", "compute", "every pod runs and is ready")
        .with_stages(["provisioning", "drift"])
        .with_looked_at([
            ResourceCount::new("pods", 45).judged(),
            ResourceCount::new("replicasets.apps", 1600),
        ])
        .with_findings([injected(), crashing])
        .with_notes(["Pod shop/mailer-1: 14 restarts, the last 25 days ago".to_owned()]);
    let network = CheckResult::new("route-health", "networking", "every route responds")
        .with_findings([symptom.shown_as("Route shop.example.com/search")])
        .with_not_given(true, [NotGiven::new("services", ["shop/web".to_owned()])])
        .with_errors(["secrets: forbidden".to_owned()]);
    let storage =
        CheckResult::new("volume-attachment", "storage", "every claim is in use").with_skipped("no claims");
    let mut draft =
        Draft::new("trial", Source::new("archive", "harbor").objects(711).kubernetes_version("v1.36.3"));
    draft.now = Some("2026-11-20T12:00:00Z".to_owned());
    draft.chapters.push(Chapter::of_checks("validate", "Validate", [compute, network, storage]));
    draft.chapters.push(withstand());
    draft.unread.push(Unread::new("secrets", "forbidden").namespace("shop"));
    draft.unread.push(Unread::new("services", "some were given").not_given());
    draft.notes.push("ages are relative to the newest timestamp in the objects".to_owned());
    draft
        .problems
        .push(Problem::new(ProblemKind::CouldNotLook, "archive ends early").hint("take the copy again"));
    draft.next.push("seaworthy replay k8s-129795:7".to_owned());

    // The golden files stay the same in each release.
    let mut report = draft.conclude();
    report.tool.version = "1.2.3".to_owned();
    report
}

fn withstand() -> Chapter {
    let mut chapter = Chapter::new("withstand", "Withstand", Examined::count(3, "run"));
    chapter.headline = "a Pod watch that lags 12 minutes creates 300 pods instead of 100".to_owned();
    chapter
        .prose
        .push("The controller's expectations expire after 5 minutes <script>alert(1)</script>.".to_owned());
    chapter.figures.push(Figure::new("pods created", 300.0, "pods").goal(Goal::AtMost(100.0)));
    chapter.figures.push(Figure::new("time to recover", 12.25, "min"));
    let mut table = Table::new("Seeds", ["seed", "verdict"]);
    table.row(["7", "violated"]);
    table.row(["12", "held"]);
    chapter.tables.push(table);
    let chart = Chart::new("Live pods", ChartKind::Step, "minutes", "pods")
        .series("gate off", [(0.0, 100.0), (5.0, 200.0), (10.0, 300.0)])
        .series("gate on", [(0.0, 100.0), (10.0, 100.0)])
        .mark(12.0, "watch resumes");
    chapter.charts.push(chart);
    chapter.findings.push(Finding::new(
        crate::codes::PROPERTY_VIOLATED,
        Outcome::Fail,
        ObjectRef::new("apps/v1", "ReplicaSet", "shop", "web-5d"),
        "live pods exceed replicas",
    ));
    chapter.errors.push("seed 9 ran out of time".to_owned());
    chapter.skipped = None;
    chapter
}
