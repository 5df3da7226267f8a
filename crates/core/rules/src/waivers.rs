//! Waivers: findings that a team has accepted, with a reason, an owner and an expiry date.

use object::Time;
use report::{Chapter, Code, Finding, ObjectRef, Outcome, Standing};
use serde::Deserialize;

/// An error in a waivers file.
#[derive(Debug, thiserror::Error)]
pub enum WaiverError {
    #[error(transparent)]
    Syntax(#[from] document::DocumentError),
    #[error("{file}: {source}")]
    Schema { file: String, source: object::ConvertError },
    #[error("{file}: no finding has the code {code:?}")]
    UnknownCode { file: String, code: String },
    #[error("{file}: until of {code} is no day: {until:?}")]
    InvalidDate { file: String, code: String, until: String },
    #[error("{file}: the waiver of {code} lacks a reason or an owner")]
    Incomplete { file: String, code: String },
}

/// The contents of a waivers file.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Waivers {
    waivers: Vec<Waiver>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Waiver {
    code: String,
    /// A pattern such as `Deployment shop/search` or `* shop/*`. The default matches everything.
    #[serde(default = "everything")]
    object: String,
    reason: String,
    /// The responsible person or team.
    owner: String,
    /// The first day on which the waiver is no longer valid.
    until: String,
}

fn everything() -> String {
    "*".to_owned()
}

impl Waivers {
    /// Parses a waivers file. `name` is used in errors.
    pub fn parse(name: &str, text: &str) -> Result<Self, WaiverError> {
        let (_, value) = document::Document::parse(name, text)?;
        let waivers: Self = object::from_value(&value)
            .map_err(|source| WaiverError::Schema { file: name.to_owned(), source })?;
        for waiver in &waivers.waivers {
            let (file, code) = (name.to_owned(), waiver.code.clone());
            if Code::parse(&code).is_none() {
                return Err(WaiverError::UnknownCode { file, code });
            }
            if waiver.end().is_none() {
                return Err(WaiverError::InvalidDate { file, code, until: waiver.until.clone() });
            }
            if waiver.reason.trim().is_empty() || waiver.owner.trim().is_empty() {
                return Err(WaiverError::Incomplete { file, code });
            }
        }
        Ok(waivers)
    }

    /// Marks waived findings. An expired waiver that still matches a finding is itself reported.
    pub fn apply(&self, chapter: &mut Chapter, now: Time) {
        let mut expired = Vec::new();
        for waiver in &self.waivers {
            let holds = waiver.end().is_some_and(|end| now < end);
            let mut meant = chapter.all_findings_mut().filter(|finding| waiver.is_for(finding)).peekable();
            if !holds && meant.peek().is_some() {
                expired.push(waiver.expired());
                continue;
            }
            for finding in meant {
                let Waiver { reason, owner, until, .. } = waiver;
                finding.set_standing(Standing::Waived, format!("{reason} ({owner}, until {until})"));
            }
        }
        chapter.findings.extend(expired);
    }
}

impl Waiver {
    fn end(&self) -> Option<Time> {
        Time::parse(&format!("{}T00:00:00Z", self.until)).ok()
    }

    fn is_for(&self, finding: &Finding) -> bool {
        let whom = [Some(&finding.object), finding.owner.as_ref()].into_iter().flatten();
        finding.counts()
            && finding.code == self.code
            && whom.map(ToString::to_string).any(|whom| matches(&self.object, &whom))
    }

    fn expired(&self) -> Finding {
        let object = ObjectRef::new("", "Waiver", "", &format!("{} of {}", self.code, self.object));
        let title = format!("ran out on {}, and what it was for is still there: {}", self.until, self.reason);
        Finding::new(Code::WAIVER_EXPIRED, Outcome::Warn, object, title)
            .because("what was accepted for a time is not accepted any more")
            .remedy(format!("ask {}: mend it, or give the waiver another day", self.owner))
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
