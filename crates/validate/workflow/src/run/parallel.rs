//! Copies that run at once: workers of one step, each in a place of its own, and other workflows.

use super::matrix::copies;
use super::executor::Flow;
use super::sandbox::{Files, Pod, Stop, Why};
use super::result::{Status, StepResult};
use super::task::{self, finished};
use crate::expression::{Names, text};
use crate::plan::{Plan, Step};
use object::Value;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// How many copies run at once that say nothing about it.
const PARALLELISM: i64 = 100;

/// Where copies wait until all of them have come.
#[derive(Debug)]
pub(crate) struct Gate {
    /// How many are still to come.
    awaited: AtomicUsize,
}

impl Gate {
    pub(crate) fn pass(&self, stop: &Stop) -> Option<Why> {
        self.awaited.fetch_sub(1, Ordering::SeqCst);
        while self.awaited.load(Ordering::SeqCst) > 0 {
            if let Some(why) = stop.sleep(Duration::from_millis(20)) {
                return Some(why);
            }
        }
        None
    }

    /// Says that one will not come any more.
    fn leave(&self) {
        // One that has passed was counted then.
        let _ =
            self.awaited.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |awaited| awaited.checked_sub(1));
    }
}

/// Does something for each of many, so many at once; gives what came of each, in their order.
fn at_once<T: Send>(count: usize, parallelism: &Value, work: impl Fn(usize) -> T + Sync) -> Vec<T> {
    let threads =
        usize::try_from(parallelism.as_i64().unwrap_or(PARALLELISM)).unwrap_or(1).clamp(1, count.max(1));
    let (next, done) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    if at >= count {
                        return;
                    }
                    let result = work(at);
                    done.lock().unwrap_or_else(PoisonError::into_inner).push((at, result));
                }
            });
        }
    });
    let mut done = done.into_inner().unwrap_or_else(PoisonError::into_inner);
    done.sort_by_key(|(at, _)| *at);
    done.into_iter().map(|(_, result)| result).collect()
}

impl Flow<'_> {
    /// Runs copies of something at once.
    pub(crate) fn parallel(
        &mut self,
        step: &Step,
        parallel: &Value,
        result: &mut StepResult,
    ) -> Result<(), String> {
        let names = super::content::in_place(self.names.clone(), &self.place, &self.run.runner);
        let copies = copies(parallel, &names)?;
        let stop = self.stop.within(Why::FailedFast, None);
        let fails_fast = parallel["failFast"].bool();
        let waits = parallel["paused"].bool()
            || object::json::to_string(&parallel["steps"]).contains("\"paused\":true");
        let gate = waits.then(|| Arc::new(Gate { awaited: AtomicUsize::new(copies.len()) }));
        let flow = &*self;
        let workers = at_once(copies.len(), &parallel["parallelism"], |at| {
            let name =
                finished(parallel["description"].str(), &copies[at]).ok().filter(|name| !name.is_empty());
            let name = name.unwrap_or_else(|| format!("worker {}", at + 1));
            let done = flow.worker(step, parallel, &copies[at], &name, &stop, gate.as_ref());
            let mut worker = done.unwrap_or_else(|why| StepResult {
                status: Status::Aborted,
                why,
                ..StepResult::default()
            });
            if let Some(gate) = &gate {
                gate.leave();
            }
            if fails_fast && worker.status.is_bad() {
                stop.set();
            }
            worker.name = name;
            worker
        });
        for worker in &workers {
            let why = if worker.status.is_bad() {
                format!("{}: {}", worker.name, worker.why)
            } else {
                String::new()
            };
            result.worsen(worker.status, why);
        }
        result.steps.extend(workers);
        Ok(())
    }

    fn worker(
        &self,
        step: &Step,
        parallel: &Value,
        names: &Names,
        name: &str,
        stop: &Stop,
        gate: Option<&Arc<Gate>>,
    ) -> Result<StepResult, String> {
        let root = Plan::worker_steps(parallel)?;
        let pod = Pod {
            name: name.to_owned(),
            settings: parallel.clone(),
            shared: task::volumes(parallel)?,
            ..Pod::default()
        };
        let place = self.run.runner.open(&pod)?;
        task::fill_volumes(parallel, &*place, &*self.run.runner)?;
        self.transfer(&parallel["transfer"], names, self.place.files(), place.files())?;
        let folder = format!("{}/{}/{}", self.folder, step.id, names.text("index"));
        let mut flow =
            Flow::new(self.run, place.clone(), names.clone(), stop.clone(), &folder, self.kept, self.depth);
        flow.path = format!("{} / {name}", self.path);
        (flow.gate, flow.globals) = (gate.cloned(), self.globals.clone());
        let done = flow.steps(&root);
        let fetched = self.transfer(&parallel["fetch"], names, place.files(), self.place.files());
        // What failed has left nothing to fetch, perhaps.
        if done.status.is_bad() { Ok(done) } else { fetched.map(|()| done) }
    }

    /// Copies files from one place to another.
    pub(crate) fn transfer(
        &self,
        list: &Value,
        names: &Names,
        from: &dyn Files,
        to: &dyn Files,
    ) -> Result<(), String> {
        for transfer in list.items() {
            let source = finished(transfer["from"].str(), names)?;
            let target = finished(transfer["to"].as_str().unwrap_or(&source), names)?;
            let files = super::matrix::items(&transfer["files"], names)?;
            let files: Vec<String> =
                if files.is_empty() { vec!["**/*".to_owned()] } else { files.iter().map(text).collect() };
            let mut packed = Vec::new();
            from.get(&source, &files, &mut packed)?;
            to.put(&target, &mut packed.as_slice())?;
        }
        Ok(())
    }

    /// Runs other workflows.
    pub(crate) fn execute(&mut self, execute: &Value, result: &mut StepResult) -> Result<(), String> {
        if !execute["tests"].is_empty() {
            return Err("tests are an old kind of Testkube, which it has replaced by workflows".to_owned());
        }
        let mut wanted = Vec::new();
        for entry in execute["workflows"].items() {
            let names = super::content::in_place(self.names.clone(), &self.place, &self.run.runner);
            let workflows = match entry["name"].as_str() {
                Some(name) => vec![self.run.library.workflow(&finished(name, &names)?)?],
                None => self.run.library.selected(&entry["selector"])?,
            };
            if workflows.is_empty() {
                return Err("its selector matches no workflow".to_owned());
            }
            if !entry["tarball"].is_empty() {
                return Err("tarball: files are handed on by Testkube's control plane alone; use transfer in parallel".to_owned());
            }
            for names in copies(entry, &names)? {
                let given = entry["config"].entries().map(|(name, value)| {
                    Ok((name.as_str().to_owned(), Value::from(finished(&text(value), &names)?)))
                });
                let given = given.collect::<Result<Vec<(String, Value)>, String>>()?;
                let name = entry["executionName"].as_str().map(|name| finished(name, &names)).transpose()?;
                wanted.extend(workflows.iter().map(|workflow| (*workflow, given.clone(), name.clone())));
            }
        }
        let is_awaited = !execute["async"].bool();
        let (run, stop, depth) = (self.run, &self.stop, self.depth + 1);
        let done = at_once(wanted.len(), &execute["parallelism"], |at| {
            let (workflow, given, name) = &wanted[at];
            run.execute(workflow, given, name.clone(), stop, depth)
        });
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        for workflow in done {
            let name = workflow.execution;
            if is_awaited {
                let is_bad = workflow.root.status.is_bad();
                let why =
                    if is_bad { format!("workflow {name}: {}", workflow.root.why) } else { String::new() };
                result.worsen(workflow.root.status, why);
            }
            result.steps.push(StepResult { name, is_optional: !is_awaited, ..workflow.root });
            kept.0.extend(workflow.artifacts);
            kept.1.extend(workflow.tests);
        }
        Ok(())
    }
}
