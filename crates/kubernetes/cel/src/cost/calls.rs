//! Static cost estimates of function calls.
//!
//! Upstream: `EstimateCallCost` in `k8s.io/apiserver/pkg/cel/library/cost.go`, `functionCost` in
//! `checker/cost.go`, and the estimators of `ext/lists.go` and `ext/sets.go` of `cel-go`.

use super::{Entry, Estimate, Range};
use crate::ast::{Call, Expr, Literal, Node};
use crate::library::cost::{AUTHORIZER, PATTERN, TRAVERSAL};
use crate::types::Type;

/// A cost, and the size of the result if it is known.
type Estimated = (Range, Option<Range>);

const ONE: Range = Range::fixed(1);

impl Estimate<'_> {
    /// Returns the cost of a call to one overload, including its arguments.
    pub(super) fn of_call(&mut self, expr: &Expr, call: &Call, overload: &str, costs: &[Range]) -> Estimated {
        let args = costs.iter().fold(Range::fixed(0), |sum, cost| sum.plus(*cost));
        let by_library = self.of_list_function(call, overload).or_else(|| self.of_kubernetes(call, overload));
        if let Some((cost, size)) = by_library {
            return (cost.plus(args), size);
        }

        let size = |estimate: &Self, at: usize| {
            call.args.get(at).and_then(|arg| estimate.size(arg)).unwrap_or(Range::UNKNOWN)
        };
        let a = size(self, 0);
        let b = size(self, 1);

        let (cost, result) = match overload {
            "string_format" => (a.scaled(TRAVERSAL), None),
            "string_to_bytes" => {
                (a.scaled(TRAVERSAL), Some(Range { min: a.min, max: a.max.saturating_mul(4) }))
            }
            "bytes_to_string" => (a.scaled(TRAVERSAL), Some(Range { min: a.min / 4, max: a.max })),
            "strings_quote" => {
                let longest = a.max.saturating_mul(2).saturating_add(2);
                (a.scaled(TRAVERSAL), Some(Range { min: a.min.saturating_add(2), max: longest }))
            }
            "starts_with_string" | "ends_with_string" => (b.scaled(TRAVERSAL), None),
            "in_list" => (b.scaled(1.0), None),
            "matches_string" => (a.plus(ONE).scaled(TRAVERSAL).times(b.scaled(PATTERN)), None),
            "contains_string" => (a.scaled(TRAVERSAL).times(b.scaled(TRAVERSAL)), None),
            "logical_and" | "logical_or" => {
                // The operator can short-circuit.
                return (Range { min: costs[0].min, max: args.max }, None);
            }
            "conditional" => {
                let entry = Entry::union(self.entry(&call.args[1]), self.entry(&call.args[2]));
                if let Some(entry) = entry {
                    self.entries.insert(expr.id, entry);
                }
                let size = b.union(size(self, 2));
                return (costs[0].plus(costs[1].union(costs[2])), Some(size));
            }
            "add_string" | "add_bytes" | "add_list" => {
                let entry = Entry::union(self.entry(&call.args[0]), self.entry(&call.args[1]));
                if let Some(entry) = entry {
                    self.entries.insert(expr.id, entry);
                }
                let sum = a.plus(b);
                (if overload == "add_list" { ONE } else { sum.scaled(TRAVERSAL) }, Some(sum))
            }
            "less_string"
            | "less_equals_string"
            | "greater_string"
            | "greater_equals_string"
            | "less_bytes"
            | "less_equals_bytes"
            | "greater_bytes"
            | "greater_equals_bytes"
            | "equals"
            | "not_equals" => {
                let max = a.max.min(b.max);
                (Range { min: u64::from(max > 0), max }.scaled(TRAVERSAL), None)
            }
            _ => (ONE, None),
        };

        (cost.plus(args), result)
    }

    /// Estimates the list and set functions that build or compare whole lists.
    fn of_list_function(&mut self, call: &Call, overload: &str) -> Option<Estimated> {
        let size = |estimate: &Self, at: usize| {
            call.args.get(at).and_then(|arg| estimate.size(arg)).unwrap_or(Range::UNKNOWN)
        };
        let a = size(self, 0);
        let made =
            |factor: f64, size: Range| Some((size.scaled(factor).plus(ONE).plus(super::LIST), Some(size)));
        let number = |at: usize, default: u64| match call.args.get(at).map(|arg| &arg.node) {
            Some(Node::Literal(Literal::Int(number))) => u64::try_from(*number).unwrap_or(0),
            _ => default,
        };
        let sorted =
            |size: Range, texts: bool| made(if texts { 2.0 + TRAVERSAL } else { 2.0 }, size.times(size));
        let texts = overload.starts_with("list_string_") || overload.starts_with("list_bytes_");
        match overload {
            "list_slice" => made(1.0, Range::fixed(number(2, a.max).wrapping_sub(number(1, 0)))),
            "lists_range" => made(1.0, Range::fixed(number(0, u64::MAX))),
            "list_reverse" => made(1.0, a),
            "list_flatten" => made(1.0, a),
            "list_flatten_int" => made(number(1, u64::MAX) as f64, a),
            "list_distinct" => made(2.0, a.times(a)),
            "list_sets_contains_list" | "list_sets_intersects_list" => {
                Some((a.times(size(self, 1)).scaled(1.0).plus(ONE), None))
            }
            "list_sets_equivalent_list" => Some((a.times(size(self, 1)).scaled(2.0).plus(ONE), None)),
            _ if overload.ends_with("_sortByAssociatedKeys") => sorted(size(self, 1), texts),
            _ if overload.ends_with("_sort") => sorted(a, texts),
            _ => None,
        }
    }

    /// Estimates the functions that Kubernetes adds or whose cost it overrides.
    fn of_kubernetes(&mut self, call: &Call, overload: &str) -> Option<Estimated> {
        let size = |estimate: &Self, at: usize| {
            call.args.get(at).and_then(|arg| estimate.size(arg)).unwrap_or(Range::UNKNOWN)
        };
        let a = size(self, 0);
        let b = size(self, 1);
        let plain = |cost: Range| Some((cost, None));

        match &*call.function {
            "check" => plain(Range::fixed(AUTHORIZER)),
            "fieldSelector" | "labelSelector" => {
                plain(super::LIST.plus(b.scaled(TRAVERSAL)).plus(b.scaled(0.5).scaled(50.0)))
            }
            "isSorted" | "sum" | "max" | "min" | "indexOf" | "lastIndexOf" => {
                let Type::List(items) = self.ty(&call.args[0]) else { return plain(a.scaled(TRAVERSAL)) };
                let each = match **items {
                    Type::String | Type::Bytes => ONE.plus(self.item_size(&call.args[0]).scaled(TRAVERSAL)),
                    _ => ONE,
                };
                plain(a.times(each))
            }
            "url" | "lowerAscii" | "upperAscii" | "substring" | "trim" => {
                Some((a.scaled(TRAVERSAL), Some(a)))
            }
            "replace" => Some((a.scaled(2.0 * TRAVERSAL), Some(replaced(a, b, size(self, 2))))),
            "split" => {
                let count = match call.args.get(2).map(|arg| &arg.node) {
                    Some(Node::Literal(Literal::Int(count))) => *count as u64,
                    _ => a.max,
                };
                Some((a.scaled(2.0 * TRAVERSAL), Some(Range { min: 0, max: count })))
            }
            "join" => {
                let mut sum = a.times(self.item_size(&call.args[0]));
                if call.args.len() > 1 {
                    let separators = Range { min: a.min.saturating_sub(1), max: a.max.saturating_sub(1) };
                    sum = sum.plus(b.times(separators));
                }
                Some((sum.scaled(TRAVERSAL), Some(sum)))
            }
            "find" | "findAll" => {
                let cost = a.plus(ONE).scaled(TRAVERSAL).times(b.scaled(PATTERN));
                Some((cost, Some(Range { min: 0, max: a.max })))
            }
            "ip" if overload == "cidr_ip" => plain(ONE),
            "cidr" | "isIP" | "isCIDR" | "ip" | "quantity" | "isQuantity" | "semver" | "isSemver" => {
                plain(a.scaled(TRAVERSAL))
            }
            "ip.isCanonical" => plain(a.scaled(2.0 * TRAVERSAL)),
            "containsIP" | "containsCIDR" => {
                let bytes = Range { min: 4, max: 16 };
                let mut cost = bytes.plus(bytes).scaled(TRAVERSAL);
                if &*call.function == "containsCIDR" {
                    cost = cost.plus(bytes.scaled(TRAVERSAL)).plus(ONE);
                }
                plain(if overload.ends_with("_string") { cost.plus(b.scaled(TRAVERSAL)) } else { cost })
            }
            "validate" => plain(b.scaled(TRAVERSAL).scaled(128.0 * PATTERN)),
            "_==_" => self.equality_of_library(call),
            _ => None,
        }
    }

    /// Returns the size of a list's items.
    fn item_size(&self, list: &Expr) -> Range {
        let path = self.path(list).filter(|path| !path.is_empty()).map(|mut path| {
            path.push("@items".into());
            path
        });
        path.and_then(|path| self.declared(&path)).unwrap_or(Range::UNKNOWN)
    }

    /// Estimates the comparison of two values of a library type.
    fn equality_of_library(&self, call: &Call) -> Option<Estimated> {
        let (Type::Opaque(a, _), Type::Opaque(b, _)) = (self.ty(&call.args[0]), self.ty(&call.args[1]))
        else {
            return None;
        };
        if a != b {
            return None;
        }
        match &**a {
            "net.IP" | "net.CIDR" | "kubernetes.Quantity" | "kubernetes.Semver" => Some((ONE, None)),
            "kubernetes.NamedFormat" => Some((Range { min: 1, max: 64 }.scaled(TRAVERSAL), None)),
            "kubernetes.URL" => {
                let size = self.size(&call.args[1]).unwrap_or(ONE);
                Some((Range { min: 1, max: size.max }.scaled(TRAVERSAL), None))
            }
            name if name.starts_with("kubernetes.authorization.") => Some((ONE, None)),
            _ => None,
        }
    }
}

/// Returns the result size of `replace`.
fn replaced(text: Range, old: Range, new: Range) -> Range {
    let times = |text: u64, old: u64| (text as f64 / old as f64).ceil() as u64;
    let (most, kept_most) = if old.min == 0 {
        (text.max.saturating_add(1), text.max)
    } else if new.max <= old.min {
        (0, text.max)
    } else {
        (times(text.max, old.min), 0)
    };
    let (least, kept_least) = if old.max == 0 {
        (text.min.saturating_add(1), text.min)
    } else if old.max <= new.min {
        (0, text.min)
    } else {
        (times(text.min, old.max), 0)
    };
    let count = Range { min: least, max: most };
    count.times(new).plus(Range { min: kept_least, max: kept_most })
}
