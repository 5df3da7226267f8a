//! Limits on the estimated cost of a CRD's CEL rules.
//!
//! Upstream: `cel_validation.go` in `k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/validation`.

use crate::field_error::{FieldError, FieldPath};
use object::OrderBy;

/// The cost limit of one rule.
const RULE_MAX: u64 = 10_000_000;

/// The total cost limit of a schema.
const SCHEMA_MAX: u64 = 100_000_000;

/// The number of most expensive rules that an error names.
const NAMED_MAX: usize = 4;

/// The estimated costs of a schema's rules.
#[derive(Debug, Default)]
pub(super) struct CostBudget {
    total: u64,
    dearest: Vec<(u64, FieldPath)>,
}

impl CostBudget {
    /// Adds a rule's cost and returns an error if it exceeds the per-rule limit.
    pub fn add(&mut self, cost: u64, path: &FieldPath, name: &str) -> Option<FieldError> {
        self.total = self.total.saturating_add(cost);
        if cost >= SCHEMA_MAX / 100 {
            self.dearest.push((cost, path.clone()));
            self.dearest.order_by_key(|(cost, _)| std::cmp::Reverse(*cost));
            self.dearest.truncate(NAMED_MAX);
        }
        (cost > RULE_MAX).then(|| FieldError::forbidden(path, &exceeds(name, cost, RULE_MAX)))
    }

    /// Returns errors if the total cost exceeds the limit.
    pub fn errors(&self, path: &FieldPath) -> Vec<FieldError> {
        if self.total <= SCHEMA_MAX {
            return Vec::new();
        }
        let rule =
            "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema";
        let mut errors: Vec<FieldError> =
            self.dearest.iter().map(|(_, path)| FieldError::forbidden(path, rule)).collect();
        let name = "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema";
        errors.push(FieldError::forbidden(path, &exceeds(name, self.total, SCHEMA_MAX)));
        errors
    }
}

fn exceeds(name: &str, cost: u64, limit: u64) -> String {
    let factor = cost as f64 / limit as f64;
    let factor = if factor > 100.0 {
        "more than 100x".to_owned()
    } else if factor < 1.5 {
        format!("{factor:.6}x")
    } else {
        format!("{factor:.1}x")
    };
    format!(
        "{name} exceeds budget by factor of {factor} (try simplifying the rule, or adding maxItems, maxProperties, and \
         maxLength where arrays, maps, and strings are declared)"
    )
}

/// Multiplies cardinalities, where `None` is unbounded.
pub(super) fn times(count: Option<u64>, factor: Option<u64>) -> Option<u64> {
    Some(count?.saturating_mul(factor?))
}
