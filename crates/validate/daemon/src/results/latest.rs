//! Joins the last runs of all tasks.

use super::summary::Summary;
use super::{Reach, Status, TestResult, row_of, stages_of};
use crate::history::{FindingRow, RUN, SCOPE_SECONDS_MAX};
use crate::queue::Run;
use crate::runner::read_report;
use crate::store::{DbResult, Store, row};
use object::{Value, json};
use report::{Finding, Impact, ObjectRef, Outcome, Standing};
use rules::{Layer, Stage};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::rc::Rc;
use tokio::sync::Mutex;

/// The SQL condition for the findings of a [`NamespaceFilter`], whose fields are the first two parameters.
pub(crate) const CONCERNS: &str =
    "(?1 = '' OR namespace IN (?1, '') OR identity IN (SELECT value FROM json_each(?2)))";

pub(crate) struct NamespaceFilter {
    /// Empty for all namespaces.
    pub name: String,
    /// A JSON list of the findings that affect the namespace, wherever their own object is.
    pub identities: String,
}

/// A test for what a health check cannot see in the objects. Without it, that check's cells are only partly tested.
struct LiveTest {
    completes: &'static str,
    check: &'static str,
    stage: Stage,
    if_missing: &'static str,
}

const LIVE_TESTS: [LiveTest; 3] = [
    LiveTest {
        completes: "call-health",
        check: "call-probes",
        stage: Stage::Dependency,
        if_missing: "no task has tried the calls with check --probe",
    },
    LiveTest {
        completes: "route-health",
        check: "route-probes",
        stage: Stage::Dependency,
        if_missing: "no task has requested the routes with check --probe",
    },
    LiveTest {
        completes: "volume-attachment",
        check: "active-volumes",
        stage: Stage::Provisioning,
        if_missing: "no task has provisioned a volume with check --active",
    },
];

row! {
    /// An open finding, with the layer of its check.
    OpenFinding {
        id: i64,
        task: String,
        command: String,
        identity: String,
        check_name: String,
        layer: String,
        stages: String,
        outcome: String,
        label: String,
        title: String,
        last_seen: i64,
        last_run: i64,
    }
}

/// The summaries of the last runs by ID. The lock lets only one report be parsed at a time.
#[derive(Default)]
pub(crate) struct SummaryCache(Mutex<BTreeMap<i64, Rc<Summary>>>);

impl SummaryCache {
    /// Reads the reports that are new. `directory` has one subdirectory per run.
    pub(crate) async fn latest(&self, store: &Store, directory: &Path, now: i64) -> DbResult<Latest> {
        let mut cached = self.0.lock().await;

        let sql = "SELECT * FROM runs WHERE id IN (SELECT max(id) FROM runs WHERE exit_code NOT NULL GROUP BY task, variables)
                   AND command IN ('check', 'probe', 'drift', 'trial', 'rehearse') AND (variables = '' OR ended >= ?)
                   AND task NOT IN (SELECT task FROM tasks WHERE removed)";
        let runs = store.rows::<Run>(sql, &[&(now - SCOPE_SECONDS_MAX)])?;

        let mut summaries = BTreeMap::new();
        for run in runs {
            if let Some(summary) = cached.get(&run.id) {
                summaries.insert(run.id, summary.clone());
                continue;
            }

            let path = directory.join(run.id.to_string());
            let report = tokio::task::spawn_blocking(move || read_report(&path).ok()).await.ok().flatten();
            summaries.insert(run.id, Rc::new(Summary::new(run, report.as_ref())));
        }

        *cached = summaries.clone();
        Ok(Latest { summaries })
    }
}

/// The last run of each task, and of each object that has triggered it.
pub(crate) struct Latest {
    pub summaries: BTreeMap<i64, Rc<Summary>>,
}

impl Latest {
    pub(crate) fn filter(&self, namespace: &str) -> NamespaceFilter {
        let findings = self.summaries.values().flat_map(|summary| summary.findings.values());
        let affecting = findings.filter(|finding| report::write::namespaces(finding).contains(namespace));
        let identities: Value = affecting.map(|finding| Value::from(finding.identity.as_str())).collect();

        NamespaceFilter { name: namespace.to_owned(), identities: json::to_string(&identities) }
    }

    fn reported(&self, run: i64, identity: &str) -> Option<&Finding> {
        self.summaries.get(&run)?.findings.get(identity)
    }

    /// Returns a finding as its report has it, or else with the fields that the database keeps.
    pub(crate) fn finding(&self, row: &FindingRow) -> Finding {
        if let Some(reported) = self.reported(row.last_run, &row.identity).filter(|_| row.gone.is_none()) {
            return reported.clone();
        }

        let outcome = Outcome::WORST_FIRST.into_iter().find(|outcome| outcome.as_str() == row.outcome);
        let mut finding = Finding::unregistered(
            &row.code,
            outcome.unwrap_or(Outcome::Error),
            ObjectRef::default(),
            &row.title,
        )
        .shown_as(row.label())
        .because(&row.why);

        let accepted = [Standing::Baseline, Standing::Waived, Standing::Existing];
        finding.standing =
            accepted.into_iter().find(|standing| standing.as_str() == row.standing).unwrap_or_default();
        finding.identity = row.identity.clone();
        finding.remedy = row.remedy.lines().map(str::to_owned).collect();
        finding.consequences = row.consequences.lines().map(str::to_owned).collect();
        finding
    }

    /// Returns every result that applies to the namespace of a filter.
    pub(crate) fn results(&self, store: &Store, filter: &NamespaceFilter) -> DbResult<Vec<TestResult>> {
        let mut results = self.of_runs(store, &filter.name)?;
        self.add_missing_live_tests(&mut results);

        if let Some(upgraded) = crate::timeline::last_upgrade(store)? {
            expire_passes(&mut results, upgraded);
        }

        results.extend(self.of_findings(store, filter)?);
        Ok(results)
    }

    /// Takes each health check from the latest run that covers everything, or else from all runs that cover a part.
    fn of_runs(&self, store: &Store, namespace: &str) -> DbResult<Vec<TestResult>> {
        let covers = |summary: &Summary| {
            if namespace.is_empty() {
                !summary.source.narrowed
            } else {
                summary.source.namespaces.contains(namespace)
            }
        };
        let (whole, narrowed): (Vec<&Summary>, Vec<&Summary>) =
            self.summaries.values().rev().map(|summary| &**summary).partition(|summary| covers(summary));

        // The run that stands for each check, by the cluster that it read.
        let mut chosen: BTreeMap<&str, BTreeMap<&str, i64>> = BTreeMap::new();
        let mut results = Vec::new();

        for summary in whole.into_iter().chain(narrowed) {
            results.extend(unfinished_checks(store, summary)?);

            for result in summary.results.iter().filter(|result| applies(result, summary, namespace)) {
                let runs = chosen.entry(&result.check).or_default();
                let is_replaced = if covers(summary) {
                    *runs.entry(&summary.source.name).or_insert(summary.run.id) != summary.run.id
                } else {
                    !runs.is_empty()
                };
                if is_replaced && summary.run.command == "check" {
                    continue;
                }

                let mut result = result.clone();
                if !covers(summary) && result.reach == Reach::Covered && result.status == Status::Passed {
                    result.status = Status::Partial;
                    result.detail = "the task selects only some namespaces, objects or rules".to_owned();
                }
                results.push(result);
            }
        }
        Ok(results)
    }

    fn add_missing_live_tests(&self, results: &mut Vec<TestResult>) {
        for test in LIVE_TESTS {
            let all = self.summaries.values().flat_map(|summary| &summary.results);
            let reason =
                match all.filter(|result| result.check == test.check).min_by_key(|result| result.status) {
                    None => test.if_missing,
                    Some(result) if result.status == Status::Skipped => result.detail.as_str(),
                    Some(_) => continue,
                };

            let passed = results
                .iter()
                .find(|result| result.check == test.completes && result.status == Status::Passed);
            let Some(passed) = passed.cloned() else { continue };

            results.retain(|result| result.check != test.check);
            results.push(TestResult {
                check: test.check.to_owned(),
                subject: test.check.to_owned(),
                stages: vec![test.stage, Stage::PostUpgrade],
                status: Status::NotTested,
                detail: reason.to_owned(),
                ..passed
            });
        }
    }

    fn of_findings(&self, store: &Store, filter: &NamespaceFilter) -> DbResult<Vec<TestResult>> {
        // A task that rarely runs still has the findings that another task has since seen go away.
        let sql = format!(
            "SELECT id, found.task, command, identity, check_name, layer, found.outcome, title, found.last_seen, last_run,
                    iif(found.stages = '', checks.stages, found.stages) AS stages, iif(label = '', subject, label) AS label
             FROM shown_findings AS found
             JOIN checks ON checks.task = found.task AND checks.scope = found.scope AND name = check_name
             LEFT JOIN (SELECT identity, max(gone) AS cleared FROM findings GROUP BY identity) USING (identity)
             WHERE gone IS NULL AND standing = 'counted' AND found.outcome != 'error' AND {CONCERNS}
             AND command IN ('check', 'probe', 'drift')
             AND (command != 'check' OR ifnull(cleared, 0) <= found.last_seen OR incident IN (SELECT incident FROM sightings))
             ORDER BY found.outcome != 'fail', found.last_seen DESC, position"
        );

        let mut seen = BTreeSet::new();
        let mut results = Vec::new();
        for row in store.rows::<OpenFinding>(&sql, &[&filter.name, &filter.identities])? {
            let impact = self.reported(row.last_run, &row.identity).and_then(|finding| finding.impact);
            if !seen.insert(row.identity) {
                continue;
            }

            let result = TestResult {
                task: row.task,
                check: row.check_name,
                layer: row_of(&row.layer),
                stages: stages_of(&row.command, &row.stages),
                status: if row.outcome == "fail" { Status::Failed } else { Status::Warning },
                subject: row.label,
                detail: row.title,
                reach: Reach::Finding,
                time: row.last_seen,
                link: format!("/findings/{}", row.id),
            };

            // A Service without ready pods may have no finding besides that of their problem.
            let networking = Layer::Networking.as_str();
            let is_about_pods = ![networking, Layer::Dependencies.as_str()].contains(&result.layer);
            if impact == Some(Impact::Outage) && is_about_pods {
                results.push(TestResult {
                    layer: networking,
                    stages: vec![Stage::Dependency],
                    ..result.clone()
                });
            }
            results.push(result);
        }
        Ok(results)
    }
}

fn applies(result: &TestResult, summary: &Summary, namespace: &str) -> bool {
    match &result.reach {
        _ if namespace.is_empty() => true,
        Reach::Covered => summary.source.namespaces.contains(namespace),
        Reach::Namespaces(names) => names.contains(namespace),
        Reach::All | Reach::Finding => result.status != Status::Passed,
        Reach::None => false,
    }
}

/// Returns a task's checks as not tested if its last run has no results, so that older passes do not take their place.
fn unfinished_checks(store: &Store, summary: &Summary) -> DbResult<Vec<TestResult>> {
    if !summary.results.is_empty() {
        return Ok(Vec::new());
    }

    let run = &summary.run;
    let sql =
        "SELECT name, layer, stages FROM checks WHERE task = ? AND scope = ? AND name != ? AND stages != ''";

    let mut results = Vec::new();
    for (name, layer, stages) in
        store.rows::<(String, String, String)>(sql, &[&run.task, &run.variables, &RUN])?
    {
        let result = summary.untested(&name, &layer, stages_of(&run.command, &stages));
        results.push(TestResult { detail: summary.gaps.clone().unwrap_or_default(), ..result });
    }
    Ok(results)
}

/// Takes the stage post-upgrade from the passes that are older than the last upgrade.
fn expire_passes(results: &mut Vec<TestResult>, upgraded: i64) {
    let mut expired = Vec::new();

    for result in
        results.iter_mut().filter(|result| result.status == Status::Passed && result.time < upgraded)
    {
        let Some(at) = result.stages.iter().position(|stage| *stage == Stage::PostUpgrade) else { continue };
        let stages = vec![result.stages.remove(at)];

        let detail = "it has not run since the cluster was upgraded".to_owned();
        expired.push(TestResult { stages, status: Status::NotTested, detail, ..result.clone() });
    }

    results.extend(expired);
}
