//! Strings with embedded `{{ expressions }}`.

use super::token::tokens;
use super::{EvalError, Expression, ParseError, Scope, SyntaxError, text};
use object::Value;

/// One part of a template.
#[derive(Clone, Debug, PartialEq)]
pub enum Segment {
    /// Literal text.
    Text(String),
    /// The expression between `{{` and `}}`.
    Expression(Expression),
}

/// A string with embedded expressions.
#[derive(Clone, Debug, PartialEq)]
pub struct Template(pub Vec<Segment>);

impl Template {
    pub fn parse(template: &str) -> Result<Self, ParseError> {
        let mut segments = Vec::new();
        let mut rest = 0;
        while let Some(begin) = template[rest..].find("{{").map(|at| rest + at) {
            if begin > rest {
                segments.push(Segment::Text(template[rest..begin].to_owned()));
            }
            let inner = begin + 2;
            let or_go_template = |error: ParseError| {
                if is_go_template(&template[inner..]) {
                    ParseError { at: begin, kind: SyntaxError::GoTemplate }
                } else {
                    error
                }
            };
            let (found, end) = tokens(template, inner).map_err(or_go_template)?;
            if !template[end..].starts_with("}}") {
                return Err(or_go_template(ParseError { at: begin, kind: SyntaxError::UnclosedBraces }));
            }
            if !found.is_empty() {
                segments
                    .push(Segment::Expression(Expression::from_tokens(&found, end).map_err(or_go_template)?));
            }
            rest = end + 2;
        }
        if rest < template.len() {
            segments.push(Segment::Text(template[rest..].to_owned()));
        }
        Ok(Self(segments))
    }

    /// Evaluates the expressions as far as the scope allows.
    pub fn resolve(&self, scope: &Scope) -> Result<Self, EvalError> {
        let mut segments: Vec<Segment> = Vec::new();
        for segment in &self.0 {
            let next = match segment {
                Segment::Text(text) => Segment::Text(text.clone()),
                Segment::Expression(expression) => match expression.resolve(scope)? {
                    Expression::Value(value) => Segment::Text(text(&value)),
                    unresolved => Segment::Expression(unresolved),
                },
            };
            match (segments.last_mut(), next) {
                (Some(Segment::Text(before)), Segment::Text(text)) => before.push_str(&text),
                (_, next) => segments.push(next),
            }
        }
        Ok(Self(segments))
    }

    /// Returns the expression if the template consists of nothing else. A name with a wildcard is excluded,
    /// because its matches are joined into one string.
    pub fn single_expression(&self) -> Option<&Expression> {
        match self.0.as_slice() {
            [Segment::Expression(Expression::Name(name))] if name.contains('*') => None,
            [Segment::Expression(expression)] => Some(expression),
            _ => None,
        }
    }

    /// Returns the final text. Fails if an expression cannot be resolved in this scope.
    pub fn render(&self, scope: &Scope) -> Result<String, EvalError> {
        let rendered = self.0.iter().map(|segment| match segment {
            Segment::Text(text) => Ok(text.clone()),
            Segment::Expression(expression) => Ok(text(&expression.evaluate(scope)?)),
        });
        rendered.collect()
    }

    /// Returns an expression that evaluates to the text of the template.
    pub(crate) fn to_expression(&self) -> Expression {
        let parts = self.0.iter().map(|segment| match segment {
            Segment::Text(text) => (Expression::Value(Value::from(text.as_str())), false),
            Segment::Expression(expression) => (expression.clone(), false),
        });
        Expression::Call("string".to_owned(), parts.collect())
    }

    /// Formats the template so that it can be parsed again.
    pub fn to_source(&self) -> String {
        let mut source = String::new();
        for segment in &self.0 {
            match segment {
                Segment::Text(text) => source.push_str(&text.replace("{{", "{{\"{{\"}}")),
                Segment::Expression(expression) => {
                    // A brace of the text would otherwise open the expression.
                    if source.ends_with('{') {
                        source.push_str("{\"{\"}}");
                    }
                    source.push_str(&format!("{{{{{expression}}}}}"));
                }
            }
        }
        source
    }

    pub fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.0.iter().filter_map(|segment| {
            if let Segment::Expression(expression) = segment { Some(expression) } else { None }
        })
    }
}

/// Parses a template and returns its final text. See [`Template::render`].
pub fn render(template: &str, scope: &Scope) -> Result<String, EvalError> {
    Template::parse(template)?.render(scope)
}

fn is_go_template(inner: &str) -> bool {
    let inner = inner.trim_start();
    let words = ["if ", "end", "else", "range ", "with ", "include ", "define ", "template "];
    inner.starts_with(['-', '.', '$']) || words.iter().any(|word| inner.starts_with(word))
}

impl From<&Template> for Value {
    fn from(template: &Template) -> Self {
        Self::from(template.to_source())
    }
}
