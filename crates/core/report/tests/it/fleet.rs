//! Which findings of a fleet are one problem, and how the formats show it.

use report::fleet::Merge;
use report::write::{self, Frame, TextOptions};
use report::{Chapter, Code, Draft, Examined, Finding, ObjectRef, Outcome, Report, Source, Standing, codes};

static COLLECTIVE: [Code; 1] = [codes::LOSS_NOT_SURVIVED];

fn failure(kind: &str, namespace: &str, name: &str) -> Finding {
    Finding::unregistered(
        "BROKEN",
        Outcome::Fail,
        ObjectRef::new("v1", kind, namespace, name),
        "it is broken",
    )
}

fn deployment(name: &str) -> Finding {
    failure("Deployment", "shop", name)
}

/// Merges the clusters `c0`, `c1` and so on, which have these findings.
fn merge(clusters: impl IntoIterator<Item = Vec<Finding>>) -> Merge {
    let mut merge = Merge::new("check", false, &COLLECTIVE);

    for (number, findings) in clusters.into_iter().enumerate() {
        let mut draft = Draft::new("check", Source::new("context", "").kubernetes_version("v1.36.3"));
        draft.chapters.push(Chapter::new("check", "Health", Examined::count(1, "object")));
        draft.chapters[0].findings = findings;
        merge.add(&format!("c{number}"), &draft.conclude());
    }
    merge
}

fn check(clusters: impl IntoIterator<Item = Vec<Finding>>) -> Report {
    merge(clusters).finish(true).conclude()
}

fn shown(report: &Report) -> Vec<String> {
    report.ranked().iter().map(|finding| finding.shown_object()).collect()
}

#[test]
fn generated_names_do_not_separate_problems() {
    for (kind, namespace, names, problems) in [
        ("Node", "", ["ip-10-0-0-1", "worker-7"], 1),
        ("Pod", "shop", ["cart-7f67fbf8c8-4pckl", "cart-f764bf968-qs9sm"], 1),
        ("Pod", "kube-system", ["etcd-alpha", "etcd-beta"], 1),
        ("Job", "shop", ["backup-29400120", "backup-29400180"], 1),
        ("Pod", "shop", ["cart-4pckl", "till-4pckl"], 2),
        ("Pod", "shop", ["etcd-alpha", "etcd-beta"], 2),
        ("Deployment", "shop", ["cart-4pckl", "cart-qs9sm"], 2),
    ] {
        let report = check(names.map(|name| vec![failure(kind, namespace, name)]));
        assert_eq!(report.ranked().len(), problems, "{names:?}");
    }
}

#[test]
fn lost_nodes_are_one_problem_only_if_they_break_the_same_workloads() {
    let loss = |node: &str, workload: &str| {
        let node = ObjectRef::new("v1", "Node", "", node);
        vec![
            Finding::new(codes::LOSS_NOT_SURVIVED, Outcome::Warn, node, "")
                .affecting([deployment(workload).object]),
        ]
    };

    assert_eq!(
        shown(&check([loss("a", "queue"), loss("b", "db"), loss("c", "db")])),
        ["Node b or another in 2 of 3 clusters (c1, c2)", "Node a in 1 of 3 clusters (c0)"]
    );
}

#[test]
fn one_subject_does_not_join_different_workloads() {
    let report = check(["db", "web", "web"].map(|name| vec![deployment(name).about(["down"])]));

    assert_eq!(
        shown(&report),
        ["Deployment shop/web in 2 of 3 clusters (c1, c2)", "Deployment shop/db in 1 of 3 clusters (c0)"]
    );
}

#[test]
fn neither_a_waiver_nor_a_warning_hides_the_failure_of_another_cluster() {
    let mut waived = deployment("cart");
    waived.set_standing(Standing::Waived, "known");
    let mut warning = deployment("cart");
    warning.outcome = Outcome::Warn;

    let report = check([vec![waived], vec![warning], vec![deployment("cart")]]);
    assert_eq!(report.verdict.counts.failures, 1);
    assert_eq!(
        shown(&report),
        ["Deployment shop/cart in 2 of 3 clusters (c2, c1)", "Deployment shop/cart in 1 of 3 clusters (c0)"]
    );
}

#[test]
fn a_symptom_follows_its_cause_only_if_all_its_clusters_have_that() {
    let cause = deployment("db");
    let mut symptom = deployment("cart");
    symptom.caused_by = Some(cause.identity.clone());
    let both = vec![cause, symptom];
    let has_symptom = |report: Report| report.findings().any(|finding| finding.caused_by.is_some());

    assert!(has_symptom(check([both.clone(), both.clone()])));
    assert!(!has_symptom(check([both, vec![deployment("cart")]])));
}

#[test]
#[ignore = "slow"]
fn a_flood_of_problems_is_counted_and_hides_no_shared_problem() {
    let flood = (0..2_100).map(|number| deployment(&format!("app-{number}"))).collect();
    let report = check([flood, vec![deployment("cart")], vec![deployment("cart")]]);

    assert!(shown(&report)[0].starts_with("Deployment shop/cart in 2 of 3 clusters"));
    assert_eq!(report.verdict.words, "3 clusters: 3 failed; 75 problems not listed");
}

#[test]
fn every_format_has_the_rows_and_the_shared_problem() {
    let mut merge = merge([vec![deployment("cart")], vec![deployment("cart")], Vec::new()]);
    merge.add_missing("lost", "its report is missing".to_owned());
    let report = merge.finish(true).conclude();
    let options = TextOptions { width: 200, ..TextOptions::default() };

    for written in [
        write::text(&report, &options),
        write::summary(&report, &options, Frame::default()),
        write::compact(&report, &options),
        write::markdown(&report),
        write::html(&report).unwrap(),
        write::json(&report).unwrap(),
        write::junit(&report).unwrap(),
        write::sarif(&report).unwrap(),
    ] {
        for expected in ["its report is missing", "v1.36.3", "shop/cart in 2 of 4 clusters"] {
            assert!(written.contains(expected), "{expected}: {written}");
        }
        assert!(written.find("lost") < written.find("v1.36.3"), "{written}");
    }

    let metrics = write::prometheus(&report);
    assert!(
        metrics.contains(r#"{cluster="lost",version="",result="could_not_look",decision=""} 1"#),
        "{metrics}"
    );
    assert!(
        metrics.contains(r#"failures{cluster="c2"} 0"#) && !metrics.contains(r#"failures{cluster="lost"}"#)
    );
    assert!(metrics.contains(r#"severity="fail",standing="counted"} 2"#), "{metrics}");
}
