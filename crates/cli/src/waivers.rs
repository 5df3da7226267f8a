//! `--waive` and `--waivers`, for every command that reports findings.

use crate::config::Config;
use crate::failure::Failure;
use crate::files;
use clap::{ArgMatches, Args, FromArgMatches};
use object::Time;
use report::{Chapter, Code, Draft, Report, Standing};
use rules::waivers::{WaiverError, Waivers};
use std::path::PathBuf;

const BYTES_MAX: u64 = 16 << 20;
const FORMAT_HINT: &str = "expected format: waivers: [{code: POD_CRASH_LOOP, object: \"Deployment shop/cart\", reason: TEXT, \
                           owner: TEAM, until: 2026-12-31}]";
/// More suggestions for a misspelled code would not help to choose.
const SUGGESTIONS_MAX: usize = 3;

/// The commands whose finished report is waived. The commands that read a [`Config`] declare the options themselves.
const COMMANDS: [&[&str]; 9] = [
    &["drift"],
    &["probe"],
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
    // These commands have no rule files, but may share a waivers file with those that do.
    let may_be_known = |code: &str| Code::parse(code).is_some() || Code::similar(code).is_empty();
    (!args.waive.is_empty() || args.waivers.is_some())
        .then(|| args.read_with(&Config::default(), &may_be_known))
        .transpose()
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
pub(crate) fn code_and_value<'a>(
    option: &str,
    setting: &'a str,
    config: &Config,
) -> Result<(&'a str, &'a str), Failure> {
    let (code, value) = setting.split_once('=').unwrap_or((setting, ""));
    let unknown =
        || Failure::usage(format!("{option} {setting}: unknown finding code {code:?}")).hint(code_hint(code));
    config.has_code(code).then_some((code, value)).ok_or_else(unknown)
}

pub(crate) fn failure(error: WaiverError) -> Failure {
    Failure::usage(error.to_string()).hint(match error {
        WaiverError::UnknownCode { code, .. } => code_hint(&code),
        WaiverError::Invalid(_) => FORMAT_HINT.to_owned(),
    })
}

impl WaiverArgs {
    /// Parses `--waive`.
    pub(crate) fn codes(&self, config: &Config) -> Result<Vec<(String, String)>, Failure> {
        let parse = |setting: &String| match code_and_value("--waive", setting, config)? {
            (code, "") => Err(Failure::usage(format!(
                "--waive {setting}: the finding code must be followed by a reason"
            ))
            .hint(format!("add the reason for accepting the findings: --waive {code}=REASON"))),
            (code, reason) => Ok((code.to_owned(), reason.to_owned())),
        };
        self.waive.iter().map(parse).collect()
    }

    /// Returns the options as they would be typed in a shell.
    pub(crate) fn command_line(&self) -> impl Iterator<Item = String> {
        let codes = self.waive.iter().map(|setting| format!("--waive {}", redact::shell_word(setting)));
        codes.chain(self.waivers.iter().map(|path| format!("--waivers {}", files::quoted(path))))
    }

    /// Reads the waivers of the command line, and adds those of the configuration file.
    pub(crate) fn read(&self, config: &Config) -> Result<Accepted, Failure> {
        self.read_with(config, &|code| config.has_code(code))
    }

    fn read_with(&self, config: &Config, is_known: &dyn Fn(&str) -> bool) -> Result<Accepted, Failure> {
        let (codes, mut file) = (self.codes(config)?, Waivers::default());
        if let Some(path) = &self.waivers {
            file = Waivers::parse(&path.display().to_string(), &files::read(path, BYTES_MAX)?, is_known)
                .map_err(failure)?;
        }
        file.extend(config.waivers.clone());
        Ok(Accepted { codes, file })
    }
}

/// The findings that the command line accepts.
pub(crate) struct Accepted {
    codes: Vec<(String, String)>,
    file: Waivers,
}

impl Accepted {
    /// Applies the waivers to a chapter of `check`, and mentions those that match nothing.
    pub(crate) fn apply(&self, chapter: &mut Chapter, now: Time) {
        self.mark(chapter, now);
        let unmatched = self.file.unmatched(std::slice::from_ref(chapter));
        chapter.prose.extend(unmatched);
    }

    pub(crate) fn mark(&self, chapter: &mut Chapter, now: Time) {
        for (code, reason) in &self.codes {
            for finding in chapter.all_findings_mut().filter(|finding| finding.code == *code) {
                finding.set_standing(Standing::Waived, reason);
            }
        }
        self.file.apply(chapter, now);
    }

    /// Applies the waivers that are valid today, and computes the verdict.
    pub(crate) fn conclude(&self, mut draft: Draft) -> Report {
        self.apply_to_all(&mut draft);
        draft.conclude()
    }

    /// Applies the waivers that are valid today to all chapters. Call it once, because it adds findings and notes.
    pub(crate) fn apply_to_all(&self, draft: &mut Draft) {
        for chapter in &mut draft.chapters {
            self.mark(chapter, host::clock::now());
        }
        draft.notes.extend(self.file.unmatched(&draft.chapters));
    }
}
