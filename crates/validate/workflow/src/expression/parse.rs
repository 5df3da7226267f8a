//! Tokens, put together.

use super::token::{Token, tokens};
use super::{DEPTH_MAX, Expression, Flaw};
use object::Value;

impl Expression {
    /// Reads an expression.
    ///
    /// # Errors
    /// With the place of what is wrong.
    pub fn parse(text: &str) -> Result<Self, Flaw> {
        let (found, end) = tokens(text, 0)?;
        if end < text.len() {
            return Err(Flaw { at: end, message: "a brace closes that was never opened".to_owned() });
        }
        Self::of_tokens(&found, end)
    }

    /// Puts tokens together that end at a place; of none comes nothing.
    pub(super) fn of_tokens(found: &[(Token, usize)], end: usize) -> Result<Self, Flaw> {
        if found.is_empty() {
            return Ok(Self::Value(Value::Null));
        }
        let mut parser = Parser { found, at: 0, end, depth: 0 };
        let expression = parser.operation(None)?;
        match parser.found.get(parser.at) {
            Some((token, at)) => {
                Err(Flaw { at: *at, message: format!("{} is not expected here", named(token)) })
            }
            None => Ok(expression),
        }
    }
}

fn named(token: &Token) -> String {
    match token {
        Token::Sign(sign) => format!("{sign:?}"),
        Token::Operator(operator, _) => format!("{operator:?}"),
        Token::Value(value) => value.to_string(),
        Token::Name(name) | Token::Part(name) => name.clone(),
    }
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

    fn flaw<T>(&self, message: impl Into<String>) -> Result<T, Flaw> {
        let at = self.found.get(self.at).map_or(self.end, |(_, at)| *at);
        Err(Flaw { at, message: message.into() })
    }

    /// Takes a sign if it is the next one.
    fn takes(&mut self, sign: &str) -> bool {
        let is_next = matches!(self.peek(), Some(Token::Sign(next)) if *next == sign);
        self.at += usize::from(is_next);
        is_next
    }

    fn expect(&mut self, sign: &str) -> Result<(), Flaw> {
        if self.takes(sign) { Ok(()) } else { self.flaw(format!("{sign:?} is missing")) }
    }

    /// Reads what binds more tightly than a level; nothing stands for all, a choice included.
    fn operation(&mut self, level: Option<u8>) -> Result<Expression, Flaw> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return self.flaw("it is nested too deeply");
        }
        let mut left = self.operand()?;
        loop {
            match self.peek() {
                Some(Token::Operator(operator, next)) if level.is_none_or(|level| *next > level) => {
                    let (operator, next) = (*operator, *next);
                    self.at += 1;
                    left = Expression::Pair(operator, Box::new(left), Box::new(self.operation(Some(next))?));
                }
                Some(Token::Part(part)) => {
                    left = Expression::Part(Box::new(left), part.clone());
                    self.at += 1;
                }
                // The two answers reach as far as `&&`: what needs more has parentheses.
                Some(Token::Sign("?")) if level.is_none() => {
                    self.at += 1;
                    let yes = self.operation(Some(1))?;
                    self.expect(":")?;
                    left =
                        Expression::Choice(Box::new(left), Box::new(yes), Box::new(self.operation(Some(1))?));
                }
                _ => break,
            }
        }
        self.depth -= 1;
        Ok(left)
    }

    fn operand(&mut self) -> Result<Expression, Flaw> {
        let Some(token) = self.peek().cloned() else { return self.flaw("it ends too early") };
        self.at += 1;
        Ok(match token {
            Token::Value(value) => Expression::Value(value),
            Token::Name(name) if self.takes("(") => Expression::Call(name, self.arguments()?),
            Token::Name(name) => Expression::Name(name),
            Token::Sign("(") => {
                let inner = self.operation(None)?;
                self.expect(")")?;
                inner
            }
            Token::Sign("!") => Expression::Not(Box::new(self.operation(Some(u8::MAX))?)),
            // It takes all that follows, as in Testkube.
            Token::Operator("-", _) => {
                let zero = Expression::Value(Value::Float(0.0));
                Expression::Pair("-", Box::new(zero), Box::new(self.operation(None)?))
            }
            other => {
                self.at -= 1;
                return self.flaw(format!("{} is not expected here", named(&other)));
            }
        })
    }

    fn arguments(&mut self) -> Result<Vec<(Expression, bool)>, Flaw> {
        let mut arguments = Vec::new();
        while !self.takes(")") {
            if !arguments.is_empty() {
                self.expect(",")?;
            }
            let argument = self.operation(None)?;
            arguments.push((argument, self.takes("...")));
        }
        Ok(arguments)
    }
}
