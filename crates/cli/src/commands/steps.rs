//! `seaworthy steps`: steps of a file, carried out on a live cluster.

use super::Answer;
use super::probe::fetch;
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::files;
use crate::output::{OutputArgs, complain};
use crate::sources::{SourceArgs, parse_duration};
use clap::Args;
use live_cluster::Done;
use probe::Request;
use report::{Chapter, CheckResult, Draft, Finding, ObjectRef, Outcome, ProblemKind, Source, plural};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use steps::StepsFile;

/// The largest file.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// Do something to a cluster, step by step, and say what did not come about.
///
/// A file of kind Steps holds them, in the words of scenarios: create, patch,
/// delete, waitFor, refuses, check and others. The first that fails ends it.
#[derive(Args, Debug)]
#[command(
    verbatim_doc_comment,
    after_help = EXIT_CODES,
)]
pub(crate) struct StepsArgs {
    /// The file with the steps
    file: PathBuf,

    /// Write the least roles that the steps need, and do nothing
    #[arg(long)]
    rbac: bool,

    /// Record the UIDs of created objects in this file, and let delete steps delete only those; for a later cleanup
    #[arg(long, value_name = "FILE")]
    created: Option<PathBuf>,

    /// Write to this database meanwhile, and look at the end whether everything is there that it took: an address, or where one is
    /// kept, as probe takes them
    #[arg(long, value_name = "TARGET", help_heading = "Writes")]
    writes_to: Option<String>,

    /// For how long it may take no write, as in a failover
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "60s", help_heading = "Writes")]
    pause_max: Duration,

    #[command(flatten)]
    source: SourceArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

pub(super) fn run(args: &StepsArgs, console: &Console) -> Result<Answer, Failure> {
    let name = args.file.display().to_string();
    let text = files::read(&args.file, FILE_BYTES_MAX)?;
    let load = |path: &str| {
        let beside = args.file.parent().unwrap_or(Path::new("")).join(path);
        files::read(&beside, FILE_BYTES_MAX).map_err(|failure| failure.message)
    };
    let file = StepsFile { name: &name, text: &text, load: &load };
    // What is wrong with the file itself is said before anybody is asked.
    let steps = file.read(&file.customs()).map_err(Failure::usage)?;
    let is_bulk = |step: &&steps::Step| matches!(step.action, steps::Action::DeleteAll { .. });
    if let Some(step) = steps.iter().find(is_bulk).filter(|_| args.created.is_some()) {
        return Err(Failure::usage(format!(
            "{name}: step {:?} uses deleteAll, which cannot check UIDs",
            step.name
        ))
        .hint("with --created, delete objects by name"));
    }
    if args.rbac {
        let place = args.writes_to.as_deref().and_then(|address| address.strip_prefix("secret:"));
        let mut place = place.unwrap_or_default().split('/');
        let secret = place.next().zip(place.next());
        return Ok(Answer::Text(steps::roles("seaworthy-steps", &steps, secret)));
    }
    let looked: BTreeSet<&str> = rules::ALL.iter().flat_map(|check| check.reads.iter().copied()).collect();
    let looked: Vec<&str> = looked.into_iter().collect();
    let say = |done: &Done| {
        if !console.quiet {
            let how =
                done.failed.as_ref().map_or_else(|| "done".to_owned(), |(why, _)| format!("failed: {why}"));
            complain(&format!("{} {how}", done.name));
        }
    };
    let database = args.writes_to.as_deref().filter(|address| !address.is_empty()).map(|address| {
        let request = Request::default().at(address);
        request.target(&|place| fetch(place, &args.source)).map_err(Failure::usage)
    });
    let database = database.transpose()?;
    let is_over = AtomicBool::new(false);
    let (done, written) = std::thread::scope(|scope| {
        let writing =
            database.as_ref().map(|target| scope.spawn(|| probe::write(target, args.pause_max, &is_over)));
        let done =
            live_cluster::carry_out(&args.source.access(), &looked, &file, args.created.as_deref(), &say);
        is_over.store(true, Ordering::Relaxed);
        (done, writing.map(|writing| writing.join()))
    });
    let done =
        done.map_err(|message| Failure { kind: ProblemKind::CouldNotLook, message, hints: Vec::new() })?;
    let written = written.map(|written| {
        let written = written.map_err(|_| Failure::internal("the writes broke off"))?;
        written.map_err(|error| Failure::internal(format!("no sockets can be had: {error}")))
    });
    let mut checks: Vec<CheckResult> = done.iter().map(|done| check(done, &name)).collect();
    let left = steps.iter().skip(done.len());
    checks.extend(
        left.map(|step| {
            CheckResult::new(&step.name, "steps", "").with_skipped("a step before it has failed")
        }),
    );
    let took: Duration = done.iter().map(|done| done.took).sum();
    let mut chapter = Chapter::of_checks("steps", "Steps", checks);
    let well = done.iter().filter(|done| done.failed.is_none()).count();
    chapter.headline =
        format!("{} of {} done, {:.1} s", well, plural(steps.len(), "step"), took.as_secs_f64());
    let mut draft = Draft::new("steps", Source::new("steps", name));
    draft.chapters.push(chapter);
    draft.chapters.extend(written.transpose()?);
    Ok(Answer::Report(Box::new(draft.conclude())))
}

fn check(done: &Done, file: &str) -> CheckResult {
    let check = CheckResult::new(&done.name, "steps", "the step comes about");
    match &done.failed {
        None => check,
        Some((why, false)) => check.with_errors([why.clone()]),
        Some((why, true)) => {
            let object = ObjectRef::new("seaworthy.dev/v1alpha1", "Steps", "", file);
            check.with_findings([Finding::new(
                "STEP_FAILED",
                Outcome::Fail,
                object,
                format!("{}: {why}", done.name),
            )])
        }
    }
}
