//! What somebody has accepted, for how long, and why: a file that is reviewed like code.

use crate::failure::Failure;
use crate::files;
use object::Time;
use report::{Chapter, Finding, ObjectRef, Outcome, Standing};
use serde::Deserialize;
use std::path::Path;

const BYTES_MAX: u64 = 16 << 20;

/// The file: `waivers:` with a list.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Waivers {
    waivers: Vec<Waiver>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Waiver {
    code: String,
    /// Whom it is for, such as `Deployment shop/search` or `* shop/*`; everything if it is left out.
    #[serde(default = "everything")]
    object: String,
    reason: String,
    /// Who answers for it.
    owner: String,
    /// The first day on which it does not hold any more.
    until: String,
}

fn everything() -> String {
    "*".to_owned()
}

impl Waivers {
    pub(super) fn read(path: &Path) -> Result<Self, Failure> {
        const FORM: &str = "write waivers: with a list of code, object, reason, owner and until: 2026-12-31";
        let shown = path.display();
        let wrong = |error: String| Failure::usage(format!("{shown}: {error}")).hint(FORM);
        let text = files::read(path, BYTES_MAX)?;
        let (_, value) = document::Document::parse(&shown.to_string(), &text)
            .map_err(|error| Failure::usage(error.to_string()).hint(FORM))?;
        let waivers: Self = object::from_value(&value).map_err(|error| wrong(error.to_string()))?;
        for waiver in &waivers.waivers {
            if rules::find_rule(&waiver.code).is_none() {
                return Err(Failure::usage(format!("{shown}: no finding has the code {:?}", waiver.code))
                    .hint("seaworthy check --list names the codes"));
            }
            if waiver.end().is_none() {
                return Err(wrong(format!("until of {} is no day: {:?}", waiver.code, waiver.until)));
            }
            if waiver.reason.trim().is_empty() || waiver.owner.trim().is_empty() {
                return Err(wrong(format!("the waiver of {} lacks a reason or an owner", waiver.code)));
            }
        }
        Ok(waivers)
    }

    /// Takes what is waived out of the verdict. A waiver that has run out is a finding itself while it is needed.
    pub(super) fn apply(&self, chapter: &mut Chapter, now: Time) {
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
        Finding::new("WAIVER_EXPIRED", Outcome::Warn, object, title)
            .because("what was accepted for a time is not accepted any more")
            .remedy(format!("ask {}: mend it, or give the waiver another day", self.owner))
    }
}

/// Compares with a pattern, in which `*` stands for any text.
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
