//! Reports what the loader has noticed in manifests: duplicates, placeholders, and units that it could not render.

use crate::failure::Failure;
use crate::load::namespaces::append_new;
use report::{CheckResult, Draft, Evidence, Finding, Gap, GapKind, Outcome, abbreviate, plural};
use rules::codes::{MANIFEST_DUPLICATE, MANIFEST_INVALID};
use rules::manifests::CHECK;
use source::{Caveats, Duplicate, DuplicateKind};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// How many units or reasons a report names outside its coverage.
const NAMED_MAX: usize = 3;

fn duplicate_finding(duplicate: &Duplicate) -> Finding {
    let Duplicate { object, kind, file, line } = duplicate;
    let (outcome, title) = match kind {
        DuplicateKind::Key(key) => {
            (Outcome::Warn, format!("duplicate key {key:?}: only its last value is used"))
        }
        DuplicateKind::Object { other_file } => {
            (Outcome::Fail, format!("duplicate object: {other_file} has a different one with the same name"))
        }
        DuplicateKind::AcrossUnits { other_unit } => (
            Outcome::Warn,
            format!("duplicate object: {other_unit} applies a different one with the same name"),
        ),
    };

    let rule = CHECK.rule(MANIFEST_DUPLICATE.as_str()).expect("a rule of the check");
    let place = line.map_or_else(|| file.clone(), |line| format!("{file}:{line}"));
    let mut finding = Finding::new(MANIFEST_DUPLICATE, outcome, object.clone(), title)
        .about([object.to_string().as_str(), duplicate.key().unwrap_or_default()])
        .because(rule.why)
        .evidence(Evidence::new("", place.as_str()))
        .remedy(format!("merge the two definitions, or rename the one in {place}"));

    finding.stages = CHECK.stages.iter().map(|stage| stage.as_str().to_owned()).collect();
    finding.location = line.and_then(|line| source::location(Path::new(file), line));
    finding
}

/// Returns the findings for a change. One helper of a chart can repeat a key in every object, so those share a finding.
pub(crate) fn duplicate_findings(duplicates: &[Duplicate]) -> Vec<Finding> {
    let mut findings: Vec<Finding> = Vec::new();
    let mut of_templates = BTreeMap::new();

    for duplicate in duplicates {
        let finding = duplicate_finding(duplicate);
        if findings.iter().any(|known| known.identity == finding.identity) {
            continue;
        }

        let key = duplicate.key().filter(|_| duplicate.line.is_none());
        let at = key.map_or(findings.len(), |key| *of_templates.entry(key).or_insert(findings.len()));
        match findings.get_mut(at) {
            Some(first) => append_new(&mut first.affected, vec![first.object.clone(), finding.object]),
            None => findings.push(finding),
        }
    }
    findings
}

/// Adds the duplicates in `namespaces` to the validation of manifests. A rejection that a placeholder may cause becomes a gap.
pub(crate) fn complete_validation(
    mut result: CheckResult,
    caveats: &Caveats,
    namespaces: &[&str],
) -> CheckResult {
    for finding in std::mem::take(&mut result.findings) {
        if finding.code == MANIFEST_INVALID && caveats.with_placeholders.contains(&finding.object) {
            let reason = format!("with a placeholder for an unknown value, {}", finding.title);
            result.gaps.push(Gap::new(GapKind::NotVerified, finding.object.to_string(), reason));
        } else {
            result.findings.push(finding);
        }
    }

    let mut identities = BTreeSet::new();
    let mut duplicates: Vec<Finding> = caveats.duplicates.iter().map(duplicate_finding).collect();
    duplicates.retain(|finding| identities.insert(finding.identity.clone()));
    duplicates.retain(|finding| {
        let namespace = finding.object.namespace.as_str();
        namespaces.is_empty() || namespace.is_empty() || namespaces.contains(&namespace)
    });
    if !duplicates.is_empty() {
        result.skipped = None;
    }
    result.with_findings(duplicates)
}

/// Makes a report say which units it lacks. That is an error if it has no objects at all, or if a tool is missing.
pub(crate) fn record_unrendered(caveats: &Caveats, draft: &mut Draft) {
    let Caveats { unrendered, missing_tools, .. } = caveats;
    if unrendered.is_empty() {
        return;
    }
    draft.is_partial = true;
    draft.omission = Some(format!("{} could not be rendered", plural(unrendered.len(), "unit")));

    let mut sentences = describe_unrendered(unrendered);
    if sentences.len() > NAMED_MAX + 1 {
        sentences.truncate(NAMED_MAX);
        sentences.push("further units could not be rendered; -v lists them".to_owned());
    }

    if draft.source.objects == Some(0) {
        draft.problems.extend(sentences.into_iter().map(|sentence| Failure::unchecked(sentence).problem()));
    } else {
        draft
            .problems
            .extend(missing_tools.iter().map(|reason| Failure::unchecked(reason.clone()).problem()));
        draft.notes.extend(sentences);
    }
}

/// Returns one sentence for each reason.
pub(crate) fn describe_unrendered(unrendered: &[Gap]) -> Vec<String> {
    let mut by_reason: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for gap in unrendered {
        by_reason.entry(&gap.reason).or_default().insert(&gap.subject);
    }

    let sentences = by_reason
        .into_iter()
        .map(|(reason, units)| format!("cannot render {}: {reason}", abbreviate(units, NAMED_MAX)));
    sentences.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use report::ObjectRef;

    #[test]
    fn a_key_that_templates_repeat_in_many_objects_is_one_finding() {
        let findings = |line| {
            duplicate_findings(&["a", "b", "b", "c"].map(|name| Duplicate {
                object: ObjectRef::new("v1", "Service", "shop", name),
                kind: DuplicateKind::Key("app".to_owned()),
                file: format!("{name}.yaml"),
                line,
            }))
        };

        assert!(matches!(&findings(None)[..], [only] if only.affected.len() == 3));
        assert_eq!(findings(Some(4)).len(), 3);
    }
}
