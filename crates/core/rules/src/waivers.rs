//! Waivers: findings that a team has accepted, with a reason, an owner and an expiry date.

use crate::format::listed;
use document::{Document, DocumentError, Node};
use object::Time;
use report::{Chapter, Code, Finding, ObjectRef, Outcome, Standing};

/// An error in a waivers file.
#[derive(Debug, thiserror::Error)]
pub enum WaiverError {
    #[error(transparent)]
    Invalid(#[from] DocumentError),
    #[error("{error}")]
    UnknownCode { error: DocumentError, code: String },
}

/// The contents of a waivers file.
#[derive(Debug, Default)]
pub struct Waivers {
    waivers: Vec<Waiver>,
}

#[derive(Debug)]
struct Waiver {
    code: Code,
    /// A pattern such as `Deployment shop/search` or `* shop/*`. The default matches everything.
    object: String,
    reason: String,
    /// The responsible person or team.
    owner: String,
    /// The first day on which the waiver is no longer valid.
    until: String,
    /// The start of that day, in UTC.
    end: Time,
}

impl Waivers {
    /// Parses a waivers file. `name` is used in errors. `waivers:` without entries is an empty list.
    pub fn parse(name: &str, text: &str) -> Result<Self, WaiverError> {
        let (document, value) = Document::parse(name, text)?;
        let mut fields = document.root(&value).fields()?;
        let entries = fields.or("waivers", Vec::new(), Node::items)?;
        fields.finish()?;
        Ok(Self { waivers: entries.iter().map(Waiver::read).collect::<Result<_, _>>()? })
    }

    /// Marks waived findings. An expired waiver that still matches a finding is itself reported.
    pub fn apply(&self, chapter: &mut Chapter, now: Time) {
        let mut expired = Vec::new();
        for waiver in &self.waivers {
            let is_meant = |finding: &&mut Finding| finding.counts() && waiver.is_for(finding);
            let mut meant = chapter.all_findings_mut().filter(is_meant).peekable();
            if now >= waiver.end && meant.peek().is_some() {
                expired.push(waiver.expired());
                continue;
            }
            for finding in meant {
                let Waiver { reason, owner, until, .. } = waiver;
                finding.set_standing(Standing::Waived, format!("{reason} (owner: {owner}, until {until})"));
            }
        }
        chapter.findings.extend(expired);
    }

    /// Returns notes about the waivers that match no finding. A file may be shared between commands, so a waiver is mentioned
    /// only if its code was reported on another object, or if its check ran without errors.
    pub fn unmatched(&self, chapters: &[Chapter]) -> Vec<String> {
        let findings: Vec<&Finding> = chapters.iter().flat_map(Chapter::all_findings).collect();
        let was_checked = |code: Code| {
            let Some((check, _)) = crate::find_rule(code.as_str()) else { return false };
            let mut results = chapters.iter().flat_map(|chapter| &chapter.checks);
            results.any(|result| result.name == check.name && result.errors.is_empty())
        };
        let (mut notes, mut unused) = (Vec::new(), Vec::new());
        for waiver in self.waivers.iter().filter(|waiver| !findings.iter().any(|it| waiver.is_for(it))) {
            let Waiver { code, object, .. } = waiver;
            match findings.iter().find(|finding| finding.code == *code) {
                Some(other) => notes.push(format!(
                    "The waiver for {code} on {object:?} matches no finding. Write the object as \"Kind namespace/name\", \
                     for example {:?}.",
                    other.owner.as_ref().unwrap_or(&other.object).to_string()
                )),
                None if was_checked(*code) => unused.push(format!("{code} on {object:?}")),
                None => {}
            }
        }
        match unused.as_slice() {
            [] => {}
            [one] => notes.push(format!("The waiver for {one} matches no finding in this run.")),
            many => {
                notes.push(format!("{} waivers match no finding in this run: {}.", many.len(), listed(many)))
            }
        }
        notes
    }
}

impl Waiver {
    fn read(entry: &Node<'_>) -> Result<Self, WaiverError> {
        let mut fields = entry.fields()?;
        let object = fields.or("object", "*", Node::text)?.to_owned();
        let [code, reason, owner, until] =
            ["code", "reason", "owner", "until"].map(|name| fields.require(name));
        // A misspelled field is more useful to report than the missing one.
        fields.finish()?;
        let (code, until) = (code?, until?);
        let (name, day) = (code.text()?, until.text()?);
        let unknown = || WaiverError::UnknownCode {
            error: code.error(format!("unknown finding code {name:?}")),
            code: name.to_owned(),
        };
        let invalid_date = |_| until.error(format!("until must be a date such as 2026-12-31, not {day:?}"));
        Ok(Self {
            code: Code::parse(name).ok_or_else(unknown)?,
            object,
            reason: non_empty("reason", &reason?)?,
            owner: non_empty("owner", &owner?)?,
            until: day.to_owned(),
            end: Time::parse(&format!("{day}T00:00:00Z")).map_err(invalid_date)?,
        })
    }

    fn is_for(&self, finding: &Finding) -> bool {
        let whom = [Some(&finding.object), finding.owner.as_ref()].into_iter().flatten();
        finding.code == self.code && whom.map(ToString::to_string).any(|whom| matches(&self.object, &whom))
    }

    fn expired(&self) -> Finding {
        let Self { code, object, reason, owner, until, .. } = self;
        let waiver = ObjectRef::new("", "Waiver", "", &format!("{code} of {object}"));
        let title =
            format!("the waiver expired on {until}, but the finding is still present (reason: {reason})");
        Finding::new(Code::WAIVER_EXPIRED, Outcome::Warn, waiver, title)
            .because("the findings that this waiver covered count toward the exit code again")
            .remedy(format!("ask {owner} to fix the finding, or set a later until date in the waivers file"))
    }
}

fn non_empty(field: &str, node: &Node<'_>) -> Result<String, DocumentError> {
    let text = node.text()?;
    if text.trim().is_empty() {
        Err(node.error(format!("{field} must not be empty")))
    } else {
        Ok(text.to_owned())
    }
}

/// Matches a pattern in which `*` stands for any text.
fn matches(pattern: &str, text: &str) -> bool {
    let Some((begin, rest)) = pattern.split_once('*') else { return pattern == text };
    let Some(mut text) = text.strip_prefix(begin) else { return false };
    let Some((middle, end)) = rest.rsplit_once('*') else { return text.ends_with(rest) };
    for part in middle.split('*') {
        let Some((_, after)) = text.split_once(part) else { return false };
        text = after;
    }
    text.ends_with(end)
}

#[cfg(test)]
mod tests {
    use super::matches;

    #[test]
    fn a_star_stands_for_any_text() {
        for (pattern, text, expected) in [
            ("Pod shop/a", "Pod shop/a", true),
            ("Pod shop/a", "Pod shop/ab", false),
            ("* shop/*", "Deployment shop/cart", true),
            ("* shop/*", "Deployment workshop/cart", false),
            ("*", "", true),
            ("a*b*c", "a-b-b-c", true),
            ("a*b*c", "a-c-b", false),
            ("*é", "café", true),
            ("a**a", "a", false),
        ] {
            assert_eq!(matches(pattern, text), expected, "{pattern} {text}");
        }
    }
}
