//! `trial --fixes`: repeats the trial on patched copies, and writes the patches that pass.

mod directory;
mod of_change;
mod of_cluster;
mod source_diffs;

pub(crate) use directory::is_written;
pub(crate) use of_change::Offline;
pub(crate) use of_cluster::search_in_cluster;

use crate::failure::Failure;
use crate::files;
use crate::input::Input;
use directory::FixDirectory;
use report::{Draft, Fixes, Outcome};
use source::{Origins, SourceEdits};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use trial::{Change, Destination, PatchFile, TestedChange};
use view::View;

/// The most trials with patches. One is enough if every patch works.
const TRIALS_MAX: usize = 10;

const NOT_APPLIED: &str = "the change could not be applied";

/// Where the patches are written, and the state of the cluster for which they are meant.
pub struct FixRequest {
    directory: FixDirectory,
    change: Mutex<Option<AppliedChange>>,
}

pub(crate) struct AppliedChange {
    change: Change,
    /// The cluster afterwards, or `None` if the change was not applied as it is written.
    view: Option<View>,
    origins: Origins,
}

impl FixRequest {
    pub fn new(directory: &Path) -> Self {
        Self { directory: FixDirectory::new(directory), change: Mutex::default() }
    }

    pub(crate) fn prepare(&self) -> Result<(), Failure> {
        self.directory.clear()
    }

    /// Makes the patches follow a change, so that they also fix what it breaks, and can edit its files.
    pub(crate) fn follow(&self, change: &Change, tested: &TestedChange, origins: &Origins) {
        let mut findings = tested.chapter.findings.iter();
        let is_rejected =
            findings.any(|it| it.code == trial::codes::ARRIVAL_REFUSED && it.outcome == Outcome::Fail);

        let view = tested.changed.clone().filter(|_| !is_rejected);
        let applied = AppliedChange { change: change.clone(), view, origins: origins.clone() };
        *self.change.lock().unwrap_or_else(PoisonError::into_inner) = Some(applied);
    }

    pub(crate) fn take_change(&self) -> Option<AppliedChange> {
        self.change.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    fn destination(&self, input: &Input) -> Destination {
        Destination { directory: self.directory.path.to_string_lossy().into_owned(), kubectl: kubectl(input) }
    }

    /// Writes the patches, with diffs of the source files other than the `excluded` ones, and adds them to the draft.
    pub(crate) fn write(&self, found: Found, excluded: BTreeSet<PathBuf>, draft: &mut Draft) {
        let Found { mut fixes, mut files, origins } = found;
        let edits = SourceEdits::new(&origins).excluding(excluded);
        let diffs = source_diffs::of(&mut fixes, &files, &edits, &self.directory.path);
        files.extend(diffs);

        // The trial itself is still worth reporting.
        match self.directory.write(&files) {
            Ok(()) => draft.fixes = Some(fixes),
            Err(failure) => draft.problems.push(failure.problem()),
        }
    }
}

/// The result of a search, before it is written.
#[derive(Clone, Default)]
pub(crate) struct Found {
    fixes: Fixes,
    files: Vec<PatchFile>,
    origins: Origins,
}

impl Found {
    fn not_tested(reason: &str) -> Self {
        let fixes = Fixes { summary: format!("No patch could be tested: {reason}."), ..Fixes::default() };
        Self { fixes, ..Self::default() }
    }
}

/// Returns kubectl with the flags that select the cluster that was read, so that a pasted command reaches no other.
fn kubectl(input: &Input) -> String {
    let kubeconfig = input.kubeconfig.iter().map(|path| format!(" --kubeconfig {}", files::quoted(path)));
    let context = input.contexts().into_iter().map(|name| format!(" --context {}", redact::shell_word(name)));

    ["kubectl".to_owned()].into_iter().chain(kubeconfig).chain(context).collect()
}
