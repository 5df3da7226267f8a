//! The chapter of a campaign: a check for each property and fault, its figures, and the failing seeds.

use super::phrases::{
    describe_gates, describe_property, describe_settings, format_figure, share_of_runs, unit_of,
};
use super::replay_command;
use crate::codes;
use crate::load_report::{describe_observed, overload_remedies};
use object::OrderBy;
use report::{Chapter, CheckResult, Evidence, Examined, Figure, Finding, ObjectRef, ResourceCount, Table};
use rules::property::{Outcome, Verdict, Violation};
use scenario::{CampaignResult, FaultReport, FindingKind, RunResult, Scenario, ScenarioFile, Settings};
use std::collections::BTreeSet;

/// The number of failing seeds that are shown with evidence and a replay command.
const SEEDS_DETAILED: usize = 3;

/// The number of failing seeds that get a table row.
const SEEDS_LISTED: usize = 50;

pub(crate) struct ChapterBuilder<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) settings: &'a Settings,
    pub(crate) file: &'a ScenarioFile,
    /// The path of the scenario's file; `None` for a built-in scenario.
    pub(crate) path: Option<&'a str>,
    pub(crate) result: &'a CampaignResult,
}

impl ChapterBuilder<'_> {
    /// Returns the chapter without charts.
    pub(crate) fn chapter(&self) -> Chapter {
        let scenario = self.scenario;
        let title = if scenario.title.is_empty() { &scenario.name } else { &scenario.title };
        let mut chapter = Chapter::new(&scenario.name, title, Examined::count(self.result.runs.len(), "run"));
        chapter.headline = self.headline();
        chapter.prose = self.prose();
        chapter.gaps = scenario::simulation::ignored_input(scenario, self.settings);
        chapter.figures = self.figures();
        chapter.tables.extend(self.figure_table());
        chapter.tables.extend(self.seed_table());
        chapter.checks.extend(scenario.properties.iter().map(|property| self.property(property)));
        chapter.checks.extend(scenario.faults.iter().filter_map(|plan| self.fault(&plan.name)));
        let has_check = |subject: &str| {
            scenario.properties.iter().any(|property| property.name == subject)
                || scenario.faults.iter().any(|plan| plan.name == subject)
        };
        let others = self.result.findings.iter().filter(|finding| !has_check(&finding.subject));
        chapter.findings.extend(others.filter_map(|finding| self.finding(finding)));
        chapter.judge();
        chapter
    }

    fn headline(&self) -> String {
        let runs = self.result.runs.len();
        let violated = self.result.violated().count();
        let simulated = report::duration::approximate(self.result.virtual_time());
        let outcome = match violated {
            0 => "no property was violated".to_owned(),
            count => format!("a property was violated in {}", share_of_runs(count, runs)),
        };
        let runs = if runs == 1 { "1 run".to_owned() } else { format!("{runs} runs") };
        format!("{runs} ({simulated} of simulated time): {outcome}")
    }

    fn prose(&self) -> Vec<String> {
        let mut prose: Vec<String> = self
            .scenario
            .description
            .split("\n\n")
            .map(|text| text.split_whitespace().collect())
            .map(join)
            .collect();
        prose.retain(|paragraph| !paragraph.is_empty());
        if !self.scenario.issue.is_empty() {
            prose.push(format!("Upstream: {}", self.scenario.issue));
        }
        if !self.scenario.gates.is_empty() {
            prose.push(format!("Feature gates: {}", describe_gates(&self.scenario.gates)));
        }
        let observed =
            self.result.runs.first().map_or(Vec::new(), |run| describe_observed(self.scenario, run));
        if !observed.is_empty() {
            prose.push(format!("Observed load: {}.", observed.join(". ")));
        }
        let changes = describe_settings(self.settings);
        if !changes.is_empty() {
            prose.push(format!("Changes to the scenario: {}.", changes.join(", ")));
        }
        prose
    }

    /// Returns the figures that are the same in all runs. The others appear only in the table.
    fn figures(&self) -> Vec<Figure> {
        let ranges =
            self.scenario.figures.iter().filter_map(|spec| Some((spec, self.result.range(&spec.name)?)));
        ranges
            .filter(|(_, (least, most))| least == most)
            .map(|(spec, (value, _))| Figure::new(&spec.name, value, unit_of(self.scenario, &spec.name)))
            .collect()
    }

    fn figure_table(&self) -> Option<Table> {
        let mut table =
            Table::new("Measurements over all runs", ["measurement", "min", "median", "max", "runs"]);
        for spec in &self.scenario.figures {
            let mut values: Vec<f64> =
                self.result.runs.iter().filter_map(|run| run.figure(&spec.name)).collect();
            values.order_by(f64::total_cmp);
            let (Some(least), Some(most)) = (values.first(), values.last()) else { continue };
            let median = values[values.len() / 2];
            let runs = values.len().to_string();
            let short = |value| format_figure(self.scenario, &spec.name, value);
            table.row([spec.name.clone(), short(*least), short(median), short(*most), runs]);
        }
        (!table.rows.is_empty()).then_some(table)
    }

    fn seed_table(&self) -> Option<Table> {
        let violated = self.result.violated().count();
        let title = if violated > SEEDS_LISTED {
            format!("Runs with a violation, the first {SEEDS_LISTED} of {violated}")
        } else {
            "Runs with a violation".to_owned()
        };
        let columns = ["seed", "property", "time (s)", "object", "observed", "allowed", "trace hash"];
        let mut table = Table::new(title, columns);
        for run in self.result.violated().take(SEEDS_LISTED) {
            for (verdict, violation) in violations(run) {
                table.row([
                    run.seed.to_string(),
                    verdict.property.clone(),
                    format!("{:.1}", violation.at.as_secs_f64()),
                    violation.object.to_string(),
                    violation.observed.clone(),
                    violation.allowed.clone(),
                    format!("{:016x}", run.trace_hash),
                ]);
            }
        }
        (!table.rows.is_empty()).then_some(table)
    }

    /// Evaluates a property over all runs. Violations in many runs become one finding.
    fn property(&self, property: &scenario::PropertySpec) -> CheckResult {
        let verdicts: Vec<&Verdict> =
            self.result.runs.iter().filter_map(|run| run.verdict(&property.name)).collect();
        let evaluations: u64 = verdicts.iter().map(|verdict| verdict.evaluations).sum();
        let evaluations = usize::try_from(evaluations).unwrap_or(usize::MAX);
        let looked =
            [ResourceCount::new("runs", verdicts.len()), ResourceCount::new("evaluations", evaluations)];
        let errors = self.result.findings.iter();
        let errors = errors.filter(|it| it.kind == FindingKind::RuleFailed && it.subject == property.name);
        let check = CheckResult::new(&property.name, "property", &describe_property(self.scenario, property))
            .with_looked_at(looked)
            .with_errors(errors.map(|it| it.message.clone()))
            .with_findings(self.violation(property))
            .with_findings(self.findings_about(&property.name));
        let is_idle =
            check.findings.is_empty() && verdicts.iter().all(|it| it.outcome == Outcome::NeverReached);
        if is_idle { check.with_skipped("the rule applied to no object") } else { check }
    }

    fn violation(&self, property: &scenario::PropertySpec) -> Option<Finding> {
        let failing: Vec<(&RunResult, &Violation)> = self
            .result
            .runs
            .iter()
            .filter_map(|run| {
                let verdict = run.verdict(&property.name)?;
                (verdict.outcome == Outcome::Violated).then_some((run, verdict.violation.as_ref()?))
            })
            .collect();
        let (run, first) = *failing.first()?;

        let title = format!(
            "property {} was violated in {} (seed {} at {}): {} (allowed: {})",
            property.name,
            share_of_runs(failing.len(), self.result.runs.len()),
            run.seed,
            report::duration::timestamp(first.at),
            first.observed,
            first.allowed
        );
        let mut finding =
            Finding::new(codes::PROPERTY_VIOLATED, report::Outcome::Fail, self.object(&first.object), title)
                .about(self.subject("property", &property.name).iter().map(String::as_str))
                .because(format!(
                    "the scenario requires this {}",
                    describe_property(self.scenario, property)
                ));

        for (run, violation) in failing.iter().take(SEEDS_DETAILED) {
            let observed = format!(
                "seed {}, {:.1}s, revision {}: {}; {}",
                run.seed,
                violation.at.as_secs_f64(),
                violation.revision,
                violation.observed,
                replay_command(run, self.file, self.path)
            );
            let evidence = Evidence::new("", observed).expected(violation.allowed.clone());
            finding = finding.evidence(evidence.on(self.object(&violation.object)));
        }
        for fact in &first.evidence {
            finding = finding.evidence(Evidence::new("", fact.clone()));
        }

        for remedy in overload_remedies(self.scenario, std::slice::from_ref(property), run) {
            finding = finding.remedy(remedy);
        }

        let trace = format!("{} --trace --kind commit", replay_command(run, self.file, self.path));
        Some(finding.remedy(replay_command(run, self.file, self.path)).remedy(trace))
    }

    /// Checks that a fault took effect in some run; `None` if every run skipped it.
    fn fault(&self, plan: &str) -> Option<CheckResult> {
        let faults: Vec<&FaultReport> =
            self.result.runs.iter().flat_map(|run| &run.faults).filter(|fault| fault.plan == plan).collect();
        faults.first()?;
        let kinds: BTreeSet<&str> = faults.iter().map(|fault| fault.kind).collect();
        let kinds = kinds.into_iter().collect::<Vec<_>>().join(", ");
        let fired: u64 = faults.iter().map(|fault| fault.fired).sum();
        let fired = usize::try_from(fired).unwrap_or(usize::MAX);
        let description = format!("the fault ({kinds}) has an effect in at least one run");
        let check = CheckResult::new(&format!("fault {plan} fired"), "fault", &description)
            .with_looked_at([
                ResourceCount::new("runs", self.result.runs.len()),
                ResourceCount::new("effects", fired),
            ])
            .with_findings(self.findings_about(plan));
        Some(check)
    }

    fn findings_about(&self, subject: &str) -> impl Iterator<Item = Finding> {
        let about = self.result.findings.iter().filter(move |finding| finding.subject == subject);
        about.filter_map(|finding| self.finding(finding))
    }

    /// Converts a finding of a run or of the campaign. Returns `None` for the error of a rule, which is an error of its check.
    fn finding(&self, finding: &scenario::Finding) -> Option<Finding> {
        let (code, reason) = match finding.kind {
            FindingKind::RuleFailed => return None,
            FindingKind::BrokenOff => (codes::RUN_BROKEN_OFF, "the rest of the scenario was not tested"),
            FindingKind::NeverReached => {
                (codes::PROPERTY_NEVER_REACHED, "a property that was never tested does not count as passed")
            }
            FindingKind::NeverFired => {
                (codes::FAULT_NEVER_FIRED, "the runs do not show how the cluster behaves under this fault")
            }
            FindingKind::ProgramFailed => {
                (codes::PROGRAM_FAILED, "a controller reconciles nothing while it is down")
            }
            FindingKind::StepFailed => {
                (report::codes::STEP_FAILED, "the runs did not test what the scenario was written to test")
            }
            FindingKind::Unexpected => {
                (codes::UNEXPECTED_RESULT, "the result differs from the `expect` section of the scenario")
            }
            FindingKind::Unhealthy => (
                codes::CONTROLLER_UNHEALTHY,
                "faults test nothing in a controller that already fails without them",
            ),
            FindingKind::Undecided => {
                (codes::PROPERTY_UNDECIDED, "the run was too short to show whether the property holds")
            }
        };
        let scenario = ObjectRef::new("seaworthy.dev/v1alpha1", "Scenario", "", &self.scenario.name);
        let found = Finding::new(code, report::Outcome::Fail, scenario, finding.message.clone())
            .about(self.subject("about", &finding.subject).iter().map(String::as_str))
            .because(reason);
        Some(match self.result.runs.iter().find(|run| run.findings.iter().any(|own| own.is_like(finding))) {
            Some(run) => found.remedy(replay_command(run, self.file, self.path)),
            None => found,
        })
    }

    /// Returns the identity of a finding, which is stable across campaigns: it never includes a seed, a count
    /// or a time.
    fn subject(&self, what: &str, name: &str) -> Vec<String> {
        let mut parts =
            vec!["Scenario".to_owned(), self.scenario.name.clone(), what.to_owned(), name.to_owned()];
        parts.extend(describe_settings(self.settings));
        parts
    }

    fn object(&self, subject: &rules::property::Subject) -> ObjectRef {
        if subject.kind.is_empty() {
            return ObjectRef::new("seaworthy.dev/v1alpha1", "Scenario", "", &self.scenario.name);
        }
        ObjectRef::new("", &subject.kind, &subject.namespace, &subject.name)
    }
}

fn violations(run: &RunResult) -> impl Iterator<Item = (&Verdict, &Violation)> {
    run.verdicts.iter().filter_map(|verdict| Some((verdict, verdict.violation.as_ref()?)))
}

fn join(words: Vec<&str>) -> String {
    words.join(" ")
}
