//! `seaworthy catalog verify`: whether entries may be given to others, and whether they work.

use super::Folder;
use super::fixture::Fixture;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::{OutputArgs, complain};
use crate::{commands::Answer, files};
use ::workflow::catalog::policy;
use ::workflow::{Library, Manifest};
use clap::Args;
use report::{Chapter, CheckResult, Draft, Finding, ObjectRef, Outcome, Source, plural};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// What the files with the clusters of an entry are called, after its own name.
const FIXTURES: &str = ".fixtures.yaml";
const FILE_BYTES_MAX: u64 = 4 << 20;

/// Judge files of a catalogue: images fixed, nothing installed, no privileges without a reason; and run each entry on simulated clusters
///
/// Beside NAME.yaml, NAME.fixtures.yaml describes a healthy cluster, a broken one, and one that only looks broken.
#[derive(Args, Debug)]
pub(super) struct VerifyArgs {
    /// Files with workflows, or folders of them
    #[arg(value_name = "PATH", default_value = "catalog")]
    paths: Vec<PathBuf>,

    /// Verify only the entry of this name; may be given several times
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,

    #[command(flatten)]
    pub output: OutputArgs,
}

pub(super) fn run(args: &VerifyArgs, console: &Console) -> Result<Answer, Failure> {
    let library = Library::read(&args.paths).map_err(Failure::usage)?;
    if let Some(error) = library.errors.iter().chain(&library.warnings).next() {
        return Err(Failure::usage(error.to_string()).hint("seaworthy workflow lint tells all that is wrong"));
    }
    let chosen = |workflow: &&Manifest| args.only.is_empty() || args.only.contains(&workflow.name);
    let workflows: Vec<&Manifest> = library.workflows.iter().filter(chosen).collect();
    if workflows.is_empty() {
        return Err(Failure::usage("there is no such workflow"));
    }
    let mut checks: Vec<CheckResult> = workflows.iter().map(|workflow| judge(&library, workflow)).collect();
    let mut proofs = Vec::new();
    for workflow in &workflows {
        let path = workflow.file.strip_suffix(".yaml").unwrap_or(&workflow.file).to_owned() + FIXTURES;
        let read = if Path::new(&path).exists() {
            files::read(Path::new(&path), FILE_BYTES_MAX)
                .map_err(|failure| failure.message)
                .and_then(|text| Fixture::read_all(&path, &text))
        } else {
            Err(format!("{path} is missing: on which clusters does it show that it works?"))
        };
        match read {
            Ok(fixtures) => proofs.extend(fixtures.into_iter().map(|fixture| (*workflow, fixture))),
            Err(why) => checks.push(broken(workflow, "fixtures", "FIXTURE_MISSING", &why)),
        }
    }
    let (next, done) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    let threads = std::thread::available_parallelism().map_or(2, usize::from).min(8);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while let Some((workflow, fixture)) = proofs.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let began = Instant::now();
                    let proved = Folder::new().and_then(|directory| fixture.prove(&library, workflow, &directory));
                    if !console.quiet {
                        let how = if proved.is_ok() { "as it should" } else { "not as it should" };
                        let seconds = began.elapsed().as_secs_f64();
                        complain(&format!(
                            "{} on a cluster that is {}: {how} ({seconds:.1} s)",
                            workflow.name, fixture.name
                        ));
                    }
                    let check = match proved {
                        Ok(()) => CheckResult::new(
                            &format!("{} / {}", workflow.name, fixture.name),
                            "catalogue",
                            "",
                        ),
                        Err(why) => broken(workflow, &fixture.name, "FIXTURE_DIFFERS", &why),
                    };
                    done.lock().unwrap_or_else(PoisonError::into_inner).push((
                        workflow.name.clone(),
                        fixture.name.clone(),
                        check,
                    ));
                }
            });
        }
    });
    let mut done = done.into_inner().unwrap_or_else(PoisonError::into_inner);
    done.sort_by(|a, b| (&a.0, &a.1).cmp(&(&b.0, &b.1)));
    checks.extend(done.into_iter().map(|(_, _, check)| check));
    let mut chapter = Chapter::of_checks("catalogue", "The catalogue", checks);
    chapter.headline =
        format!("{} on {}", plural(workflows.len(), "workflow"), plural(proofs.len(), "simulated cluster"));
    let paths: Vec<String> = args.paths.iter().map(|path| path.display().to_string()).collect();
    let mut draft = Draft::new("catalog verify", Source::new("workflows", paths.join(", ")));
    draft.chapters.push(chapter);
    Ok(Answer::Report(Box::new(draft.conclude())))
}

fn judge(library: &Library, workflow: &Manifest) -> CheckResult {
    let objections = policy::check(library, workflow).into_iter();
    let findings = objections.map(|objection| finding(workflow, objection.code, &objection.message));
    CheckResult::new(&workflow.name, "catalogue", "others may run it in their clusters")
        .with_findings(findings)
}

fn finding(workflow: &Manifest, code: &'static str, message: &str) -> Finding {
    let object = ObjectRef::new("testworkflows.testkube.io/v1", "TestWorkflow", "", &workflow.name);
    Finding::new(code, Outcome::Fail, object, message)
}

fn broken(workflow: &Manifest, name: &str, code: &'static str, why: &str) -> CheckResult {
    let check = CheckResult::new(&format!("{} / {name}", workflow.name), "catalogue", "");
    check.with_findings([finding(workflow, code, &format!("{name}: {why}"))])
}
