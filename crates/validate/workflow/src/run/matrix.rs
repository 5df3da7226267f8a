//! Expands `matrix`, `shards` and `count` into the instances of a service, parallel worker or executed
//! workflow.

use super::error::MatrixError;
use crate::expression::{EvalError, Expression, Scope, count, normalize_numbers};
use crate::interpolate::interpolate_any;
use object::Value;

pub(super) const INSTANCES_MAX: usize = 1000;

/// Returns the scope of each instance, in index order.
pub(crate) fn instances(strategy: &Value, scope: &Scope) -> Result<Vec<Scope>, MatrixError> {
    let lists = |field: &str| -> Result<Vec<(String, Vec<Value>)>, MatrixError> {
        strategy[field]
            .entries()
            .map(|(key, value)| {
                Ok((
                    key.as_str().to_owned(),
                    items(value, scope).map_err(|source| MatrixError::Expression {
                        field: format!("{field}.{}", key.as_str()),
                        source,
                    })?,
                ))
            })
            .collect()
    };
    let matrix = lists("matrix")?;
    let shards = lists("shards")?;

    let number = |field: &str| match &strategy[field] {
        Value::Null => Ok(None),
        given => number(given, scope)
            .map(Some)
            .map_err(|source| MatrixError::Expression { field: field.to_owned(), source }),
    };
    let shortest = shards.iter().map(|(_, items)| items.len()).min();
    let shard_count = match (number("count")?, number("maxCount")?) {
        (Some(count), _) => count,
        (None, Some(max)) => max.min(shortest.unwrap_or(max)),
        (None, None) => shortest.unwrap_or(1),
    };

    let matrix_count = matrix.iter().map(|(_, items)| items.len()).fold(1, usize::saturating_mul);
    let total = matrix_count.saturating_mul(shard_count);
    if total > INSTANCES_MAX {
        return Err(MatrixError::TooLarge { count: total });
    }

    // `count: 0` switches a step off on purpose; an empty list usually comes from a pattern that matched nothing.
    if total == 0 && number("count")? != Some(0) {
        for (field, lists) in [("matrix", &matrix), ("shards", &shards)] {
            if let Some((name, _)) = lists.iter().find(|(_, items)| items.is_empty()) {
                return Err(MatrixError::EmptyList { field, name: name.clone() });
            }
        }
    }

    let instance = |index: usize| {
        let matrix_index = index / shard_count;
        let shard_index = index % shard_count;
        let counters = [
            ("index", index),
            ("count", total),
            ("matrixIndex", matrix_index),
            ("matrixCount", matrix_count),
            ("shardIndex", shard_index),
            ("shardCount", shard_count),
        ];
        let mut scope = scope.clone();
        for (name, value) in counters {
            scope.set(name, value);
        }

        // The last matrix key varies fastest.
        let mut rest = matrix_index;
        for (name, items) in matrix.iter().rev() {
            scope.set(format!("matrix.{name}"), items[rest % items.len()].clone());
            rest /= items.len();
        }

        for (name, items) in &shards {
            // The first shards take the remainder.
            let per_shard = items.len() / shard_count;
            let remainder = items.len() % shard_count;
            let from = shard_index * per_shard + shard_index.min(remainder);
            let to = from + per_shard + usize::from(shard_index < remainder);
            scope.set(format!("shard.{name}"), items[from..to].iter().cloned().collect::<Value>());
        }
        scope
    };

    Ok((0..total).map(instance).collect())
}

fn number(given: &Value, scope: &Scope) -> Result<usize, EvalError> {
    if given.as_i64().is_some() {
        return count(given);
    }
    count(&Expression::parse(given.str())?.evaluate(scope)?)
}

/// Returns the items of a list, or of an expression's result. A map yields its values.
pub(crate) fn items(given: &Value, scope: &Scope) -> Result<Vec<Value>, EvalError> {
    let list = match given.as_str() {
        None => interpolate_any(given, scope)?,
        Some(text) => normalize_numbers(&Expression::parse(text)?.evaluate(scope)?),
    };
    match &list {
        Value::List(items) => Ok(items.iter().cloned().collect()),
        Value::Map(map) => Ok(map.iter().map(|(_, value)| value.clone()).collect()),
        Value::Null => Ok(Vec::new()),
        one => Ok(vec![one.clone()]),
    }
}

#[cfg(test)]
mod tests {
    use super::instances;
    use crate::expression::Scope;
    use object::value;

    #[test]
    fn combinations_and_shards_are_numbered_as_documented() {
        let strategy = value!({
            "matrix": {"browser": ["chrome", "firefox"], "memory": ["1Gi", "2Gi"]}, "count": 2, "shards": {"url": ["a", "b", "c"]},
        });
        let instances = instances(&strategy, &Scope::default()).unwrap();
        let row = |at: usize| {
            ["index", "matrixIndex", "matrix.browser", "matrix.memory", "shardIndex", "shard.url"]
                .map(|name| instances[at].text(name))
        };
        assert_eq!(instances.len(), 8);
        assert_eq!(row(0), ["0", "0", "chrome", "1Gi", "0", "a,b"]);
        assert_eq!(row(3), ["3", "1", "chrome", "2Gi", "1", "c"]);
        assert_eq!(row(6), ["6", "3", "firefox", "2Gi", "0", "a,b"]);
    }

    #[test]
    fn max_count_is_limited_by_the_number_of_shards() {
        let strategy = value!({"maxCount": 5, "shards": {"file": "range(2)"}});
        assert_eq!(instances(&strategy, &Scope::default()).unwrap().len(), 2);
        assert_eq!(
            instances(&value!({"count": "-1"}), &Scope::default()).unwrap_err().to_string(),
            "count: -1 is not an integer from 0 to 1000000"
        );
    }
}
