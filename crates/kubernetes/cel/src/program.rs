//! Compiling expressions and evaluating them.

use crate::ast::{Expr, Node};
use crate::checker;
use crate::cost;
use crate::eval::Interpreter;
use crate::host::{Host, HostCall, HostFunctions};
use crate::issue::Issues;
use crate::parser;
use crate::shape::Shape;
use crate::types::Type;
use crate::value::{EvalError, Val};
use object::Text;
use std::sync::Arc;

/// The runtime cost limit of one expression (upstream: `PerCallLimit`, about 0.1 s).
pub const COST_MAX: u64 = 1_000_000;

/// The variables that expressions may use.
#[derive(Clone, Debug, Default)]
pub struct Environment {
    variables: Vec<(Text, Arc<Shape>)>,
    host: Option<&'static HostFunctions>,
    has_patch_types: bool,
}

impl Environment {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a variable. [`Program::evaluate`] takes the values in the order in which the variables were
    /// added.
    #[must_use]
    pub fn with(mut self, name: &str, shape: impl Into<Arc<Shape>>) -> Self {
        self.variables.push((name.into(), shape.into()));
        self
    }

    /// Adds functions. Programs that call them must be evaluated with [`Program::evaluate_on`].
    #[must_use]
    pub fn with_functions(mut self, functions: &'static HostFunctions) -> Self {
        self.host = Some(functions);
        self
    }

    /// Adds what the mutations of admission policies use: `Object{…}`, `JSONPatch{…}` and `jsonpatch.escapeKey`.
    #[must_use]
    pub fn with_patch_types(mut self) -> Self {
        self.has_patch_types = true;
        self
    }

    /// Parses and type-checks an expression.
    pub fn compile(&self, source: &str) -> Result<Program, Issues> {
        let (mut expr, ids) = parser::parse(source).map_err(|issues| Issues::new(source, issues))?;
        let types: Vec<(Text, Type)> =
            self.variables.iter().map(|(name, shape)| (name.clone(), shape.ty())).collect();
        let checked = checker::check(&mut expr, ids, &types, self.host, self.has_patch_types)
            .map_err(|issues| Issues::new(source, issues))?;
        let output = checked.types[expr.id as usize].clone();
        let cost = cost::estimate(&expr, &checked, &self.variables);
        Ok(Program { expr, output, cost })
    }
}

/// A compiled expression.
#[derive(Clone, Debug)]
pub struct Program {
    expr: Expr,
    output: Type,
    cost: (u64, u64),
}

/// The result and cost of an evaluation.
#[derive(Clone, Debug)]
pub struct Evaluation<'a> {
    pub value: Result<Val<'a>, EvalError>,
    /// The runtime cost, in upstream's units.
    pub cost: u64,
}

impl Program {
    /// Returns the syntax tree, for checks that go beyond CEL's types.
    pub fn syntax(&self) -> &Expr {
        &self.expr
    }

    /// Returns the result type.
    pub fn output(&self) -> &Type {
        &self.output
    }

    /// Returns the estimated minimum and maximum cost.
    pub fn cost(&self) -> (u64, u64) {
        self.cost
    }

    /// Returns whether it uses a variable.
    pub fn uses(&self, name: &str) -> bool {
        self.expr.node.mentions(name)
    }

    /// Evaluates the program on the values of its variables, stopping at `cost_max`.
    pub fn evaluate<'a>(&'a self, inputs: &[Option<Val<'a>>], cost_max: u64) -> Evaluation<'a> {
        self.run(inputs, None, cost_max)
    }

    /// Like [`Program::evaluate`], with the variables and functions of a host.
    pub fn evaluate_on<'a>(&'a self, host: &dyn Host<'a>, cost_max: u64) -> Evaluation<'a> {
        self.run(&[], Some(host), cost_max)
    }

    /// Lists the calls of these functions.
    pub fn calls_of(&self, functions: &HostFunctions) -> Vec<HostCall<'_>> {
        let mut calls = Vec::new();
        let mut open = vec![&self.expr];
        while let Some(expr) = open.pop() {
            if let Node::Call(call) = &expr.node
                && functions.overloads(&call.function).is_some()
            {
                let first = call.args.get(usize::from(call.member));
                let at = first.unwrap_or(expr).at as usize;
                let literal = first.and_then(Expr::as_text);
                calls.push(HostCall { function: &call.function, at, literal: literal.map(|text| &**text) });
            }
            open.extend(expr.node.parts());
        }
        calls
    }

    fn run<'a>(
        &'a self,
        inputs: &[Option<Val<'a>>],
        host: Option<&dyn Host<'a>>,
        cost_max: u64,
    ) -> Evaluation<'a> {
        let mut machine = Interpreter { inputs, host, locals: Vec::new(), cost: 0, cost_max };
        let value = machine.eval(&self.expr);
        Evaluation { value, cost: machine.cost }
    }
}
