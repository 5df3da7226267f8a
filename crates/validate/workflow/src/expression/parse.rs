//! The precedence-climbing parser.

use super::token::{Token, tokens};
use super::{DEPTH_MAX, Expression, ParseError, SyntaxError};
use object::Value;

impl Expression {
    pub fn parse(text: &str) -> Result<Self, ParseError> {
        let (found, end) = tokens(text, 0)?;
        if end < text.len() {
            return Err(ParseError { at: end, kind: SyntaxError::UnopenedBrace });
        }
        Self::from_tokens(&found, end)
    }

    /// Parses tokens that end at the byte offset `end`. An empty list yields null.
    pub(super) fn from_tokens(found: &[(Token, usize)], end: usize) -> Result<Self, ParseError> {
        if found.is_empty() {
            return Ok(Self::Value(Value::Null));
        }
        let mut parser = Parser { found, at: 0, end, depth: 0 };
        let expression = parser.operation(None)?;
        match parser.found.get(parser.at) {
            Some((token, at)) => Err(ParseError { at: *at, kind: unexpected(token) }),
            None => Ok(expression),
        }
    }
}

fn unexpected(token: &Token) -> SyntaxError {
    let token = match token {
        Token::Punctuation(punctuation) => format!("{punctuation:?}"),
        Token::Operator(operator, _) => format!("{operator:?}"),
        Token::Value(value) => value.to_string(),
        Token::Name(name) | Token::Member(name) => name.clone(),
    };
    SyntaxError::UnexpectedToken { token }
}

struct Parser<'a> {
    found: &'a [(Token, usize)],
    at: usize,
    end: usize,
    depth: usize,
}

impl Parser<'_> {
    fn peek(&self) -> Option<&Token> {
        self.found.get(self.at).map(|(token, _)| token)
    }

    fn fail<T>(&self, kind: SyntaxError) -> Result<T, ParseError> {
        let at = self.found.get(self.at).map_or(self.end, |(_, at)| *at);
        Err(ParseError { at, kind })
    }

    /// Consumes the next token if it is this punctuation.
    fn accept(&mut self, punctuation: &str) -> bool {
        let is_next = matches!(self.peek(), Some(Token::Punctuation(next)) if *next == punctuation);
        self.at += usize::from(is_next);
        is_next
    }

    fn expect(&mut self, punctuation: &'static str) -> Result<(), ParseError> {
        if self.accept(punctuation) {
            Ok(())
        } else {
            self.fail(SyntaxError::MissingToken { expected: punctuation })
        }
    }

    /// Parses operators whose precedence is above `level`. `None` accepts all operators, including the
    /// conditional.
    fn operation(&mut self, level: Option<u8>) -> Result<Expression, ParseError> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return self.fail(SyntaxError::TooDeep);
        }
        let mut left = self.operand()?;
        loop {
            match self.peek() {
                Some(Token::Operator(operator, next)) if level.is_none_or(|level| *next > level) => {
                    let operator = *operator;
                    let next = *next;
                    self.at += 1;
                    left =
                        Expression::Binary(operator, Box::new(left), Box::new(self.operation(Some(next))?));
                }
                Some(Token::Member(member)) => {
                    left = Expression::Member(Box::new(left), member.clone());
                    self.at += 1;
                }
                // Each branch ends at `&&` or `||`, unless it is in parentheses.
                Some(Token::Punctuation("?")) if level.is_none() => {
                    self.at += 1;
                    let yes = self.operation(Some(1))?;
                    self.expect(":")?;
                    left = Expression::Conditional(
                        Box::new(left),
                        Box::new(yes),
                        Box::new(self.operation(Some(1))?),
                    );
                }
                _ => break,
            }
        }
        self.depth -= 1;
        Ok(left)
    }

    fn operand(&mut self) -> Result<Expression, ParseError> {
        let Some(token) = self.peek().cloned() else { return self.fail(SyntaxError::UnexpectedEnd) };
        self.at += 1;
        Ok(match token {
            Token::Value(value) => Expression::Value(value),
            Token::Name(name) if self.accept("(") => Expression::Call(name, self.arguments()?),
            Token::Name(name) => Expression::Name(name),
            Token::Punctuation("(") => {
                let inner = self.operation(None)?;
                self.expect(")")?;
                inner
            }
            Token::Punctuation("!") => Expression::Not(Box::new(self.operation(Some(u8::MAX))?)),
            // As in Testkube, a unary minus applies to the whole rest of the expression.
            Token::Operator("-", _) => {
                let zero = Expression::Value(Value::Float(0.0));
                Expression::Binary("-", Box::new(zero), Box::new(self.operation(None)?))
            }
            other => {
                self.at -= 1;
                return self.fail(unexpected(&other));
            }
        })
    }

    fn arguments(&mut self) -> Result<Vec<(Expression, bool)>, ParseError> {
        let mut arguments = Vec::new();
        while !self.accept(")") {
            if !arguments.is_empty() {
                self.expect(",")?;
            }
            let argument = self.operation(None)?;
            arguments.push((argument, self.accept("...")));
        }
        Ok(arguments)
    }
}
