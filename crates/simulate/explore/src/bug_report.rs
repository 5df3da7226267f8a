//! The folder of one bug: what a maintainer needs to understand it, see it, and keep it away.

use super::folder::{Folder, SCENARIO};
use crate::commands::scenario_input;
use crate::failure::Failure;
use crate::files;
use controlplane::Received;
use explore::search::{Bug, Symptom};
use explore::story::{Act, Story, clock, describe};
use object::{ObjectExt, Value, value};
use report::write::{BugPage, LaneRow};
use scenario::{Happening, RecordOptions, Run, RunRule, Settings};
use std::path::Path;

pub(super) const STORY: &str = "bug.md";
/// The most rows of the page before the first fault, and in all.
const ROWS_BEFORE: usize = 100;
const ROWS_MAX: usize = 1_000;

const GO_TEST: &str = r#"package bug

import (
	"os/exec"
	"testing"
)

// TestBug fails for as long as the bug in bug.md is there. Build the program first: seaworthy guest build.
func TestBug(t *testing.T) {
	out, err := exec.Command("seaworthy", "simulate", "scenario.yaml", "--seeds", "SEEDS").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
"#;

const RUST_TEST: &str = r#"//! Fails for as long as the bug in bug.md is there. Keep scenario.yaml beside this file.

#[test]
fn the_bug_is_gone() {
    let here = std::env::current_dir().expect("a working folder");
    let mut places = here.ancestors().map(|root| root.join(file!()).with_file_name("scenario.yaml"));
    let scenario = places.find(|path| path.exists()).expect("scenario.yaml is beside this file");
    let mut seaworthy = std::process::Command::new("seaworthy");
    let ran = seaworthy.arg("simulate").arg(scenario).args(["--seeds", "SEEDS"]).output().expect("seaworthy is on PATH");
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()));
}
"#;

/// Runs a bug's scenario from its file, with and without its faults, and writes what that shows.
pub(super) fn write(folder: &Folder, path: &Path, bug: &Bug) -> Result<(), Failure> {
    std::fs::create_dir_all(path)
        .map_err(|error| Failure::usage(format!("{} could not be made: {error}", path.display())))?;
    let put = |name: &str, text: &str| files::write_private(&path.join(name), text);
    let text = folder.text(&bug.scenario, &|module| files::relative(module, path));
    put(SCENARIO, &text)?;
    let file = scenario_input::parse(SCENARIO, &text)?;
    let scenario = file.resolve(&folder.settings).map_err(scenario::RunError::from)?;
    let without = scenario.faults.iter().map(|plan| plan.name.clone()).collect();
    let keep = RecordOptions { history: true, ..RecordOptions::default() };
    let faultless = scenario::run(&file, &Settings { without, ..folder.settings.clone() }, bug.seed, &keep)?;
    let run = scenario::run(
        &file,
        &folder.settings,
        bug.seed,
        &RecordOptions { faultless: faultless.tally.clone(), ..keep },
    )?;
    put(scenario_input::KEY_FILE, &format!("{}\n", run.result.key))?;
    let Some(symptom) = Symptom::all(&run, &bug.scenario).into_iter().min_by_key(|it| it.key != bug.symptom)
    else {
        return put(
            STORY,
            &format!(
                "# {}\nVerdict: unknown. The search saw this, and {SCENARIO} does not show it again.\n",
                plain(&bug.symptom)
            ),
        );
    };
    let story = Story::of(&scenario, &run, &faultless, &symptom);
    let masks = scenario.properties.iter().find_map(|it| {
        if let Some(RunRule::Faultless(masks)) = &it.of_run { Some(&masks[..]) } else { None }
    });
    let differences = run
        .tally
        .iter()
        .zip(&faultless.tally)
        .flat_map(|(own, other)| own.differences(other, masks.unwrap_or_default()));
    let programs =
        scenario.topology.components.values().find_map(|what| what.strip_prefix("guest:kubernetes@"));
    let release = programs.map_or(format!("simulated Kubernetes {}", scenario.version), |release| {
        format!("controllers of Kubernetes {release}")
    });
    let (result, log) = symptom.text.split_once('\n').unwrap_or((&symptom.text, ""));
    let mut page = BugPage {
        title: format!(
            "{}: {} ({}, {release})",
            scenario.name,
            symptom.key,
            report::plural(story.faults.len(), "fault")
        ),
        story: story
            .lines
            .iter()
            .map(
                |(at, line)| {
                    if line.starts_with("NEVER") { line.clone() } else { format!("{}: {line}", clock(*at)) }
                },
            )
            .collect(),
        result: if symptom.key.ends_with(" violated") {
            format!("at {}, {result}", clock(symptom.at))
        } else {
            result.to_owned()
        },
        commands: vec![
            "seaworthy replay .".to_owned(),
            format!(
                "seaworthy up --run . --at {}",
                clock(run.result.virtual_time.min(symptom.at + std::time::Duration::from_millis(1)))
            ),
        ],
        lanes: Vec::new(),
        rows: Vec::new(),
        differences: differences.map(|it| it.to_string()).collect(),
    };
    let mut acts: Vec<(&Act, &str)> =
        story.acts.iter().map(|act| (act, if act.is_extra { "+ " } else { "" })).collect();
    acts.extend(story.missing.iter().map(|act| (act, "- ")));
    acts.sort_by_key(|(act, _)| act.at);
    fill_lanes(&mut page, &story, &acts);
    let cells = page.rows.iter_mut().map(|row| &mut row.text);
    let texts = page.story.iter_mut().chain(&mut page.differences).chain(&mut page.lanes).chain(cells);
    texts.chain([&mut page.title, &mut page.result]).for_each(|text| *text = redact::text(text));
    let apart = acts.iter().filter(|(_, sign)| !sign.is_empty());
    let apart: String =
        apart.map(|(act, sign)| format!("{sign}{} {} {}\n", clock(act.at), act.who, act.text)).collect();
    let end =
        if page.differences.is_empty() { "no difference".to_owned() } else { page.differences.join("\n") };
    put(
        "diff.txt",
        &redact::text(&format!(
            "At the end:\n{end}\n\nOn the way (+ only with faults, - only without):\n{apart}{log}"
        )),
    )?;
    put("trace.jsonl", &redact::json(&trace(&run)))?;
    put("report.html", &page.html().map_err(|error| Failure::internal(error.to_string()))?)?;
    let (name, test) =
        if folder.settings.programs.is_empty() { ("test.rs", RUST_TEST) } else { ("bug_test.go", GO_TEST) };
    put(name, &test.replace("SEEDS", &format!("{}..{}", bug.seed, bug.seed + 1)))?;
    let lines: String =
        page.story.iter().enumerate().map(|(at, line)| format!("{}. {}\n", at + 1, plain(line))).collect();
    let (title, result, [replay, up]) =
        (plain(&page.title), plain(&redact::text(result)), [0, 1].map(|at| &page.commands[at]));
    put(
        STORY,
        &format!(
            "# {title}\n{lines}- Result: {result}\n- Verdict: invalid, which means that the system misbehaved. To see it with the simulator Seaworthy, in this folder: `{replay}`, or `{up}` for kubectl.\n"
        ),
    )
}

/// Keeps text from being read as markup.
fn plain(text: &str) -> String {
    let escaped = text
        .replace(char::is_control, " ")
        .replace('\\', r"\\")
        .replace('<', r"\<")
        .replace(r"\<- ", "<- ")
        .replace(r"\<= ", "<= ");
    escaped.replace('`', r"\`").replace("](", r"]\(").replace('*', r"\*").replace(r"-\*:", "-*:")
}

fn fill_lanes(page: &mut BugPage, story: &Story, acts: &[(&Act, &str)]) {
    let first = story.faults.iter().chain(story.lines.last()).map(|(at, _)| *at).min().unwrap_or_default();
    let skipped = acts.partition_point(|(act, _)| act.at < first).saturating_sub(ROWS_BEFORE);
    let parted = acts.partition_point(|(act, _)| Some(act.at) < story.parting);
    let is_shown =
        |at: &usize| [skipped, parted].iter().any(|from| (*from..from + ROWS_MAX / 2).contains(at));
    let row = |at, lane, class, text| (at, LaneRow { time: clock(at), lane, class, text });
    let mut rows = Vec::from_iter(
        story
            .parting
            .map(|at| row(at, None, "parting", "Here this run and the one without faults part".to_owned())),
    );
    for (at, (act, sign)) in acts.iter().enumerate() {
        if !is_shown(&at) {
            let is_gap = at.checked_sub(1).is_none_or(|before| is_shown(&before));
            rows.extend(is_gap.then(|| {
                row(act.at, None, "minor", "Some are left out here; trace.jsonl has all".to_owned())
            }));
            continue;
        }
        let name = if act.process.starts_with("kubelet-") { "kubelets" } else { &act.process };
        page.lanes.extend(page.lanes.iter().all(|lane| lane != name).then(|| name.to_owned()));
        let class = match *sign {
            _ if !act.is_major && story.lines.iter().all(|(_, line)| !line.contains(&act.text)) => "minor",
            "+ " => "extra",
            "- " => "missing",
            _ => "",
        };
        let who = if act.who == name { String::new() } else { format!("{} ", act.who) };
        rows.push(row(
            act.at,
            page.lanes.iter().position(|lane| lane == name),
            class,
            format!("{sign}{who}{}", act.text),
        ));
    }
    rows.extend(story.faults.iter().map(|(at, words)| row(*at, None, "fault", format!("Fault: {words}"))));
    rows.sort_by_key(|(at, _)| *at);
    page.rows = rows.into_iter().map(|(_, row)| row).collect();
}

/// Writes faults, commits and what reached clients, a line of JSON each.
fn trace(run: &Run) -> String {
    let mut lines = Vec::new();
    let about = |object: &Value| value!({"kind": object.kind(), "object": object.full_name(), "uid": object.uid(), "revision": object.revision()});
    for (at, happening) in run.history.iter().flat_map(|history| &history.entries) {
        let mut add = |what: &str, who: &str, line: Value| {
            lines.push((*at, line.with(&["type"], what).with(&["who"], who)))
        };
        match happening {
            Happening::Restore(state) => add("restore", "etcd", value!({"revision": state.revision()})),
            Happening::Commit(commit) => {
                for event in &commit.events {
                    add("commit", &commit.user_agent, about(&event.object).with(&["text"], describe(event)));
                }
            }
            Happening::Receipt(it) => match &it.what {
                Received::Watch { after, .. } => {
                    add("watch", &it.client, value!({"resource": &it.resource, "revision": *after}))
                }
                Received::Event(event) if event.kind == apiserver::WatchEventKind::Bookmark => {}
                Received::Event(event) => {
                    add("event", &it.client, about(&event.object).with(&["event"], event.kind.as_str()))
                }
                Received::Answer { verb, name, code } => {
                    add(
                        "refusal",
                        &it.client,
                        value!({"verb": verb.as_str(), "resource": &it.resource, "object": name, "code": u32::from(*code)}),
                    );
                }
            },
        }
    }
    for fault in run.result.faults.iter().filter(|fault| !fault.is_waiting) {
        lines.push((
            fault.at,
            value!({"type": "fault", "who": &fault.name, "untilSeconds": fault.until.as_secs_f64()})
                .with(&[fault.kind], &fault.details),
        ));
    }
    lines.sort_by_key(|(at, _)| *at);
    lines.into_iter().map(|(at, line)| format!("{}\n", line.with(&["atSeconds"], at.as_secs_f64()))).collect()
}
