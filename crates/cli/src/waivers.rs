//! `--waive` and `--waivers`, for every command that reports findings.

use crate::failure::Failure;
use crate::files;
use clap::{ArgMatches, Args, FromArgMatches};
use object::Time;
use report::{Chapter, Code, Report, Standing};
use rules::waivers::{WaiverError, Waivers};
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

const BYTES_MAX: u64 = 16 << 20;
const FORMAT_HINT: &str = "expected format: waivers: [{code: POD_CRASH_LOOP, object: \"Deployment shop/cart\", reason: TEXT, \
                           owner: TEAM, until: 2026-12-31}]";
/// More suggestions for a misspelled code would not help to choose.
const SUGGESTIONS_MAX: usize = 3;

/// The commands whose finished report is waived. `check` declares the options itself, because it applies waivers
/// before it compares with a baseline and publishes.
const COMMANDS: [&[&str]; 11] = [
    &["trial"],
    &["drift"],
    &["probe"],
    &["rehearse"],
    &["steps"],
    &["copy", "load"],
    &["copy", "diff"],
    &["workflow", "run"],
    &["workflow", "lint"],
    &["catalog", "run"],
    &["catalog", "verify"],
];

#[derive(Args, Debug)]
pub(crate) struct WaiverArgs {
    /// Report findings with this code, but ignore them for the exit code, as in NODE_CORDONED="planned maintenance".
    /// Can be repeated
    #[arg(long, value_name = "CODE=REASON", help_heading = "Checks")]
    waive: Vec<String>,

    /// A YAML file that lists known problems that you accept. Each entry has a finding code, a pattern that selects
    /// objects, a reason, an owner and an expiry date
    #[arg(long, value_name = "FILE", help_heading = "Checks")]
    waivers: Option<PathBuf>,
}

/// Adds the options to [`COMMANDS`].
pub(crate) fn add_options(root: clap::Command) -> clap::Command {
    fn add(mut command: clap::Command, path: &[&str]) -> clap::Command {
        let Some((name, rest)) = path.split_first() else {
            let options = WaiverArgs::augment_args(clap::Command::new(""));
            return command
                .args(options.get_arguments().map(|option| option.clone().help_heading("Waivers")));
        };
        // `mut_subcommand` would move the command to the end of the help text.
        let inner = command.find_subcommand_mut(name).expect("the table names existing commands");
        *inner = add(std::mem::take(inner), rest);
        command
    }
    COMMANDS.into_iter().fold(root, add)
}

/// Reads the waivers of one of [`COMMANDS`], if any were given.
pub(crate) fn for_report(matches: &ArgMatches) -> Result<Option<Accepted>, Failure> {
    let below =
        |path: &&[&str]| path.iter().try_fold(matches, |matches, name| matches.subcommand_matches(name));
    let Some(matches) = COMMANDS.iter().find_map(below) else { return Ok(None) };
    let args = WaiverArgs::from_arg_matches(matches).map_err(|error| Failure::internal(error.to_string()))?;
    (!args.waive.is_empty() || args.waivers.is_some()).then(|| args.read()).transpose()
}

/// Returns the hint for an unknown finding code.
pub(crate) fn code_hint(text: &str) -> String {
    let similar: Vec<&str> =
        Code::similar(text).into_iter().take(SUGGESTIONS_MAX).map(Code::as_str).collect();
    if similar.is_empty() {
        "run `seaworthy codes` to list all finding codes".to_owned()
    } else {
        format!("did you mean {}?", similar.join(" or "))
    }
}

/// Splits `CODE=VALUE`.
pub(crate) fn code_and_value<'a>(option: &str, setting: &'a str) -> Result<(Code, &'a str), Failure> {
    let (code, value) = setting.split_once('=').unwrap_or((setting, ""));
    let unknown =
        || Failure::usage(format!("{option} {setting}: unknown finding code {code:?}")).hint(code_hint(code));
    Ok((Code::parse(code).ok_or_else(unknown)?, value))
}

impl WaiverArgs {
    /// Parses `--waive`.
    pub(crate) fn codes(&self) -> Result<Vec<(Code, String)>, Failure> {
        let parse = |setting: &String| match code_and_value("--waive", setting)? {
            (code, "") => Err(Failure::usage(format!(
                "--waive {setting}: the finding code must be followed by a reason"
            ))
            .hint(format!("add the reason for accepting the findings: --waive {code}=REASON"))),
            (code, reason) => Ok((code, reason.to_owned())),
        };
        self.waive.iter().map(parse).collect()
    }

    pub(crate) fn read(&self) -> Result<Accepted, Failure> {
        let codes = self.codes()?;
        let Some(path) = &self.waivers else { return Ok(Accepted { codes, file: Waivers::default() }) };
        let file = Waivers::parse(&path.display().to_string(), &files::read(path, BYTES_MAX)?);
        let file = file.map_err(|error| {
            Failure::usage(error.to_string()).hint(match error {
                WaiverError::UnknownCode { code, .. } => code_hint(&code),
                WaiverError::Invalid(_) => FORMAT_HINT.to_owned(),
            })
        })?;
        Ok(Accepted { codes, file })
    }
}

/// The findings that the command line accepts.
pub(crate) struct Accepted {
    codes: Vec<(Code, String)>,
    file: Waivers,
}

impl Accepted {
    /// Applies the waivers to a chapter of `check`, and mentions those that match nothing.
    pub(crate) fn apply(&self, chapter: &mut Chapter, now: Time) {
        self.mark(chapter, now);
        let unmatched = self.file.unmatched(std::slice::from_ref(chapter));
        chapter.prose.extend(unmatched);
    }

    fn mark(&self, chapter: &mut Chapter, now: Time) {
        for (code, reason) in &self.codes {
            for finding in chapter.all_findings_mut().filter(|finding| finding.code == *code) {
                finding.set_standing(Standing::Waived, reason);
            }
        }
        self.file.apply(chapter, now);
    }

    /// Applies the waivers that are valid today, and computes the verdict again.
    pub(crate) fn apply_to_report(&self, report: Report) -> Report {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let mut draft = report.into_draft();
        for chapter in &mut draft.chapters {
            self.mark(chapter, Time::from_unix_seconds(now.as_secs() as i64));
        }
        draft.notes.extend(self.file.unmatched(&draft.chapters));
        draft.conclude()
    }
}
