//! Reads commits with the user's `git`. Only plumbing commands are used, which run no hook or filter and write nothing.

use super::unused_edits::may_be_deployed;
use crate::failure::Failure;
use host::process::{self, Child};
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::{Component, Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

const TIME_MAX: Duration = Duration::from_mins(5);
/// `host::process` keeps only the end of a longer output.
const OUTPUT_BYTES_MAX: usize = 64 << 20;

pub(super) struct Git<'a> {
    pub(super) work_tree: &'a Path,
    /// Whether a partial clone may fetch the files that it lacks.
    pub(super) download: bool,
}

pub(super) struct Entry {
    pub(super) kind: EntryKind,
    pub(super) id: String,
    pub(super) path: PathBuf,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum EntryKind {
    File,
    Link,
    Submodule,
}

impl Git<'_> {
    /// Returns the ID of the commit that a revision names.
    pub(super) fn resolve(&self, revision: &str) -> Result<String, Failure> {
        self.run(&["rev-parse", "--git-dir"])?;

        let commit = format!("{revision}^{{commit}}");
        match self.run(&["rev-parse", "--verify", "--end-of-options", &commit]) {
            Ok(id) => Ok(String::from_utf8_lossy(&id).trim().to_owned()),
            Err(_) => Err(Failure::usage(format!(
                "--base: {} has no commit {revision:?}",
                self.work_tree.display()
            ))
            .hint("name a branch, tag or commit; in a shallow clone, get it with git fetch first")),
        }
    }

    /// Returns whether the checked-out branch is known to lack part of a commit's history.
    pub(super) fn is_behind(&self, commit: &str) -> bool {
        self.run(&["merge-base", commit, "HEAD"]).is_ok_and(|common| !common.starts_with(commit.as_bytes()))
    }

    /// Lists the files of a commit, except for those that a sparse checkout leaves out.
    pub(super) fn entries(&self, commit: &str) -> Result<Vec<Entry>, Failure> {
        let index = self.run(&["ls-files", "-t", "-z"])?;
        let sparse = index.split(|byte| *byte == 0).filter_map(|line| line.strip_prefix(b"S "));
        let sparse: BTreeSet<&Path> = sparse.map(path_of).collect();

        let listing = self.run(&["ls-tree", "-r", "-z", "--full-tree", commit])?;
        let mut entries = Vec::new();
        for line in listing.split(|byte| *byte == 0).filter(|line| !line.is_empty()) {
            let Some(entry) = Entry::parse(line) else {
                return Err(Failure::usage(format!(
                    "--base: commit {commit} has a file with an invalid path"
                )));
            };
            if !sparse.contains(entry.path.as_path()) || self.work_tree.join(&entry.path).exists() {
                entries.push(entry);
            }
        }
        Ok(entries)
    }

    /// Lists the files of the working tree that Git does not ignore.
    pub(super) fn current_files(&self) -> Result<Vec<PathBuf>, Failure> {
        let listing = self.run(&["ls-files", "-z", "--cached", "--others", "--exclude-standard"])?;
        Ok(listing.split(|byte| *byte == 0).map(|name| path_of(name).to_owned()).collect())
    }

    /// Passes the content of each file to `take`.
    pub(super) fn read(
        &self,
        entries: &[Entry],
        take: &mut dyn FnMut(&Entry, &[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let ids: String = entries.iter().map(|entry| format!("{}\n", entry.id)).collect();

        let mut command = self.command(&["cat-file", "--batch"]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = Child::spawn_disposable(&mut command)?;
        let mut output = BufReader::new(child.take_stdout().expect("stdout is piped"));

        // Git answers while it reads. If it ends early, the missing answer is the error.
        let mut input = child.take_stdin().expect("stdin is piped");
        std::thread::spawn(move || drop(input.write_all(ids.as_bytes())));

        let mut total = 0;
        for entry in entries {
            let mut header = String::new();
            output.read_line(&mut header)?;

            // A clone may omit large files. If a unit needs one after all, it cannot be rendered.
            if header.ends_with(" missing\n") && !may_be_deployed(&entry.path) {
                continue;
            }

            let Some(size) = header.split_whitespace().nth(2).and_then(|size| size.parse::<u64>().ok())
            else {
                let path = entry.path.display();
                return Err(io::Error::other(format!(
                    "the clone lacks {path}; in a partial clone, pass --download"
                )));
            };
            total += size;
            if size > source::FILE_BYTES_MAX || total > source::TOTAL_BYTES_MAX {
                return Err(io::Error::other("its files are too large; use a sparse checkout"));
            }

            // A line break follows the content.
            let mut content = vec![0; size as usize + 1];
            output.read_exact(&mut content)?;
            take(entry, &content[..size as usize])?;
        }
        child.wait(TIME_MAX).map(drop)
    }

    fn run(&self, arguments: &[&str]) -> Result<Vec<u8>, Failure> {
        let output = process::output(&mut self.command(arguments), TIME_MAX)
            .map_err(|error| Failure::usage(format!("--base needs git, which could not be run: {error}")))?;

        if !output.status.success() {
            let message = redact::free_text(String::from_utf8_lossy(&output.stderr).trim());
            return Err(Failure::usage(format!(
                "--base: git cannot read {}: {message}",
                self.work_tree.display()
            )));
        }
        if output.stdout.len() >= OUTPUT_BYTES_MAX {
            return Err(Failure::unchecked("--base: the repository has too many files"));
        }
        Ok(output.stdout)
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut git = Command::new("git");
        git.arg("-C").arg(self.work_tree).args(["-c", "core.fsmonitor="]).args(arguments);

        // In a Git hook, these would take precedence over the directory.
        git.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");
        if !self.download {
            git.env("GIT_ALLOW_PROTOCOL", "none");
        }
        git
    }
}

impl Entry {
    /// Parses `MODE TYPE ID<tab>PATH`.
    fn parse(line: &[u8]) -> Option<Self> {
        let tab = line.iter().position(|byte| *byte == b'\t')?;
        let mut fields = std::str::from_utf8(&line[..tab]).ok()?.split(' ');
        let kind = match fields.next()? {
            "120000" => EntryKind::Link,
            "160000" => EntryKind::Submodule,
            _ => EntryKind::File,
        };
        let id = fields.nth(1)?.to_owned();

        // Git checks paths only when it writes the files itself.
        let path = path_of(&line[tab + 1..]);
        let is_plain = |part: Component<'_>| matches!(part, Component::Normal(name) if !name.eq_ignore_ascii_case(".git"));
        path.components().all(is_plain).then(|| Self { kind, id, path: path.to_owned() })
    }
}

pub(super) fn path_of(bytes: &[u8]) -> &Path {
    Path::new(OsStr::from_bytes(bytes))
}

#[cfg(test)]
mod tests {
    use super::Entry;

    #[test]
    fn a_path_must_stay_in_the_tree() {
        let is_valid = |path: &str| Entry::parse(format!("100644 blob 12ab\t{path}").as_bytes()).is_some();

        assert!(is_valid("apps/a b\tc.yaml"));
        assert!(!["../a", "/a", "a/../../b", ".git/config"].into_iter().any(is_valid));
    }
}
