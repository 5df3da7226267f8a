//! Hides values in the strings that an expression has computed, for which no field is known.

use crate::display::masked_text;
use crate::field::Field;
use crate::local::{Audience, for_each_audience};
use crate::value_set::BYTES_MIN;
use crate::{free_text, harmless, hidden};
use object::{OrderBy, Value};
use std::cmp::Reverse;

/// The strings of the object that an expression has checked.
#[derive(Default)]
pub struct ObjectStrings<'a> {
    /// The keys, and the values that may be shown.
    shown: Vec<&'a str>,
    /// The longest is first, because it may contain others.
    hidden: Vec<HiddenValue<'a>>,
}

struct HiddenValue<'a> {
    text: &'a str,
    field: Field<'a>,
}

impl<'a> ObjectStrings<'a> {
    pub fn of(object: &'a Value) -> Self {
        let mut strings = Self::default();
        strings.collect(object, Field::default());
        strings.hidden.order_by_key(|value| Reverse(value.text.len()));
        strings
    }

    fn collect(&mut self, value: &'a Value, field: Field<'a>) {
        match value.as_str() {
            Some(text) if field.is_free_form() && harmless::shown(text, field) != text => {
                self.hidden.push(HiddenValue { text, field });
            }
            text => self.shown.extend(text),
        }

        let items = value.items();
        for (at, item) in items.iter().enumerate() {
            self.collect(item, field.item(items, at));
        }
        for (key, child) in value.entries() {
            self.shown.push(key.as_str());
            self.collect(child, field.entry(value, key.as_str()));
        }
    }

    /// Returns a computed string for a finding. It may be a value, a part of one, or several that were joined.
    pub fn show(&self, computed: &str) -> String {
        for_each_audience(|audience| self.masked(computed, audience))
    }

    fn masked(&self, computed: &str, audience: Audience) -> String {
        if self.shown.contains(&computed) {
            return audience.resolve(&free_text(computed)).into_owned();
        }

        let may_be_part = computed.len() >= BYTES_MIN && !self.is_repeated(computed);
        let source = self.hidden.iter().rfind(|value| {
            value.text.eq_ignore_ascii_case(computed) || may_be_part && value.text.contains(computed)
        });
        if source.is_some() || hidden::contains(computed) {
            return masked_text(computed, source.map_or(Field::VALUES, |value| value.field), audience);
        }

        let mut text = computed.to_owned();
        for value in &self.hidden {
            if value.text.len() >= BYTES_MIN && text.contains(value.text) && !self.is_repeated(value.text) {
                text = text.replace(value.text, &masked_text(value.text, value.field, audience));
            }
        }
        audience.resolve(&free_text(&text)).into_owned()
    }

    /// Returns whether the object's name or status has a text, where the rules for free text apply.
    fn is_repeated(&self, text: &str) -> bool {
        self.shown.iter().any(|shown| shown.contains(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn joined_and_split_values_are_hidden_but_the_status_is_shown() {
        let object = value!({
            "apiVersion": "example.com/v1", "kind": "Feed",
            "spec": {"alpha": "swordfish", "file": "level 3\nbeta turbot", "branch": "trunk", "size": "1Gi"},
            "status": {"message": "trunk was not found"},
        });
        let strings = ObjectStrings::of(&object);

        assert_eq!(strings.show("alpha=swordfish size=1Gi"), "alpha=***** size=1Gi");
        assert_eq!(strings.show("SWORDFISH"), "*****");
        assert_eq!(strings.show("beta turbot"), "*****");
        assert_eq!(strings.show("failed: trunk was not found"), "failed: trunk was not found");
    }
}
