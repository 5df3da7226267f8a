//! The syntax tree of an expression after macro expansion.

use crate::library::NativeFunction;
use crate::pattern::Pattern;
use object::Text;

/// A node of the syntax tree.
#[derive(Clone, Debug)]
pub struct Expr {
    /// The key under which the checker and the cost estimator store results.
    pub id: u32,
    /// The source offset: that of the symbol for an operator, and of the parenthesis for a call.
    pub at: u32,
    /// The height of this subtree.
    pub depth: u32,
    pub node: Node,
}

#[derive(Clone, Debug)]
pub enum Node {
    Literal(Literal),
    Ident(Text, Slot),
    /// `operand.field`, or `has(operand.field)` if `test` is set.
    Select {
        operand: Box<Expr>,
        field: Text,
        test: bool,
    },
    Call(Box<Call>),
    /// The items, each with whether it is optional.
    List(Vec<(Expr, bool)>),
    /// The keys and values, each with whether it is optional.
    Map(Vec<(Expr, Expr, bool)>),
    Fold(Box<Fold>),
    /// A placeholder for a reported syntax error.
    Faulty,
}

/// What an identifier resolves to.
#[derive(Clone, Debug, Default)]
pub enum Slot {
    /// Not resolved yet.
    #[default]
    Unknown,
    /// A variable of the environment.
    Input(usize),
    /// A variable of an enclosing comprehension, counted from the outermost.
    Local(usize),
    /// A type name.
    Type,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Literal {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    Str(Text),
    Bytes(Vec<u8>),
}

#[derive(Clone, Debug)]
pub struct Call {
    pub function: Text,
    /// Whether the first argument is the receiver.
    pub member: bool,
    pub args: Vec<Expr>,
    /// The implementation, set by the checker.
    pub(crate) native: Option<NativeFunction>,
    /// The precompiled regular expression, if that argument is a literal.
    pub pattern: Option<Pattern>,
}

/// A comprehension over the items of a list or the keys of a map. Macros expand to these.
#[derive(Clone, Debug)]
pub struct Fold {
    pub range: Expr,
    /// The iteration variables: item, index and item, or key and value.
    pub names: (Text, Option<Text>),
    pub result_name: Text,
    pub start: Expr,
    /// The loop condition.
    pub condition: Expr,
    pub step: Expr,
    pub result: Expr,
}

impl Call {
    pub fn new(function: &str, member: bool, args: Vec<Expr>) -> Self {
        Self { function: function.into(), member, args, native: None, pattern: None }
    }
}

impl Expr {
    pub fn as_ident(&self) -> Option<&Text> {
        match &self.node {
            Node::Ident(name, _) => Some(name),
            _ => None,
        }
    }

    /// Returns the value of a string literal.
    pub fn as_text(&self) -> Option<&Text> {
        match &self.node {
            Node::Literal(Literal::Str(text)) => Some(text),
            _ => None,
        }
    }

    /// Returns `a.b.c` as one name, if the expression is only such a chain.
    pub fn qualified_name(&self) -> Option<String> {
        match &self.node {
            Node::Ident(name, _) => Some(name.to_string()),
            Node::Select { operand, field, test: false } => {
                Some(format!("{}.{field}", operand.qualified_name()?))
            }
            _ => None,
        }
    }
}

impl Node {
    /// Returns the direct children.
    pub fn parts(&self) -> Vec<&Expr> {
        match self {
            Self::Literal(_) | Self::Ident(..) | Self::Faulty => Vec::new(),
            Self::Select { operand, .. } => vec![operand],
            Self::Call(call) => call.args.iter().collect(),
            Self::List(items) => items.iter().map(|(item, _)| item).collect(),
            Self::Map(entries) => entries.iter().flat_map(|(key, value, _)| [key, value]).collect(),
            Self::Fold(fold) => vec![&fold.range, &fold.start, &fold.condition, &fold.step, &fold.result],
        }
    }

    /// Returns whether the expression uses an identifier.
    pub fn mentions(&self, name: &str) -> bool {
        match self {
            Self::Ident(found, Slot::Input(_)) => &**found == name,
            _ => self.parts().into_iter().any(|part| part.node.mentions(name)),
        }
    }
}
