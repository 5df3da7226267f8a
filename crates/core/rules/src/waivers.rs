//! Waivers: findings that a team has accepted, with a reason, an owner and an expiry date.

use crate::codes;
use crate::format::{cause, listed};
use crate::glob::matches;
use document::{Document, DocumentError, Node};
use object::{ObjectExt, Time};
use report::{Chapter, Finding, ObjectRef, Outcome, Standing};
use std::collections::BTreeSet;
use view::View;

/// The annotation that waives findings on an object or in a namespace. Each line is `CODE=REASON`.
pub const ANNOTATION: &str = "seaworthy.dev/waive";

/// Says whether a finding code exists.
type IsKnown<'a> = &'a dyn Fn(&str) -> bool;

/// An error in a waivers file.
#[derive(Debug, thiserror::Error)]
pub enum WaiverError {
    #[error(transparent)]
    Invalid(#[from] DocumentError),
    #[error("{error}")]
    UnknownCode { error: DocumentError, code: String },
}

/// The contents of a waivers file.
#[derive(Clone, Debug, Default)]
pub struct Waivers {
    waivers: Vec<Waiver>,
}

#[derive(Clone, Debug)]
struct Waiver {
    code: String,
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
    pub fn parse(name: &str, text: &str, is_known: IsKnown<'_>) -> Result<Self, WaiverError> {
        let (document, value) = Document::parse(name, text)?;
        let mut fields = document.root(&value).fields()?;
        let list = fields.get("waivers");
        fields.finish()?;
        list.map_or_else(|| Ok(Self::default()), |list| Self::read(&list, is_known))
    }

    /// Reads a list of waivers.
    pub fn read(list: &Node<'_>, is_known: IsKnown<'_>) -> Result<Self, WaiverError> {
        let waivers =
            list.items()?.iter().map(|entry| Waiver::read(entry, is_known)).collect::<Result<_, _>>()?;
        Ok(Self { waivers })
    }

    pub fn extend(&mut self, other: Self) {
        self.waivers.extend(other.waivers);
    }

    /// Marks waived findings. An expired waiver that still matches a finding is itself reported.
    pub fn apply(&self, chapter: &mut Chapter, now: Time) {
        let mut expired = Vec::new();
        for waiver in &self.waivers {
            let is_match = |finding: &&mut Finding| finding.counts() && waiver.is_for(finding);
            let mut matching = chapter.all_findings_mut().filter(is_match).peekable();
            if now >= waiver.end && matching.peek().is_some() {
                expired.push(waiver.expired());
                continue;
            }
            for finding in matching {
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
        let was_checked = |code: &str| {
            // The result of a user's rule is named after its code.
            let check = crate::find_rule(code).map_or(code, |(check, _)| check.name);
            let mut results = chapters.iter().flat_map(|chapter| &chapter.checks);
            results.any(|result| result.name == check && result.errors.is_empty())
        };
        let mut notes = Vec::new();
        let mut unused = Vec::new();
        for waiver in self.waivers.iter().filter(|waiver| !findings.iter().any(|it| waiver.is_for(it))) {
            let Waiver { code, object, .. } = waiver;
            match findings.iter().find(|finding| finding.code == *code) {
                Some(other) => notes.push(format!(
                    "The waiver for {code} on {object:?} matches no finding. Write the object as \"Kind namespace/name\", \
                     for example {:?}.",
                    other.owner.as_ref().unwrap_or(&other.object).to_string()
                )),
                None if was_checked(code) => unused.push(format!("{code} on {object:?}")),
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
    fn read(entry: &Node<'_>, is_known: IsKnown<'_>) -> Result<Self, WaiverError> {
        let mut fields = entry.fields()?;
        let object = fields.or("object", "*", Node::text)?.to_owned();
        let [code, reason, owner, until] =
            ["code", "reason", "owner", "until"].map(|name| fields.require(name));
        // A misspelled field is more useful to report than the missing one.
        fields.finish()?;
        let code = code?;
        let until = until?;
        let name = code.text()?;
        let day = until.text()?;
        let unknown = || WaiverError::UnknownCode {
            error: code.error(format!("unknown finding code {name:?}")),
            code: name.to_owned(),
        };
        let invalid_date = |_| until.error(format!("until must be a date such as 2026-12-31, not {day:?}"));
        Ok(Self {
            code: is_known(name).then(|| name.to_owned()).ok_or_else(unknown)?,
            object,
            reason: non_empty("reason", &reason?)?,
            owner: non_empty("owner", &owner?)?,
            until: day.to_owned(),
            end: Time::parse(&format!("{day}T00:00:00Z")).map_err(invalid_date)?,
        })
    }

    fn is_for(&self, finding: &Finding) -> bool {
        let subjects = [Some(&finding.object), finding.owner.as_ref()].into_iter().flatten();
        finding.code == self.code
            && subjects.map(ToString::to_string).any(|subjects| matches(&self.object, &subjects))
    }

    fn expired(&self) -> Finding {
        let Self { code, object, reason, owner, until, .. } = self;
        let waiver = ObjectRef::new("", "Waiver", "", &format!("{code} of {object}"));
        let title =
            format!("the waiver expired on {until}, but the finding is still present (reason: {reason})");
        Finding::new(codes::WAIVER_EXPIRED, Outcome::Warn, waiver, title)
            .because("the findings that this waiver covered count toward the exit code again")
            .remedy(format!("ask {owner} to fix the finding, or set a later until date in the waivers file"))
    }
}

/// Marks the findings that an [`ANNOTATION`] waives: on their namespace, on their workload, or on each of their objects.
/// Returns a note for each annotation that names the code of a finding without a reason.
pub fn apply_annotations(chapter: &mut Chapter, view: &View) -> Vec<String> {
    let mut notes = BTreeSet::new();
    for finding in chapter.all_findings_mut().filter(|finding| finding.counts()) {
        let mut reason_on = |on: &ObjectRef| {
            let resource = view.resource_of(schema::split_api_version(&on.api_version).0, &on.kind);
            let lines = view.get(&resource, &on.namespace, &on.name)?.annotation(ANNOTATION)?.lines();
            let mut entries = lines.map(|line| line.split_once(['=', ':']).unwrap_or((line, "")));
            let (_, reason) =
                entries.find(|(codes, _)| codes.split([',', ' ']).any(|code| code == finding.code))?;
            if reason.trim().is_empty() {
                let code = &finding.code;
                notes.insert(format!(
                    "the annotation {ANNOTATION} on {on} has no reason and is ignored; write {code}=REASON"
                ));
                return None;
            }
            Some(format!("{} (annotation on {on})", cause(reason)))
        };

        let objects = if finding.affected.is_empty() {
            std::slice::from_ref(&finding.object)
        } else {
            &finding.affected
        };
        // A finding may group objects of several namespaces.
        let mut reason_for = |object: &ObjectRef| {
            let owner = finding.owner.as_ref().filter(|owner| owner.namespace == object.namespace);
            let namespace = ObjectRef::new("v1", "Namespace", "", &object.namespace);
            [object].into_iter().chain(owner).chain([&namespace]).find_map(&mut reason_on)
        };

        let reason = reason_for(&finding.object).filter(|_| {
            // The affected objects of a finding on a node or a volume are its victims.
            objects
                .iter()
                .filter(|object| object.kind == finding.object.kind)
                .all(|object| reason_for(object).is_some())
        });
        if let Some(reason) = reason {
            finding.set_standing(Standing::Waived, reason);
        }
    }

    notes.into_iter().collect()
}

fn non_empty(field: &str, node: &Node<'_>) -> Result<String, DocumentError> {
    let text = node.text()?;
    if text.trim().is_empty() {
        Err(node.error(format!("{field} must not be empty")))
    } else {
        Ok(text.to_owned())
    }
}
