//! The overview page and the pages of findings.

use super::page::{Block, Item, ROWS, badge, task, text, time};
use super::{RequestContext, WebResult, incidents, not_found};
use crate::history::FindingRow;
use crate::incident::API_SERVER;
use crate::store::DbResult;
use host::url::escape;
use report::write::areas;
use report::{CheckResult, Finding, ObjectRef, Outcome, abbreviate, plural};
use std::collections::BTreeMap;

/// The values of the `state` parameter, each with its SQL condition.
const STATES: [(&str, &str); 4] = [
    ("open", "gone IS NULL"),
    ("new", "gone IS NULL AND first_run = last_run"),
    ("known", "gone IS NULL AND first_run != last_run"),
    ("gone", "gone NOT NULL"),
];

/// The order of `Report::ranked`, extended to the findings of several tasks.
const WORST_FIRST: &str = "gone DESC, standing != 'counted', urgency, position, id";

impl FindingRow {
    fn state(&self) -> Item {
        let state = if self.gone.is_some() {
            "resolved"
        } else if self.first_run == self.last_run {
            "new"
        } else {
            "known"
        };
        let detail = match self.standing.as_str() {
            "counted" if self.is_regression => "appeared during an upgrade",
            "counted" => "",
            other => other,
        };
        badge(state).detail(detail)
    }
}

pub(super) fn table(entries: &[FindingRow], empty: &str) -> Block {
    let row = |of: &FindingRow| {
        let consequence = of.consequences.lines().next().filter(|_| of.gone.is_none());
        let detail: Vec<&str> = [of.title.as_str()].into_iter().chain(consequence).collect();
        let finding = text(of.label()).link(format!("/findings/{}", of.id)).detail(detail.join("\n"));
        let check = text(&of.code).class("code").detail(format!("{}, task {}", of.check_name, of.task));
        vec![finding, badge(&of.outcome), of.state(), check, time(of.gone.or(Some(of.first_seen)))]
    };
    Block::table(
        &["Finding", "Severity", "State", "Check", "Since"],
        entries.iter().map(row).collect(),
        empty,
    )
}

impl RequestContext<'_> {
    pub(super) fn overview(&self) -> WebResult {
        let store = &self.server.engine.store;
        let sql = "SELECT count(*) FROM shown_incidents WHERE resolved IS NULL AND severity = ?";
        let count = |severity: &str| store.number(sql, &[&severity]).map(|count| count as usize);
        let problems = self.server_errors()?;

        let title = match (count("fail")?, count("error")?, count("warn")?) {
            _ if store.number("SELECT count(*) FROM last_runs", &[])? == 0 => {
                "No run has finished yet".to_owned()
            }
            (0, 0, _) if !problems.is_empty() => "A server component is failing".to_owned(),
            (0, 0, 0) => "No problems found".to_owned(),
            (0, 0, warnings) => format!("No failures, {}", plural(warnings, "warning")),
            (0, ..) => "Checks are incomplete".to_owned(),
            (failures, _, 0) => plural(failures, "failure"),
            (failures, _, warnings) => {
                format!("{}, {}", plural(failures, "failure"), plural(warnings, "warning"))
            }
        };

        let mut sections = Vec::new();
        if !problems.is_empty() {
            sections.push(("Server errors", vec![Block::table(&["Component", "Error"], problems, "")]));
        }

        let open = incidents::table(store, "resolved IS NULL", 10, 0, "No open incidents.")?;
        let links = vec![text("All incidents").link("/incidents"), text("All findings").link("/findings")];
        sections.push(("Incidents", vec![open, Block::Line(links)]));

        sections.extend(self.layers()?.map(|layers| ("Results by layer", vec![layers])));
        sections.push((
            "Recent runs",
            vec![super::runs::table(&store.rows("SELECT * FROM runs ORDER BY id DESC LIMIT 5", &[])?)],
        ));

        self.page(&title, &sections)
    }

    /// Returns a row for each distinct error of the server's components.
    fn server_errors(&self) -> DbResult<Vec<Vec<Item>>> {
        let engine = &self.server.engine;
        let sql = "SELECT count(*) FROM shown_incidents WHERE state IN ('pending', 'firing') AND instr(object, ?) = 1
                   AND finding IN (SELECT id FROM findings WHERE gone IS NULL)";
        let is_unreachable = engine.store.number(sql, &[&API_SERVER])? > 0;

        // An unreachable API server breaks every watch, and is already listed as an incident.
        let is_explained = |component: &str| {
            is_unreachable
                && (component.starts_with(crate::watch::COMPONENT_PREFIX)
                    || component == crate::upgrade::COMPONENT)
        };

        let problems = engine.problems.borrow();
        let mut by_error: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (component, error) in problems.iter().filter(|(component, _)| !is_explained(component)) {
            by_error.entry(error).or_default().push(component);
        }

        let row = |(error, components): (&str, Vec<&str>)| vec![text(abbreviate(components, 5)), text(error)];
        Ok(by_error.into_iter().take(ROWS as usize).map(row).collect())
    }

    /// Returns the result of each layer of the live cluster. A finding that several tasks report counts once.
    fn layers(&self) -> DbResult<Option<Block>> {
        let store = &self.server.engine.store;
        let mut checks = Vec::new();
        let sql = "SELECT name, layer, group_concat(DISTINCT stages), max(errors), min(outcome = 'skip') FROM shown_checks
                   WHERE stages != '' AND layer != '' GROUP BY layer, name";
        for (name, layer, stages, has_errors, is_skipped) in
            store.rows::<(String, String, String, bool, bool)>(sql, &[])?
        {
            let mut check = CheckResult::new(&name, &layer, "").with_stages(stages.split([' ', ',']));
            check.errors.extend(has_errors.then(String::new));
            check.skipped = is_skipped.then(String::new);
            checks.push(check);
        }
        let sql = "SELECT check_name, identity, max(outcome = 'fail') FROM shown_findings
                   WHERE gone IS NULL AND standing = 'counted' AND outcome != 'error' AND stages != '' GROUP BY identity";
        for (name, identity, fails) in store.rows::<(String, String, bool)>(sql, &[])? {
            let outcome = if fails { Outcome::Fail } else { Outcome::Warn };
            let finding =
                Finding::unregistered("", outcome, ObjectRef::default(), "").about([identity.as_str()]);
            if let Some(check) = checks.iter_mut().find(|check| check.name == name) {
                check.findings.push(finding);
            }
        }
        let mut rows = Vec::new();
        for area in areas(&checks) {
            let has_findings = matches!(area.class, "fail" | "warn");
            let link =
                if has_findings { format!("/findings?layer={}", escape(area.layer)) } else { String::new() };
            rows.push(vec![text(area.layer), text(&area.text).link(link).class(area.class)]);
        }
        Ok((!rows.is_empty()).then(|| Block::Table {
            class: "layers rows",
            head: vec!["Layer", "Result"],
            rows,
        }))
    }

    pub(super) fn findings(&self) -> WebResult {
        let store = &self.server.engine.store;
        let [state, words, layer, stage] = ["state", "q", "layer", "stage"].map(|name| self.field(name));
        let (state, chosen) = STATES.into_iter().find(|(name, _)| *name == state).unwrap_or(STATES[0]);
        let from = "FROM shown_findings WHERE (?1 = '' OR instr(lower(concat_ws(' ', task, check_name, code, namespace, subject, label, title)), lower(?1)))
                    AND (?2 = '' OR check_name IN (SELECT name FROM checks WHERE layer = ?2)) AND instr(stages, ?3)";
        let count =
            |of: &str| store.number(&format!("SELECT count(*) {from} AND {of}"), &[&words, &layer, &stage]);
        let mut tabs = Vec::new();
        for (name, of) in STATES {
            let link = format!(
                "?state={name}&q={}&layer={}&stage={}",
                escape(&words),
                escape(&layer),
                escape(&stage)
            );
            let tab = text(format!("{} {}", count(of)?, if name == "gone" { "resolved" } else { name }));
            tabs.push(if name == state { tab.class("chosen") } else { tab.link(link) });
        }
        let sql = format!("SELECT * {from} AND {chosen} ORDER BY {WORST_FIRST} LIMIT {ROWS} OFFSET ?4");
        let entries = store.rows(&sql, &[&words, &layer, &stage, &self.offset()])?;
        let blocks = vec![
            Block::Search(words.clone(), state.to_owned()),
            Block::Line(tabs),
            table(&entries, "No findings match."),
            self.pager(count(chosen)?),
        ];
        self.page(
            &if layer.is_empty() { "Findings".to_owned() } else { format!("Findings: {layer}") },
            &[("", blocks)],
        )
    }

    pub(super) fn finding(&self, id: &str) -> WebResult {
        let store = &self.server.engine.store;
        let entry = store
            .rows::<FindingRow>("SELECT * FROM findings WHERE id = ?", &[&id])?
            .pop()
            .ok_or_else(|| not_found("finding"))?;

        let object =
            store.value::<String>("SELECT object FROM incidents WHERE id = ?", &[&entry.incident])?;
        let incident =
            object.zip(entry.incident).map(|(object, id)| text(object).link(format!("/incidents/{id}")));

        let rules = if report::Code::parse(&entry.code).is_some() { "" } else { " --rules RULE_FILE" };
        let facts = vec![
            ("Problem", text(&entry.title)),
            ("Impact", text(&entry.consequences).class("lines")),
            ("Severity", badge(&entry.outcome)),
            ("State", entry.state()),
            ("Why it matters", text(&entry.why)),
            ("How to fix", text(&entry.remedy).class("lines")),
            ("Check", text(&entry.code).class("code").detail(&entry.check_name)),
            ("More help", text(format!("seaworthy explain {}{rules}", entry.code)).class("code")),
            ("Task", task(&entry.task)),
            ("Incident", incident.unwrap_or_default()),
        ];

        let of_run = |seconds: Option<i64>, run: i64| match store
            .value::<String>("SELECT cause FROM runs WHERE id = ?", &[&run])
        {
            Ok(Some(cause)) if seconds.is_some() => time(seconds).link(format!("/runs/{run}")).detail(cause),
            _ => time(seconds),
        };
        let row = |of: &FindingRow| {
            let last = if of.gone.is_some() {
                time(Some(of.last_seen))
            } else {
                of_run(Some(of.last_seen), of.last_run)
            };
            vec![of_run(Some(of.first_seen), of.first_run), last, of_run(of.gone, of.last_run)]
        };

        let sql = "SELECT * FROM findings WHERE task = ? AND identity = ? ORDER BY id DESC LIMIT ?";
        let rows = store.rows(sql, &[&entry.task, &entry.identity, &ROWS])?.iter().map(row).collect();
        self.page(
            entry.label(),
            &[
                ("", vec![Block::Facts(facts)]),
                ("History", vec![Block::table(&["First seen", "Last seen", "Resolved"], rows, "")]),
            ],
        )
    }
}
