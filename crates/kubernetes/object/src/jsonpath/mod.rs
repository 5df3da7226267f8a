//! Kubernetes JSONPath expressions, such as `.status.conditions[?(@.type=="Ready")].status`.
//!
//! Upstream: `k8s.io/client-go/util/jsonpath`, with missing keys allowed, as the API server uses it for
//! printer columns. Only single paths are supported, not templates with text or `range` loops.

mod parse;

use crate::Value;
use std::cmp::Ordering;

/// The maximum nesting depth of filters.
const DEPTH_MAX: usize = 16;

/// The maximum number of values that `..` visits.
const VISITED_MAX: usize = 100_000;

#[derive(Clone, Debug, PartialEq)]
pub struct JsonPath(Vec<Step>);

/// One step of a path, which maps a set of values to another.
#[derive(Clone, Debug, PartialEq)]
enum Step {
    /// `.name` or `['name']`
    Field(String),
    /// `[0]` or `[1:-1:2]`
    Slice(Slice),
    /// `.*`
    Wildcard,
    /// `..`
    Recursive,
    /// `[0,2]`
    Union(Vec<JsonPath>),
    /// `[?(@.a == 1)]`
    Filter(JsonPath, Option<(Comparison, JsonPath)>),
    /// A literal operand.
    Literal(Value),
    /// Syntax that parses but always fails to evaluate, such as `[?(@.a = 1)]`.
    Meaningless,
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Slice {
    start: Option<i64>,
    end: Option<i64>,
    /// Whether this is a single index rather than a range.
    single: bool,
    step: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// An index is out of bounds or two values cannot be compared. Callers see an empty result.
#[derive(Debug, PartialEq, Eq)]
struct NoResult;

type Found = Result<Vec<Value>, NoResult>;

impl JsonPath {
    /// Parses a path, or returns `None` if it is malformed.
    pub fn parse(text: &str) -> Option<Self> {
        parse::parse(text, DEPTH_MAX)
    }

    /// Returns the first matching value.
    pub fn first(&self, object: &Value) -> Option<Value> {
        self.all(object).into_iter().next()
    }

    /// Returns all matching values.
    pub fn all(&self, object: &Value) -> Vec<Value> {
        self.find(vec![object.clone()]).unwrap_or_default()
    }

    fn find(&self, from: Vec<Value>) -> Found {
        self.0.iter().try_fold(from, |values, step| step.find(&values))
    }
}

impl Step {
    fn find(&self, from: &[Value]) -> Found {
        Ok(match self {
            Self::Field(name) => from.iter().filter_map(|value| value.get(name).cloned()).collect(),
            Self::Wildcard => from.iter().flat_map(inner).collect(),
            Self::Recursive => {
                let mut found = Vec::new();
                recurse(from, &mut found)?;
                found
            }
            Self::Literal(literal) => vec![literal.clone(); from.len()],
            Self::Meaningless => return Err(NoResult),
            Self::Union(paths) => {
                let mut found = Vec::new();
                for path in paths {
                    found.extend(path.find(from.to_vec())?);
                }
                found
            }
            Self::Slice(slice) => {
                let mut found = Vec::new();
                for value in from.iter().filter(|value| !value.is_null()) {
                    slice.take(value.as_list().ok_or(NoResult)?.as_slice(), &mut found)?;
                }
                found
            }
            Self::Filter(left, right) => {
                let mut found = Vec::new();
                for value in from {
                    for item in value.as_list().ok_or(NoResult)?.iter() {
                        if passes(item, left, right.as_ref())? {
                            found.push(item.clone());
                        }
                    }
                }
                found
            }
        })
    }
}

/// Returns the children of a map or list.
fn inner(value: &Value) -> Vec<Value> {
    match value {
        Value::Map(map) => map.iter().map(|(_, value)| value.clone()).collect(),
        other => other.items().to_vec(),
    }
}

/// Collects all non-empty maps and lists, parents before children.
fn recurse(values: &[Value], found: &mut Vec<Value>) -> Result<(), NoResult> {
    for value in values {
        let inner = inner(value);
        if !inner.is_empty() {
            if found.len() >= VISITED_MAX {
                return Err(NoResult);
            }
            found.push(value.clone());
            recurse(&inner, found)?;
        }
    }
    Ok(())
}

impl Slice {
    fn take(self, items: &[Value], found: &mut Vec<Value>) -> Result<(), NoResult> {
        let len = items.len() as i64;
        let start = self.start.map_or(0, |start| if start < 0 { start + len } else { start });
        let end = match self.end {
            // Upstream adds one before it resolves negative indexes.
            _ if self.single => self.start.unwrap_or(0) + 1,
            end => end.unwrap_or(len),
        };
        let end = if end < 0 || (end == 0 && self.single) { end + len } else { end };
        if start == end {
            return Ok(());
        }
        let fits = (0..len).contains(&start) && (start..=len).contains(&end);
        let step = self.step.unwrap_or(1);
        if !fits || step <= 0 {
            return Err(NoResult);
        }
        found.extend(items[start as usize..end as usize].iter().step_by(step as usize).cloned());
        Ok(())
    }
}

/// Returns whether an item matches a filter.
fn passes(item: &Value, left: &JsonPath, right: Option<&(Comparison, JsonPath)>) -> Result<bool, NoResult> {
    let of_item = |path: &JsonPath| path.find(vec![item.clone()]);
    let Some((comparison, right)) = right else {
        return Ok(of_item(left).is_ok_and(|found| !found.is_empty()));
    };
    let left = of_item(left)?;
    let right = of_item(right)?;
    match (&left[..], &right[..]) {
        ([], _) | (_, []) => Ok(false),
        ([left], [right]) => comparison.holds(left, right),
        _ => Err(NoResult),
    }
}

impl Comparison {
    /// Compares two values of the same type. Integers and floats are different types.
    fn holds(self, left: &Value, right: &Value) -> Result<bool, NoResult> {
        let order = match (left, right) {
            (Value::Int(a), Value::Int(b)) => a.cmp(b),
            (Value::Str(a), Value::Str(b)) => a.cmp(b),
            (Value::Float(a), Value::Float(b)) => a.partial_cmp(b).ok_or(NoResult)?,
            (Value::Bool(a), Value::Bool(b)) if matches!(self, Self::Equal | Self::NotEqual) => a.cmp(b),
            _ => return Err(NoResult),
        };
        Ok(match self {
            Self::Equal => order == Ordering::Equal,
            Self::NotEqual => order != Ordering::Equal,
            Self::Less => order == Ordering::Less,
            Self::LessOrEqual => order != Ordering::Greater,
            Self::Greater => order == Ordering::Greater,
            Self::GreaterOrEqual => order != Ordering::Less,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value;

    fn check(path: &str, expected: Option<Value>) {
        let object = value!({
            "metadata": {"labels": {"app.io/name": "shop"}},
            "spec": {"ports": [80, 443, 8080], "none": null, "empty": []},
            "status": {"conditions": [
                {"type": "Seen", "status": "True", "n": 1},
                {"type": "Ready", "status": "False", "n": 2, "why": "late"},
            ]},
        });
        assert_eq!(JsonPath::parse(path).expect(path).first(&object), expected, "{path}");
    }

    #[test]
    fn paths_select_fields_items_and_filter_matches() {
        check(".spec.ports[0]", Some(value!(80)));
        check(".spec.ports[-1]", Some(value!(8080)));
        check(".spec.ports[1:]", Some(value!(443)));
        check(".spec.ports[3]", None);
        check(".spec.empty[0]", None);
        check(".spec.none", Some(Value::Null));
        check(".spec.absent.deeper", None);
        check(r".metadata.labels.app\.io/name", Some(value!("shop")));
        check(".metadata.labels['app\\.io/name']", Some(value!("shop")));
        check(r#".status.conditions[?(@.type=="Ready")].status"#, Some(value!("False")));
        check(".status.conditions[?(@.type == 'Ready')].status", Some(value!("False")));
        check(".status.conditions[?(@.n>1)].type", Some(value!("Ready")));
        check(".status.conditions[?(@.why)].type", Some(value!("Ready")));
        check(".status.conditions[?(@.type==1)].type", None);
        check(".status.conditions[*].type", Some(value!("Seen")));
        check(".spec.ports[1,0]", Some(value!(443)));
        check("..why", Some(value!("late")));
        check(".", None);
        check(".spec end", None);
        check(".status.conditions[?(@.n=1)].type", None);
    }

    #[test]
    fn invalid_paths_are_rejected() {
        for text in [".a[", ".a[b]", ".a[?(@.b]", ".a[?(@.b==)]", "....", ".a,b", ".a[?(@.b=='c)]"] {
            assert_eq!(JsonPath::parse(text), None, "{text}");
        }
        let deep = "[?(".repeat(DEPTH_MAX + 1) + "@.a" + &")]".repeat(DEPTH_MAX + 1);
        assert_eq!(JsonPath::parse(&deep), None);
    }
}
