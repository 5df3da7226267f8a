//! The parser.
//!
//! Upstream: `parser/gen/CEL.g4` and `parser/parser.go` of `cel-go`. Error messages match its generated
//! parser.

use crate::ast::{Call, Expr, Literal, Node, Slot};
use crate::issue::Issue;
use crate::lexer::{self, Token, TokenKind};
use crate::library::objects::INITIALIZER;
use crate::macros;
use object::Text;

/// The maximum length of an expression.
const CHARACTERS_MAX: usize = 100_000;

/// The maximum nesting depth, as upstream.
const DEPTH_MAX: u32 = 250;

const OPERAND: &str = "'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER";

/// Parsing cannot continue. The cause is already among the issues.
pub(crate) struct ParseAbort;

type Parsed<T> = Result<T, ParseAbort>;

/// Parses an expression.
///
/// # Errors
/// All syntax errors found.
pub(crate) fn parse(source: &str) -> Result<(Expr, u32), Vec<Issue>> {
    let characters: Vec<char> = source.chars().collect();
    if characters.len() > CHARACTERS_MAX {
        let size = characters.len();
        let message =
            format!("expression code point size exceeds limit: size: {size}, limit {CHARACTERS_MAX}");
        return Err(vec![Issue { at: 0, message }]);
    }
    let mut issues = Vec::new();
    let tokens = lexer::tokens(&characters, &mut issues);
    let mut parser = Parser { tokens, next: 0, issues, ids: 0, nesting: 0 };
    let parsed = parser.expression().and_then(|expr| parser.end().map(|()| expr));
    match parsed {
        Ok(expr) if parser.issues.is_empty() => Ok((expr, parser.ids)),
        _ => Err(parser.issues),
    }
}

pub(crate) struct Parser {
    tokens: Vec<Token>,
    next: usize,
    issues: Vec<Issue>,
    ids: u32,
    nesting: u32,
}

impl Parser {
    fn peek(&self) -> &Token {
        &self.tokens[self.next]
    }

    fn after(&self) -> TokenKind {
        self.tokens.get(self.next + 1).map_or(TokenKind::End, |token| token.kind)
    }

    fn take(&mut self) -> Token {
        let token = self.tokens[self.next].clone();
        self.next = (self.next + 1).min(self.tokens.len() - 1);
        token
    }

    fn is(&self, sign: &str) -> bool {
        matches!(self.peek().kind, TokenKind::Sign(found) if found == sign)
    }

    fn takes(&mut self, sign: &str) -> bool {
        let found = self.is(sign);
        if found {
            self.take();
        }
        found
    }

    /// Records an issue at an offset.
    pub fn report(&mut self, at: u32, message: impl Into<String>) {
        self.issues.push(Issue { at: at as usize, message: message.into() });
    }

    fn syntax(&mut self, message: &str) {
        let at = self.peek().at as u32;
        self.report(at, format!("Syntax error: {message}"));
    }

    /// Creates a node.
    pub fn make(&mut self, at: u32, node: Node) -> Expr {
        let id = self.ids;
        self.ids += 1;
        let depth = 1 + node.parts().into_iter().map(|part| part.depth).max().unwrap_or(0);
        Expr { id, at, depth, node }
    }

    /// Creates a node, and aborts if the expression has become too deep.
    fn grow(&mut self, at: u32, node: Node) -> Parsed<Expr> {
        let expr = self.make(at, node);
        // Each macro expands to several levels. The source itself is held to upstream's limit.
        if expr.depth > DEPTH_MAX * 2 { Err(self.too_deep()) } else { Ok(expr) }
    }

    fn too_deep(&mut self) -> ParseAbort {
        self.report(0, format!("expression recursion limit exceeded: {DEPTH_MAX}"));
        ParseAbort
    }

    /// Creates a call, or expands the macro of that name.
    fn call(&mut self, at: u32, function: &str, member: bool, args: Vec<Expr>) -> Parsed<Expr> {
        let node = match macros::expand(self, at, function, member, args) {
            Ok(expr) => return if expr.depth > DEPTH_MAX * 2 { Err(self.too_deep()) } else { Ok(expr) },
            Err(args) => Node::Call(Box::new(Call::new(function, member, args))),
        };
        self.grow(at, node)
    }

    /// Consumes a required token, recovering from its absence like the generated parser.
    fn expect(&mut self, sign: &str, expecting: &str, follows: fn(TokenKind) -> bool) -> Parsed<()> {
        if self.takes(sign) {
            return Ok(());
        }
        let found = self.peek().clone();
        if matches!(self.after(), TokenKind::Sign(next) if next == sign) && found.kind != TokenKind::End {
            self.syntax(&format!("extraneous input '{found}' expecting {expecting}"));
            self.take();
            self.take();
            return Ok(());
        }
        if !expecting.starts_with('{') && follows(found.kind) {
            self.syntax(&format!("missing {expecting} at '{found}'"));
            return Ok(());
        }
        self.syntax(&format!("mismatched input '{found}' expecting {expecting}"));
        Err(ParseAbort)
    }

    fn end(&mut self) -> Parsed<()> {
        let found = self.peek().clone();
        if found.kind == TokenKind::End {
            return Ok(());
        }
        let how = if self.after() == TokenKind::End { "extraneous" } else { "mismatched" };
        self.syntax(&format!("{how} input '{found}' expecting <EOF>"));
        Err(ParseAbort)
    }

    /// `or ? or : expression`
    fn expression(&mut self) -> Parsed<Expr> {
        self.nesting += 1;
        if self.nesting > DEPTH_MAX {
            return Err(self.too_deep());
        }
        let condition = self.logical("||", "_||_")?;
        let expr = if self.is("?") {
            let at = self.take().at as u32;
            let yes = self.logical("||", "_||_")?;
            self.expect(":", "':'", starts_operand)?;
            let no = self.expression()?;
            self.call(at, "_?_:_", false, vec![condition, yes, no])?
        } else {
            condition
        };
        self.nesting -= 1;
        Ok(expr)
    }

    /// Terms joined by `&&` or `||`, as a balanced tree, so that long chains do not become deep.
    fn logical(&mut self, sign: &'static str, function: &'static str) -> Parsed<Expr> {
        let mut terms = Vec::new();
        let mut signs = Vec::new();
        loop {
            terms.push(Some(if sign == "||" { self.logical("&&", "_&&_")? } else { self.relation(0)? }));
            if !self.is(sign) {
                break;
            }
            signs.push(self.take().at as u32);
        }
        self.balanced(function, &mut terms, &signs)
    }

    fn balanced(&mut self, function: &str, terms: &mut [Option<Expr>], signs: &[u32]) -> Parsed<Expr> {
        if let [only] = terms {
            return only.take().ok_or(ParseAbort);
        }
        let middle = signs.len() / 2;
        let (left, right) = terms.split_at_mut(middle + 1);
        let left = self.balanced(function, left, &signs[..middle])?;
        let right = self.balanced(function, right, &signs[middle + 1..])?;
        self.call(signs[middle], function, false, vec![left, right])
    }

    /// Parses binary operators by precedence. All are left-associative.
    fn relation(&mut self, level: usize) -> Parsed<Expr> {
        const LEVELS: [&[(&str, &str)]; 3] = [
            &[
                ("<", "_<_"),
                ("<=", "_<=_"),
                (">=", "_>=_"),
                (">", "_>_"),
                ("==", "_==_"),
                ("!=", "_!=_"),
                ("in", "@in"),
            ],
            &[("+", "_+_"), ("-", "_-_")],
            &[("*", "_*_"), ("/", "_/_"), ("%", "_%_")],
        ];
        let Some(operators) = LEVELS.get(level) else { return self.unary() };
        let mut left = self.relation(level + 1)?;
        while let Some((_, function)) = operators.iter().find(|(sign, _)| self.is(sign)) {
            let at = self.take().at as u32;
            let right = self.relation(level + 1)?;
            left = self.call(at, function, false, vec![left, right])?;
        }
        Ok(left)
    }

    fn unary(&mut self) -> Parsed<Expr> {
        for (sign, function) in [("!", "!_"), ("-", "-_")] {
            let mut count = 0;
            let at = self.peek().at as u32;
            // One minus before a number is part of the number.
            while self.is(sign)
                && !(sign == "-" && count == 0 && matches!(self.after(), TokenKind::Int | TokenKind::Float))
            {
                self.take();
                count += 1;
            }
            if count > 0 {
                let operand = self.member()?;
                return if count % 2 == 0 {
                    Ok(operand)
                } else {
                    self.call(at, function, false, vec![operand])
                };
            }
        }
        self.member()
    }

    /// Parses the selections, calls and indexes after a primary expression.
    fn member(&mut self) -> Parsed<Expr> {
        let mut expr = self.primary()?;
        loop {
            if self.is(".") {
                expr = self.select(expr)?;
            } else if self.is("[") {
                let at = self.take().at as u32;
                let optional = self.takes("?");
                if self.is("]") {
                    let found = self.peek().clone();
                    let expecting = OPERAND.replace("'!', ", "'!', '?', ");
                    self.syntax(&format!("mismatched input '{found}' expecting {{{expecting}}}"));
                    return Err(ParseAbort);
                }
                let index = self.expression()?;
                self.expect("]", "']'", follows_operand)?;
                expr = self.call(at, if optional { "_[?_]" } else { "_[_]" }, false, vec![expr, index])?;
            } else if self.is("{")
                && let Some(name) = expr.qualified_name()
            {
                expr = self.initializer(&name)?;
            } else {
                return Ok(expr);
            }
        }
    }

    fn select(&mut self, operand: Expr) -> Parsed<Expr> {
        let at = self.take().at as u32;
        let optional = self.takes("?");
        let name = self.peek().clone();
        match name.kind {
            TokenKind::Identifier | TokenKind::Escaped => {}
            TokenKind::Sign("true" | "false" | "null") => {
                self.syntax(&format!("mismatched input '{name}' expecting IDENTIFIER"));
                return Err(ParseAbort);
            }
            _ => {
                self.syntax(&format!("no viable alternative at input '.{}'", name.text));
                return Err(ParseAbort);
            }
        }
        self.take();
        if name.kind == TokenKind::Escaped {
            self.report(name.at as u32, "unsupported syntax: '`'");
            return Err(ParseAbort);
        }
        let field: Text = name.text.as_str().into();
        if optional {
            let field = self.make(name.at as u32, Node::Literal(Literal::Str(field)));
            return self.call(at, "_?._", false, vec![operand, field]);
        }
        if self.is("(") {
            let open = self.take().at as u32;
            let mut args = vec![operand];
            self.arguments(&mut args)?;
            return self.call(open, &field, true, args);
        }
        self.grow(at, Node::Select { operand: Box::new(operand), field, test: false })
    }

    fn arguments(&mut self, args: &mut Vec<Expr>) -> Parsed<()> {
        if self.takes(")") {
            return Ok(());
        }
        if self.is(",") {
            let found = self.peek().clone();
            let expecting = OPERAND.replace("'(', ", "'(', ')', ");
            self.syntax(&format!("extraneous input '{found}' expecting {{{expecting}}}"));
            return Err(ParseAbort);
        }
        loop {
            args.push(self.expression()?);
            if !self.takes(",") {
                return self.expect(")", "')'", follows_operand);
            }
        }
    }

    fn primary(&mut self) -> Parsed<Expr> {
        let found = self.peek().clone();
        let at = found.at as u32;
        match found.kind {
            TokenKind::Sign("(") => {
                self.take();
                let inner = self.expression()?;
                self.expect(")", "')'", follows_operand)?;
                Ok(inner)
            }
            TokenKind::Sign("[") => self.list(),
            TokenKind::Sign("{") => self.map(),
            TokenKind::Sign(".") if self.after() == TokenKind::Identifier => {
                self.take();
                self.name()
            }
            TokenKind::Identifier => self.name(),
            TokenKind::Sign("-") if matches!(self.after(), TokenKind::Int | TokenKind::Float) => {
                self.take();
                let number = self.take();
                self.literal(at, number.kind, &format!("-{}", number.text))
            }
            kind if starts_operand(kind) && !matches!(kind, TokenKind::Sign("-" | "!" | ".")) => {
                self.take();
                self.literal(at, kind, &found.text)
            }
            _ => {
                // An extra token is skipped if the next one can start an operand.
                if found.kind != TokenKind::End && starts_operand(self.after()) {
                    self.syntax(&format!("extraneous input '{found}' expecting {{{OPERAND}}}"));
                    self.take();
                    return self.unary();
                }
                self.syntax(&format!("mismatched input '{found}' expecting {{{OPERAND}}}"));
                Err(ParseAbort)
            }
        }
    }

    fn name(&mut self) -> Parsed<Expr> {
        let name = self.take();
        let at = name.at as u32;
        if crate::escape::is_reserved(&name.text) {
            self.report(at, format!("reserved identifier: {}", name.text));
            return Err(ParseAbort);
        }
        if self.is("(") {
            let open = self.take().at as u32;
            let mut args = Vec::new();
            self.arguments(&mut args)?;
            return self.call(open, &name.text, false, args);
        }
        Ok(self.make(at, Node::Ident(name.text.as_str().into(), Slot::Unknown)))
    }

    fn list(&mut self) -> Parsed<Expr> {
        let at = self.take().at as u32;
        let mut items = Vec::new();
        while !self.takes("]") {
            let optional = self.takes("?");
            items.push((self.expression()?, optional));
            if !self.takes(",") {
                self.expect("]", "{']', ','}", follows_operand)?;
                break;
            }
        }
        self.grow(at, Node::List(items))
    }

    fn map(&mut self) -> Parsed<Expr> {
        let at = self.take().at as u32;
        let mut entries = Vec::new();
        while !self.takes("}") {
            let optional = self.takes("?");
            let key = self.expression()?;
            self.expect(":", "':'", starts_operand)?;
            entries.push((key, self.expression()?, optional));
            if !self.takes(",") {
                self.expect("}", "{'}', ','}", follows_operand)?;
                break;
            }
        }
        self.grow(at, Node::Map(entries))
    }

    /// Parses the fields of `name{field: value}`.
    fn initializer(&mut self, name: &str) -> Parsed<Expr> {
        let at = self.take().at as u32;

        let mut fields = Vec::new();
        while !self.takes("}") {
            let optional = self.takes("?");
            let field = self.peek().clone();
            if field.kind != TokenKind::Identifier {
                self.syntax(&format!(
                    "mismatched input '{field}' expecting {{'}}', ',', '?', IDENTIFIER, ESC_IDENTIFIER}}"
                ));
                return Err(ParseAbort);
            }
            self.take();

            let colon = self.peek().at as u32;
            self.expect(":", "':'", starts_operand)?;
            let key = self.make(colon, Node::Literal(Literal::Str(field.text.as_str().into())));
            fields.push((key, self.expression()?, optional));
            if !self.takes(",") {
                self.expect("}", "{'}', ','}", follows_operand)?;
                break;
            }
        }

        let name = self.make(at, Node::Literal(Literal::Str(name.into())));
        let fields = self.grow(at, Node::Map(fields))?;
        self.call(at, INITIALIZER, false, vec![name, fields])
    }

    fn literal(&mut self, at: u32, kind: TokenKind, text: &str) -> Parsed<Expr> {
        let whole = |text: &str| match text.replacen("0x", "", 1) {
            hex if hex.len() < text.len() => i128::from_str_radix(&hex, 16),
            decimal => decimal.parse(),
        };
        let (literal, name) = match kind {
            TokenKind::Sign("true") => (Some(Literal::Bool(true)), ""),
            TokenKind::Sign("false") => (Some(Literal::Bool(false)), ""),
            TokenKind::Sign(_) => (Some(Literal::Null), ""),
            TokenKind::Int => {
                (whole(text).ok().and_then(|number| i64::try_from(number).ok()).map(Literal::Int), "int")
            }
            TokenKind::Uint => {
                let digits = &text[..text.len() - 1];
                let number = whole(digits).ok().and_then(|number| u64::try_from(number).ok());
                (number.map(Literal::Uint), "uint")
            }
            TokenKind::Float => {
                (text.parse().ok().filter(|number: &f64| number.is_finite()).map(Literal::Double), "double")
            }
            TokenKind::Bytes => (lexer::unescape(text, true).map(Literal::Bytes), "bytes"),
            _ => {
                let text = lexer::unescape(text, false).and_then(|bytes| String::from_utf8(bytes).ok());
                (text.map(|text| Literal::Str(text.into())), "string")
            }
        };
        let Some(literal) = literal else {
            self.report(at, format!("invalid {name} literal"));
            return Err(ParseAbort);
        };
        Ok(self.make(at, Node::Literal(literal)))
    }
}

fn starts_operand(kind: TokenKind) -> bool {
    match kind {
        TokenKind::Sign(sign) => {
            matches!(sign, "[" | "{" | "(" | "." | "-" | "!" | "true" | "false" | "null")
        }
        TokenKind::End | TokenKind::Escaped => false,
        _ => true,
    }
}

/// Returns whether a token can follow an operand, which suggests a missing closing bracket.
fn follows_operand(kind: TokenKind) -> bool {
    match kind {
        TokenKind::Sign(sign) => !matches!(sign, "{" | "(" | "!" | "true" | "false" | "null"),
        kind => kind == TokenKind::End,
    }
}
