//! Keeps `docs/report.schema.json` true: what is written is described, what is described is written.

use crate::common;

use std::collections::BTreeSet;

use report::{
    Chart, ChartKind, Draft, Examined, Figure, Goal, Impact, Outcome, Problem, ProblemKind, Source, Standing,
    Verdict,
};
use serde_json::Value;

fn schema() -> Value {
    serde_json::from_str(include_str!("../../../../../docs/report.schema.json")).unwrap()
}

/// Walks a value beside its schema and collects what does not fit and which properties were seen.
struct Walk<'a> {
    schema: &'a Value,
    faults: Vec<String>,
    seen: BTreeSet<String>,
}

impl<'a> Walk<'a> {
    fn over(schema: &'a Value, value: &Value) -> Self {
        let mut walk = Self { schema, faults: Vec::new(), seen: BTreeSet::new() };
        walk.visit(schema, value, "");
        walk
    }

    fn visit(&mut self, rule: &'a Value, value: &Value, place: &str) {
        const KNOWN: [&str; 13] = [
            "$schema",
            "$ref",
            "$defs",
            "title",
            "description",
            "type",
            "properties",
            "required",
            "items",
            "enum",
            "pattern",
            "minimum",
            "maximum",
        ];
        for keyword in rule.as_object().unwrap().keys() {
            assert!(KNOWN.contains(&keyword.as_str()), "this walk does not know the keyword {keyword}");
        }

        if let Some(name) = rule["$ref"].as_str().map(|r| r.strip_prefix("#/$defs/").unwrap()) {
            let target = &self.schema["$defs"][name];
            return self.visit(target, value, place);
        }

        let fits = match rule["type"].as_str().unwrap() {
            "object" => value.is_object(),
            "array" => value.is_array(),
            "string" => value.is_string(),
            "boolean" => value.is_boolean(),
            "integer" => value.is_u64() || value.is_i64(),
            "number" => value.is_number(),
            other => panic!("this walk does not know the type {other}"),
        };
        let listed = rule["enum"].as_array().is_none_or(|allowed| allowed.contains(value));
        let in_range = rule["minimum"].as_i64().is_none_or(|low| value.as_i64().is_some_and(|v| v >= low))
            && rule["maximum"].as_i64().is_none_or(|high| value.as_i64().is_some_and(|v| v <= high));
        let shaped =
            rule["pattern"].as_str().is_none_or(|pattern| matches(pattern, value.as_str().unwrap_or("")));
        if !(fits && listed && in_range && shaped) {
            self.faults.push(format!("{place}: {value} does not fit {rule}"));
        }

        for (at, item) in value.as_array().into_iter().flatten().enumerate() {
            self.visit(&rule["items"], item, &format!("{place}/{at}"));
        }
        self.properties(rule, value, place);
    }

    fn properties(&mut self, rule: &'a Value, value: &Value, place: &str) {
        let Some(fields) = value.as_object() else { return };
        for required in rule["required"].as_array().into_iter().flatten() {
            if !fields.contains_key(required.as_str().unwrap()) {
                self.faults.push(format!("{place}: {required} is required"));
            }
        }
        for (name, field) in fields {
            match rule["properties"].get(name) {
                Some(rule_of_field) => {
                    self.seen.insert(format!("{}.{name}", rule["description"].as_str().unwrap()));
                    self.visit(rule_of_field, field, &format!("{place}/{name}"));
                }
                None => self.faults.push(format!("{place}/{name} is not described")),
            }
        }
    }
}

/// The three patterns the schema uses.
fn matches(pattern: &str, text: &str) -> bool {
    let lower_hex = |c: char| c.is_ascii_digit() || ('a'..='f').contains(&c);
    match pattern {
        r"^1\.[0-9]+$" => text.strip_prefix("1.").is_some_and(|rest| rest.parse::<u32>().is_ok()),
        "^[0-9a-f]{16}$" => text.len() == 16 && text.chars().all(lower_hex),
        "^[A-Z][A-Z0-9_]*$" => {
            text.starts_with(|c: char| c.is_ascii_uppercase())
                && text.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_')
        }
        other => panic!("this walk does not know the pattern {other}"),
    }
}

fn probe_record() -> report::ProbeRecord {
    report::ProbeRecord {
        object: report::ObjectRef::new("apps/v1", "Deployment", "shop", "web"),
        server: Some(report::ObjectRef::new("v1", "Service", "shop", "db")),
        port: Some(5432),
        url: "postgres://db:5432".into(),
        origin: "variable DB_HOST".into(),
        status: report::ProbeStatus::NotTested,
        reason: "text".into(),
        probed_at: Some("2020-01-01T00:00:00Z".into()),
        problems: vec![report::ProbeProblem {
            code: "CODE".into(),
            impact: Impact::AtRisk,
            title: "text".into(),
        }],
        rejected_logins: Some(1),
        last_good_status: Some(200),
    }
}

fn fixes() -> report::Fixes {
    let object = report::ObjectRef::new("v1", "Service", "shop", "web");
    let finding =
        report::FindingRef { code: "CODE".into(), object: object.clone(), identity: "0".repeat(16) };
    let text = || Some("text".to_owned());

    report::Fixes {
        directory: text(),
        decision: Some(report::Decision::Go),
        downtimes: vec![report::RemainingDowntime { service: "shop/web".into(), seconds_max: Some(5) }],
        patches: vec![report::Patch {
            object: object.clone(),
            title: String::new(),
            resolves: vec![finding.clone()],
            together_with: vec![object],
            needs_decision: text(),
            managed_by: text(),
            diff: String::new(),
            file: text(),
            apply: text(),
            source_diff: text(),
        }],
        unfixed: vec![report::Unfixed {
            finding,
            status: report::UnfixedStatus::NotTested,
            reason: String::new(),
            changes: Vec::from_iter(text()),
        }],
        ..report::Fixes::default()
    }
}

fn fleet() -> report::Report {
    let mut merge = report::fleet::Merge::new("trial", false, &[]);
    let cluster = merge.add("prod", &common::whole());

    let row = merge.row(cluster);
    row.target = Some("1.37".to_owned());
    row.age_seconds = Some(0);
    merge.finish(true).conclude()
}

/// Several reports that together use every field and every enumerated word.
fn samples() -> Vec<Value> {
    let mut whole = serde_json::to_value(common::whole()).unwrap();
    // Only a chapter that does not apply carries its reason.
    whole["chapters"][0]["skipped"] = "because".into();
    whole["chapters"][0]["cluster"] = "prod".into();
    let mut draft = Draft::new("check", Source::new("manifests", "here"));
    for kind in [ProblemKind::Usage, ProblemKind::CouldNotLook, ProblemKind::Internal] {
        draft.problems.push(Problem::new(kind, "trouble"));
    }
    let mut chapter = report::Chapter::new("figures", "Figures", Examined::count(1, "run"));
    for goal in [Goal::AtMost(1.0), Goal::AtLeast(1.0), Goal::Exactly(1.0)] {
        chapter.figures.push(Figure::new("figure", 1.0, "").goal(goal));
    }
    for kind in [ChartKind::Line, ChartKind::Step, ChartKind::Bar] {
        chapter.charts.push(Chart::new("chart", kind, "", ""));
    }
    let scenario = report::ObjectRef::new("seaworthy.dev/v1alpha1", "Scenario", "", "mine");
    let mut bug = report::Finding::new(crate::codes::BUG_FOUND, Outcome::Fail, scenario, "bug 1");
    bug.rank = Some(1);
    bug.fix =
        Some(report::Fix { command: Some(String::new()), text: String::new(), risk: Some(String::new()) });
    bug.too_new = true;
    chapter.findings.push(bug);
    let note = report::Note::unsettled(report::ObjectRef::new("v1", "Pod", "shop", "web"), String::new());
    chapter.checks.push(report::CheckResult::new("pod-health", "compute", "").with_notes([note]));
    chapter.checks[0].too_new.push(report::TooNew::of(chapter.findings[0].clone()));
    chapter.checks[0].probes.push(probe_record());
    chapter.checks[0].outdated = Some(String::new());
    chapter.checks[0].unknown.push("secrets".to_owned());
    draft.chapters.push(chapter);

    draft.fixes = Some(fixes());
    draft.records_coverage = true;
    draft.source.narrowed = true;
    draft.source.cluster_id = Some("uid".to_owned());
    draft.source.namespaces.insert("shop".to_owned());
    draft.unread_sources.insert(report::UnreadSource::new("logs", "add --logs"));
    draft.gaps.extend(report::GapKind::ALL.map(|kind| report::Gap::new(kind, "subject", "reason")));
    draft.unread.push(report::Unread::new("secrets", "forbidden"));
    draft.unread[0].forbidden = true;
    vec![
        whole,
        serde_json::to_value(fleet()).unwrap(),
        serde_json::to_value(crate::claims::sample()).unwrap(),
        serde_json::to_value(draft.conclude()).unwrap(),
    ]
}

#[test]
fn everything_written_is_described() {
    let schema = schema();
    for sample in samples() {
        assert_eq!(Walk::over(&schema, &sample).faults, Vec::<String>::new());
    }
}

#[test]
fn everything_described_is_written() {
    let schema = schema();
    let seen: BTreeSet<String> =
        samples().iter().flat_map(|sample| Walk::over(&schema, sample).seen).collect();
    let mut described = BTreeSet::new();
    for definition in schema["$defs"].as_object().unwrap().values() {
        for name in definition["properties"].as_object().into_iter().flat_map(|p| p.keys()) {
            described.insert(format!("{}.{name}", definition["description"].as_str().unwrap()));
        }
    }
    assert_eq!(described.difference(&seen).collect::<Vec<_>>(), Vec::<&String>::new());
}

#[test]
fn schema_enums_match_the_model() {
    let schema = schema();
    let listed = |rule: &Value| serde_json::from_value::<BTreeSet<String>>(rule["enum"].clone()).unwrap();
    let words = |all: &[&str]| all.iter().map(|word| (*word).to_owned()).collect::<BTreeSet<String>>();
    let defs = &schema["$defs"];
    assert_eq!(listed(&defs["outcome"]), words(&Outcome::WORST_FIRST.map(Outcome::as_str)));
    assert_eq!(
        listed(&defs["judgement"]["properties"]["result"]),
        words(&Verdict::BY_PRECEDENCE.map(Verdict::as_str))
    );
    assert_eq!(
        listed(&defs["finding"]["properties"]["impact"]),
        words(&Impact::WORST_FIRST.map(Impact::as_str))
    );
    assert_eq!(
        listed(&defs["finding"]["properties"]["basis"]),
        words(&report::Basis::ALL.map(report::Basis::as_str))
    );
    let standings =
        [Standing::Counted, Standing::Expected, Standing::Baseline, Standing::Waived, Standing::Existing];
    assert_eq!(listed(&defs["finding"]["properties"]["standing"]), words(&standings.map(Standing::as_str)));
}

#[test]
fn the_validator_detects_schema_violations() {
    let schema = schema();
    let mut sample = samples().remove(0);
    sample["surprise"] = true.into();
    sample["verdict"]["exit_code"] = 5.into();
    sample["chapters"][0]["outcome"] = "great".into();
    sample.as_object_mut().unwrap().remove("tool");
    assert_eq!(Walk::over(&schema, &sample).faults.len(), 4);
}
