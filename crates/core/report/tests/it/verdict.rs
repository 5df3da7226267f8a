//! The verdict and its exit code.

use report::{
    Chapter, CheckResult, Draft, Examined, Finding, Headline, NotGiven, ObjectRef, Outcome, Problem,
    ProblemKind, ResourceCount, Source, Standing, Verdict,
};

fn finding(outcome: Outcome) -> Finding {
    Finding::unregistered("CODE", outcome, ObjectRef::new("v1", "Pod", "shop", "cart"), "wrong")
}

fn check_result() -> CheckResult {
    CheckResult::new("pod-health", "compute", "every pod runs")
}

fn draft(checks: impl IntoIterator<Item = CheckResult>) -> Draft {
    let mut draft = Draft::new("check", Source::new("manifests", "here"));
    draft.chapters.push(Chapter::of_checks("validate", "Validate", checks));
    draft
}

fn check(draft: Draft, verdict: Verdict, code: u8) {
    let report = draft.conclude();
    assert_eq!((report.verdict.result, report.verdict.exit_code), (verdict, code), "{:?}", report.verdict);
}

#[test]
fn each_verdict_has_its_exit_code() {
    check(draft([check_result()]), Verdict::Proven, 0);
    check(draft([check_result().with_findings([finding(Outcome::Fail)])]), Verdict::Findings, 1);
    check(draft([check_result().with_errors(["pods: forbidden".to_owned()])]), Verdict::CouldNotLook, 3);
}

#[test]
fn a_chapter_passes_only_if_it_examined_something() {
    let conclude = |chapter| {
        let mut draft = Draft::new("simulate", Source::default());
        draft.chapters.push(chapter);

        let report = draft.conclude();
        (report.chapters[0].outcome, report.verdict.exit_code)
    };

    assert_eq!(conclude(Chapter::new("a", "A", Examined::count(2, "run"))), (Outcome::Pass, 0));
    assert_eq!(conclude(Chapter::new("a", "A", Examined::count(0, "object"))), (Outcome::Skip, 0));
    assert_eq!(conclude(Chapter::new("a", "A", Examined::NOTHING)), (Outcome::Skip, 3));
    assert_eq!(conclude(Chapter::of_checks("a", "A", [])), (Outcome::Skip, 3));
}

#[test]
fn the_worse_verdict_follows_precedence_and_not_the_exit_code() {
    assert_eq!(Verdict::CouldNotLook.worse(Verdict::Findings), Verdict::Findings);
    assert_eq!(Verdict::CouldNotLook.worse(Verdict::Proven), Verdict::CouldNotLook);
}

#[test]
fn partial_input_is_never_proven() {
    let pods = |count| {
        check_result()
            .with_looked_at([ResourceCount::new("pods", count).judged(), ResourceCount::new("nodes", 9)])
    };
    let lacking = || [NotGiven::new("nodes", ["worker-1".to_owned()]), NotGiven::new("events", [])];
    check(draft([pods(1).with_not_given(true, [])]), Verdict::NothingWrong, 0);
    let report = draft([pods(2).with_not_given(true, lacking())]).conclude();
    assert_eq!(report.verdict.words, "No problems found in 2 pods (partial input)");
    assert_eq!(report.verdict.reasons, ["not in the input, so not checked: events, other nodes (worker-1)"]);
    let sick = pods(1).with_not_given(true, lacking()).with_findings([finding(Outcome::Fail)]);
    check(draft([sick]), Verdict::Findings, 1);
    check(
        draft([check_result().with_not_given(true, []).with_skipped("no pods were given")]),
        Verdict::CouldNotLook,
        3,
    );
}

#[test]
fn a_warning_fails_only_when_strict() {
    let warned = || draft([check_result().with_findings([finding(Outcome::Warn)])]);
    check(warned(), Verdict::Proven, 0);
    let mut strict = warned();
    strict.strict = true;
    check(strict, Verdict::Findings, 1);
}

#[test]
fn exit_codes_follow_precedence_and_all_reasons_are_listed() {
    let mut all =
        draft([check_result().with_findings([finding(Outcome::Fail)]).with_errors(["pods".to_owned()])]);
    check(all.clone(), Verdict::Findings, 1);
    all.problems.push(Problem::new(ProblemKind::Usage, "no such seed"));
    check(all.clone(), Verdict::Usage, 2);
    all.problems.push(Problem::new(ProblemKind::Internal, "rule panicked"));
    check(all.clone(), Verdict::Internal, 4);
    let reasons = all.conclude().verdict.reasons;
    assert_eq!(reasons, ["rule panicked", "no such seed", "1 failure", "pod-health: pods"]);
}

#[test]
fn a_failure_beside_an_error_keeps_both() {
    let both =
        check_result().with_findings([finding(Outcome::Fail)]).with_errors(["nodes: forbidden".to_owned()]);
    assert_eq!(both.outcome, Outcome::Fail);
    assert_eq!(draft([both]).conclude().verdict.counts.errors, 1);
}

#[test]
fn a_run_that_checked_nothing_is_never_proven() {
    check(Draft::new("check", Source::new("manifests", "empty")), Verdict::CouldNotLook, 3);
    check(draft([check_result().with_skipped("no pods")]), Verdict::CouldNotLook, 3);
    check(draft([check_result().with_skipped("no pods"), check_result()]), Verdict::Proven, 0);
}

#[test]
fn expected_known_and_waived_findings_do_not_count() {
    for standing in [Standing::Expected, Standing::Baseline, Standing::Waived] {
        let mut known = finding(Outcome::Fail);
        known.set_standing(standing, "because");
        let report = draft([check_result().with_findings([known])]).conclude();
        assert_eq!(report.verdict.result, Verdict::Proven);
        let words = match standing {
            Standing::Baseline => "No new problems found; still open: 1 finding in the baseline",
            Standing::Waived => "No problems found, apart from 1 waived finding",
            _ => "No problems found",
        };
        assert_eq!(report.verdict.words, words, "what is accepted is still wrong");
        assert_eq!(report.verdict.counts.not_counted, 1);
        assert_eq!(report.findings().count(), 1, "it is still shown");
    }
}

#[test]
fn a_standing_set_after_evaluation_still_takes_effect() {
    let mut draft = draft([check_result().with_findings([finding(Outcome::Fail)])]);
    draft.chapters[0].all_findings_mut().for_each(|f| f.set_standing(Standing::Expected, "planted"));
    let report = draft.conclude();
    assert_eq!(report.chapters[0].outcome, Outcome::Pass);
    assert_eq!(report.chapters[0].checks[0].outcome, Outcome::Pass);
}

#[test]
fn findings_are_sorted_worst_first() {
    let warned = finding(Outcome::Warn);
    let failed =
        Finding::unregistered("OTHER", Outcome::Fail, ObjectRef::new("v1", "Pod", "zoo", "zebra"), "wrong");
    let report =
        draft([check_result().with_findings([warned]), check_result().with_findings([failed])]).conclude();
    assert_eq!(report.findings().map(|f| f.outcome).collect::<Vec<_>>(), [Outcome::Fail, Outcome::Warn]);
}

#[test]
fn one_of_a_resource_is_written_in_the_singular() {
    let looked = |resource, count| ResourceCount::new(resource, count).judged();
    let words = |looked: ResourceCount| {
        draft([check_result().with_looked_at([looked]).with_not_given(true, [])]).conclude().verdict.words
    };
    assert_eq!(
        words(looked("ingresses.networking.k8s.io", 1)),
        "No problems found in 1 ingress (partial input)"
    );
    assert_eq!(
        words(looked("storageclasses.storage.k8s.io", 1)),
        "No problems found in 1 storageclass (partial input)"
    );
    assert_eq!(words(looked("pods", 1_200)), "No problems found in 1200 pods (partial input)");
}

fn words(headline: &Headline, checks: impl IntoIterator<Item = CheckResult>) -> String {
    let mut draft = draft(checks);
    draft.headline = headline.clone();
    draft.conclude().verdict.words
}

fn with(outcomes: &[Outcome]) -> CheckResult {
    check_result().with_findings(outcomes.iter().copied().map(finding))
}

#[test]
fn the_last_line_summarizes_the_result() {
    use Outcome::{Fail, Warn};
    let forbidden = || check_result().with_errors(["pods: forbidden".to_owned()]);
    let plain = Headline::default();
    assert_eq!(words(&plain, [with(&[])]), "No problems found");
    assert_eq!(words(&plain, [with(&[Warn])]), "No failures, 1 warning");
    assert_eq!(words(&plain, [with(&[Fail, Fail, Fail, Warn, Warn])]), "3 failures, 2 warnings");
    assert_eq!(words(&plain, [with(&[Fail]), forbidden()]), "1 failure (1 check incomplete)");
    assert_eq!(words(&plain, [with(&[]).with_skipped("no pods")]), "Nothing was checked");

    let upgrade = Headline::default().passed("Upgrade to 1.35 succeeded").blocked("Upgrade to 1.35");
    assert_eq!(words(&upgrade, [with(&[Warn])]), "Upgrade to 1.35 succeeded (1 warning)");
    assert_eq!(words(&upgrade, [with(&[Fail, Fail])]), "Upgrade to 1.35 is blocked by 2 problems");
    assert_eq!(words(&upgrade, [with(&[]), forbidden()]), "Checks are incomplete: 1 of 2 checks had errors");
    assert_eq!(words(&Headline::default().failed("Found 1 bug"), [with(&[Fail])]), "Found 1 bug");
}

#[test]
fn the_headline_survives_redaction_and_follows_later_waivers() {
    let mut draft = draft([with(&[Outcome::Fail, Outcome::Warn])]);
    draft.headline = Headline::default().blocked("Upgrade of https://me:hunter2@prod");
    draft.strict = true;
    let report = draft.conclude();
    assert_eq!(report.verdict.words, "Upgrade of https://me:*****@prod is blocked by 2 problems");

    let mut draft = report.into_draft();
    draft.chapters[0].checks[0].findings[0].set_standing(Standing::Waived, "known");
    let report = draft.conclude();
    assert_eq!(
        report.verdict.words,
        "Upgrade of https://me:*****@prod is blocked by 1 problem (not counting 1 waived finding)"
    );
    assert_eq!(report.chapters[0].headline, "1 check: 1 with warnings");
}
