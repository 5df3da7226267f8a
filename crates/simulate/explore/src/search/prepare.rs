//! Prepares a scenario for a search: adds time for faults, makes steps outlast them, and adds the comparison
//! with the fault-free run.

use super::candidates::Settled;
use super::ending::Ending;
use super::trial::{SEED, TRIAL_QUIET};
use super::{STRATEGIES, SYSTEMATIC, Search, SearchOptions, fault_names, shrink, untested};
use controlplane::Component;
use document::unknown;
use object::{ObjectExt, Value, value};
use rules::equivalence::is_sign_of_life;
use rules::faultless::{Hides, Mask, RULE};
use rules::property::Outcome;
use scenario::for_each_on;
use scenario::rewrite::{span, stop_faults_at, with_faults};
use scenario::write_mask;
use scenario::{CONTROLLER_HEALTHY, FindingKind, Run, RunError, SkipIdle, is_activity};
use scenario::{Scenario, ScenarioError, ScenarioFile, Settings};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long faults may last after the last step, and how long the run continues after them. Controller
/// expectations expire after five minutes.
const ROOM: Duration = Duration::from_secs(6 * 60);

/// The same for users' programs, which are slow to simulate even while they only renew their Leases.
pub(super) const ROOM_OF_PROGRAMS: Duration = Duration::from_secs(90);

/// The longest time that an operator is given to finish its work on one step.
pub(super) const SETTLE_MAX: Duration = Duration::from_secs(120);
/// How long after the last write of a pod an operator may still be working on it.
const AFTER_POD: Duration = Duration::from_secs(45);
/// The longest time that the pods of a sample are given to start one after another.
const START_MAX: Duration = Duration::from_secs(6 * 60);
/// controller-runtime's default duration of a leader's Lease, and the time in which a candidate retries.
const LEASE: Duration = Duration::from_secs(15);
const LEASE_RETRY: Duration = Duration::from_secs(5);

/// How many lines of its log explain why a program exited.
const LOG_LINES_SHOWN: usize = 8;

impl Search {
    /// Prepares a scenario, which takes a few fault-free runs. An already prepared scenario stays unchanged.
    /// Fails if it cannot run, or if the options name an unknown process.
    pub fn new(
        file: &ScenarioFile,
        settings: &Settings,
        mut options: SearchOptions,
    ) -> Result<Self, RunError> {
        scenario::check(file, settings)?;

        let is_systematic = options.strategies.iter().any(|name| name == SYSTEMATIC)
            || options.strategies.is_empty() && settings.programs.others().next().is_some();
        options.strategies.retain(|name| name != SYSTEMATIC);
        if options.strategies.is_empty() {
            options.strategies = STRATEGIES.map(str::to_owned).into();
        }
        if options.faults.is_empty() {
            options.faults = fault_names().filter(|name| *name != "changeField").map(str::to_owned).collect();
        }

        let written = file.flatten(settings)?;
        let settings = Settings {
            programs: settings.programs.clone(),
            watch: settings.watch.clone(),
            edition: settings.edition,
            ..Settings::default()
        };
        let mut search = Self {
            file: file.clone(),
            settings,
            options,
            written,
            faults_stop: Duration::ZERO,
            after_faults: Duration::ZERO,
            is_systematic,
            users: BTreeSet::new(),
            candidates: Vec::new(),
            settled: Duration::ZERO,
            sample_kinds: BTreeSet::new(),
            writable_kinds: BTreeSet::new(),
            has_own_property: false,
            ending: Ending::default(),
            first_step: Duration::ZERO,
            grounds: std::sync::Mutex::default(),
            notes: Vec::new(),
        };

        // A scenario that fails without faults would make every run look like a bug.
        let pilot = search.pilot()?;
        let scenario = search.scenario()?;
        search.ending = Ending::of(&pilot, &scenario, &search.written);
        search.check_health(&pilot)?;
        search.check_user_rules(&pilot, &scenario)?;
        search.choose_processes(&pilot, &scenario)?;
        search.has_own_property = untested::has_own_property(&scenario, &pilot);

        let room = if scenario.topology.places.is_empty() { ROOM } else { ROOM_OF_PROGRAMS };
        let last_step = pilot.steps.iter().filter_map(|step| step.at).max().unwrap_or_default();
        search.users = scenario.steps.iter().map(|step| step.actor.clone()).collect();
        if search.generates_workloads() {
            search.first_step = scenario.steps.first().and_then(|step| step.at).unwrap_or_default();
            search.settled = settled_at(&pilot, last_step);

            // A prepared scenario runs longer, and so pods that never rest would move its deadlines each time it is resumed.
            let allowed = scenario.deadlines.faults_stop.saturating_sub(room);
            if allowed > last_step + SETTLE_MAX {
                search.settled = search.settled.min(allowed);
            }

            stop_faults_at(
                &mut search.written,
                scenario.deadlines.faults_stop.max(search.settled + room),
                &scenario,
            );
        } else if scenario.deadlines.faults_stop.is_zero() {
            stop_faults_at(&mut search.written, Duration::from_secs(last_step.as_secs()) + room, &scenario);
        }

        let needs_comparison =
            !search.options.only_properties && scenario.properties.iter().all(|it| it.rule != RULE);
        let deadlines = search.scenario()?.deadlines;
        let length = deadlines
            .run_length
            .max(deadlines.faults_stop + if needs_comparison { room } else { Duration::ZERO });
        search.faults_stop = deadlines.faults_stop;
        search.after_faults = length.saturating_sub(deadlines.faults_stop);
        set_length(&mut search.written, length);
        if needs_comparison {
            let masks = search.masks()?;
            search.written.push(
                &["properties"],
                value!({"rule": RULE, "within": span(room), "parameters": {"masks": masks}}),
            );
        }

        if search.generates_workloads() {
            search.list_candidates(&scenario)?;
        }
        Ok(search)
    }

    fn list_candidates(&mut self, scenario: &Scenario) -> Result<(), RunError> {
        let run = |seed| self.run_until(&self.written, seed, self.settled);
        let runs = [run(SEED)?, run(SEED + 1)?];

        let settled = Settled {
            scenario,
            processes: &self.options.processes,
            runs: [&runs[0], &runs[1]],
            at: self.settled,
        };
        self.sample_kinds = settled.samples().iter().map(|sample| sample.kind().to_owned()).collect();
        self.writable_kinds = untested::writable_kinds(scenario);
        self.candidates = settled.candidates();
        Ok(())
    }

    fn scenario(&self) -> Result<Scenario, ScenarioError> {
        self.file.with_contents(self.written.clone()).resolve(&self.settings)
    }

    /// Runs the scenario without faults, and drops generated steps that fail.
    fn pilot(&mut self) -> Result<Run, RunError> {
        loop {
            let mut written = self.written.clone();
            if self.options.has_made_up_steps {
                written.set(&["deadlines", "runLength"], span(ROOM + ROOM_OF_PROGRAMS));
            }
            let (run, _) = self.baseline(&written, 1)?;
            if let Some(reason) = run.result.broken_off.as_ref().filter(|_| run.result.is_timed_out()) {
                return Err(RunError::TimedOut { file: self.file.file().to_owned(), why: reason.clone() });
            }
            if self.extend_while_starting(&run)? {
                continue;
            }

            let failed = run
                .steps
                .iter()
                .find(|step| step.failure.is_some())
                .filter(|_| self.options.has_made_up_steps || self.generates_workloads());
            let Some(failed) = failed else { return Ok(run) };
            let reason = failed.failure.as_deref().unwrap_or_default();
            let mut units = shrink::units(&self.written["steps"]);
            units.retain(|unit| unit.iter().all(|step| step["name"] != *failed.name));
            if units.is_empty() || self.generates_workloads() {
                return Err(self.refuse(format!(
                    "step {:?} fails even without faults, so the search cannot start: {reason}{}",
                    failed.name,
                    obstacles(&run)
                )));
            }
            self.notes
                .push(format!("step {:?} fails even without faults and is skipped: {reason}", failed.name));
            self.written.set(&["steps"], units.concat());
        }
    }

    /// Makes the run longer if it ended while an operator's pods were still starting. Returns whether it did.
    fn extend_while_starting(&mut self, run: &Run) -> Result<bool, RunError> {
        let end = run.result.virtual_time;
        let last_step = run.steps.iter().filter_map(|step| step.at).max().unwrap_or_default();
        let is_starting = !run.problems.is_empty() && last_pod_write(run) + AFTER_POD > end;
        if !self.generates_workloads() || !is_starting || run.result.broken_off.is_some() {
            return Ok(false);
        }

        let length = self.scenario()?.deadlines.run_length;
        if length >= last_step + START_MAX {
            return Ok(false);
        }

        set_length(&mut self.written, length + ROOM_OF_PROGRAMS);
        Ok(true)
    }

    fn refuse(&self, message: String) -> RunError {
        ScenarioError::of_file(self.file.file(), message).into()
    }

    /// Rejects a controller that is unhealthy even without faults, because every run is compared with that one.
    fn check_health(&self, pilot: &Run) -> Result<(), RunError> {
        // A crash is a bug, but a program that keeps exiting with an error lacks something that it needs.
        let exits =
            pilot.result.findings_of(FindingKind::ProgramFailed).filter_map(|finding| finding.exit.as_ref());
        let cannot_start =
            exits.filter(|exit| !exit.log.iter().any(|line| line.contains("panic"))).nth(1).is_some();
        if pilot.problems.is_empty() && !cannot_start {
            return Ok(());
        }

        let obstacles = obstacles(pilot);
        let ending = redact::text(&self.ending.description.join("\n"));
        Err(self.refuse(format!(
            "the search cannot start, because the run without faults is not healthy:{obstacles}\n{ending}"
        )))
    }

    /// Rejects a rule that fails even without faults, and notes the rules that apply to no object.
    fn check_user_rules(&mut self, pilot: &Run, scenario: &Scenario) -> Result<(), RunError> {
        if let Some(error) = pilot.result.findings_of(FindingKind::RuleFailed).next() {
            return Err(self.refuse(format!("the search cannot start: {}", error.message)));
        }
        let own = scenario.properties.iter().filter(|property| scenario.rules.rule(&property.rule).is_some());
        let is_idle =
            |name: &&String| pilot.result.verdict(name).is_some_and(|it| it.outcome == Outcome::NeverReached);
        self.notes.extend(own.map(|property| &property.name).filter(is_idle).map(|name| {
            format!("property {name} may not have been tested: its rule applies to no object in the run without faults")
        }));
        Ok(())
    }

    fn choose_processes(&mut self, pilot: &Run, scenario: &Scenario) -> Result<(), RunError> {
        let clients =
            pilot.history.iter().flat_map(|history| history.receipts()).map(|(_, receipt)| &*receipt.client);
        let clients: BTreeSet<&str> =
            clients.chain(scenario.topology.places.keys().map(String::as_str)).collect();
        let clients: Vec<&str> = clients.into_iter().collect();
        if let Some(wrong) = self.options.processes.iter().find(|name| !clients.contains(&name.as_str())) {
            return Err(self.refuse(unknown("process", wrong, &clients)));
        }
        let components = clients.iter().filter(|name| Component::of(name).is_some()).map(ToString::to_string);
        for fallback in [scenario.topology.places.keys().cloned().collect(), components.collect()] {
            if self.options.processes.is_empty() {
                self.options.processes = fallback;
            }
        }
        Ok(())
    }

    /// Returns the masks of the comparison with the fault-free run.
    fn masks(&mut self) -> Result<Value, RunError> {
        // A copy of a cluster in use is never quiescent, so compare only which objects exist, unless the search changes
        // fields.
        let is_restless = self.written["topology"]["standIns"].bool()
            && self.options.faults.iter().all(|it| it != "changeField");
        let mut given = Vec::from_iter(is_restless.then(|| Mask::field("", "*")));
        let skip_idle = SkipIdle { not_before: self.settled, quiet: TRIAL_QUIET };
        let masks =
            self.learn_masks(&self.written, &given, self.generates_workloads().then_some(skip_idle))?;
        if !masks.is_empty() {
            self.notes.push(format!(
                "the search ignores fields and objects that also vary without faults ({} in scenario.yaml)",
                report::plural(masks.len(), "mask")
            ));
        }
        // A lagging controller may skip a change that the user has since reverted.
        given.push(Mask { hides: Hides::Fewer, ..Mask::default() });
        Ok(given.iter().map(write_mask).chain(masks).collect())
    }

    /// Returns masks for what differs between seeds even without faults, such as passwords.
    pub(super) fn learn_masks(
        &self,
        written: &Value,
        given: &[Mask],
        skip_idle: Option<SkipIdle>,
    ) -> Result<Vec<Value>, RunError> {
        let runs = for_each_on(self.options.jobs, &[1, 2, 3, 4], |seed| {
            let (run, _) = self.run(with_faults(written, &[]), *seed, None, skip_idle)?;
            Ok(run.tally.filter(|_| run.result.broken_off.is_none()))
        });
        let tallies: Vec<_> =
            runs.into_iter().filter_map(Result::transpose).collect::<Result<_, RunError>>()?;
        let pairs = tallies.windows(2).flat_map(|pair| pair[0].differences(&pair[1], given));
        let masks = pairs.map(|it| {
            if it.mask.hides == Hides::Fewer { Mask { hides: Hides::Counts, ..it.mask } } else { it.mask }
        });
        Ok(masks.collect::<BTreeSet<Mask>>().iter().map(write_mask).collect())
    }
}

/// Lists why a user's program does not work in a run, one item for each reason: first its exit, then its problems.
fn obstacles(run: &Run) -> String {
    let exit =
        run.result.findings_of(FindingKind::ProgramFailed).next().and_then(|finding| finding.exit.as_ref());
    let exit = exit.map(|exit| {
        let tail = &exit.log[exit.log.len().saturating_sub(LOG_LINES_SHOWN)..];
        let log = if exit.log.iter().any(|line| line.starts_with("panic: ")) {
            &exit.log[..tail.len()]
        } else {
            tail
        };
        format!("{}{}", exit.summary, log.iter().map(|line| format!("\n  | {line:.300}")).collect::<String>())
    });

    let problems = run.problems.iter().map(|problem| problem.finding().message);
    exit.into_iter().chain(problems).map(|reason| format!("\n- {}", redact::text(&reason))).collect()
}

/// Returns the mask that hides every field.
pub(super) fn all_fields() -> Value {
    write_mask(&Mask::field("", "*"))
}

/// Returns whether a fault hits a program in a pod, whose process has the pod in its name.
pub(super) fn is_in_pod(fault: &Value) -> bool {
    let mut details =
        fault.entries().flat_map(|(_, details)| ["process", "to", "other"].map(|field| &details[field]));
    details.any(|process| process.str().contains('/'))
}

/// Returns the scenario by which faults are judged. A fault in a pod may rightly cause a failover, after which the objects
/// differ from those of the run without faults. So the operator must only become healthy again.
pub(super) fn judged_for(written: &Value, faults: &[Value]) -> Value {
    let mut written = written.clone();
    if faults.iter().any(is_in_pod) {
        let has_name = |it: &Value| it["name"].as_str().unwrap_or(it["rule"].str()) == CONTROLLER_HEALTHY;
        let is_name_taken = written["properties"].items().iter().any(has_name);

        let replaced = |property: &Value| {
            let mut healthy = value!({"rule": CONTROLLER_HEALTHY});
            if is_name_taken {
                healthy.set(&["name"], "controller-recovers");
            }
            healthy.set_or_omit(&["within"], &property["within"]);
            if is_judge(property) { healthy } else { property.clone() }
        };
        written.set_or_omit(
            &["properties"],
            written["properties"].items().iter().map(replaced).collect::<Value>(),
        );
    }
    written
}

pub(super) fn is_judge(property: &Value) -> bool {
    property["rule"] == RULE
}

/// Sets the length of a run, and lets each step wait that long.
pub(super) fn set_length(written: &mut Value, length: Duration) {
    written.set(&["deadlines", "runLength"], span(length));
    let steps = written["steps"].items().iter().map(|step| {
        match ["waitFor", "drain", "check"].into_iter().find(|wait| step[*wait].as_map().is_some()) {
            Some(wait) => step.clone().with(&[wait, "timeout"], span(length)),
            None if step["sleep"].is_null() => step.clone().with(&["patience"], span(length)),
            None => step.clone(),
        }
    });
    written.set_or_omit(&["steps"], steps.collect::<Value>());
}

/// Returns the time of the last write that is not a heartbeat.
pub(super) fn last_write(run: &Run) -> Option<Duration> {
    run.history
        .as_ref()?
        .commits()
        .rfind(|(_, commit)| is_activity(commit))
        .map(|(_, commit)| commit.at.elapsed())
}

fn last_pod_write(run: &Run) -> Duration {
    let commits = run.history.iter().flat_map(|history| history.commits()).map(|(_, commit)| commit);
    let mut of_pods = commits.filter(|commit| commit.events.iter().any(|event| event.object.kind() == "Pod"));
    of_pods.next_back().map(|commit| commit.at.elapsed()).unwrap_or_default()
}

/// Returns the first whole second after the controllers have finished their work on a step. An operator that never stops
/// writing counts as finished some time after the step and its pods.
pub(super) fn settled_at(run: &Run, step: Duration) -> Duration {
    let latest = (last_pod_write(run) + AFTER_POD).clamp(step + SETTLE_MAX, step + START_MAX);
    Duration::from_secs(last_write(run).unwrap_or_default().clamp(step, latest).as_secs() + 1)
}

/// Returns how long the processes may need to become the leader; zero without leader election.
pub(super) fn election(run: &Run, processes: &[String]) -> Duration {
    let commits = run.history.iter().flat_map(|history| history.commits()).map(|(_, commit)| commit);
    let own = commits.filter(|commit| processes.iter().any(|name| *name == commit.process()));
    let locks = own.flat_map(|commit| &*commit.events).map(|event| &event.object);
    let locks = locks.filter(|object| is_sign_of_life(object) && object.kind() != "Event");
    let seconds = locks.map(|lock| lock["spec"]["leaseDurationSeconds"].int().unsigned_abs()).max();
    seconds.map_or(Duration::ZERO, |seconds| Duration::from_secs(seconds).max(LEASE) + LEASE_RETRY)
}
