//! The `states` of a rule file: what the values of a kind's status mean.

use std::time::Duration;

use document::{Node, Read};
use object::Value;

use super::KindName;
use super::parse::{kinds, one_or_more};
use crate::glob::matches;
use crate::parameters;

const MEANINGS: [(&str, Meaning); 3] =
    [("healthy", Meaning::Healthy), ("transient", Meaning::Transient), ("leftToRules", Meaning::LeftToRules)];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Meaning {
    Healthy,
    /// Normal for as long as [`States::grace`].
    Transient,
    /// Only the rules judge an object in this state.
    LeftToRules,
}

/// One entry of `states`.
pub(crate) struct States {
    pub(crate) kinds: Vec<KindName>,
    /// How long the operator may take for a change.
    pub(crate) grace: Option<Duration>,
    lists: Vec<List>,
}

struct List {
    /// A path such as `status.phase`, or the type of a condition.
    name: String,
    meaning: Meaning,
    /// In lower case, with `*` for any text.
    patterns: Vec<String>,
}

impl States {
    pub(super) fn read(node: &Node<'_>) -> Read<Self> {
        let mut fields = node.fields()?;
        let kinds_node = fields.require("kinds");
        let grace = fields.maybe("grace", |node| {
            parameters::parse_duration(node.value.str())
                .ok_or_else(|| node.error("grace must be a duration such as 10m or 2d"))
        })?;

        let mut lists = Vec::new();
        for (field, meaning) in MEANINGS {
            for (name, values) in fields.or(field, Vec::new(), Node::entries)? {
                if !name.starts_with("status.") && name.starts_with(char::is_lowercase) && !name.contains('/')
                {
                    return Err(values.error(format!(
                        "{name:?} is neither a path such as status.phase nor a condition type such as Ready"
                    )));
                }

                let patterns = one_or_more(&values)?.iter().map(pattern).collect::<Read<_>>()?;
                lists.push(List { name: name.to_owned(), meaning, patterns });
            }
        }
        fields.finish()?;

        Ok(Self { kinds: kinds(&kinds_node?)?, grace, lists })
    }

    /// Returns the fields and conditions that have a list of healthy values, or a value with another meaning.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.lists.iter().map(|list| list.name.as_str())
    }

    /// Returns whether a field or condition has a list of healthy values, so that an unlisted value is a problem.
    pub(crate) fn is_complete(&self, name: &str) -> bool {
        self.lists.iter().any(|list| list.name == name && list.meaning == Meaning::Healthy)
    }

    pub(crate) fn meaning(&self, name: &str, value: &str) -> Option<Meaning> {
        let value = value.to_lowercase();
        let has_value = |list: &&List| list.patterns.iter().any(|pattern| matches(pattern, &value));

        self.lists.iter().filter(|list| list.name == name).find(has_value).map(|list| list.meaning)
    }
}

fn pattern(node: &Node<'_>) -> Read<String> {
    let text =
        state_text(node.value).ok_or_else(|| node.error("a state must be text, a number, true or false"))?;
    Ok(text.to_lowercase())
}

/// Returns the text of a string, a number or a boolean.
pub(crate) fn state_text(value: &Value) -> Option<String> {
    match value {
        Value::Bool(_) | Value::Int(_) => Some(object::json::to_string(value)),
        _ => value.as_str().map(str::to_owned),
    }
}
