//! How the formats show a decision, its gaps and its workloads.

use std::time::Duration;

use report::claims::{Assumption, ClaimResult, Claims, Event, Proof};
use report::write::{self, Frame, TextOptions};
use report::{Chapter, Draft, Finding, Gap, GapKind, Headline, Impact, ObjectRef, Outcome, Report, Source};

fn workload(name: &str) -> ObjectRef {
    ObjectRef::new("apps/v1", "Deployment", "shop", name)
}

/// Returns a trial in which every workload stays up.
fn healthy(event: Event, names: &[&str]) -> Draft {
    let mut claims = Claims::new(event, names.iter().map(|name| workload(name)));
    claims.iter_mut().for_each(|claim| claim.prove(Proof::Replaced(2)));

    let mut draft = Draft::new("trial", Source::new("context", "prod"));
    draft.records_coverage = true;
    if event == Event::Change {
        draft.headline = Headline::default().about_change();
        draft.chapters.push(Chapter::of_claims(report::change::CHAPTER, "Change", claims));
    } else {
        draft.chapters.push(Chapter::of_claims("upgrade", "Upgrade", claims));
    }
    draft
}

fn claims(draft: &mut Draft) -> &mut Claims {
    draft.chapters[0].claims.as_mut().unwrap()
}

fn block(draft: &mut Draft, name: &str) {
    let mut finding = Finding::unregistered("BLOCKED", Outcome::Fail, workload(name), "cannot be evicted");
    finding.impact = Some(Impact::AtRisk);

    let claim = claims(draft).entry(&workload(name));
    claim.violate(ClaimResult::BlocksDrain, "its PDB allows no eviction", Some(&finding));
    draft.chapters[0].findings.push(finding);
}

fn image_gap(name: &str) -> Gap {
    let gap = Gap::new(GapKind::NotVerified, format!("the image of {name}"), "it is on one node only");
    gap.about(workload(name)).remedy("push it to a registry")
}

fn unwrapped(text: &str) -> String {
    let text = text.replace("<br>", " ").replace("&#34;", "\"").replace("&quot;", "\"");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn screen(report: &Report) -> String {
    write::summary(report, &TextOptions::default(), Frame::default())
}

#[track_caller]
fn assert_every_format_says(report: &Report, parts: &[&str]) {
    let mut formats = vec![
        screen(report),
        write::text(report, &TextOptions::default()),
        write::compact(report, &TextOptions::default()),
        write::markdown(report),
        write::html(report).unwrap(),
        write::junit(report).unwrap(),
        write::notification_lines(report).join("\n"),
    ];

    // A runbook is about the upgrade, which the trial of a change does not decide.
    if report.chapters[0].id != report::change::CHAPTER {
        formats.extend([write::runbook_markdown(report), write::runbook_html(report).unwrap()]);
    }

    for written in formats {
        for part in parts {
            assert!(unwrapped(&written).contains(part), "{part} is missing in:\n{written}");
        }
    }
}

#[test]
fn a_go_names_its_assumptions_for_an_upgrade_and_for_a_change() {
    for event in [Event::Upgrade, Event::Change] {
        let mut draft = healthy(event, &["web"]);
        let plain = screen(&draft.clone().conclude());
        assert!(plain.starts_with("Decision: Go\n") && !plain.contains("shop/web"), "{plain}");

        let assumptions = ["the image works", "the primary moves"].map(|text| Assumption::new(text, ""));
        claims(&mut draft).assumptions.extend(assumptions);
        let report = draft.conclude();

        assert_every_format_says(&report, &["Go, if the image works; and if the primary moves"]);
        assert!(screen(&report).starts_with("Decision: Go, if the image works;\n          and if the"));
    }
}

#[test]
fn undecided_says_what_is_open_for_which_workloads_and_how_to_settle_it() {
    for event in [Event::Upgrade, Event::Change] {
        let mut draft = healthy(event, &["api", "cart", "web"]);
        draft.chapters[0].gaps.extend([image_gap("api"), image_gap("web")]);
        draft.gaps.push(Gap::new(GapKind::Forbidden, "secrets", "the role lacks them"));
        let report = draft.conclude();

        assert_every_format_says(
            &report,
            &[
                "Undecided",
                r#"not verified: "the image of api", "the image of web""#,
                "on one node only",
                "shop/api, shop/web",
                "push it to a registry",
                "all workloads",
                r#"{name: "the image of api", reason:"#,
            ],
        );
        assert!(write::junit(&report).unwrap().contains("<skipped message=\"as far as tested"));
    }
}

#[test]
fn a_no_go_shows_open_and_accepted_gaps() {
    let mut draft = healthy(Event::Upgrade, &["api", "cart", "web"]);
    draft.chapters[0].gaps.extend([image_gap("api"), image_gap("web")]);
    draft.accepted.insert("the image of api".to_owned(), "it is preloaded".to_owned());
    block(&mut draft, "cart");

    let parts = ["No-go", r#""the image of api" (it is preloaded)"#, r#""the image of web""#];
    assert_every_format_says(&draft.conclude(), &parts);
}

#[test]
fn the_summary_names_every_blocker_even_if_their_titles_are_equal() {
    let names: Vec<String> = (10..50).map(|number| format!("app-{number}")).collect();
    let mut draft = healthy(Event::Upgrade, &names.iter().map(String::as_str).collect::<Vec<_>>());
    for name in &names {
        block(&mut draft, name);
    }

    let written = screen(&draft.conclude());
    assert!(names.iter().all(|name| written.contains(name)), "{written}");
    assert!(!written.contains("related") && written.lines().count() <= 60, "{written}");
}

#[test]
fn workloads_are_listed_worst_first() {
    let mut draft = healthy(Event::Upgrade, &["a-holds", "b-assumed", "c-down", "d-unknown", "e-blocks"]);
    claims(&mut draft).entry(&workload("b-assumed")).assumptions.insert(Assumption::new("it starts", ""));
    let down = claims(&mut draft).entry(&workload("c-down"));
    down.violate(ClaimResult::Down, "it has one pod", None).for_up_to(Duration::from_secs(40));
    draft.chapters[0].gaps.push(image_gap("d-unknown"));
    block(&mut draft, "e-blocks");
    let report = draft.conclude();

    let short = unwrapped(&screen(&report));
    assert!(
        short.contains("- shop/e-blocks blocks the drain - shop/c-down is down for up to 40 s"),
        "{short}"
    );

    let verbose = write::text(&report, &TextOptions { verbose: true, ..TextOptions::default() });
    let lines =
        ["violated: shop/e-", "unknown: shop/d-", "violated: shop/c-", "b-assumed stays up, if it starts"];
    assert!(lines.map(|line| verbose.find(line).expect(line)).is_sorted(), "{verbose}");
    assert!(!verbose.contains("a-holds"), "{verbose}");

    // `serve` writes the page from the stored JSON.
    let page = write::html(&write::from_json(&write::json(&report).unwrap()).unwrap()).unwrap();
    let parts = [
        "<h1>No-go</h1>",
        "shop/e-blocks</th>",
        "Its PDB allows no eviction. <a href=\"#finding-0\">",
        "shop/d-unknown</th>",
        "shop/c-down</th>",
        "Assumes that it starts.",
        "shop/a-holds</th>",
        "<h2>Fix first",
        "id=\"finding-0\"",
    ];
    assert!(parts.map(|part| page.find(part).expect(part)).is_sorted(), "{page}");
}

#[test]
fn names_assumptions_and_reasons_stay_text() {
    let markup = "\"><img>";
    let mut draft = healthy(Event::Upgrade, &[markup]);
    draft.chapters[0].title = markup.to_owned();
    draft.gaps.push(Gap::new(GapKind::NotVerified, markup, markup).about(workload(markup)).remedy(markup));

    let claim = claims(&mut draft).entry(&workload(markup));
    claim.violate(ClaimResult::Down, markup, None).assumptions.insert(Assumption::new(markup, ""));

    let undecided = draft.clone().conclude();
    assert!(screen(&undecided).contains(r#"accept: [{name: "\"><img>", "#));
    draft.accepted.insert(markup.to_owned(), markup.to_owned());

    for report in [undecided, draft.conclude()] {
        let pages = [write::html(&report).unwrap(), write::runbook_html(&report).unwrap()];
        for written in pages.into_iter().chain([write::markdown(&report), write::runbook_markdown(&report)]) {
            assert!(written.contains(";img") && !written.contains("<img"), "{written}");
        }
    }
}
