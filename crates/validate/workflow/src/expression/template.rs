//! Texts with expressions in them.

use super::token::tokens;
use super::{Expression, Flaw, Names, text};
use object::Value;

/// A piece of a template.
#[derive(Clone, Debug, PartialEq)]
pub enum Piece {
    /// Text as it is.
    Text(String),
    /// What stood between `{{` and `}}`.
    Code(Expression),
}

/// A text with expressions in it.
#[derive(Clone, Debug, PartialEq)]
pub struct Template(pub Vec<Piece>);

/// How Go's templates begin; Helm and `kubectl -o go-template` speak them.
const OF_GO: &str = "this is a template of Go, of which workflows know nothing: use an expression, or write {{\"{{\"}} for the braces themselves";

impl Template {
    /// Reads a text.
    ///
    /// # Errors
    /// With the place of what is wrong.
    pub fn parse(template: &str) -> Result<Self, Flaw> {
        let mut pieces = Vec::new();
        let mut rest = 0;
        while let Some(begin) = template[rest..].find("{{").map(|at| rest + at) {
            if begin > rest {
                pieces.push(Piece::Text(template[rest..begin].to_owned()));
            }
            let inner = begin + 2;
            let of_go = |flaw: Flaw| {
                if is_of_go(&template[inner..]) {
                    Flaw { at: begin, message: OF_GO.to_owned() }
                } else {
                    flaw
                }
            };
            let (found, end) = tokens(template, inner).map_err(of_go)?;
            if !template[end..].starts_with("}}") {
                return Err(of_go(Flaw { at: begin, message: "{{ is not closed by }}".to_owned() }));
            }
            if !found.is_empty() {
                pieces.push(Piece::Code(Expression::of_tokens(&found, end).map_err(of_go)?));
            }
            rest = end + 2;
        }
        if rest < template.len() {
            pieces.push(Piece::Text(template[rest..].to_owned()));
        }
        Ok(Self(pieces))
    }

    /// Fills in what is known.
    ///
    /// # Errors
    /// When something cannot be computed.
    pub fn resolve(&self, names: &Names) -> Result<Self, String> {
        let mut pieces: Vec<Piece> = Vec::new();
        for piece in &self.0 {
            let next = match piece {
                Piece::Text(text) => Piece::Text(text.clone()),
                Piece::Code(expression) => match expression.resolve(names)? {
                    Expression::Value(value) => Piece::Text(text(&value)),
                    open => Piece::Code(open),
                },
            };
            match (pieces.last_mut(), next) {
                (Some(Piece::Text(before)), Piece::Text(text)) => before.push_str(&text),
                (_, next) => pieces.push(next),
            }
        }
        Ok(Self(pieces))
    }

    /// Gives the value of the only expression, if it holds nothing else. What a wildcard gathers is one text.
    pub fn only(&self) -> Option<&Expression> {
        match self.0.as_slice() {
            [Piece::Code(Expression::Name(name))] if name.contains('*') => None,
            [Piece::Code(expression)] => Some(expression),
            _ => None,
        }
    }

    /// Gives the text, if nothing is left to be known.
    pub fn done(&self) -> Option<String> {
        match self.0.as_slice() {
            [] => Some(String::new()),
            [Piece::Text(text)] => Some(text.clone()),
            _ => None,
        }
    }

    /// Writes it so that it can be read again.
    pub fn written(&self) -> String {
        let piece = |piece: &Piece| match piece {
            Piece::Text(text) => text.replace("{{", "{{\"{{\"}}"),
            Piece::Code(expression) => format!("{{{{{expression}}}}}"),
        };
        self.0.iter().map(piece).collect()
    }

    /// Gives every expression in it.
    pub fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.0
            .iter()
            .filter_map(|piece| if let Piece::Code(expression) = piece { Some(expression) } else { None })
    }
}

fn is_of_go(inner: &str) -> bool {
    let inner = inner.trim_start();
    let words = ["if ", "end", "else", "range ", "with ", "include ", "define ", "template "];
    inner.starts_with(['-', '.', '$']) || words.iter().any(|word| inner.starts_with(word))
}

impl From<&Template> for Value {
    fn from(template: &Template) -> Self {
        Self::from(template.written())
    }
}
