//! The pages of incidents.

use super::page::{Block, Item, ROWS, badge, text, time};
use super::{RequestContext, WebResult, findings, not_found};
use crate::history::FindingRow;
use crate::incident::IncidentRow;
use crate::store::{DbResult, Store};

/// Open incidents in the order of `Report::ranked`, and then the resolved ones, latest first.
const WORST_FIRST: &str = "resolved NOT NULL, resolved DESC, state = 'recovering', instr('fail error warn', severity), urgency, position, id";

impl IncidentRow {
    pub(super) fn get(store: &Store, id: &str) -> DbResult<Option<Self>> {
        Ok(store.rows("SELECT * FROM incidents WHERE id = ?", &[&id])?.pop())
    }

    /// Returns its findings, the open ones first.
    pub(super) fn findings(&self, store: &Store) -> DbResult<Vec<FindingRow>> {
        let sql = "SELECT * FROM findings WHERE incident = ?1 OR id = ?2
                   ORDER BY gone NOT NULL, gone DESC, urgency, position, id LIMIT ?3";
        store.rows(sql, &[&self.id, &self.finding, &ROWS])
    }

    fn row(&self, store: &Store) -> DbResult<Vec<Item>> {
        let finding = FindingRow::get(store, self.finding)?;
        let details = finding.iter().flat_map(|finding| {
            let consequence = finding.consequences.lines().next().filter(|_| finding.gone.is_none());
            [finding.title.as_str()].into_iter().chain(consequence)
        });
        let name = text(&self.object).link(format!("/incidents/{}", self.id));

        let sql = "SELECT group_concat(DISTINCT task) FROM findings WHERE incident = ?";
        let tasks = store.value::<String>(sql, &[&self.id])?.unwrap_or_default().replace(',', ", ");
        let code = finding.as_ref().map(|finding| finding.code.as_str()).unwrap_or_default();

        Ok(vec![
            name.detail(details.collect::<Vec<_>>().join("\n")),
            badge(&self.severity),
            badge(&self.state),
            text(code).class("code").detail(tasks),
            time(self.resolved.or(Some(self.began))),
        ])
    }
}

/// Returns a page of the incidents that meet an SQL condition.
pub(super) fn table(store: &Store, condition: &str, limit: i64, offset: i64, empty: &str) -> DbResult<Block> {
    let sql =
        format!("SELECT * FROM shown_incidents WHERE {condition} ORDER BY {WORST_FIRST} LIMIT ? OFFSET ?");
    let incidents = store.rows::<IncidentRow>(&sql, &[&limit, &offset])?;
    let rows = incidents.iter().map(|incident| incident.row(store)).collect::<DbResult<_>>()?;

    Ok(Block::table(&["Incident", "Severity", "State", "Found by", "Since"], rows, empty))
}

impl RequestContext<'_> {
    pub(super) fn incidents(&self) -> WebResult {
        let store = &self.server.engine.store;
        let all = store.number("SELECT count(*) FROM shown_incidents", &[])?;
        let table = table(store, "true", ROWS, self.offset(), "No incidents yet.")?;

        self.page("Incidents", &[("", vec![table, self.pager(all)])])
    }

    pub(super) fn incident(&self, id: &str) -> WebResult {
        let store = &self.server.engine.store;
        let incident = IncidentRow::get(store, id)?.ok_or_else(|| not_found("incident"))?;
        let finding = FindingRow::get(store, incident.finding)?.ok_or_else(|| not_found("incident"))?;

        let sql = "SELECT max(healthy_since) FROM sightings WHERE incident = ?";
        let healthy_since = store.value(sql, &[&incident.id])?.filter(|_| incident.state == "recovering");
        let facts = vec![
            ("Problem", text(&finding.title)),
            ("Impact", text(&finding.consequences).class("lines")),
            ("Severity", badge(&incident.severity)),
            ("State", badge(&incident.state)),
            ("Began", time(Some(incident.began))),
            ("Healthy since", time(healthy_since)),
            ("Resolved", time(incident.resolved)),
            ("How to fix", text(&finding.remedy).class("lines")),
        ];

        let findings = findings::table(&incident.findings(store)?, "");
        self.page(&incident.object, &[("", vec![Block::Facts(facts)]), ("Findings", vec![findings])])
    }
}
