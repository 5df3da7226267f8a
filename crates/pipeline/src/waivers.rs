//! `--waive` and `--waivers`, for every command that reports findings.

use crate::failure::Failure;
use crate::{files, listed_objects};
use object::Time;
use report::{Chapter, Code, Draft, Report, Standing};
use rules::waivers::{WaiverError, Waivers};
use std::path::PathBuf;

const BYTES_MAX: u64 = 16 << 20;
const FORMAT_HINT: &str = "expected format: waivers: [{code: POD_CRASH_LOOP, object: \"Deployment shop/cart\", reason: TEXT, \
                           owner: TEAM, until: 2026-12-31}]";
/// More suggestions for a misspelled code would not help to choose.
const SUGGESTIONS_MAX: usize = 3;

/// The values of `--waive` and `--waivers`.
#[derive(Clone, Debug, Default)]
pub struct WaiverSources {
    /// `CODE=REASON`.
    pub waive: Vec<String>,
    pub waivers: Option<PathBuf>,
}

/// Says whether a finding code exists.
type IsKnown<'a> = &'a dyn Fn(&str) -> bool;

/// Returns the hint for an unknown finding code.
pub fn code_hint(text: &str) -> String {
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
    is_known: IsKnown<'_>,
) -> Result<(&'a str, &'a str), Failure> {
    let (code, value) = setting.split_once('=').unwrap_or((setting, ""));
    let unknown =
        || Failure::usage(format!("{option} {setting}: unknown finding code {code:?}")).hint(code_hint(code));
    is_known(code).then_some((code, value)).ok_or_else(unknown)
}

pub(crate) fn failure(error: WaiverError) -> Failure {
    Failure::usage(error.to_string()).hint(match error {
        WaiverError::UnknownCode { code, .. } => code_hint(&code),
        WaiverError::Invalid(_) => FORMAT_HINT.to_owned(),
    })
}

impl WaiverSources {
    /// Parses `--waive`.
    pub(crate) fn codes(&self, is_known: IsKnown<'_>) -> Result<Vec<(String, String)>, Failure> {
        let parse = |setting: &String| match code_and_value("--waive", setting, is_known)? {
            (code, "") => Err(Failure::usage(format!(
                "--waive {setting}: the finding code must be followed by a reason"
            ))
            .hint(format!("add the reason for accepting the findings: --waive {code}=REASON"))),
            (code, reason) => Ok((code.to_owned(), reason.to_owned())),
        };
        self.waive.iter().map(parse).collect()
    }

    /// Reads the waivers of a command that has no rule files. It may share a waivers file with those that do.
    pub fn read_without_rules(&self) -> Result<Accepted, Failure> {
        self.codes(&|code| Code::parse(code).is_some())?;
        self.read(&Waivers::default(), &|code| Code::parse(code).is_some() || Code::similar(code).is_empty())
    }

    /// Reads the waivers of the command line, and adds those of the configuration file.
    pub(crate) fn read(&self, configured: &Waivers, is_known: IsKnown<'_>) -> Result<Accepted, Failure> {
        let codes = self.codes(is_known)?;

        let mut file = Waivers::default();
        if let Some(path) = &self.waivers {
            file = Waivers::parse(&path.display().to_string(), &files::read(path, BYTES_MAX)?, is_known)
                .map_err(failure)?;
        }
        file.extend(configured.clone());
        Ok(Accepted { codes, file })
    }
}

/// The findings that the command line accepts.
pub struct Accepted {
    codes: Vec<(String, String)>,
    file: Waivers,
}

impl Accepted {
    /// Returns notes on the waivers that match no finding.
    pub(crate) fn unmatched(&self, chapters: &[Chapter]) -> Vec<String> {
        let findings = chapters.iter().flat_map(|chapter| &chapter.findings);
        let mut listed = Chapter::of_checks("listed", "", []);
        listed.findings.extend(findings.flat_map(listed_objects::parts));

        // The chapters are copied only if a listed object could be the missing match.
        let notes = self.file.unmatched(chapters);
        if notes.is_empty() || listed.findings.is_empty() {
            return notes;
        }
        self.file.unmatched(&[chapters, &[listed]].concat())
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
    pub fn conclude(&self, mut draft: Draft) -> Report {
        for chapter in &mut draft.chapters {
            listed_objects::waive_each(chapter, |chapter| self.mark(chapter, host::clock::now()));
        }
        draft.notes.extend(self.unmatched(&draft.chapters));
        draft.conclude()
    }
}
