//! The work of `copy`: takes, shows, renames, anonymizes, loads and compares copies of clusters.

mod load;

pub use copy::DataSource;
pub use load::{LoadRequest, load};

use crate::Frontend;
use crate::failure::Failure;
use crate::files;
use crate::input::{Input, draft};
use copy::{NameMap, WrittenArchive};
use object::{GroupResource, Value};
use report::{Draft, Headline, Report, plural};
use source::{Loaded, Options, Record};
use std::path::Path;

/// The size limit of the `--map`, `--key` and `--data` files.
const NAMES_BYTES_MAX: u64 = 16 << 20;
/// The shortest key for pseudonyms.
const KEY_BYTES_MIN: usize = 16;

/// Saves a live cluster in an archive.
pub fn take(
    input: &Input,
    keeps_secrets: bool,
    output: &Path,
    frontend: &dyn Frontend,
) -> Result<Report, Failure> {
    if input.live().is_none() {
        return Err(Failure::usage("`seaworthy copy take` needs a live cluster, and cannot read files with -f")
            .hint("select a cluster with --context or --kubeconfig. If you already have exported files, pass them directly to other commands with -f"));
    }

    let options = Options { secrets: keeps_secrets, ..Options::default() };
    let loaded = read(input, frontend, &options)?;
    let record = loaded.record.clone().unwrap_or_default();
    let written = write(output, loaded.view.snapshot().iter(), &record, frontend)?;

    let mut draft = draft("copy", &loaded, input, &[]);
    let mut chapter = written.chapter("Copy");
    chapter.errors.extend(copy::missing_lists(&record));
    announce(&mut draft, &written.archive);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

/// Reports what an archive contains and what it lacks.
pub fn show(archive: &Path, frontend: &dyn Frontend) -> Result<Report, Failure> {
    let source = Input::files(archive);
    let options = Options { reduce_secrets: Some(rules::calls::addresses_only), ..Options::default() };
    let loaded = source.read(frontend, &options)?;

    let mut draft = draft("copy", &loaded, &source, &[]);
    let chapter = copy::describe(&loaded);
    draft.headline =
        Headline::default().passed(format!("The archive contains {}", plural(loaded.objects, "object")));
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

/// Writes a copy with the names of the file `map`.
pub fn rename(
    input: &Input,
    map: &Path,
    keeps_secrets: bool,
    output: &Path,
    frontend: &dyn Frontend,
) -> Result<Report, Failure> {
    let text = files::read(map, NAMES_BYTES_MAX)?;
    let names = NameMap::parse(&map.display().to_string(), &text);
    let names = names.map_err(|error| Failure::usage(error.to_string()))?;

    let options = Options { secrets: keeps_secrets || input.live().is_none(), ..Options::default() };
    let loaded = read(input, frontend, &options)?;
    if let Some(damaged) = damaged(&loaded, input) {
        return Ok(damaged);
    }

    let mut renamed =
        copy::rename(&loaded.view, &names).map_err(|error| Failure::usage(error.to_string()))?;
    let mut record = names.rename_record(&copy::record_of(&loaded));

    // A copy has the values of Secrets only if it was taken with them on purpose. Manifests have them in any case.
    if loaded.record.is_none() && !keeps_secrets {
        for (_, object) in &mut renamed.objects {
            source::redact::redact_for_copy(object);
        }
        record.secrets = false;
    }

    let written = write(
        output,
        renamed.objects.iter().map(|(resource, object)| (resource, object)),
        &record,
        frontend,
    )?;

    let mut draft = draft("copy", &loaded, input, &[]);
    let chapter = renamed.chapter(&names, &written);
    announce(&mut draft, &written.archive);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

/// Writes a copy with pseudonyms, which are random unless a key is given.
pub fn anonymize(
    input: &Input,
    key_file: Option<&Path>,
    output: &Path,
    frontend: &dyn Frontend,
) -> Result<Report, Failure> {
    let key = match key_file {
        Some(path) => files::read(path, NAMES_BYTES_MAX)?.into_bytes(),
        None => copy::random_key(),
    };
    if key.len() < KEY_BYTES_MIN {
        return Err(Failure::usage(format!(
            "--key: the key is too short; it needs at least {KEY_BYTES_MIN} bytes"
        ))
        .hint("create a key with: head -c 32 /dev/urandom | base64 > key"));
    }

    let options = Options { secrets: true, ..Options::default() };
    let loaded = read(input, frontend, &options)?;
    if let Some(damaged) = damaged(&loaded, input) {
        return Ok(damaged);
    }

    let known = rules::ALL.iter().flat_map(|check| check.reads.iter().copied());
    let bar = frontend.progress("anonymizing");
    let new = copy::anonymise(&loaded.view, &copy::record_of(&loaded), &key, known);
    bar.finish_and_clear();
    if !new.leaked.is_empty() {
        let leaked = new.leaked.join(", ");
        return Err(Failure::internal(format!(
            "nothing was written, because these words could not be anonymized: {leaked}"
        ))
        .hint(
            "replace the words that could not be anonymized with `seaworthy copy rename`, then anonymize the new archive",
        ));
    }

    let objects = new.objects.iter().map(|(resource, object)| (resource, object));
    let written = write(output, objects, &new.record, frontend)?;

    // The name of the source must not appear in the report either.
    let mut draft = Draft::new("copy", report::Source::new("copy", "anonymized").objects(written.objects));
    let chapter = new.chapter(&written);
    announce(&mut draft, &written.archive);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

/// Compares two clusters or copies. `names` are the user's names for the inputs.
pub fn diff(names: [&str; 2], inputs: &[Input; 2], frontend: &dyn Frontend) -> Result<Report, Failure> {
    let one = read(&inputs[0], frontend, &Options::default())?;
    let other = read(&inputs[1], frontend, &Options::default())?;

    let source = report::Source::new("clusters", names.join(", "));
    let mut draft = Draft::new("copy", source);

    // A copy is named after the last component of its path.
    let names = names.map(|name| name.rsplit('/').find(|part| !part.is_empty()).unwrap_or(name));
    let clusters = [(names[0], &one), (names[1], &other)];
    let mut chapter = copy::compare(clusters);
    for (name, loaded) in clusters {
        let lacks = loaded.record.iter().flat_map(copy::missing_lists);
        chapter.errors.extend(lacks.map(|lack| format!("{name}: {lack}")));
        draft.notes.extend(loaded.problems.iter().map(|error| format!("{name}: {error}")));
    }

    let result = if chapter.findings.is_empty() { "No differences found" } else { "The clusters differ" };
    draft.headline = Headline::default().passed(result);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn read(input: &Input, frontend: &dyn Frontend, options: &Options<'_>) -> Result<Loaded, Failure> {
    input.read_by(|config, options| frontend.block_on(copy::take(config, options)), frontend, options)
}

/// Returns a report if part of the source could not be read. A partial copy would look like a complete one.
fn damaged(loaded: &Loaded, source: &Input) -> Option<Report> {
    let mut draft = draft("copy", loaded, source, &[]);
    draft.notes = vec![
        "nothing was done, because part of the input could not be read and the result would be incomplete"
            .to_owned(),
    ];
    (!loaded.problems.is_empty()).then(|| draft.conclude())
}

fn write<'a>(
    path: &Path,
    objects: impl Iterator<Item = (&'a GroupResource, &'a Value)>,
    record: &Record,
    frontend: &dyn Frontend,
) -> Result<WrittenArchive, Failure> {
    let bar = frontend.progress("writing");
    let shown = objects.inspect(|_| bar.inc(1));
    let written = copy::write(path, shown, record);
    bar.finish_and_clear();
    written.map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))
}

/// Sets the last line and the suggested commands for a new archive.
fn announce(draft: &mut Draft, archive: &Path) {
    draft.headline = Headline::default().passed(format!("Wrote {}", archive.display()));
    let archive = files::quoted(archive);
    draft.next = vec![format!("seaworthy check -f {archive}"), format!("seaworthy trial -f {archive}")];
}
