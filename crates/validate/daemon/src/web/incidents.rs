//! The pages of incidents.

use super::page::{Block, Item, ROWS, badge, text, time};
use super::{ErrorResponse, RequestContext, WebResult, findings, not_found};
use crate::history::FindingRow;
use crate::incident::IncidentRow;
use crate::results::{CONCERNS, Latest, NamespaceFilter, age};
use crate::store::{DbResult, Store};
use object::OrderBy;
use report::Finding;
use report::write::{finding_details, finding_summary};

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

    /// Returns its most important finding. The path from a route may be known only to one of its symptoms.
    fn cause(&self, store: &Store, latest: &Latest) -> Result<Finding, ErrorResponse> {
        let row = FindingRow::get(store, self.finding)?.ok_or_else(|| not_found("incident"))?;
        let mut cause = latest.finding(&row);

        for other in self.findings(store)? {
            if cause.paths.is_empty() {
                cause.paths = latest.finding(&other).paths;
            }
        }
        Ok(cause)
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

/// Prepares a finding for a summary, which has room for one path and one line on the impact.
fn shorten(finding: &mut Finding) {
    finding.remedy.clear();

    // Any other step than a route starts with a kind.
    finding.paths.order_by_key(|path| path.first().is_none_or(|step| step.starts_with(char::is_uppercase)));

    if finding.consequences.len() > 1 {
        finding.consequences = vec![report::first_items(&finding.consequences, 2).join("; ")];
    }
}

/// Returns the incidents that affect a namespace and meet an SQL condition.
pub(super) fn list(store: &Store, filter: &NamespaceFilter, condition: &str) -> DbResult<Vec<IncidentRow>> {
    let sql = format!(
        "SELECT * FROM shown_incidents WHERE {condition}
         AND (finding IN (SELECT id FROM findings WHERE {CONCERNS}) OR id IN (SELECT incident FROM findings WHERE {CONCERNS}))
         ORDER BY {WORST_FIRST}"
    );
    store.rows(&sql, &[&filter.name, &filter.identities])
}

impl RequestContext<'_> {
    /// Returns an incident as the overview shows it.
    pub(super) fn incident_summary(
        &self,
        incident: &IncidentRow,
        latest: &Latest,
    ) -> Result<Block, ErrorResponse> {
        let engine = &self.server.engine;
        let mut cause = incident.cause(&engine.store, latest)?.shown_as(&incident.object);
        shorten(&mut cause);
        if incident.state == "recovering" {
            cause.consequences.clear();
        }

        let link = format!("{}/incidents/{}", self.server.prefix.0, incident.id);
        let remark = format!("{}, began {}", incident.state, age(incident.began, engine.now()));
        Ok(Block::Finding(finding_summary(&cause, &link, &remark)?))
    }

    pub(super) async fn incidents(&self) -> WebResult {
        let store = &self.server.engine.store;
        let latest = self.latest().await?;
        let filter = latest.filter(&self.field("namespace"));

        let all = list(store, &filter, "true")?;
        let shown = all.iter().skip(self.offset() as usize).take(ROWS as usize);
        let rows = shown.map(|incident| incident.row(store)).collect::<DbResult<_>>()?;
        let table =
            Block::table(&["Incident", "Severity", "State", "Found by", "Since"], rows, "No incidents yet.");

        let blocks = vec![self.namespace_form(&latest, &filter)?, table, self.pager(all.len() as i64)];
        self.page("Incidents", &[("", blocks)])
    }

    pub(super) async fn incident(&self, id: &str) -> WebResult {
        let latest = self.latest().await?;
        let store = &self.server.engine.store;
        let incident = IncidentRow::get(store, id)?.ok_or_else(|| not_found("incident"))?;
        let cause = Block::Finding(finding_details(&incident.cause(store, &latest)?)?);

        let sql = "SELECT max(healthy_since) FROM sightings WHERE incident = ?";
        let healthy_since = store.value(sql, &[&incident.id])?.filter(|_| incident.state == "recovering");
        let facts = vec![
            ("Severity", badge(&incident.severity)),
            ("State", badge(&incident.state)),
            ("Began", time(Some(incident.began))),
            ("Healthy since", time(healthy_since)),
            ("Resolved", time(incident.resolved)),
        ];

        let findings = findings::table(&incident.findings(store)?, "");
        self.page(&incident.object, &[("", vec![Block::Facts(facts), cause]), ("Findings", vec![findings])])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_shows_the_path_from_a_route_and_escapes_its_text() {
        let mut finding =
            Finding::unregistered("DOWN", report::Outcome::Fail, report::ObjectRef::default(), "<i>");
        for start in ["Deployment shop/catalog", "shop.example.com"] {
            finding.paths.push(vec![start.to_owned(), "Service data/db".to_owned()]);
        }

        shorten(&mut finding);
        let html = finding_summary(&finding, "/incidents/1", "firing").unwrap();
        assert!(html.contains("<li>shop.example.com</li>") && !html.contains("<i>"), "{html}");
    }
}
