//! What the rules of a definition may cost, before there is any object.
//!
//! Upstream: `cel_validation.go` in `k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/validation`.

use crate::field_error::{FieldError, FieldPath};

/// What one rule may cost.
const RULE_MAX: u64 = 10_000_000;

/// What all rules of a schema may cost.
const SCHEMA_MAX: u64 = 100_000_000;

/// How many of the most expensive rules are named.
const NAMED_MAX: usize = 4;

/// The estimated costs of a schema's rules.
#[derive(Debug, Default)]
pub(super) struct CostBudget {
    total: u64,
    dearest: Vec<(u64, FieldPath)>,
}

impl CostBudget {
    /// Adds the cost of a rule, and says so when that is too much by itself.
    pub fn add(&mut self, cost: u64, path: &FieldPath, name: &str) -> Option<FieldError> {
        self.total = self.total.saturating_add(cost);
        if cost >= SCHEMA_MAX / 100 {
            self.dearest.push((cost, path.clone()));
            self.dearest.sort_by_key(|(cost, _)| std::cmp::Reverse(*cost));
            self.dearest.truncate(NAMED_MAX);
        }
        (cost > RULE_MAX).then(|| FieldError::forbidden(path, &exceeds(name, cost, RULE_MAX)))
    }

    /// Says so when all rules together cost too much.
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

/// Multiplies how often something can occur.
pub(super) fn times(count: Option<u64>, factor: Option<u64>) -> Option<u64> {
    Some(count?.saturating_mul(factor?))
}
