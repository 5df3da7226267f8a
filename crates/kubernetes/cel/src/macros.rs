//! Macro expansion, which precedes type checking.
//!
//! The expansions are identical to upstream's, because costs are estimated on them. Upstream:
//! `parser/macro.go`, `cel/library.go`, `ext/comprehensions.go` and `ext/lists.go` of `cel-go`.

use crate::ast::{Call, Expr, Fold, Literal, Node, Slot};
use crate::parser::Parser;
use object::Text;

/// The accumulator variable of a comprehension. It is not a valid identifier.
const RESULT: &str = "@result";

/// Expands a macro call. If the call is not a macro, returns its arguments unchanged.
pub(crate) fn expand(
    parser: &mut Parser,
    at: u32,
    function: &str,
    member: bool,
    args: Vec<Expr>,
) -> Result<Expr, Vec<Expr>> {
    if !member {
        let is_macro = function == "has" && args.len() == 1;
        return if is_macro { Ok(presence(parser, at, args)) } else { Err(args) };
    }
    let names = match (function, args.len() - 1) {
        ("all" | "exists" | "exists_one" | "map" | "filter" | "optMap" | "optFlatMap" | "sortBy", 2)
        | ("map", 3) => 1,
        ("all" | "exists" | "existsOne", 3)
        | ("transformList" | "transformMap" | "transformMapEntry", 3 | 4) => 2,
        _ => return Err(args),
    };
    let mut writer = MacroExpander { parser, at };
    Ok(writer.member(function, names, args))
}

/// Expands `has(a.b)` to a presence test.
fn presence(parser: &mut Parser, at: u32, mut args: Vec<Expr>) -> Expr {
    let argument = args.remove(0);
    match argument.node {
        Node::Select { operand, field, test: false } => {
            parser.make(at, Node::Select { operand, field, test: true })
        }
        _ => {
            parser.report(argument.at, "invalid argument to has() macro");
            parser.make(at, Node::Faulty)
        }
    }
}

struct MacroExpander<'a> {
    parser: &'a mut Parser,
    at: u32,
}

impl MacroExpander<'_> {
    fn make(&mut self, node: Node) -> Expr {
        self.parser.make(self.at, node)
    }

    fn ident(&mut self, name: &str) -> Expr {
        self.make(Node::Ident(name.into(), Slot::Unknown))
    }

    fn result(&mut self) -> Expr {
        self.ident(RESULT)
    }

    fn literal(&mut self, literal: Literal) -> Expr {
        self.make(Node::Literal(literal))
    }

    fn call(&mut self, function: &str, args: Vec<Expr>) -> Expr {
        self.make(Node::Call(Box::new(Call::new(function, false, args))))
    }

    fn member_call(&mut self, function: &str, args: Vec<Expr>) -> Expr {
        self.make(Node::Call(Box::new(Call::new(function, true, args))))
    }

    fn fault(&mut self, at: u32, message: &str) -> Expr {
        self.parser.report(at, message);
        self.make(Node::Faulty)
    }

    fn member(&mut self, function: &str, names: usize, args: Vec<Expr>) -> Expr {
        let mut args = args.into_iter();
        let (Some(range), Some(first)) = (args.next(), args.next()) else { return self.make(Node::Faulty) };
        let complaint = match function {
            "map" | "filter" | "sortBy" => "argument is not an identifier",
            "optMap" => "optMap() variable name must be a simple identifier",
            "optFlatMap" => "optFlatMap() variable name must be a simple identifier",
            _ => "argument must be a simple name",
        };
        let Some(name) = first.as_ident().cloned() else { return self.fault(first.at, complaint) };
        if &*name == "__result__" {
            return self.fault(first.at, "iteration variable overwrites accumulator variable");
        }
        let second = if names == 2 {
            let Some(second) = args.next() else { return self.make(Node::Faulty) };
            let Some(other) = second.as_ident().cloned() else { return self.fault(second.at, complaint) };
            if other == name {
                return self.fault(second.at, &format!("duplicate variable name: {name}"));
            }
            Some(other)
        } else {
            None
        };
        let rest: Vec<Expr> = args.collect();
        match function {
            "optMap" | "optFlatMap" => self.optional(function, range, name, rest),
            "sortBy" => self.sort(range, name, rest),
            "filter" => self.collect(range, (name, second), rest, Some(first)),
            "map" | "transformList" => self.collect(range, (name, second), rest, None),
            "transformMap" | "transformMapEntry" => self.collect_map(function, range, (name, second), rest),
            _ => self.quantify(function, range, (name, second), rest),
        }
    }

    fn fold(&mut self, range: Expr, names: (Text, Option<Text>), parts: [Expr; 4]) -> Expr {
        let [start, condition, step, result] = parts;
        let result_name = RESULT.into();
        self.make(Node::Fold(Box::new(Fold { range, names, result_name, start, condition, step, result })))
    }

    fn quantify(
        &mut self,
        function: &str,
        range: Expr,
        names: (Text, Option<Text>),
        mut rest: Vec<Expr>,
    ) -> Expr {
        let predicate = rest.remove(0);
        let so_far = self.result();

        // The parts are the initial value, the loop condition, the step and the result.
        let parts = match function {
            "all" => {
                let before = self.result();
                [
                    self.literal(Literal::Bool(true)),
                    self.call("@not_strictly_false", vec![so_far]),
                    self.call("_&&_", vec![before, predicate]),
                    self.result(),
                ]
            }
            "exists" => {
                let before = self.result();
                let not = self.call("!_", vec![so_far]);
                [
                    self.literal(Literal::Bool(false)),
                    self.call("@not_strictly_false", vec![not]),
                    self.call("_||_", vec![before, predicate]),
                    self.result(),
                ]
            }
            _ => {
                // `exists_one` counts the matches, so it cannot stop early.
                let one = self.literal(Literal::Int(1));
                let wanted = self.literal(Literal::Int(1));
                let next = self.call("_+_", vec![so_far, one]);
                let same = self.result();
                let end = self.result();
                [
                    self.literal(Literal::Int(0)),
                    self.literal(Literal::Bool(true)),
                    self.call("_?_:_", vec![predicate, next, same]),
                    self.call("_==_", vec![end, wanted]),
                ]
            }
        };

        self.fold(range, names, parts)
    }

    /// Builds a comprehension that collects one value per item. For a filter, `itself` is that value.
    fn collect(
        &mut self,
        range: Expr,
        names: (Text, Option<Text>),
        mut rest: Vec<Expr>,
        itself: Option<Expr>,
    ) -> Expr {
        let (Some(item), filter) = (itself.or_else(|| rest.pop()), rest.pop()) else {
            return self.make(Node::Faulty);
        };
        let one = self.make(Node::List(vec![(item, false)]));
        let so_far = self.result();
        let step = self.call("_+_", vec![so_far, one]);
        let step = self.filtered(step, filter);
        let parts =
            [self.make(Node::List(Vec::new())), self.literal(Literal::Bool(true)), step, self.result()];
        self.fold(range, names, parts)
    }

    fn filtered(&mut self, step: Expr, filter: Option<Expr>) -> Expr {
        let Some(filter) = filter else { return step };
        let same = self.result();
        self.call("_?_:_", vec![filter, step, same])
    }

    fn collect_map(
        &mut self,
        function: &str,
        range: Expr,
        names: (Text, Option<Text>),
        mut rest: Vec<Expr>,
    ) -> Expr {
        let (Some(value), filter) = (rest.pop(), rest.pop()) else { return self.make(Node::Faulty) };
        let so_far = self.result();
        let args = if function == "transformMap" {
            let key = self.ident(&names.0);
            vec![so_far, key, value]
        } else {
            vec![so_far, value]
        };
        let step = self.call("cel.@mapInsert", args);
        let step = self.filtered(step, filter);
        let parts =
            [self.make(Node::Map(Vec::new())), self.literal(Literal::Bool(true)), step, self.result()];
        self.fold(range, names, parts)
    }

    /// Expands `cel.bind` to a comprehension over an empty list.
    fn bind(&mut self, name: &Text, value: Expr, within: Expr) -> Expr {
        let range = self.make(Node::List(Vec::new()));
        let condition = self.literal(Literal::Bool(false));
        let step = self.ident(name);
        let fold = Fold {
            range,
            names: ("#unused".into(), None),
            result_name: name.clone(),
            start: value,
            condition,
            step,
            result: within,
        };
        self.make(Node::Fold(Box::new(fold)))
    }

    fn optional(&mut self, function: &str, target: Expr, name: Text, mut rest: Vec<Expr>) -> Expr {
        let then = rest.remove(0);
        let again = self.again(&target);
        let there = self.member_call("hasValue", vec![target]);
        let value = self.member_call("value", vec![again]);
        let mut found = self.bind(&name, value, then);
        if function == "optMap" {
            found = self.call("optional.of", vec![found]);
        }
        let none = self.call("optional.none", Vec::new());
        self.call("_?_:_", vec![there, found, none])
    }

    /// Copies a subtree with new IDs, because the checker may infer different types for the copy.
    fn again(&mut self, expr: &Expr) -> Expr {
        let mut node = expr.node.clone();
        match &mut node {
            Node::Select { operand, .. } => **operand = self.again(operand),
            Node::Call(call) => call.args = call.args.iter().map(|arg| self.again(arg)).collect(),
            Node::List(items) => items.iter_mut().for_each(|(item, _)| *item = self.again(item)),
            Node::Map(entries) => entries.iter_mut().for_each(|(key, value, _)| {
                *key = self.again(key);
                *value = self.again(value);
            }),
            Node::Fold(fold) => {
                for part in
                    [&mut fold.range, &mut fold.start, &mut fold.condition, &mut fold.step, &mut fold.result]
                {
                    *part = self.again(part);
                }
            }
            Node::Literal(_) | Node::Ident(..) | Node::Faulty => {}
        }
        self.parser.make(expr.at, node)
    }

    fn sort(&mut self, target: Expr, name: Text, rest: Vec<Expr>) -> Expr {
        let input: Text = "@__sortBy_input__".into();
        let range = self.ident(&input);
        let keys = self.collect(range, (name, None), rest, None);
        let list = self.ident(&input);
        let sorted = self.member_call("@sortByAssociatedKeys", vec![list, keys]);
        self.bind(&input, target, sorted)
    }
}
