//! The state directory, which keeps a cluster's objects and credentials across restarts.
//!
//! `objects` is a snapshot of all objects at one revision, and `changes` a log of later writes, one per line.
//! Each change is handed to the operating system as soon as it is committed, so it survives a crash of the
//! process; a crash of the machine may lose the last ones. `objects` is rewritten when `changes` grows large.

use crate::authority::CertificateAuthority;
use crate::server::StopHandle;
use controlplane::World;
use object::json::{self, Limits};
use object::{GroupResource, ObjectExt, Text, Value, value};
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{BufRead, BufReader, BufWriter, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;
use store::{Event, EventKind, Indexes, Snapshot};

/// The version of the file format.
const FORMAT: i64 = 1;
/// The maximum number of queued commits. Beyond that, the simulation waits for the disk.
const WAITING_MAX: usize = 10_000;
/// `objects` is rewritten when `changes` exceeds both this many bytes and the size of `objects`.
const CHANGES_BYTES_MIN: u64 = 16 << 20;
/// The longest line, in bytes: far above the largest object that etcd takes.
const LINE_BYTES_MAX: usize = 64 << 20;

/// Why a state directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StateError {
    #[error("{}: {source}", path.display())]
    File { path: PathBuf, source: std::io::Error },
    /// Another process uses the directory.
    #[error("{} is in use by another simulated cluster", .0.display())]
    InUse(PathBuf),
    /// A file was not written by this program, or is damaged.
    #[error("{}, line {line}: {source}", path.display())]
    Corrupt { path: PathBuf, line: usize, source: RecordError },
}

/// Why a line of a state file is invalid.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    #[error(transparent)]
    Json(#[from] json::JsonError),
    #[error(
        "the saved cluster state has an unsupported format; this version of seaworthy reads format {FORMAT}"
    )]
    UnsupportedFormat,
    #[error("the saved cluster state is corrupt: an entry has no revision number")]
    NoRevision,
    #[error("the saved cluster state is corrupt: an entry has no resource type")]
    NoResource,
    #[error("the saved cluster state is corrupt: an entry has no object name")]
    NoObject,
}

/// The contents of a state directory.
#[derive(Clone, Debug, Default)]
pub struct SavedState {
    /// Every object; `None` if the directory is new.
    pub state: Option<Snapshot>,
    /// The cluster's CA.
    pub authority: Option<CertificateAuthority>,
    /// The cluster's token.
    pub token: Option<String>,
}

/// A state directory, locked by this process until everything is written.
#[derive(Debug)]
pub struct StateDirectory {
    directory: PathBuf,
    /// Locked as long as it is open.
    _lock: File,
}

/// A message to the writer thread.
pub(crate) enum WriterMessage {
    /// The initial snapshot.
    State(Snapshot),
    /// One commit, with the state after it.
    Commit(Vec<Event>, Snapshot),
    /// Flush and stop.
    End,
}

/// The thread that writes a cluster's commits, until it is closed.
#[derive(Debug)]
pub(crate) struct StateWriter {
    waiting: SyncSender<WriterMessage>,
    thread: JoinHandle<Result<(), StateError>>,
}

impl StateDirectory {
    /// Opens a directory, creating it if necessary, and reads its contents. Existing state is unchanged on
    /// failure.
    pub fn open(directory: &Path) -> Result<(Self, SavedState), StateError> {
        let at = |name: &str| directory.join(name);
        std::fs::create_dir_all(directory).map_err(in_file(directory))?;
        let lock = OpenOptions::new()
            .create(true)
            .truncate(false)
            .write(true)
            .open(at("lock"))
            .map_err(in_file(directory))?;
        lock.try_lock().map_err(|_| StateError::InUse(directory.to_owned()))?;
        let this = Self { directory: directory.to_owned(), _lock: lock };
        let certificate = read_if_there(&at("ca.crt"))?;
        let key = read_if_there(&at("ca.key"))?;
        let authority =
            certificate.zip(key).map(|(certificate, key)| CertificateAuthority { certificate, key });
        let token = read_if_there(&at("token"))?.map(|token| token.trim().to_owned());
        let state = read_state(&at("objects"), &at("changes"))?;
        Ok((this, SavedState { state, authority, token }))
    }

    /// Saves the CA and the token.
    pub fn save_credentials(&self, authority: &CertificateAuthority, token: &str) -> Result<(), StateError> {
        let files = [("ca.crt", &*authority.certificate), ("ca.key", &*authority.key), ("token", token)];
        files.iter().try_for_each(|(name, text)| {
            let path = self.directory.join(name);
            replace(&path, |file| file.write_all(text.as_bytes()))
        })
    }

    /// Starts the writer thread. If it fails, it stops the server, because unsaved changes would be lost.
    pub(crate) fn writer(self, stop: StopHandle) -> std::io::Result<StateWriter> {
        let (waiting, received) = sync_channel(WAITING_MAX);
        let thread = std::thread::Builder::new().name("state".to_owned()).spawn(move || {
            let written = write_all(&self.directory, &received);
            if let Err(error) = &written {
                tracing::warn!(%error, "cannot write the state directory; stopping");
                stop.stop();
            }
            written
        })?;
        Ok(StateWriter { waiting, thread })
    }
}

/// Writes messages until `End`.
fn write_all(directory: &Path, received: &Receiver<WriterMessage>) -> Result<(), StateError> {
    let mut log: Option<ChangeLog> = None;
    while let Ok(first) = received.recv() {
        let mut last = None;
        // Queued messages are flushed together.
        for written in std::iter::once(first).chain(received.try_iter().take(WAITING_MAX)) {
            match (written, &mut log) {
                (WriterMessage::State(state), _) => log = Some(ChangeLog::begin(directory, &state)?),
                (WriterMessage::Commit(events, after), Some(log)) => {
                    log.add(&events)?;
                    last = Some(after);
                }
                (WriterMessage::Commit(..), None) => {}
                (WriterMessage::End, _) => return log.map_or(Ok(()), ChangeLog::end),
            }
        }
        if let (Some(log), Some(last)) = (&mut log, last) {
            log.flush(&last)?;
        }
    }
    Ok(())
}

impl StateWriter {
    /// Saves a world's current state and every later commit.
    pub(crate) fn follow(waiting: SyncSender<WriterMessage>, world: &World) {
        // A writer that has failed has already stopped the server.
        let _ = waiting.send(WriterMessage::State(world.snapshot()));
        world.observe(Box::new(move |commit| {
            let _ = waiting.send(WriterMessage::Commit(commit.events.clone(), commit.after.clone()));
        }));
    }

    /// Returns a sender with which another thread can [`StateWriter::follow`] a world.
    pub(crate) fn sender(&self) -> SyncSender<WriterMessage> {
        self.waiting.clone()
    }

    /// Waits until everything is written. Returns any write error, including earlier ones.
    pub(crate) fn close(self) -> Result<(), StateError> {
        let _ = self.waiting.send(WriterMessage::End);
        self.thread.join().unwrap_or(Ok(()))
    }
}

fn in_file(path: &Path) -> impl FnOnce(std::io::Error) -> StateError + use<'_> {
    move |source| StateError::File { path: path.to_owned(), source }
}

fn read_if_there(path: &Path) -> Result<Option<String>, StateError> {
    match std::fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(in_file(path)(error)),
    }
}

/// Replaces a file atomically.
fn replace(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> std::io::Result<()>,
) -> Result<(), StateError> {
    let draft = path.with_extension("new");
    let written = create_private(&draft).and_then(|file| {
        let mut file = BufWriter::new(file);
        write(&mut file)?;
        file.into_inner().map_err(std::io::IntoInnerError::into_error)?.sync_all()?;
        std::fs::rename(&draft, path)
    });
    written.map_err(in_file(path))
}

/// Creates an empty file that only its owner can read, because the objects include Secrets.
fn create_private(path: &Path) -> std::io::Result<File> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.open(path)
}

// ----- reading -----

type Objects = BTreeMap<(GroupResource, Text, Text), Value>;

/// Reads everything; `None` if there is no file of objects.
fn read_state(objects: &Path, changes: &Path) -> Result<Option<Snapshot>, StateError> {
    let mut stored = Objects::new();
    let mut revision = 0;
    let mut has_header = false;
    let found = each_line(objects, |line| {
        // The first line holds the format and the revision; every other line holds an object.
        if !has_header {
            has_header = true;
            if line["format"] != FORMAT {
                return Err(RecordError::UnsupportedFormat);
            }
            revision = revision_of(line)?;
            return Ok(());
        }
        put(&mut stored, line).map(drop)
    })?;
    if !found || !has_header {
        return Ok(None);
    }

    let mut last = revision;
    each_line(changes, |line| {
        let at = revision_of(line)?;
        last = last.max(at);
        // The log may still contain changes from before the snapshot.
        if at > revision {
            if line["object"].is_null() {
                stored.remove(&(resource_of(line)?, text(line, "namespace"), text(line, "name")));
            } else {
                put(&mut stored, line)?;
            }
        }
        Ok(())
    })?;

    let mut state = Snapshot::empty_at(last);
    let indexes = Indexes::kubernetes();
    for ((resource, ..), object) in stored {
        // Every object had a valid key when it was written.
        let _ = state.insert(&resource, object, &indexes);
    }
    Ok(Some(state))
}

fn revision_of(line: &Value) -> Result<u64, RecordError> {
    let revision = line["revision"].as_i64().and_then(|revision| u64::try_from(revision).ok());
    revision.ok_or(RecordError::NoRevision)
}

fn text(line: &Value, field: &str) -> Text {
    line[field].str().into()
}

fn resource_of(line: &Value) -> Result<GroupResource, RecordError> {
    let resource = line["resource"].str();
    let group = line["group"].str();
    if resource.is_empty() { Err(RecordError::NoResource) } else { Ok(GroupResource::new(group, resource)) }
}

fn put(objects: &mut Objects, line: &Value) -> Result<(), RecordError> {
    let object = &line["object"];
    if object.name().is_empty() {
        return Err(RecordError::NoObject);
    }
    let key = (resource_of(line)?, object.namespace().into(), object.name().into());
    objects.insert(key, object.clone());
    Ok(())
}

/// Reads a file line by line, ignoring a last line that was cut off by a crash. Returns whether the file
/// exists.
fn each_line(
    path: &Path,
    mut take: impl FnMut(&Value) -> Result<(), RecordError>,
) -> Result<bool, StateError> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        Err(error) => return Err(in_file(path)(error)),
    };
    let mut reader = BufReader::new(file);
    let mut bytes = Vec::new();
    for line in 1.. {
        bytes.clear();
        reader.read_until(b'\n', &mut bytes).map_err(in_file(path))?;
        if bytes.last() != Some(&b'\n') {
            break;
        }
        let broken = |source| StateError::Corrupt { path: path.to_owned(), line, source };
        let limits = Limits { bytes_max: LINE_BYTES_MAX, ..Limits::default() };
        let value = json::parse_within(&bytes, limits).map_err(|error| broken(error.into()))?;
        take(&value).map_err(broken)?;
    }
    Ok(true)
}

// ----- writing -----

/// The snapshot and the open log of changes.
struct ChangeLog {
    objects: PathBuf,
    changes: PathBuf,
    file: BufWriter<File>,
    written: u64,
    /// How large the file of changes may get.
    limit: u64,
}

impl ChangeLog {
    fn begin(directory: &Path, state: &Snapshot) -> Result<Self, StateError> {
        let objects = directory.join("objects");
        let changes = directory.join("changes");
        write_objects(&objects, state)?;
        let file = create_private(&changes).map_err(in_file(&changes))?;
        let size = std::fs::metadata(&objects).map_err(in_file(&objects))?.len();
        Ok(Self {
            objects,
            changes,
            file: BufWriter::new(file),
            written: 0,
            limit: size.max(CHANGES_BYTES_MIN),
        })
    }

    fn add(&mut self, events: &[Event]) -> Result<(), StateError> {
        for event in events {
            let mut line = value!({
                "revision": event.revision, "group": &event.resource.group, "resource": &event.resource.resource,
            });
            if event.kind == EventKind::Deleted {
                line.set(&["namespace"], event.namespace());
                line.set(&["name"], event.name());
            } else {
                line.set(&["object"], &event.object);
            }
            let mut bytes = json::to_vec(&line);
            bytes.push(b'\n');
            self.written += bytes.len() as u64;
            self.file.write_all(&bytes).map_err(in_file(&self.changes))?;
        }
        Ok(())
    }

    /// Flushes the log, and starts a new snapshot from `state` if the log is too large.
    fn flush(&mut self, state: &Snapshot) -> Result<(), StateError> {
        self.file.flush().map_err(in_file(&self.changes))?;
        if self.written > self.limit {
            let directory = self.objects.parent().unwrap_or(Path::new("")).to_owned();
            *self = Self::begin(&directory, state)?;
        }
        Ok(())
    }

    fn end(mut self) -> Result<(), StateError> {
        self.file.flush().and_then(|()| self.file.get_ref().sync_all()).map_err(in_file(&self.changes))
    }
}

fn write_objects(path: &Path, state: &Snapshot) -> Result<(), StateError> {
    replace(path, |file| {
        writeln!(file, "{}", json::to_string(&value!({"format": FORMAT, "revision": state.revision()})))?;
        for (resource, object) in state.iter() {
            let line = value!({"group": &resource.group, "resource": &resource.resource, "object": object});
            writeln!(file, "{}", json::to_string(&line))?;
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use store::{Store, Transaction};

    fn config_map(name: &str, data: &str) -> Value {
        value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "a", "name": name}, "data": {"k": data}})
    }

    fn write(directory: &Path, store: &mut Store, transactions: Vec<Transaction>) {
        let (state, _) = StateDirectory::open(directory).expect("a folder");
        let writer = state.writer(StopHandle::default()).expect("a thread");
        let send = |written| writer.sender().send(written).expect("the thread lives");
        send(WriterMessage::State(store.snapshot()));
        for transaction in transactions {
            let before = store.revision();
            store.commit(transaction).expect("committed");
            let events: Vec<Event> = store.events_after(before).expect("kept").cloned().collect();
            send(WriterMessage::Commit(events, store.snapshot()));
        }
        writer.close().expect("closed");
    }

    #[test]
    fn committed_objects_survive_reopening() {
        let temporary = host::files::temporary_directory("state").expect("a directory");
        let maps = GroupResource::new("", "configmaps");
        let mut store = Store::new();
        store.commit(Transaction::create(&maps, config_map("old", "1"))).expect("committed");
        let steps = vec![
            Transaction::create(&maps, config_map("new", "1")),
            Transaction::create(&maps, config_map("gone", "1")),
            Transaction::delete(&maps, "a", "gone"),
        ];
        write(temporary.path(), &mut store, steps);
        let (_, kept) = StateDirectory::open(temporary.path()).expect("a folder");
        let state = kept.state.expect("there is one");
        assert_eq!(state.revision(), store.revision());
        assert!(state.iter().eq(store.current().iter()));
    }

    #[test]
    fn a_truncated_line_is_skipped_and_a_corrupt_one_is_reported() {
        let temporary = host::files::temporary_directory("state").expect("a directory");
        let maps = GroupResource::new("", "configmaps");
        write(
            temporary.path(),
            &mut Store::new(),
            vec![Transaction::create(&maps, config_map("whole", "1"))],
        );
        let changes = temporary.path().join("changes");
        let whole = std::fs::read_to_string(&changes).expect("text");
        std::fs::write(&changes, format!("{whole}{{\"revision\": 3, \"obj")).expect("written");
        let (directory, kept) = StateDirectory::open(temporary.path()).expect("a folder");
        assert_eq!(kept.state.expect("there is one").len(), 1);
        drop(directory);
        std::fs::write(&changes, format!("{whole}nonsense\n")).expect("written");
        let error = StateDirectory::open(temporary.path()).expect_err("broken").to_string();
        assert!(error.contains("changes, line 2: "), "{error}");
    }

    #[test]
    fn a_state_directory_is_locked_by_one_process() {
        let temporary = host::files::temporary_directory("state").expect("a directory");
        let first = StateDirectory::open(temporary.path()).expect("a folder");
        assert!(matches!(StateDirectory::open(temporary.path()), Err(StateError::InUse(_))));
        drop(first);
        StateDirectory::open(temporary.path()).expect("free again");
    }
}
