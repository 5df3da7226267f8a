use super::*;
use ::report::{Draft, Source, Verdict};
use std::path::Path;

const CONFIRMED: Repeats = Repeats { failed: 3, runs: 3, has_control_passed: true };

/// Runs 2 and 3 each lack another object.
fn children(run: &mut Run, number: usize) {
    for (name, missing_in) in [("first", 2), ("second", 3)] {
        if number != missing_in {
            run.apply("ConfigMap", name, Value::map());
        }
    }
}

fn failure(number: usize) -> Failure {
    judge(&children, number, TestResult::Passed, "").unwrap()
}

fn begin(script: Script<'_>) -> Progress {
    let mut progress = Progress { runs: 2, ..Progress::default() };
    progress.begin(&baseline(script), &[]);
    progress
}

fn verdict(progress: &Progress) -> Verdict {
    report(Path::new("out"), Draft::new("explore", Source::default()), progress, "").verdict.result
}

#[test]
fn faults_with_the_same_effect_are_one_bug() {
    let mut progress = begin(&children);
    let noticed_by_test = judge(&children, 2, TestResult::Failed(Some(1)), "").unwrap();

    assert_eq!(progress.record_failure(failure(2), CONFIRMED), Some(0));
    assert_eq!(progress.record_failure(noticed_by_test, Repeats::default()), Some(0));
    assert_eq!(progress.record_failure(failure(3), CONFIRMED), Some(1));
    assert_eq!(verdict(&progress), Verdict::Findings);

    let saved = serde_json::to_string(&progress).unwrap();
    assert_eq!(serde_json::from_str::<Progress>(&saved).unwrap(), progress);
}

#[test]
fn a_failure_with_only_some_effects_of_a_bug_belongs_to_it() {
    let stops_early: Script<'_> = &|run, number| {
        for name in &["first", "second", "third"][..[3, 3, 1, 2][number]] {
            run.apply("ConfigMap", name, Value::map());
        }
    };
    let lacks_two = judge(stops_early, 2, TestResult::Passed, "").unwrap();
    let lacks_one = judge(stops_early, 3, TestResult::Passed, "").unwrap();
    assert!(!lacks_two.is_part_of(&lacks_one));

    let mut progress = begin(stops_early);
    progress.record_failure(lacks_two, CONFIRMED);
    assert!(progress.is_known(&lacks_one));
}

#[test]
fn different_effects_are_one_bug_only_if_the_operator_is_stuck_at_the_same_write() {
    // Each letter is a Service whose creation is rejected in that run.
    for (rejected, bugs) in [
        (["", "", "aa", "a"], 1),
        (["", "", "aa", "bb"], 2),
        (["", "", "a", "a"], 2),
        (["", "", "aab", "aab"], 2),
        (["a", "", "aa", "aa"], 2),
    ] {
        let script: Script<'_> = &|run, number| {
            children(run, number);
            for name in rejected[number].chars() {
                let request = run.read("create", "services");
                request.name = name.to_string();
                request.code = Some(409);
            }
            run.apply("Shop", "shop", Value::map());
        };

        let mut progress = begin(script);
        for number in [2, 3] {
            progress.record_failure(judge(script, number, TestResult::Passed, "").unwrap(), CONFIRMED);
        }
        assert_eq!(progress.bugs.len(), bugs, "{rejected:?}");

        let (_, summary) = bug_files(&progress, bugs - 1, Path::new("out"), "").remove(1);
        assert!(summary.contains("ConfigMap second is missing"), "{summary}");
    }
}

#[test]
fn a_bug_needs_a_second_failure_and_a_control_run() {
    for (repeats, expected) in [
        (Repeats { failed: 2, ..CONFIRMED }, Verdict::Findings),
        (Repeats { failed: 1, ..CONFIRMED }, Verdict::CouldNotLook),
        (Repeats { has_control_passed: false, ..CONFIRMED }, Verdict::CouldNotLook),
    ] {
        let mut progress = begin(&children);
        progress.record_failure(failure(2), repeats);
        assert_eq!(verdict(&progress), expected);
    }
}

#[test]
fn a_plain_pass_needs_every_fault_to_fire_and_an_object_to_compare() {
    let mut progress = begin(&children);
    progress.record(PlanOutcome::NotFired);
    assert_eq!(verdict(&progress), Verdict::CouldNotLook);

    for _ in 1..progress.plans.len() {
        progress.record(PlanOutcome::Passed);
        assert_eq!(verdict(&progress), Verdict::NothingWrong);
    }

    progress.record(PlanOutcome::Passed);
    assert_eq!(verdict(&progress), Verdict::Proven);

    let leaves_nothing: Script<'_> = &|run, _| {
        run.apply("ConfigMap", "first", Value::map());
        run.take("ConfigMap", "first");
    };
    progress.begin(&baseline(leaves_nothing), &[]);
    assert_eq!(verdict(&progress), Verdict::NothingWrong);
}

#[test]
fn a_replay_has_a_result_only_if_its_fault_fired() {
    let progress = begin(&children);
    let failure = failure(2);

    for (has_fired, failure, code) in
        [(true, None, 0), (true, Some(&failure), 1), (false, None, 3), (false, Some(&failure), 3)]
    {
        let draft = Draft::new("replay", Source::default());
        assert_eq!(
            replay_report(draft, &progress, &progress.plans[0], None, has_fired, failure).verdict.exit_code,
            code
        );
    }
}

#[test]
fn no_file_has_a_secret_or_an_unknown_value() {
    let script: Script<'_> = &|run, number| {
        let word = ["swordfish", "marlin"][number / 2];
        let pin = ["918273", "564738"][number / 2];
        let env = value!([{"name": "MODE", "value": word}, {"name": "DB_PASSWORD", "value": pin}]);
        let container = value!({"name": "app", "env": env, "args": ["--token", pin]});
        let priority = number / 2;

        run.apply("Pod", "app", value!({"spec": {"containers": [container], "priority": priority}}));
        run.apply("ConfigMap", "app", value!({"data": {"note": word}}));
        run.apply(
            "Secret",
            "app",
            Value::map().with(&["data", "a"], ["OTE4Mjcz", "aHVudGVyLTIy"][number / 2]),
        );
    };

    let mut progress = begin(script);
    progress.record_failure(judge(script, 2, TestResult::Passed, "got hunter-22").unwrap(), CONFIRMED);
    let mut text = serde_json::to_string(&progress).unwrap();
    text.extend(bug_files(&progress, 0, Path::new("out/1"), "").into_iter().map(|(_, text)| text));

    for hidden in ["swordfish", "marlin", "918273", "564738", "OTE4Mjcz", "aHVudGVyLTIy", "hunter-22"] {
        assert!(!text.contains(hidden), "{hidden}: {text}");
    }
    for shown in
        ["has spec.priority 1; without faults: 0", "differs in data.a", "3 of 3", "seaworthy replay out/1"]
    {
        assert!(text.contains(shown), "{shown}: {text}");
    }
}
