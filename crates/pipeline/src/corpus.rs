//! The work of `corpus`: lists the known bugs, verifies their scenarios, and measures how soon a search finds them.

use crate::Frontend;
use crate::failure::Failure;
use explore::campaign_report::describe_fix;
use explore::search::{STRATEGIES, Search, SearchOptions, SearchState};
use report::{Verdict, plural};
use scenario::{
    FindingKind, RecordOptions, RunError, RunResult, Scenario, ScenarioFile, Settings, for_each, library,
};
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

const SEEDS_MAX: usize = 100_000;
/// The table cell of a bug without a fix.
const NO_FIX: &str = "no known fix";

type LoadPrograms<'a> = &'a dyn Fn(&ScenarioFile, &mut Settings) -> Result<(), Failure>;

/// A selection of known bugs. Without `seeds` and `search_runs`, they are only listed.
pub struct Corpus<'a> {
    /// The names of the scenarios, or none for all.
    pub names: &'a [String],
    /// Whether to leave out the scenarios that need real controllers.
    pub only_models: bool,
    /// The seeds with which each bug and its fix are verified.
    pub seeds: Option<Range<u64>>,
    /// The limits of each strategy for each bug.
    pub search_runs: Option<u64>,
    pub search_budget: Duration,
    /// Adds the real controllers of a scenario to its settings.
    pub load_programs: LoadPrograms<'a>,
    /// Receives each line of the Markdown table as soon as it is known.
    pub show: &'a dyn Fn(&str) -> Result<(), Failure>,
}

struct KnownBug {
    file: ScenarioFile,
    scenario: Scenario,
}

impl Corpus<'_> {
    /// Shows the table, and returns its summary and the verdict.
    pub fn run(&self, frontend: &dyn Frontend) -> Result<(String, Verdict), Failure> {
        let bugs = self.select()?;
        if self.seeds.is_none() && self.search_runs.is_none() {
            return Ok((self.list(&bugs)?, Verdict::Proven));
        }

        let mut header = vec!["Scenario"];
        header.extend(self.seeds.iter().flat_map(|_| ["Fails without the fix", "Passes with the fix"]));
        header.extend(self.search_runs.iter().flat_map(|_| STRATEGIES));
        self.show_header(&header)?;

        let mut verdicts = Vec::new();
        for bug in &bugs {
            let mut row = vec![bug.file.name().to_owned()];
            verdicts.push(self.test(&bug.file, &mut row, frontend)?);
            self.show_row(&row)?;
        }
        Ok((self.summary(&verdicts), verdicts.into_iter().fold(Verdict::Proven, Verdict::worse)))
    }

    fn select(&self) -> Result<Vec<KnownBug>, RunError> {
        let names =
            library::corpus().filter(|name| self.names.is_empty() || self.names.iter().any(|it| it == name));

        let mut bugs = Vec::new();
        for file in names.filter_map(library::scenario) {
            let scenario = file.resolve(&Settings::default())?;
            if !self.only_models || scenario.topology.components.is_empty() {
                bugs.push(KnownBug { file, scenario });
            }
        }
        Ok(bugs)
    }

    fn list(&self, bugs: &[KnownBug]) -> Result<String, Failure> {
        self.show_header(&["Scenario", "Bug", "Controllers", "Fix", "Evidence"])?;

        let mut kinds_of_evidence = BTreeMap::<&str, usize>::new();
        for KnownBug { file, scenario } in bugs {
            let link = format!("[{}]({})", file.name(), scenario.issue);
            let command = scenario.topology.components.values().next();
            let controllers = match command.and_then(|command| command.split(' ').next()) {
                Some(program) => format!("real, {}", program.trim_start_matches("guest:kubernetes@")),
                None => "simulated".to_owned(),
            };
            let fix = describe_fix(file).unwrap_or_else(|| NO_FIX.to_owned());
            let evidence = library::evidence(scenario);

            *kinds_of_evidence.entry(evidence.kind()).or_default() += 1;
            self.show_row(&[link, file.title().to_owned(), controllers, fix, evidence.to_string()])?;
        }
        Ok(count_evidence(&kinds_of_evidence))
    }

    /// Verifies and searches one scenario, and adds the results to its row.
    fn test(
        &self,
        file: &ScenarioFile,
        row: &mut Vec<String>,
        frontend: &dyn Frontend,
    ) -> Result<Verdict, Failure> {
        // The settings without the fix and, if there is one, with it.
        let is_open = library::is_open(file.name());
        let mut variants = vec![Settings::default()];
        variants.extend((!is_open).then(|| library::fix(file)));
        for settings in &mut variants {
            if let Err(failure) = (self.load_programs)(file, settings) {
                row.push(format!("not run: {}; {}", failure.message, failure.hints.join("; ")));
                return Ok(Verdict::CouldNotLook);
            }
        }

        let bar = frontend.progress(file.name());
        let mut verdict = Verdict::Proven;
        if let Some(seeds) = &self.seeds {
            let seeds: Vec<u64> = seeds.clone().take(SEEDS_MAX).collect();
            for (settings, is_expected) in variants.iter().zip([fails, holds]) {
                let runs = for_each(&seeds, |seed| {
                    scenario::run(file, settings, *seed, &RecordOptions::default())
                        .map(|run| usize::from(is_expected(&run.result)))
                });
                let as_expected = runs.into_iter().sum::<Result<usize, _>>()?;
                if as_expected < seeds.len() {
                    verdict = Verdict::Findings;
                }
                row.push(format!("{as_expected} of {}", seeds.len()));
            }
            row.extend(is_open.then(|| NO_FIX.to_owned()));
        }

        if let Some(runs) = self.search_runs {
            let budget = self.search_budget;
            for found in for_each(&STRATEGIES, |strategy| search(file, &variants, strategy, runs, budget)) {
                row.push(found?);
            }
        }

        bar.finish_and_clear();
        Ok(verdict)
    }

    /// Sums up how many scenarios had each verdict.
    fn summary(&self, verdicts: &[Verdict]) -> String {
        let count = |wanted: Verdict| verdicts.iter().filter(|verdict| **verdict == wanted).count();
        let verb = if self.seeds.is_some() { "Verified" } else { "Searched" };

        let mut line = format!("{verb} {} of {}", count(Verdict::Proven), plural(verdicts.len(), "scenario"));
        for (verdict, what) in
            [(Verdict::Findings, "gave the wrong result"), (Verdict::CouldNotLook, "could not be run")]
        {
            line.extend((count(verdict) > 0).then(|| format!("; {} {what}", count(verdict))));
        }
        line
    }

    fn show_header(&self, header: &[&str]) -> Result<(), Failure> {
        (self.show)(&format!("| {} |\n{}|\n", header.join(" | "), "|---".repeat(header.len())))
    }

    fn show_row(&self, row: &[String]) -> Result<(), Failure> {
        (self.show)(&format!("| {} |\n", row.join(" | ")))
    }
}

/// Sums up how many scenarios have each kind of evidence.
fn count_evidence(kinds: &BTreeMap<&str, usize>) -> String {
    let total = plural(kinds.values().sum(), "known bug");
    let counts: Vec<String> = kinds.iter().map(|(kind, count)| format!("{count} {kind}")).collect();

    if counts.is_empty() { total } else { format!("{total}: {}", counts.join(", ")) }
}

fn fails(run: &RunResult) -> bool {
    run.is_violated() || run.findings_of(FindingKind::ProgramFailed).next().is_some()
}

fn holds(run: &RunResult) -> bool {
    !run.is_violated() && run.findings.is_empty()
}

/// Returns how many runs and seconds a strategy needs to find a failure on one core, as a table cell.
fn search(
    file: &ScenarioFile,
    variants: &[Settings],
    strategy: &str,
    runs: u64,
    budget: Duration,
) -> Result<String, Failure> {
    let strategies = vec![strategy.to_owned()];
    let jobs = Some(std::num::NonZeroUsize::MIN);
    let options =
        SearchOptions { strategies, jobs, is_blind: true, only_properties: true, ..SearchOptions::default() };
    let broken = Search::new(file, &variants[0], options.clone())?;
    let fixed = variants.get(1).map(|fixed| Search::new(file, fixed, options)).transpose()?;

    let began = Instant::now();
    let mut progress = SearchState::default();
    // The first batch is only the run without faults.
    let mut batch_size_max = 0;
    let is_over = || began.elapsed() > budget;
    while progress.runs() < runs && !is_over() {
        for hit in broken.batch(&mut progress, batch_size_max, &is_over)? {
            // Without a fix, any violation counts as the known bug.
            if fixed.as_ref().map_or(Ok(true), |fixed| fixed.withstands(&hit))? {
                let seconds = began.elapsed().as_secs_f64();
                return Ok(if hit.attempt.faults.is_empty() {
                    "found without faults".to_owned()
                } else {
                    format!("run {} ({seconds:.1}s)", hit.runs)
                });
            }
        }
        batch_size_max = runs - progress.runs();
    }
    Ok(format!("not found in {}", plural(progress.runs() as usize, "run")))
}
