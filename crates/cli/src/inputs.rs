//! Keeps a command from overwriting the files that it reads.

use crate::output::{FILES, Format};
use clap::ArgMatches;
use host::files::is_same_file;
use pipeline::failure::Failure;
use std::io::Read;
use std::path::{Path, PathBuf};

/// The arguments that name what a command writes.
const OUTPUTS: [&str; 3] = ["output", "save_baseline", "runbook"];
/// The arguments that hold a path or a name. All others that name a file are of the type `PathBuf`.
const PATHS_OR_NAMES: [&str; 3] = ["scenario", "target", "file"];

/// Refuses a command line whose output would replace one of its inputs. `report_folder` may be a default that is not
/// among the arguments.
pub(crate) fn protect(matches: &ArgMatches, report_folder: Option<&Path>) -> Result<(), Failure> {
    let is_copy = matches.subcommand_name() == Some("copy");
    let mut command = "";
    let mut matches = matches;
    while let Some(inner) = matches.subcommand() {
        (command, matches) = inner;
    }
    let paths = |id: &str| -> Vec<PathBuf> {
        let is_path = matches.try_get_many::<PathBuf>(id).is_ok() || PATHS_OR_NAMES.contains(&id);
        let given = matches.try_get_raw(id).ok().flatten().filter(|_| is_path).into_iter().flatten();
        given.map(|path| if path == "-" { "/dev/stdin".into() } else { path.into() }).collect()
    };
    // A baseline is an earlier report, and is meant to be replaced.
    let inputs = matches.ids().map(clap::Id::as_str).filter(|id| !OUTPUTS.contains(id) && *id != "baseline");
    let mut inputs: Vec<PathBuf> = inputs.flat_map(paths).collect();
    inputs.extend(paths("merge").iter().flat_map(|path| pipeline::clusters::find_reports(path)));
    let files = |output: PathBuf| FILES.map(|(name, _)| output.join(name)).into_iter().chain([output]);
    // A command that writes a copy may replace the archive that it reads.
    let replaces_archive =
        |output: &Path| is_copy && matches!(command, "take" | "rename" | "anonymize") && is_gzip(output);
    // `-o json` selects a format, and does not touch a file named `json`.
    let outputs = paths("output").into_iter().filter(|output| Format::named(output).is_none());
    let outputs = outputs
        .chain(paths("save_baseline"))
        .chain(paths("runbook"))
        .chain(report_folder.map(Path::to_owned));
    let mut outputs = outputs.flat_map(files).filter(|output| output.is_file());
    match outputs
        .find(|output| inputs.iter().any(|input| is_read_from(output, input)) && !replaces_archive(output))
    {
        Some(output) => Err(Failure::usage(format!(
            "{} is an input of this command and would be overwritten",
            output.display()
        ))
        .hint("write the output to another file")),
        None => Ok(()),
    }
}

fn is_read_from(file: &Path, input: &Path) -> bool {
    let is_below = || Some(file.canonicalize().ok()?.starts_with(input.canonicalize().ok()?));
    is_same_file(file, input) || input.is_dir() && is_below() == Some(true) && holds_manifests(file)
}

/// Returns whether a file holds manifests, and not the report of an earlier run.
fn holds_manifests(file: &Path) -> bool {
    // Every YAML file counts, which also protects a manifest that cannot be parsed.
    let is_yaml = file.extension().is_some_and(|extension| extension == "yaml" || extension == "yml");
    is_yaml || source::read_objects(&[file.to_owned()], None).is_ok_and(|read| !read.objects.is_empty())
}

fn is_gzip(path: &Path) -> bool {
    let mut magic = [0; 2];
    std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut magic)).is_ok()
        && magic == [0x1f, 0x8b]
}

/// Keeps the paths on the command line readable in messages. CI systems name their directories with UUIDs.
pub(crate) fn keep_paths_readable(matches: &ArgMatches) {
    let matches = crate::matches::leaf(matches);
    let mut paths = vec![std::env::temp_dir(), std::env::current_dir().unwrap_or_default()];

    for id in matches.ids() {
        if let Ok(Some(given)) = matches.try_get_many::<PathBuf>(id.as_str()) {
            paths.extend(given.cloned());
        }
    }
    for path in paths {
        redact::add_name(&path.to_string_lossy());
    }
}
