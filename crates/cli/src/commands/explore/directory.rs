//! The folder of a search: what is searched, how far it has come, and a folder for each bug.

use super::bug;
use crate::failure::Failure;
use crate::files::{self, quoted};
use controlplane::KUBERNETES;
use explore::search::{BUGS_MAX, Progress};
use object::{ObjectExt, Value};
use report::{Chapter, CheckResult, Draft, Finding, Looked, ObjectRef, Outcome, Report, Table, plural};
use scenario::{GuestCommand, ScenarioFile, Settings, scenario_text};
use std::fs::File;
use std::path::{Path, PathBuf};

const PROGRESS: &str = "search.json";
const LOCK: &str = ".lock";
pub(super) const SCENARIO: &str = "scenario.yaml";
/// What the line with a search's progress begins with, in a file or in the log of a pod.
const MARK: &str = "{\"seaworthySearch\":";
const BYTES_MAX: u64 = 256 << 20;

/// A folder that this process alone writes to.
pub(super) struct Folder {
    pub(super) path: PathBuf,
    /// The programs, loaded.
    pub(super) settings: Settings,
    components: Value,
    /// The processes that are modules: the name of each, the path as it is written, and where that is.
    pub(super) modules: Vec<(String, String, PathBuf)>,
    _lock: File,
}

impl Folder {
    /// Opens the folder of a search, or makes it; gives how far the search has come.
    pub(super) fn open(
        path: &Path,
        file: &ScenarioFile,
        given: &Settings,
        written: &Value,
    ) -> Result<(Self, Progress), Failure> {
        let refuse = |why: &str| {
            Failure::usage(format!("{}: {why}", path.display())).hint("name another folder by --output")
        };
        let is_ours = path.join(PROGRESS).exists();
        if !is_ours
            && path.read_dir().is_ok_and(|entries| entries.flatten().any(|entry| entry.file_name() != LOCK))
        {
            return Err(refuse("it holds other files than a search"));
        }
        let lock = std::fs::create_dir_all(path)
            .and_then(|()| File::create(path.join(LOCK)))
            .map_err(|error| refuse(&error.to_string()))?;
        if let Err(std::fs::TryLockError::WouldBlock) = lock.try_lock() {
            return Err(refuse("another search is running in it"));
        }
        let components = written["topology"]["components"].clone();
        let modules = components.entries().filter_map(|(process, what)| {
            let what = what.as_str().unwrap_or(what["program"].str());
            let module =
                GuestCommand::parse(what).map(|it| it.program).filter(|it| !it.starts_with(KUBERNETES))?;
            let beside = if given.components.values().any(|it| it == what) { "" } else { file.file() };
            Some((process.to_string(), module.to_owned(), Path::new(beside).with_file_name(module)))
        });
        let settings =
            Settings { programs: given.programs.clone(), watch: given.watch.clone(), ..Settings::default() };
        let folder =
            Self { path: path.to_owned(), settings, modules: modules.collect(), components, _lock: lock };
        let mut ways = folder.modules.iter().map(|(.., module)| files::relative(module, path));
        if let Some(way) = ways.find(|way| way.contains(char::is_whitespace)) {
            return Err(refuse(&format!(
                "from there the program is {way}, and a scenario cannot name a path with a space"
            )));
        }
        let digest = |bytes: &[u8]| format!("{:016x}", object::fnv::digest(bytes));
        let target = digest(
            folder.text(written, &|module| digest(&std::fs::read(module).unwrap_or_default())).as_bytes(),
        );
        let progress = if is_ours { read(path)?.swap_remove(0) } else { Progress::new(target.clone()) };
        if progress.target != target {
            let again = format!(
                "to go on with that one: seaworthy explore {} -o {}",
                quoted(&path.join(SCENARIO)),
                quoted(path)
            );
            return Err(refuse(
                "it holds the search of another scenario, or of another build of its programs",
            )
            .hint(again));
        }
        folder.save(&progress)?;
        files::write_private(
            &path.join(SCENARIO),
            &folder.text(written, &|module| files::relative(module, path)),
        )?;
        Ok((folder, progress))
    }

    /// Writes a scenario of this search for some place, from which modules have other paths.
    pub(super) fn text(&self, written: &Value, path_of: &dyn Fn(&Path) -> String) -> String {
        let mut components = self.components.clone();
        for (process, module, path) in &self.modules {
            let place = if components[&**process].as_map().is_some() {
                vec![&**process, "program"]
            } else {
                vec![&**process]
            };
            let what = components.at(&place).str().replacen(
                &format!("guest:{module}"),
                &format!("guest:{}", path_of(path)),
                1,
            );
            components.set(&place, what);
        }
        let mut written = written.clone();
        written.set_or_omit(&["topology", "components"], components);
        scenario_text(&written)
    }

    fn of_bug(&self, at: usize, symptom: &str) -> PathBuf {
        let words: Vec<&str> =
            symptom.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
        self.path.join(format!("{}-{:.60}", at + 1, words.join("-").to_lowercase()))
    }

    /// Writes the progress, whole or not at all, and the folders of bugs that have none.
    pub(super) fn save(&self, progress: &Progress) -> Result<(), Failure> {
        files::write_private(&self.path.join(PROGRESS), &line(progress)?)?;
        let bugs = progress.bugs.iter().enumerate().map(|(at, bug)| (self.of_bug(at, &bug.symptom), bug));
        bugs.filter(|(path, _)| !path.join(bug::STORY).exists())
            .try_for_each(|(path, bug)| bug::write(self, &path, bug))
    }

    /// Sums the search up.
    pub(super) fn report(&self, mut draft: Draft, progress: &Progress) -> Report {
        let mut strategies = Table::new("Runs by verdict", ["strategy", "valid", "invalid", "unknown"]);
        for (name, score) in &progress.strategies {
            strategies.row([
                name.clone(),
                score.valid.to_string(),
                score.invalid.to_string(),
                score.unknown.to_string(),
            ]);
        }
        let mut table = Table::new(
            "Bugs, those with few faults and much damage first",
            ["bug", "found by", "after runs", "seconds", "hits", "faults", "objects that differ"],
        );
        let mut bugs: Vec<_> = progress.bugs.iter().enumerate().collect();
        bugs.sort_by_key(|(_, bug)| (bug.scenario["faults"].items().len(), std::cmp::Reverse(bug.damage)));
        let mut findings = Vec::new();
        for (at, bug) in bugs {
            let (path, faults) =
                (self.of_bug(at, &bug.symptom).join(bug::STORY), bug.scenario["faults"].items().len());
            let numbers = [
                bug.runs.to_string(),
                format!("{:.1}", bug.seconds),
                bug.hits.to_string(),
                faults.to_string(),
                bug.damage.to_string(),
            ];
            table.row([(at + 1).to_string(), bug.strategy.clone()].into_iter().chain(numbers));
            let object = ObjectRef::new(scenario::API_VERSION, "Scenario", "", bug.scenario.name());
            let change = &bug.scenario["faults"][0]["changeField"];
            let cause = change["field"].as_str().map_or(String::new(), |field| {
                format!(" when {field} of {} {} changes", change["kind"].str(), change["name"].str())
            });
            let title = format!("bug {}: {}{cause}", at + 1, bug.symptom);
            let finding =
                Finding::new("BUG_FOUND", Outcome::Fail, object, &title).about([bug.scenario.name(), &title]);
            findings.push(finding.remedy(format!("read {}", path.display())));
            draft.notes.extend((!bug.is_minimal).then(|| {
                format!("bug {} is not shrunk to the end; explore its {SCENARIO} to go on", at + 1)
            }));
        }
        draft.notes.extend(
            (progress.bugs.len() >= BUGS_MAX).then(|| format!("only the first {BUGS_MAX} bugs are kept")),
        );
        draft.notes.extend(
            progress
                .doubts
                .iter()
                .map(|(why, runs)| format!("unknown in {}: {why}", plural(*runs as usize, "run"))),
        );
        let is_unknown = findings.is_empty() && progress.strategies.values().all(|score| score.valid == 0);
        let verdict = if is_unknown {
            "unknown"
        } else if findings.is_empty() {
            "valid"
        } else {
            "invalid"
        };
        let mut chapter = Chapter::new("explore", "The search for bugs");
        let runs = progress.runs() as usize;
        let [bugs, made, states] =
            [(findings.len(), "bug"), (runs, "run"), (progress.coverage.len(), "state")]
                .map(|(count, noun)| plural(count, noun));
        chapter.headline =
            format!("{verdict}: {bugs} in {made} and {:.0} s; {states} reached", progress.seconds);
        let unknown = "in no run did all faults strike and all steps end; see whether the scenario passes seaworthy simulate, or give more --budget";
        let check = CheckResult::new("search", "fault", "the runs with faults that were tried end well");
        chapter.checks.push(
            check
                .with_looked_at([Looked::new("runs", runs)])
                .with_findings(findings)
                .with_errors(is_unknown.then(|| unknown.to_owned())),
        );
        chapter.tables.extend([table, strategies].into_iter().filter(|table| !table.rows.is_empty()));
        draft.chapters.push(chapter);
        draft.next.extend(
            progress
                .bugs
                .first()
                .map(|bug| format!("seaworthy replay {}", quoted(&self.of_bug(0, &bug.symptom)))),
        );
        draft.next.push(format!(
            "seaworthy explore {} -o {} --budget 10m",
            quoted(&self.path.join(SCENARIO)),
            quoted(&self.path)
        ));
        draft.conclude()
    }
}

/// Writes progress as one line.
pub(super) fn line(progress: &Progress) -> Result<String, Failure> {
    serde_json::to_string(progress)
        .map(|json| json + "\n")
        .map_err(|error| Failure::internal(error.to_string()))
}

/// Reads the progress in a folder, or that of each pod in a file of logs: at least one.
fn read(path: &Path) -> Result<Vec<Progress>, Failure> {
    let path = if path.is_dir() { path.join(PROGRESS) } else { path.to_owned() };
    let (text, mut all) = (files::read(&path, BYTES_MAX)?, Vec::new());
    for (number, line) in text.lines().enumerate() {
        let Some(start) = line.find(MARK) else { continue };
        let refuse = |why: String| Failure::usage(format!("{}, line {}: {why}", path.display(), number + 1));
        if !line[start + MARK.len()..].starts_with(&format!("{},", Progress::FORMAT)) {
            return Err(refuse("a newer seaworthy wrote this search".to_owned()));
        }
        let progress = serde_json::from_str(&line[start..]);
        all.push(progress.map_err(|error| {
            refuse(format!("the search is cut off or damaged: {error}"))
                .hint("fetch it again, or begin anew in another folder")
        })?);
    }
    if all.is_empty() {
        return Err(Failure::usage(format!("{} holds no result of a search", path.display()))
            .hint("a pod prints its result when it ends"));
    }
    Ok(all)
}

/// Takes in what other machines have done.
pub(super) fn merge(progress: &mut Progress, paths: &[PathBuf]) -> Result<(), Failure> {
    for path in paths {
        for other in read(path)? {
            progress.merge(other).map_err(|why| Failure::usage(format!("{}: {why}", path.display())))?;
        }
    }
    Ok(())
}
