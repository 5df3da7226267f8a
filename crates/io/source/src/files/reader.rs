//! Reads paths and streams into a [`Batch`]: opens archives, splits texts, and reports files without objects.

use super::archive::{self, ExpansionCounter, FileFormat};
use super::logs::{self, DumpLogs};
use super::names::{InputName, display_name, listed, names};
use super::text;
use super::{FILE_BYTES_MAX, FILES_MAX, ProgressCallback, STDIN, STREAM, TOTAL_BYTES_MAX};
use super::{foreign_formats, json, split, walk, yaml};
use crate::gather::{Batch, Document, ExportPeriod, Note};
use crate::record::RECORD_BYTES_MAX;
use crate::record::RecordError;
use crate::{LoadProblem, Progress, RECORD_PATH, Record, SourceError};
use host::text::DecodedText;
use object::Value;
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

pub(crate) fn read_all(
    paths: &[PathBuf],
    progress: ProgressCallback<'_>,
    with_logs: bool,
) -> Result<Batch, SourceError> {
    let paths: Vec<PathBuf> = paths.iter().flat_map(|path| listed(path)).collect();
    let mut reader = FileReader { progress, ..FileReader::default() };
    reader.batch.logs = with_logs.then(DumpLogs::default);

    for path in &paths {
        let before = reader.batch.mark();
        reader.path(path)?;
        if paths.len() > 1 && reader.batch.mark() == before {
            reader.add_problem(
                &InputName::new(display_name(path), false),
                "no Kubernetes objects found".to_owned(),
            );
        }
    }
    reader.finish(&paths)
}

pub(super) fn read_one(stream: impl Read, with_logs: bool) -> Result<Batch, SourceError> {
    let mut reader = FileReader::default();
    reader.batch.logs = with_logs.then(DumpLogs::default);

    reader.stream(stream)?;
    reader.finish(&[STDIN.into()])
}

#[derive(Default)]
struct FileReader<'a> {
    batch: Batch,
    progress: ProgressCallback<'a>,
    /// The total size of the manifests so far.
    bytes: u64,
    /// The number of archive entries so far.
    packed_files: usize,
}

impl FileReader<'_> {
    fn path(&mut self, path: &Path) -> Result<(), SourceError> {
        let unreadable = |reason: io::Error| match reason.kind() {
            ErrorKind::NotFound => SourceError::NoSuchPath { path: path.to_owned() },
            _ => SourceError::Unreadable { path: path.to_owned(), reason },
        };
        if path == Path::new(STDIN) {
            return self.stream(io::stdin().lock());
        }
        if std::fs::metadata(path).map_err(unreadable)?.is_dir() {
            std::fs::read_dir(path).map_err(unreadable)?;
            return self.directory(path);
        }
        let mut file = std::fs::File::open(path).map_err(unreadable)?;
        self.top(&InputName::new(path.display().to_string(), false).with_size_of(&file), &mut file);
        Ok(())
    }

    fn stream(&mut self, mut stream: impl Read) -> Result<(), SourceError> {
        // An unreadable stream is an error of the source, not a problem in one file.
        let mut head = Vec::new();
        let read = stream.by_ref().take(archive::HEAD_BYTES as u64).read_to_end(&mut head);
        read.map_err(|reason| SourceError::Unreadable { path: STREAM.into(), reason })?;
        self.top(&InputName::new(STREAM.to_owned(), false), &mut head.as_slice().chain(stream));
        Ok(())
    }

    fn directory(&mut self, path: &Path) -> Result<(), SourceError> {
        let walked = walk::walk(path)?;
        self.batch.problems.extend(walked.problems);
        let total = walked.files.len();
        for (done, file) in walked.files.iter().enumerate() {
            let named = InputName::new(file.display().to_string(), true);
            if let Some(report) = self.progress {
                let objects = self.batch.objects.len();
                let last = named.name.clone();
                report(&Progress { done, total, objects, last });
            }
            match std::fs::File::open(file) {
                Ok(mut opened) => self.top(&named.with_size_of(&opened), &mut opened),
                Err(error) if named.is_manifest(&[]) => {
                    self.add_problem(&named, format!("could not be read: {error}"))
                }
                Err(_) => self.batch.skipped += 1,
            }
            if self.bytes > TOTAL_BYTES_MAX {
                let path = path.to_owned();
                let what = "bytes for all files together".to_owned();
                return Err(SourceError::TooLarge { path, what, limit: TOTAL_BYTES_MAX });
            }
        }
        Ok(())
    }

    /// Reads a file that is not inside an archive. Any error is recorded and ends only this file.
    fn top(&mut self, named: &InputName, file: &mut dyn Read) {
        if let Err(error) = self.file(named, file, &ExpansionCounter::default(), archive::NESTED_MAX) {
            self.add_problem(named, error.to_string());
        }
    }

    /// Reads a file or an archive entry.
    ///
    /// # Errors
    /// If a limit is exceeded, which also aborts the enclosing archives. Other problems are recorded in the
    /// batch.
    fn file(
        &mut self,
        named: &InputName,
        file: &mut dyn Read,
        expansion: &ExpansionCounter,
        depth: usize,
    ) -> io::Result<()> {
        let mut head = Vec::new();
        if let Err(error) = (&mut *file).take(archive::HEAD_BYTES as u64).read_to_end(&mut head) {
            return self.failed(named, error);
        }
        let form = FileFormat::of(&head);
        let is_archive =
            matches!(form, FileFormat::Gzip | FileFormat::Xz | FileFormat::Tar | FileFormat::Zip);
        let foreign_format = foreign_formats::of_bytes(&head);
        let mut whole = head.as_slice().chain(file);
        if is_archive && foreign_format.is_none() {
            let Some(depth) = depth.checked_sub(1) else {
                let message = format!("archives are nested more than {} levels deep", archive::NESTED_MAX);
                return Err(io::Error::new(ErrorKind::QuotaExceeded, message));
            };
            let read = self.archive(form, named, &mut whole, expansion, depth);
            return read.or_else(|error| self.failed(named, error));
        }

        if named.is_discovered && named.is_timestamp_file() && ExportPeriod::parse(&head).is_some() {
            let (bytes, error) = self.bytes(named, &mut whole);
            self.batch.export_periods.extend(ExportPeriod::parse(&bytes));
            return error.map_or(Ok(()), |error| self.failed(named, error));
        }
        if named.is_discovered && named.has_talos_resources(&head) {
            self.batch.notes.add(&named.name, Note::TalosResources);
            return Ok(());
        }

        if named.is_discovered && self.batch.logs.is_some() {
            if let Some((logs, name)) = self.batch.logs.as_mut().zip(logs::name_of(&named.name)) {
                return logs.read(name, &mut whole).or_else(|error| self.failed(named, error));
            }
            if head.starts_with(split::LOG_BEGINS.as_bytes()) {
                let (bytes, error) = self.bytes(named, &mut whole);
                self.batch.logs.iter_mut().for_each(|logs| logs.scan(&String::from_utf8_lossy(&bytes)));
                return error.map_or(Ok(()), |error| self.failed(named, error));
            }
        }

        if named.is_discovered && !named.is_manifest(&head) {
            self.batch.skipped += 1;
            return Ok(());
        }
        if let FileFormat::Unsupported(name, command) = form {
            self.add_problem(
                named,
                format!("{name} compression is not supported; unpack the file first with {command}"),
            );
            return Ok(());
        }
        if let Some(message) = foreign_format {
            self.add_problem(named, message);
            return Ok(());
        }
        let (bytes, error) = self.bytes(named, &mut whole);
        if let Some(error) = error {
            self.failed(named, error)?;
        }
        self.text(named, bytes);
        Ok(())
    }

    fn archive(
        &mut self,
        form: FileFormat,
        named: &InputName,
        packed: &mut dyn Read,
        expansion: &ExpansionCounter,
        depth: usize,
    ) -> io::Result<()> {
        if form == FileFormat::Gzip {
            return self.file(&named.unpacked(), &mut expansion.gunzip(packed), expansion, depth);
        }
        if form == FileFormat::Xz {
            let entries_before = self.packed_files;
            let mut unpacked = expansion.unxz(packed);
            self.file(&named.unpacked(), &mut unpacked, expansion, depth)?;

            // A tar ends before the checksum of its stream, which reveals damage and truncation.
            if self.packed_files > entries_before {
                io::copy(&mut unpacked, &mut io::sink())?;
            }
            return Ok(());
        }

        // The central directory is at the end of a zip, so the whole file is needed.
        let (bytes, error) =
            if form == FileFormat::Zip { self.bytes(named, packed) } else { (Vec::new(), None) };
        if let Some(error) = error {
            return Err(error);
        }
        let visit = |entry: &str, file: &mut dyn Read| {
            self.packed_files += 1;
            if self.packed_files > FILES_MAX {
                let message = format!("the archives contain more than {FILES_MAX} files");
                return Err(io::Error::new(ErrorKind::QuotaExceeded, message));
            }
            if entry.trim_start_matches("./") == RECORD_PATH {
                self.record(named, file);
                return Ok(());
            }
            if entry.split('/').any(walk::is_hidden) || is_velero_duplicate(entry) {
                return Ok(());
            }
            self.file(&named.within(entry), file, expansion, depth)
        };
        match form {
            FileFormat::Zip => archive::each_of_zip(&bytes, expansion, visit),
            _ => archive::each_of_tar(packed, visit),
        }
    }

    /// Reads the metadata file of a cluster copy.
    fn record(&mut self, archive: &InputName, file: &mut dyn Read) {
        let mut text = String::new();
        let read = file.take(RECORD_BYTES_MAX).read_to_string(&mut text).map_err(RecordError::Unreadable);
        match read.and_then(|_| Record::parse(&text)) {
            Ok(record) => self.batch.records.push((archive.name.clone(), record)),
            Err(error) => self.add_problem(&archive.within(RECORD_PATH), error.to_string()),
        }
    }

    /// Returns the bytes of a file up to any read error, and that error.
    fn bytes(&mut self, named: &InputName, file: &mut dyn Read) -> (Vec<u8>, Option<io::Error>) {
        // A buffer that grows is copied, and needs twice the memory meanwhile.
        let mut bytes = Vec::with_capacity(named.size.min(FILE_BYTES_MAX) as usize);
        let read = file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes);
        self.bytes += bytes.len() as u64;
        if bytes.len() as u64 > FILE_BYTES_MAX || self.bytes > TOTAL_BYTES_MAX {
            let message = format!(
                "input is too large: the limit is {} GiB per file and {} GiB in total",
                FILE_BYTES_MAX >> 30,
                TOTAL_BYTES_MAX >> 30
            );
            return (Vec::new(), Some(io::Error::new(ErrorKind::QuotaExceeded, message)));
        }
        (bytes, read.err())
    }

    /// Parses the objects in a text.
    fn text(&mut self, named: &InputName, bytes: Vec<u8>) {
        let DecodedText { text, damaged_line } = text::decode(bytes);
        self.batch.logs.iter_mut().for_each(|logs| logs.scan(&text));

        // In an archive, or named as a file, it is out of the reach of its tool.
        if crate::repository::configures_tool(Path::new(&named.name), &text) {
            let message = "a chart or an overlay is rendered only if you pass its unpacked directory";
            return self.add_problem(named, message.to_owned());
        }
        self.documents(named, &text, damaged_line);
    }

    fn documents(&mut self, named: &InputName, text: &str, damaged_line: Option<usize>) {
        let cleared = split::clear(text);
        let (stem, extension) = named.parts();
        let mut file = self.batch.file(&named.name, stem, named.is_discovered);

        let mut nodes_left = Some(yaml::nodes_allowed(text));
        for (document, lines_before) in cleared.documents() {
            if nodes_left.is_none() {
                break;
            }
            // The YAML parser also accepts JSON, but it is slower and loses a whole List on a syntax error.
            let is_json = json::is_likely(document)
                && (extension == "json"
                    || json::starts_with_document(document)
                    || !yaml::is_well_formed(document));
            if is_json {
                json::read(document, lines_before, &mut file);
            } else {
                yaml::read(document, lines_before, &mut nodes_left, &mut file);
            }
        }

        if text.trim() == "null" {
            // Go writes an empty slice as `null`.
            file.add(Document::whole(Value::Null, 1));
        }
        if named.is_discovered
            && extension == "json"
            && file.is_empty()
            && let Ok(scalar) = object::json::parse(text.as_bytes())
        {
            // Some dumps write each value of a ConfigMap to a file of its own.
            return file.add(Document::whole(scalar, 1));
        }

        if file.holds_no_object() {
            let is_text = file.is_empty() && cleared.left_out.is_some();
            let only_text = is_text.then(|| "no Kubernetes objects found, only plain text".to_owned());
            if let Some(message) = foreign_formats::of_text(text).or(only_text) {
                return file.mark_foreign(message);
            }
        }

        if let Some(line) = damaged_line {
            file.note(Note::InvalidUtf8 { line });
        }
        if let Some(left_out) = &cleared.left_out {
            file.note(left_out.note());
        }
    }

    /// Records a read error, or propagates it if a limit was exceeded.
    fn failed(&mut self, named: &InputName, error: io::Error) -> io::Result<()> {
        match error.kind() {
            ErrorKind::QuotaExceeded => return Err(error),
            ErrorKind::UnexpectedEof => {
                self.add_problem(named, "the file is truncated; only its first part was read".to_owned())
            }
            _ => self.add_problem(named, format!("could not be read: {error}")),
        }
        Ok(())
    }

    fn add_problem(&mut self, named: &InputName, message: String) {
        let problem = LoadProblem { file: named.name.clone(), message, ..LoadProblem::default() };

        // A tar and the compressed stream around it report the same error.
        if self.batch.problems.last() != Some(&problem) {
            self.batch.problems.push(problem);
        }
    }

    fn finish(self, paths: &[PathBuf]) -> Result<Batch, SourceError> {
        if self.batch.holds_nothing() {
            return Err(SourceError::Empty { path: names(paths).into(), skipped: self.batch.skipped });
        }
        Ok(self.batch)
    }
}

/// Returns whether a file of a Velero backup is a duplicate or contains no object. Velero stores each object
/// in `resources/RESOURCE/cluster|namespaces/…`, and again below its preferred version.
fn is_velero_duplicate(entry: &str) -> bool {
    let mut parts = entry.trim_start_matches("./").split('/');
    match (parts.next(), parts.next(), parts.next()) {
        (Some("resources"), Some(_), Some(version)) => version.ends_with("-preferredversion"),
        (Some("metadata"), Some("version"), None) => true,
        _ => false,
    }
}
