//! The pages of findings.

use super::page::{Block, Item, ROWS, badge, task, text, time};
use super::{RequestContext, WebResult, not_found};
use crate::history::FindingRow;
use host::url::escape;
use report::write::finding_details;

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

    pub(super) async fn finding(&self, id: &str) -> WebResult {
        let latest = self.latest().await?;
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
            ("State", entry.state()),
            ("Check", text(&entry.check_name)),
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
                ("", vec![Block::Finding(finding_details(&latest.finding(&entry))?), Block::Facts(facts)]),
                ("History", vec![Block::table(&["First seen", "Last seen", "Resolved"], rows, "")]),
            ],
        )
    }
}
