//! The last report of each `check` task, which its next run compares with.
//!
//! It is a copy, because a long outage of the API server or another task's large files can displace the run that wrote it.

use host::files::Readers;
use std::io;
use std::path::Path;
use std::time::Duration;

/// The subdirectory of the state.
pub(crate) const DIRECTORY: &str = "previous";
/// The report of a removed task or object is deleted at this age.
const AGE_MAX: Duration = Duration::from_hours(24 * 45);

/// Copies a report into the directory, and deletes the reports that have expired.
pub(crate) fn keep(report: &Path, directory: &Path, name: &str) -> io::Result<()> {
    std::fs::create_dir_all(directory)?;
    host::files::write(&directory.join(name), &std::fs::read(report)?, Readers::Owner)?;

    for entry in directory.read_dir()? {
        let entry = entry?;
        if entry.metadata()?.modified()?.elapsed().is_ok_and(|age| age > AGE_MAX) {
            std::fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}
