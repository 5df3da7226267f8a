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
const CODES_HINT: &str = "seaworthy codes lists the codes";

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
    /// Show findings of a code without counting them, as in NODE_CORDONED="until the move"; may be given several times
    #[arg(long, value_name = "CODE=REASON", help_heading = "Checks")]
    waive: Vec<String>,

    /// A file of what is accepted: code, object, reason, owner, and until when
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

/// Splits `CODE=VALUE`.
pub(crate) fn code_and_value<'a>(option: &str, setting: &'a str) -> Result<(Code, &'a str), Failure> {
    let (code, value) = setting.split_once('=').unwrap_or((setting, ""));
    let unknown =
        || Failure::usage(format!("{option} {setting}: no finding has the code {code:?}")).hint(CODES_HINT);
    Ok((Code::parse(code).ok_or_else(unknown)?, value))
}

impl WaiverArgs {
    /// Parses `--waive`.
    pub(crate) fn codes(&self) -> Result<Vec<(Code, String)>, Failure> {
        let parse = |setting: &String| match code_and_value("--waive", setting)? {
            (code, "") => Err(Failure::usage(format!("--waive {setting}: no reason"))
                .hint(format!("write why they do not count: --waive {code}=REASON"))),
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
                WaiverError::UnknownCode { .. } => CODES_HINT,
                _ => "write waivers: with a list of code, object, reason, owner and until: 2026-12-31",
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
    pub(crate) fn apply(&self, chapter: &mut Chapter, now: Time) {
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
            self.apply(chapter, Time::from_unix_seconds(now.as_secs() as i64));
        }
        draft.conclude()
    }
}
