//! Steps of one place, one after the other.

use super::junit::Tests;
use super::output::not_found;
use super::sandbox::{Ended, Place, Stop, Why};
use super::result::{LINES_KEPT, Status, StepResult};
use super::shell;
use super::task::{finished, task};
use super::{Event, Run, content};
use crate::expression::{Expression, Names, text, truth};
use crate::plan::{Act, Step};
use flate2::Compression;
use flate2::write::GzEncoder;
use object::{GoDuration, Value};
use std::collections::{BTreeSet, VecDeque};
use std::fs;
use std::io::Write;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The largest value that a step leaves to others.
const OUTPUT_BYTES_MAX: usize = 4096;
/// What an archive of nothing has.
const EMPTY_TAR_BYTES: u64 = 1024;
/// The largest report of tests that is read.
const REPORT_BYTES_MAX: u64 = 64 << 20;

/// Artifacts that were kept, and reports of tests among them.
pub(crate) type KeptFiles = Mutex<(Vec<String>, Vec<Tests>)>;

/// The course of steps in one place.
pub(crate) struct Flow<'f> {
    pub run: &'f Run<'f>,
    pub place: Arc<dyn Place>,
    /// What expressions know, but for how things stand.
    pub names: Names,
    pub stop: Stop,
    /// The names of what the next step lies in, for people; and the folder for its artifacts.
    pub path: String,
    pub folder: String,
    pub kept: &'f KeptFiles,
    pub depth: usize,
    /// Variables that services have, too.
    pub globals: Vec<Value>,
    /// Lets copies that run at once wait for each other.
    pub gate: Option<Arc<super::parallel::Gate>>,
    /// Whether something has failed since the beginning, and in this group of steps.
    has_failed: bool,
    fails_here: bool,
}

impl<'f> Flow<'f> {
    pub(crate) fn new(
        run: &'f Run<'f>,
        place: Arc<dyn Place>,
        names: Names,
        stop: Stop,
        folder: &str,
        kept: &'f KeptFiles,
        depth: usize,
    ) -> Self {
        let folder = folder.to_owned();
        Self {
            run,
            place,
            names,
            stop,
            path: String::new(),
            folder,
            kept,
            depth,
            globals: Vec::new(),
            gate: None,
            has_failed: false,
            fails_here: false,
        }
    }

    /// Notes that something has failed.
    pub(crate) fn fail(&mut self) {
        (self.has_failed, self.fails_here) = (true, true);
    }

    /// Runs steps, and gives what came of them together.
    pub(crate) fn steps(&mut self, steps: &[Step]) -> StepResult {
        let mut all = StepResult {
            status: if steps.is_empty() { Status::Passed } else { Status::Skipped },
            ..StepResult::default()
        };
        for step in steps {
            let result = self.step(step);
            let is_bad = result.status.is_bad();
            if is_bad && !result.is_optional {
                self.fail();
                all.worsen(result.status, result.why.clone());
            } else if result.status == Status::Passed || is_bad {
                all.worsen(Status::Passed, "");
            }
            all.steps.push(result);
        }
        all
    }

    /// Gives all names, with how things stand.
    fn standing(&self, own: Option<&StepResult>) -> Names {
        let mut names = self.names.clone().with("always", true).with("never", false);
        let has_failed = self.has_failed;
        let words = [
            ("passed", !has_failed),
            ("success", !has_failed),
            ("failed", has_failed),
            ("error", has_failed),
        ];
        for (name, holds) in words {
            names.set(name, holds);
        }
        names.set("status", if has_failed { "failed" } else { "passed" });
        if let Some(own) = own {
            let is_bad = own.status.is_bad();
            let words = [("passed", !is_bad), ("success", !is_bad), ("failed", is_bad), ("error", is_bad)];
            for (name, holds) in words {
                names.set(name, holds);
                names.set(format!("self.{name}"), holds);
            }
            names.set("self.status", own.status.word());
        }
        names
    }

    fn holds(&self, condition: &str, names: Names) -> Result<bool, String> {
        let names = content::in_place(names, &self.place, &self.run.runner);
        let expression = Expression::parse(condition).map_err(|flaw| flaw.message)?.resolve(&names)?;
        expression.value().map(truth).ok_or_else(|| format!("{expression} is not known here"))
    }

    fn step(&mut self, step: &Step) -> StepResult {
        let began = Instant::now();
        let name = finished(&step.name, &self.names).unwrap_or_else(|_| step.name.clone());
        let mut result =
            StepResult { name: name.clone(), is_optional: step.is_optional, ..StepResult::default() };
        let runs = match &step.condition {
            None if self.fails_here => Err("a step before it has failed".to_owned()),
            None => Ok(()),
            Some(condition) => match self.holds(condition, self.standing(None)) {
                Ok(true) => Ok(()),
                Ok(false) => Err(format!("its condition does not hold: {condition}")),
                Err(why) => {
                    result.worsen(Status::Aborted, format!("its condition {condition}: {why}"));
                    return result;
                }
            },
        };
        if let Err(why) = runs.and_then(|()| {
            self.stop
                .due()
                .map_or(Ok(()), |_| Err("the time of the whole was up, or it was broken off".to_owned()))
        }) {
            result.why = why;
            self.tell(step, &result);
            return result;
        }
        let path = [self.path.as_str(), &name]
            .into_iter()
            .filter(|part| !part.is_empty())
            .collect::<Vec<_>>()
            .join(" / ");
        if step.is_paused
            && let Err(why) = self.pause(&path)
        {
            result.worsen(Status::Aborted, why);
            return result;
        }
        let limit = step
            .timeout
            .as_ref()
            .map(|limit| finished(limit, &self.names).and_then(|limit| wait(&limit)))
            .transpose();
        let limit = match limit {
            Ok(limit) => limit,
            Err(why) => {
                result.worsen(Status::Aborted, format!("timeout: {why}"));
                return result;
            }
        };
        let does = step.acts.iter().any(|act| !matches!(act, Act::Steps(_)));
        if does && !name.is_empty() {
            (self.run.say)(Event::Begun(&path));
        }
        let stop = self.stop.within(Why::TimedOut, limit);
        let outer = (
            std::mem::replace(&mut self.stop, stop),
            std::mem::replace(&mut self.path, path),
            self.has_failed,
            self.fails_here,
        );
        let attempts = step.retry.as_ref().map_or(0, |(count, _)| *count) + 1;
        for attempt in 1..=attempts {
            (self.has_failed, self.fails_here) = (outer.2, false);
            result = StepResult {
                attempts: attempt,
                name: name.clone(),
                is_optional: step.is_optional,
                ..StepResult::default()
            };
            self.acts(step, &step.acts, &mut result);
            if result.status == Status::Skipped && result.steps.is_empty() {
                result.status = Status::Passed;
            }
            let until = step.retry.as_ref().map_or("always", |(_, until)| until.as_str());
            match self.holds(until, self.standing(Some(&result))) {
                Ok(false) if self.stop.due().is_none() => {}
                Ok(_) => break,
                Err(why) => {
                    result.worsen(Status::Aborted, format!("until {until}: {why}"));
                    break;
                }
            }
        }
        self.leave(step, &result);
        if step.is_negative {
            match result.status {
                Status::Passed => result.worsen(Status::Failed, "it passed, and should have failed"),
                Status::Failed | Status::TimedOut => {
                    (result.status, result.why) = (Status::Passed, String::new());
                    // Failures that were wanted are none to report.
                    result.steps.clear();
                }
                // What could not run proves nothing.
                _ => {}
            }
        }
        result.took = began.elapsed();
        let path;
        (self.stop, path, self.has_failed, self.fails_here) = outer;
        let own = std::mem::replace(&mut self.path, path);
        if does && !name.is_empty() {
            (self.run.say)(Event::Ended(&own, &result));
        }
        result
    }

    fn tell(&self, step: &Step, result: &StepResult) {
        if !result.name.is_empty() && !step.acts.is_empty() {
            (self.run.say)(Event::Ended(&result.name, result));
        }
    }

    /// Waits until somebody, or all other copies, let it go on.
    fn pause(&self, path: &str) -> Result<(), String> {
        if let Some(gate) = &self.gate {
            return gate
                .pass(&self.stop)
                .map_or(Ok(()), |_| Err("it was broken off while it waited for the others".to_owned()));
        }
        (self.run.say)(Event::Paused(path));
        (self.run.pause)(path)
    }

    /// Lets later steps know how this one ended.
    fn leave(&mut self, step: &Step, result: &StepResult) {
        self.names.set(format!("step.{}.status", step.id), result.status.word());
        if let Some(code) = result.exit_code {
            self.names.set(format!("step.{}.exitCode", step.id), code);
        }
    }

    /// Does one thing after the other.
    pub(crate) fn acts(&mut self, step: &Step, acts: &[Act], result: &mut StepResult) {
        for (at, act) in acts.iter().enumerate() {
            // Steps have conditions of their own, and artifacts are most wanted of what has failed.
            if self.fails_here && !matches!(act, Act::Steps(_) | Act::Artifacts(_)) {
                continue;
            }
            if let Act::Services(services) = act {
                return self.with_services(services, step, &acts[at + 1..], result);
            }
            let before = result.status;
            match self.act(step, act, result) {
                Ok(()) => result.worsen(Status::Passed, ""),
                Err(why) => result.worsen(Status::Aborted, why),
            }
            if result.status > before && result.status.is_bad() {
                self.fail();
            }
        }
    }

    fn act(&mut self, step: &Step, act: &Act, result: &mut StepResult) -> Result<(), String> {
        match act {
            Act::Delay(time) => {
                let time = wait(&finished(time, &self.names)?)?;
                if let Some(why) = self.stop.sleep(time) {
                    result.end(Ended::Stopped(why));
                }
            }
            Act::Content(content) => content::bring(self, content)?,
            Act::Run(container) => self.command(step, container, result)?,
            Act::Execute(execute) => self.execute(execute, result)?,
            Act::Parallel(parallel) => self.parallel(step, parallel, result)?,
            Act::Steps(steps) => {
                let inner = self.steps(steps);
                result.worsen(inner.status, inner.why);
                result.steps.extend(inner.steps);
            }
            Act::Artifacts(artifacts) => self.keep(artifacts)?,
            Act::Services(_) => {}
        }
        Ok(())
    }

    fn command(&mut self, step: &Step, container: &Value, result: &mut StepResult) -> Result<(), String> {
        let mut names = content::in_place(self.standing(None), &self.place, &self.run.runner);
        if container["shell"].str().contains(".results")
            || container["env"].items().iter().any(|env| env["value"].str().contains(".results"))
        {
            let results = format!("/testkube/results/{}", step.id);
            self.place.files().put(&results, &mut empty_tar().as_slice())?;
            names.set("step.results", results.as_str());
            self.names.set(format!("step.{}.results", step.id), results);
        }
        let (task, _) = task(container, &names, &*self.run.runner)?;
        let (last, lacks) = (Mutex::new(VecDeque::new()), Mutex::new(BTreeSet::new()));
        let say = |line: &str| {
            lacks.lock().unwrap_or_else(PoisonError::into_inner).extend(not_found(line).map(str::to_owned));
            let line = redact::text(line);
            (self.run.say)(Event::Line(&self.path, &line));
            let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
            if last.len() == LINES_KEPT {
                last.pop_front();
            }
            last.push_back(line);
        };
        let ended = self.place.run(&task, &say, &self.stop);
        let mut lacks = lacks.into_inner().unwrap_or_else(PoisonError::into_inner);
        result.log = last.into_inner().unwrap_or_else(PoisonError::into_inner).into();
        let outputs = self.place.files().outputs();
        for (key, value) in outputs.as_ref().map_or(&[][..], Vec::as_slice) {
            let value = String::from_utf8_lossy(value);
            if key == shell::LACKS {
                lacks.extend(value.lines().map(str::to_owned));
            } else if value.len() > OUTPUT_BYTES_MAX {
                let line =
                    format!("the value of {key} has more than {OUTPUT_BYTES_MAX} bytes and is left out");
                (self.run.say)(Event::Line(&self.path, &line));
            } else {
                self.names.set(format!("step.{}.outputs.{key}", step.id), value.trim());
            }
        }
        // This program says by codes of its own that it has proven nothing.
        let is_ours = task
            .command
            .as_ref()
            .and_then(|words| words.first())
            .is_some_and(|first| first.ends_with("seaworthy"));
        let ended = match ended {
            Ended::Exited(code @ 2..=4) if is_ours => {
                Ended::Broken(format!("it could not do its work (exit code {code})"))
            }
            ended => ended,
        };
        // A command that is missing ends a script, or does not.
        let is_whole = lacks.is_empty() || !matches!(ended, Ended::Exited(_));
        result.end(if is_whole { ended } else { Ended::Lacks(lacks.into_iter().collect()) });
        outputs.map(drop)
    }

    /// Keeps files, and reads reports of tests among them.
    fn keep(&mut self, artifacts: &Value) -> Result<(), String> {
        let folder = finished(artifacts["workingDir"].as_str().unwrap_or("/data"), &self.names)?;
        let patterns = artifacts["paths"]
            .items()
            .iter()
            .map(|path| finished(&text(path), &self.names))
            .collect::<Result<Vec<_>, _>>()?;
        let packed = self.run.artifacts.join(format!(".{}.tar", self.names.text("execution.id")));
        let refuse = |error: std::io::Error| {
            format!("artifacts cannot be kept in {}: {error}", self.run.artifacts.display())
        };
        fs::create_dir_all(&self.run.artifacts).map_err(refuse)?;
        self.place.files().get(&folder, &patterns, &mut fs::File::create(&packed).map_err(refuse)?)?;
        let is_empty = fs::metadata(&packed).map_err(refuse)?.len() <= EMPTY_TAR_BYTES;
        let to = self.run.artifacts.join(&self.folder);
        if !is_empty {
            fs::create_dir_all(&to).map_err(refuse)?;
        }
        let mut names = Vec::new();
        if let Some(name) = artifacts["compress"]["name"].as_str().filter(|_| !is_empty) {
            let name = finished(name, &self.names)?;
            let name = if name.contains('.') { name } else { format!("{name}.tar.gz") };
            if name.contains('/') || name.starts_with('.') {
                return Err(format!("{name} is no name of a file"));
            }
            let mut out =
                GzEncoder::new(fs::File::create(to.join(&name)).map_err(refuse)?, Compression::default());
            std::io::copy(&mut fs::File::open(&packed).map_err(refuse)?, &mut out).map_err(refuse)?;
            out.finish().and_then(|mut file| file.flush()).map_err(refuse)?;
            names.push(name);
        } else {
            let mut archive = tar::Archive::new(fs::File::open(&packed).map_err(refuse)?);
            for entry in archive.entries().map_err(refuse)? {
                let mut entry = entry.map_err(refuse)?;
                names.push(entry.path().map_err(refuse)?.display().to_string());
                entry.unpack_in(&to).map_err(refuse)?;
            }
        }
        fs::remove_file(&packed).map_err(refuse)?;
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        for name in names {
            let whole = format!("{}/{name}", self.folder);
            let path = to.join(&name);
            let is_small = |about: fs::Metadata| about.is_file() && about.len() <= REPORT_BYTES_MAX;
            let is_small = fs::symlink_metadata(&path).is_ok_and(is_small);
            if path.extension().is_some_and(|extension| extension == "xml") && is_small {
                kept.1.extend(fs::read_to_string(&path).ok().and_then(|text| Tests::read(&whole, &text)));
            }
            kept.0.push(whole);
        }
        Ok(())
    }
}

/// Reads a length of time.
pub(crate) fn wait(text: &str) -> Result<Duration, String> {
    let read = GoDuration::parse(text).ok().filter(|_| crate::validate::is_wait(text));
    read.map(GoDuration::to_std).ok_or_else(|| format!("{text:?} is no length of time such as 90s"))
}

pub(crate) fn empty_tar() -> Vec<u8> {
    vec![0; 1024]
}
