//! Backs up and restores the database. A backup is an SQLite file followed by a line with its SHA-256 digest, because
//! SQLite does not notice damaged text.

use crate::server::{DATABASE, RUNS, StateError, lock};
use crate::store::{Store, StoreError};
use host::files::{temporary_directory, temporary_directory_in};
use ring::digest::{Context, SHA256};
use rusqlite::{Connection, OpenFlags};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::rc::Rc;

const SQLITE_HEADER: &[u8; 16] = b"SQLite format 3\0";
const TRAILER_LABEL: &str = "\nseaworthy backup sha256:";
const TRAILER_BYTES: usize = TRAILER_LABEL.len() + 65;
const BYTES_MAX: u64 = 16 << 30;

/// The reason why a backup or a restore failed.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Sqlite(#[from] rusqlite::Error),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    State(#[from] StateError),
    #[error("{} does not exist; pass the server's directory with --state", .0.display())]
    NoDatabase(PathBuf),
    #[error("{} exists and is not a Seaworthy backup; choose another file", .0.display())]
    WouldOverwrite(PathBuf),
    #[error("the directory of {} does not exist", .0.display())]
    NoDirectory(PathBuf),
    #[error("the file is incomplete, or was not written by `seaworthy serve --backup`")]
    NotABackup,
    #[error("the backup is damaged: {0}")]
    Damaged(String),
    #[error("the file is larger than {} GiB", BYTES_MAX >> 30)]
    TooLarge,
}

/// The number of runs and findings in a backup.
#[derive(Debug)]
pub struct Contents {
    pub runs: usize,
    pub findings: usize,
}

fn trailer_of(mut database: impl Read) -> io::Result<String> {
    let mut context = Context::new(&SHA256);
    let mut buffer = vec![0; 1 << 16];
    while let count @ 1.. = database.read(&mut buffer)? {
        context.update(&buffer[..count]);
    }
    let digest: String = context.finish().as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    Ok(format!("{TRAILER_LABEL}{digest}\n"))
}

/// Returns the size of the database in a backup, and the trailer after it.
fn stored_trailer(file: &File) -> Option<(u64, [u8; TRAILER_BYTES])> {
    let size = file.metadata().ok()?.len().checked_sub(TRAILER_BYTES as u64)?;
    let mut trailer = [0; TRAILER_BYTES];
    file.read_exact_at(&mut trailer, size).ok()?;
    trailer.starts_with(TRAILER_LABEL.as_bytes()).then_some((size, trailer))
}

/// Checks that this release can use a private copy of a database, and counts its rows.
fn verify(path: &Path) -> Result<Contents, BackupError> {
    fs::set_permissions(path, fs::Permissions::from_mode(0o600))?;
    let store = Store::new(Rc::new(Connection::open(path)?))?;
    let result = store.value::<String>("PRAGMA integrity_check(1)", &[])?.unwrap_or_default();
    if result != "ok" {
        return Err(BackupError::Damaged(result));
    }
    let count =
        |table: &str| store.number(&format!("SELECT count(*) FROM {table}"), &[]).map(|count| count as usize);
    Ok(Contents { runs: count("runs")?, findings: count("findings")? })
}

/// Writes the new file `copy` from one read transaction, which does not block a running server.
fn snapshot(state: &Path, copy: &Path) -> Result<Contents, BackupError> {
    let database = state.join(DATABASE);
    if !database.is_file() {
        return Err(BackupError::NoDatabase(database));
    }
    let source = Connection::open_with_flags(database, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
    source.execute("VACUUM INTO ?", [std::path::absolute(copy)?.to_string_lossy().into_owned()])?;
    let contents = verify(copy)?;
    let mut file = File::options().append(true).open(copy)?;
    file.write_all(trailer_of(File::open(copy)?)?.as_bytes())?;
    file.sync_all()?;
    Ok(contents)
}

/// Writes a backup to a stream, which needs temporary space for a copy of the database.
pub fn write(state: &Path, output: &mut dyn Write) -> Result<Contents, BackupError> {
    let directory = temporary_directory("backup").or_else(|_| temporary_directory_in(state, "backup"))?;
    let copy = directory.path().join(DATABASE);
    let contents = snapshot(state, &copy)?;
    io::copy(&mut File::open(copy)?, output)?;
    output.flush()?;
    Ok(contents)
}

/// Writes a backup to a file, atomically. It replaces only an empty file or an earlier backup.
pub fn save(state: &Path, path: &Path) -> Result<Contents, BackupError> {
    let path = std::path::absolute(path)?;
    // The directory is never created: `missing/../file` would then name a file that the check below did not see.
    let parent = path
        .parent()
        .filter(|parent| parent.is_dir())
        .ok_or_else(|| BackupError::NoDirectory(path.clone()))?;
    let is_backup = || File::open(&path).is_ok_and(|file| stored_trailer(&file).is_some());
    if path.symlink_metadata().is_ok_and(|about| !about.is_file() || about.len() > 0 && !is_backup()) {
        return Err(BackupError::WouldOverwrite(path));
    }
    let directory = temporary_directory_in(parent, "backup")?;
    let copy = directory.path().join(DATABASE);
    let contents = snapshot(state, &copy)?;
    fs::rename(copy, path)?;
    Ok(contents)
}

/// Makes a backup the database of a state directory that no server uses. An existing database and the files of its runs
/// are moved to the returned directory.
pub fn restore(state: &Path, input: &mut dyn Read) -> Result<(Contents, Option<PathBuf>), BackupError> {
    let mut header = Vec::new();
    (&mut *input).take(SQLITE_HEADER.len() as u64).read_to_end(&mut header)?;
    if header != SQLITE_HEADER {
        return Err(BackupError::NotABackup);
    }
    let _lock = lock(state)?;
    let directory = temporary_directory_in(state, "restore")?;
    let copy = directory.path().join(DATABASE);
    let database = state.join(DATABASE);
    let mut file = File::create_new(&copy)?;
    if io::copy(&mut header.as_slice().chain(input).take(BYTES_MAX + 1), &mut file)? > BYTES_MAX {
        return Err(BackupError::TooLarge);
    }
    let (size, trailer) = stored_trailer(&file).ok_or(BackupError::NotABackup)?;
    file.set_len(size)?;
    file.sync_all()?;
    if trailer_of(File::open(&copy)?)?.as_bytes() != trailer {
        return Err(BackupError::Damaged("its checksum does not match".to_owned()));
    }
    let contents = verify(&copy)?;

    // The files of runs move too, because a run of the backup may have the number of another run.
    let names = [RUNS, "state.db-wal", "state.db-shm", DATABASE];
    let existing: Vec<&str> = names.into_iter().filter(|name| state.join(name).exists()).collect();
    let mut aside = None;
    if !existing.is_empty() {
        let target = temporary_directory_in(state, "before-restore")?.keep();
        for name in existing {
            fs::rename(state.join(name), target.join(name))?;
        }
        aside = Some(target);
    }
    fs::rename(copy, database)?;
    File::open(state)?.sync_all()?;
    Ok((contents, aside))
}
