//! The tree of an expression after its macros were written out.

use crate::library::NativeFunction;
use crate::pattern::Pattern;
use object::Text;

/// A part of an expression.
#[derive(Clone, Debug)]
pub(crate) struct Expr {
    /// By which the checker and the estimate of costs remember it.
    pub id: u32,
    /// Where it stands: of an operator its sign, of a call its bracket.
    pub at: u32,
    /// How many parts lie below one another in it.
    pub depth: u32,
    pub node: Node,
}

#[derive(Clone, Debug)]
pub(crate) enum Node {
    Literal(Literal),
    Ident(Text, Slot),
    /// `operand.field`, or with `test` whether that is there.
    Select {
        operand: Box<Expr>,
        field: Text,
        test: bool,
    },
    Call(Box<Call>),
    /// Items, each with whether it may be absent.
    List(Vec<(Expr, bool)>),
    /// Keys and values, each with whether it may be absent.
    Map(Vec<(Expr, Expr, bool)>),
    Fold(Box<Fold>),
    /// What was refused already.
    Faulty,
}

/// Where the value of a name is found.
#[derive(Clone, Debug, Default)]
pub(crate) enum Slot {
    /// Not looked for yet.
    #[default]
    Unknown,
    /// Among the values that the expression is given.
    Input(usize),
    /// Among those that folds around it hold, counted from the outermost.
    Local(usize),
    /// It is the name of a type.
    Type,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Literal {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    Str(Text),
    Bytes(Vec<u8>),
}

#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub function: Text,
    /// Whether the first argument stands before the dot.
    pub member: bool,
    pub args: Vec<Expr>,
    /// What computes it; found by the checker.
    pub native: Option<NativeFunction>,
    /// The regular expression among its arguments, if it is a literal one.
    pub pattern: Option<Pattern>,
}

/// A computation over the items of a list or the keys of a map, into which macros are written out.
#[derive(Clone, Debug)]
pub(crate) struct Fold {
    pub range: Expr,
    /// Names of the item, or of index and item, or of key and value.
    pub names: (Text, Option<Text>),
    pub result_name: Text,
    pub start: Expr,
    /// Whether to go on.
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

    /// Gives the text, if it is a literal one.
    pub fn as_text(&self) -> Option<&Text> {
        match &self.node {
            Node::Literal(Literal::Str(text)) => Some(text),
            _ => None,
        }
    }

    /// Gives `a.b.c` as one name, if it is nothing else.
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
    /// Lists the parts right below.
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

    /// Tells whether a name is used anywhere in it.
    pub fn mentions(&self, name: &str) -> bool {
        match self {
            Self::Ident(found, Slot::Input(_)) => &**found == name,
            _ => self.parts().into_iter().any(|part| part.node.mentions(name)),
        }
    }
}
