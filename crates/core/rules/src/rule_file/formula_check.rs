//! Checks the fields that a scenario's expression reads from `object` and `owned`.

use std::collections::BTreeSet;

use cel::ast::Expr;
use object::Value;
use schema::Schema;

use super::field_uses::{FieldUse, Origin, Step, Tracer};
use super::spelling::is_misspelling;
use super::{FieldError, KindName};

/// Only API servers write this kind, and its `spec` declares no fields, so every name would fit it.
const NEVER_OWNED: &str = "StorageVersion";

/// The kinds that can exist in a scenario.
pub struct ScenarioKinds<'a> {
    pub schema: &'a Schema,
    /// A kind has several if a step replaces its CRD.
    pub crds: &'a [Value],
    /// Whether a program runs that may create further CRDs.
    pub may_have_others: bool,
}

fn kind_of(crd: &Value) -> KindName {
    let spec = &crd["spec"];
    KindName { group: spec["group"].str().to_owned(), kind: spec["names"]["kind"].str().to_owned() }
}

impl ScenarioKinds<'_> {
    /// Fails if an expression misreads a field of `object`, which has the given kind, or of an item of `owned`.
    pub(crate) fn check_expression(&self, kind: &str, expression: &Expr) -> Result<(), FieldError> {
        let mut kinds: BTreeSet<KindName> = self.crds.iter().map(kind_of).collect();
        for resource in self.schema.resources() {
            let name = KindName { group: resource.group.to_string(), kind: resource.kind.to_string() };
            if name.is_built_in() && name.kind != NEVER_OWNED {
                kinds.insert(name);
            }
        }

        let object = Origin::object(kinds.iter().filter(|name| name.kind == kind).cloned());
        let owned = Origin::object(kinds.iter().cloned()).list();
        let variables = vec![("object".to_owned(), object), ("owned".to_owned(), owned)];
        let mut tracer = Tracer { variables, follows_kind_guards: true, ..Tracer::default() };
        tracer.trace(expression);

        for (_, field) in tracer.uses {
            self.check_kind_name(&field, &kinds)?;

            // Each run reads its scenario again, so a valid field must not cost a search of all kinds in all releases.
            let newest = field.for_newest_release();
            if !newest.sources.is_empty() && self.check_field(&newest).is_ok() {
                continue;
            }

            let is_any_kind = field.sources.len() >= kinds.len();
            let is_metadata = field.sources.iter().all(|(_, steps)| is_named(steps.first(), "metadata"));
            let Err(mut error) = self.check_field(&field) else { continue };

            if is_any_kind {
                if self.may_have_others && !is_metadata && !error.is_typo {
                    continue;
                }
                error.message.insert_str(0, "no kind fits this use of `owned`; for example, ");
            }
            return Err(error);
        }
        Ok(())
    }

    /// Succeeds if the use fits any of the CRDs that its kind has in the course of a run.
    fn check_field(&self, field: &FieldUse) -> Result<(), FieldError> {
        let check_with = |preferred: Option<&Value>| {
            field.check(|kind| preferred.into_iter().chain(self.crds).find(|crd| kind_of(crd) == *kind))
        };

        let Err(error) = check_with(None) else { return Ok(()) };
        if self.crds.iter().any(|crd| check_with(Some(crd)).is_ok()) { Ok(()) } else { Err(error) }
    }

    /// Rejects `it.kind == 'job'`, which selects nothing.
    fn check_kind_name(&self, field: &FieldUse, kinds: &BTreeSet<KindName>) -> Result<(), FieldError> {
        let Some(written) = field.constant.as_deref() else { return Ok(()) };
        let is_kind = field.sources.first().is_some_and(|(_, steps)| is_named(steps.first(), "kind"));
        if !is_kind || kinds.iter().any(|name| name.kind == written) {
            return Ok(());
        }

        for KindName { kind, .. } in kinds {
            let is_same_word = written.trim_end_matches('s').eq_ignore_ascii_case(kind.trim_end_matches('s'));

            // A program's own kind can be one letter away from a known one, as Rule is from Role.
            if is_same_word || !self.may_have_others && is_misspelling(written, kind) {
                return Err(FieldError::typo(format!("unknown kind {written:?}; did you mean {kind:?}?")));
            }
        }
        Ok(())
    }
}

fn is_named(step: Option<&Step>, name: &str) -> bool {
    matches!(step, Some(Step::Named(own)) if own == name)
}
