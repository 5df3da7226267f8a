//! The overview page: what is proven, what is broken, and what happened.

use super::page::{Block, Item, ROWS, badge, text, time};
use super::{RequestContext, WebResult, grid, incidents, runs};
use crate::incident::{API_SERVER, IncidentRow};
use crate::results::{Latest, NamespaceFilter, SIMULATION, Status, TestResult};
use crate::store::DbResult;
use host::url::escape;
use report::{abbreviate, plural};
use std::collections::{BTreeMap, BTreeSet};

const INCIDENTS_MAX: usize = 10;
const TIMELINE_MAX: i64 = 20;
const GAPS_MAX: usize = 10;

impl RequestContext<'_> {
    pub(super) async fn overview(&self) -> WebResult {
        let store = &self.server.engine.store;
        let latest = self.latest().await?;
        let filter = latest.filter(&self.field("namespace"));
        let results = latest.results(store, &filter)?;
        if !self.field("layer").is_empty() {
            return self.cell(&results, &filter.name);
        }

        let open = incidents::list(store, &filter, "resolved IS NULL")?;
        let errors = self.server_errors()?;
        let title = self.headline(&open, &results, &filter, !errors.is_empty())?;

        let mut sections = Vec::new();
        if !errors.is_empty() {
            sections.push(("Server errors", vec![Block::table(&["Component", "Error"], errors, "")]));
        }

        let grid = grid::table(&results, &filter.name, self.server.engine.now());
        let mut proven = vec![self.namespace_form(&latest, &filter)?, grid];
        proven.extend(gaps(&latest));
        sections.push(("What is proven", proven));

        let mut blocks = Vec::new();
        for incident in open.iter().take(INCIDENTS_MAX) {
            blocks.push(self.incident_summary(incident, &latest)?);
        }
        blocks.push(Block::Line(vec![
            text(plural(open.len(), "open incident")).class("muted"),
            text("All incidents").link(format!("/incidents?namespace={}", escape(&filter.name))),
            text("All findings").link("/findings"),
        ]));
        sections.push(("Incidents", blocks));

        sections.push(("Timeline", vec![self.timeline(&filter)?]));
        let recent = runs::table(&store.rows("SELECT * FROM runs ORDER BY id DESC LIMIT 5", &[])?);
        sections.push(("Recent runs", vec![recent]));

        self.page(&title, &sections)
    }

    fn headline(
        &self,
        open: &[IncidentRow],
        results: &[TestResult],
        filter: &NamespaceFilter,
        has_server_errors: bool,
    ) -> DbResult<String> {
        let runs = |condition: &str| {
            self.server.engine.store.number(&format!("SELECT count(*) FROM last_runs WHERE {condition}"), &[])
        };
        let count = |severity: &str| open.iter().filter(|incident| incident.severity == severity).count();
        let (simulated, live): (Vec<&TestResult>, Vec<&TestResult>) =
            results.iter().partition(|result| result.layer == SIMULATION);
        let has = |status: Status| live.iter().any(|result| result.status == status);
        let is_at_risk = simulated.iter().any(|result| result.status == Status::Failed);

        // A task that does not notify has no incidents, and a workflow has no cell in the table.
        let others = |state: &str| -> DbResult<bool> {
            Ok(filter.name.is_empty()
                && runs(&format!("state = '{state}' AND command NOT IN ('check', 'drift')"))? > 0)
        };

        let headline = match (count("fail"), count("warn")) {
            _ if runs("true")? == 0 => "No run has finished yet".to_owned(),
            (0, _) if count("error") > 0 || runs("state = 'error'")? > 0 => {
                "Checks are incomplete".to_owned()
            }
            (0, _) if has_server_errors => "A server component is failing".to_owned(),
            (0, _) if has(Status::Failed) => "Some checks failed".to_owned(),
            (0, _) if is_at_risk => "The next upgrade is at risk".to_owned(),
            (0, _) if others("fail")? => "A task failed".to_owned(),
            (0, 0) if has(Status::Warning) || others("warn")? => "No failures, but warnings".to_owned(),
            (0, 0) if has(Status::Passed) || has(Status::Partial) || others("pass")? => {
                "No problems found".to_owned()
            }
            (0, 0) => "Nothing was tested".to_owned(),
            (0, warnings) => format!("No failures, {}", plural(warnings, "warning")),
            (failures, 0) => plural(failures, "failure"),
            (failures, warnings) => {
                format!("{}, {}", plural(failures, "failure"), plural(warnings, "warning"))
            }
        };

        Ok(if filter.name.is_empty() { headline } else { format!("{headline} (namespace {})", filter.name) })
    }

    /// Returns the form that selects a namespace.
    pub(super) fn namespace_form(&self, latest: &Latest, filter: &NamespaceFilter) -> DbResult<Block> {
        let sql = "SELECT DISTINCT namespace FROM shown_findings WHERE gone IS NULL";
        let with_findings = self.server.engine.store.rows::<(String,)>(sql, &[])?;

        let mut names: BTreeSet<String> = with_findings.into_iter().map(|(name,)| name).collect();
        names.extend(latest.summaries.values().flat_map(|summary| summary.source.namespaces.iter().cloned()));
        names.insert(filter.name.clone());
        names.remove("");

        Ok(Block::Namespaces(names.into_iter().collect(), filter.name.clone()))
    }

    fn timeline(&self, filter: &NamespaceFilter) -> DbResult<Block> {
        let mut rows = Vec::new();
        for entry in crate::timeline::latest(&self.server.engine.store, filter, TIMELINE_MAX)? {
            let what = text(entry.text).link(entry.link).detail(entry.detail);
            rows.push(vec![time(Some(entry.time)), badge(&entry.kind), what]);
        }

        if rows.is_empty() {
            return Ok(Block::Line(vec![
                text("No rollouts, changes or incidents were recorded.").class("muted"),
            ]));
        }
        Ok(Block::Table { class: "timeline", head: vec!["Time", "Type", "What happened"], rows })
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
}

/// Returns the line on coverage from the last report of each task.
fn gaps(latest: &Latest) -> Option<Block> {
    let mut by_task = BTreeMap::new();
    for summary in latest.summaries.values() {
        let Some(gaps) = &summary.gaps else { continue };

        let run = text(&summary.run.task).link(format!("/runs/{}", summary.run.id));
        by_task.insert(&summary.run.task, vec![run, text(gaps)]);
    }

    let mut rows: Vec<Vec<Item>> = by_task.into_values().collect();
    if rows.len() > GAPS_MAX {
        let more = plural(rows.split_off(GAPS_MAX).len(), "more task");
        rows.push(vec![text(more).link("/tasks"), Item::default()]);
    }

    (!rows.is_empty()).then(|| Block::Table {
        class: "gaps",
        head: vec!["Task", "Gaps in its last run"],
        rows,
    })
}
