//! The section `rules`: the user's own rules, whose codes are properties.

use super::Loader;
use document::{Node, Read};
use object::{Value, value};
use rules::RuleSet;
use std::path::Path;

/// The rules of a scenario.
#[derive(Default)]
pub(super) struct UserRules {
    pub(super) all: RuleSet,
    /// The rules whose codes are properties even if the section `properties` does not name them.
    pub(super) checked: RuleSet,
}

/// Reads the section. An entry is a path, `{file: PATH}` or `{file: NAME, text: TEXT}`.
pub(super) fn read(node: &Node<'_>, load: Loader<'_>) -> Read<UserRules> {
    let entries = if node.value.as_list().is_some() { node.items()? } else { vec![node.clone()] };
    let mut rules = UserRules::default();
    for entry in &entries {
        let (set, is_checked) = if entry.value.as_map().is_none() {
            (read_file(entry, load)?, true)
        } else {
            let mut fields = entry.fields()?;
            let file = fields.require("file")?;
            let text = fields.get("text");
            let is_checked = fields.or("addProperties", true, Node::bool)?;
            fields.finish()?;
            let set = match text {
                Some(text) => RuleSet::parse(file.text()?, text.text()?)
                    .map_err(|error| text.error(error.to_string()))?,
                None => read_file(&file, load)?,
            };
            (set, is_checked)
        };
        if is_checked {
            rules.checked.extend(set.clone());
        }
        rules.all.extend(set);
    }
    Ok(rules)
}

fn read_file(path: &Node<'_>, load: Loader<'_>) -> Read<RuleSet> {
    let text = load(path.text()?).map_err(|error| path.error(error.to_string()))?;
    RuleSet::parse(&Path::new(&path.document.file).with_file_name(path.text()?).to_string_lossy(), &text)
}

/// Appends rule files with their text to the section.
pub(super) fn append(written: &mut Value, rules: &RuleSet, adds_properties: bool) {
    for (name, text) in rules.files() {
        let entries = &written["rules"];
        if !entries.is_null() && entries.as_list().is_none() {
            written.set(&["rules"], value!([entries.clone()]));
        }
        written.push(&["rules"], value!({"file": name, "text": text, "addProperties": adds_properties}));
    }
}
