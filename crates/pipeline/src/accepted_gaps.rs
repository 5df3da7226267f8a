//! `accept` in the configuration file: what was not read or not run, and is no reason for the user to wait.

use document::{Node, Read};
use report::Draft;
use rules::glob;

pub(crate) struct AcceptedGap {
    /// A pattern for the subject of a gap.
    name: String,
    reason: String,
}

pub(crate) fn read(list: &Node<'_>) -> Read<Vec<AcceptedGap>> {
    let mut entries = Vec::new();

    for item in list.items()? {
        let mut fields = item.fields()?;
        let name = fields.require("name")?;
        let reason = fields.require("reason")?;
        fields.finish()?;

        if !name.text()?.contains(char::is_alphanumeric) {
            return Err(name.error("name what you accept, as the report does under the decision"));
        }
        if reason.text()?.trim().is_empty() {
            return Err(reason.error("the reason must not be empty"));
        }
        entries.push(AcceptedGap { name: name.text()?.to_owned(), reason: reason.text()?.to_owned() });
    }
    Ok(entries)
}

/// Accepts the gaps that the entries name, and notes the entries that name none.
pub(crate) fn apply(entries: &[AcceptedGap], draft: &mut Draft) {
    if entries.is_empty() || !draft.has_claims() {
        return;
    }
    let subjects = draft.gap_subjects();

    for AcceptedGap { name, reason } in entries {
        let mut matching = subjects.iter().filter(|subject| glob::matches(name, subject)).peekable();
        if matching.peek().is_none() {
            draft.notes.push(format!("the configuration accepts {name:?}, but no gap has that name"));
        }

        draft.accepted.extend(matching.map(|subject| (subject.clone(), reason.clone())));
    }
}
