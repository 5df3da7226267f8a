//! Compiles the CEL expressions and templates of a rule, with errors at their position in the file.

use std::collections::BTreeMap;

use cel::{Environment, Program, Shape, ShapeKind, Type};
use document::{DocumentError, Node, Read};
use object::yaml::Position;

use super::field_uses::{FieldUse, Origin, Tracer};
use super::functions::{FUNCTIONS, kinds_read_by};
use super::join::Join;
use super::kind::KindName;
use super::parse::line_of;
use super::path;

/// The variables of every rule, before the rule's own.
pub(super) const BUILT_IN_VARIABLES: [&str; 2] = ["object", "now"];

#[derive(Debug)]
pub(super) struct Expression {
    pub(super) text: String,
    pub(super) program: Program,
    pub(super) joins: Vec<Join>,
    origin: Origin,
}

/// Text with `{{ expressions }}`.
#[derive(Debug)]
pub(super) struct Template {
    pub(super) text: String,
    /// Each expression with the text before it.
    pub(super) parts: Vec<(String, Expression)>,
    pub(super) rest: String,
}

/// The environment of one rule.
pub(super) struct Compiler<'t> {
    /// The text of the file.
    text: &'t str,
    environment: Environment,
    /// The kinds that the compiled expressions read.
    pub(super) related: BTreeMap<String, KindName>,
    /// The line that first names each kind.
    pub(super) kind_lines: BTreeMap<KindName, usize>,
    /// The reads that the built-in schemas do not confirm, each with the line of its expression.
    pub(super) field_uses: Vec<(usize, FieldUse)>,
    /// The types and statuses of conditions that are named, each with the line of its expression.
    pub(super) condition_uses: Vec<(usize, FieldUse)>,
    tracer: Tracer,
}

impl<'t> Compiler<'t> {
    /// `kinds` are those of `object`, which the file lists at `line`.
    pub(super) fn new(text: &'t str, kinds: &[KindName], line: usize) -> Self {
        let [object, now] = BUILT_IN_VARIABLES;
        let environment = Environment::new()
            .with_functions(&FUNCTIONS)
            .with(object, Shape::any())
            .with(now, Shape::new(ShapeKind::Timestamp));

        let mut tracer = Tracer::default();
        tracer.variables.push((object.to_owned(), Origin::object(kinds.iter().cloned())));
        let kind_lines = kinds.iter().map(|kind| (kind.clone(), line)).collect();
        Self {
            text,
            environment,
            related: BTreeMap::new(),
            kind_lines,
            field_uses: Vec::new(),
            condition_uses: Vec::new(),
            tracer,
        }
    }

    /// Compiles a variable and declares it for later expressions.
    pub(super) fn variable(&mut self, name: &str, node: &Node<'_>) -> Read<Expression> {
        let is_identifier = name.starts_with(|c: char| c.is_ascii_alphabetic())
            && name.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'_');
        if !is_identifier || cel::is_reserved(name) || BUILT_IN_VARIABLES.contains(&name) {
            let message = format!(
                "{name:?} cannot be the name of a variable; use letters and digits, and no reserved word \
                 such as `object`"
            );
            return Err(node.document.key_error(&node.pointer, message));
        }
        let expression = self.expression(node)?;
        let shape = Shape::new(ShapeKind::Library(expression.program.output().clone()));
        self.environment = std::mem::take(&mut self.environment).with(name, shape);
        self.tracer.variables.push((name.to_owned(), expression.origin.clone()));
        Ok(expression)
    }

    /// Compiles an expression that must return true or false.
    pub(super) fn boolean(&mut self, node: &Node<'_>) -> Read<Expression> {
        let expression = self.expression(node)?;
        match expression.program.output() {
            Type::Bool | Type::Dyn => Ok(expression),
            other => {
                Err(node.error(format!("the expression must return true or false, but its type is {other}")))
            }
        }
    }

    /// Compiles an expression that must return a time.
    pub(super) fn time(&mut self, node: &Node<'_>) -> Read<Expression> {
        let expression = self.expression(node)?;
        match expression.program.output() {
            Type::Timestamp | Type::String | Type::Dyn => Ok(expression),
            other => {
                Err(node.error(format!("the expression must return a timestamp, but its type is {other}")))
            }
        }
    }

    pub(super) fn template(&mut self, node: &Node<'_>) -> Read<Template> {
        if node.value.as_map().is_some() {
            return Err(node.error("this text must be in quotes, because it contains a colon"));
        }
        let text = node.text()?.trim_end();
        if text.is_empty() {
            return Err(node.error("this text must not be empty"));
        }
        let mut parts = Vec::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once("{{") {
            let offset = text[..text.len() - after.len()].chars().count();
            let Some((source, after)) = after.split_once("}}") else {
                return Err(self.error_at(node, offset - 2, "this {{ has no closing }}".to_owned()));
            };
            parts.push((before.to_owned(), self.compile(node, offset, source)?));
            rest = after;
        }
        Ok(Template { text: text.to_owned(), parts, rest: rest.to_owned() })
    }

    /// Compiles the value of a field. YAML's `true` and `false` are accepted.
    fn expression(&mut self, node: &Node<'_>) -> Read<Expression> {
        // YAML drops an unquoted `!word` as a tag, which would silently change the expression.
        let key = node
            .document
            .key_error(&node.pointer, "an expression that starts with ! must be in double quotes");
        let Position { line, column } = key.position.unwrap_or_default();
        let characters = self.text.lines().skip(line.saturating_sub(1)).flat_map(str::chars);
        let mut value =
            characters.skip(column.saturating_sub(1)).skip_while(|character| *character != ':').skip(1);
        if value.find(|character| !character.is_whitespace()) == Some('!') {
            return Err(key);
        }
        let constant = node.value.as_bool().map(|constant| constant.to_string());
        self.compile(node, 0, constant.as_deref().map_or_else(|| node.text(), Ok)?)
    }

    /// Compiles the part of a node's text that starts at the character `offset`.
    fn compile(&mut self, node: &Node<'_>, offset: usize, source: &str) -> Read<Expression> {
        let program = self.environment.compile(source).map_err(|issues| {
            let (at, message) = issues.iter().next().map_or((0, ""), |issue| (issue.at, &issue.message));
            let message = message.trim_end_matches(" (in container '')");
            self.error_at(node, offset + at, format!("invalid CEL expression: {message}"))
        })?;
        for call in program.calls_of(&FUNCTIONS) {
            let error = |message| self.error_at(node, offset + call.at, message);
            if let ("field", Some(path)) = (call.function, call.literal) {
                path::parse(path).map_err(|cause| error(cause.to_string()))?;
            }

            let names = kinds_read_by(&call).ok_or_else(|| {
                error(format!("{}() needs the kind as a string in quotes, such as 'Pod'", call.function))
            })?;
            let mut kinds = Vec::new();
            for name in names {
                let kind = KindName::parse(name).map_err(|cause| error(cause.to_string()))?;
                if kind.is_wildcard() {
                    return Err(error(format!("{}() needs one kind, not {name:?}", call.function)));
                }
                kinds.push((name.to_owned(), kind));
            }
            for (name, kind) in kinds {
                self.kind_lines.entry(kind.clone()).or_insert_with(|| line_of(node));
                self.related.insert(name, kind);
            }
        }

        let origin = self.tracer.trace(program.syntax());
        for (at, field) in std::mem::take(&mut self.tracer.uses) {
            field.check(|_| None).map_err(|cause| self.error_at(node, offset + at, cause.to_string()))?;
            if field.sources.iter().any(|(kind, _)| !kind.is_built_in())
                || field.unknown_constant(|_| None).is_some()
            {
                self.field_uses.push((line_of(node), field));
            }
        }
        self.condition_uses.extend(self.tracer.conditions.drain(..).map(|field| (line_of(node), field)));

        let joins = Join::all_of(program.syntax());
        Ok(Expression { text: source.trim().to_owned(), program, joins, origin })
    }

    /// Creates an error at a character of a node's text. Quotes and folded lines make the file differ from that text, so
    /// the characters before the error are searched in the file one by one.
    fn error_at(&self, node: &Node<'_>, offset: usize, message: String) -> DocumentError {
        let mut error = node.error(message);
        let Some(start) = error.position else { return error };
        let lines = self.text.lines().enumerate().skip(start.line.saturating_sub(1));
        let characters = lines.flat_map(|(line, text)| {
            let at = move |column: usize| Position { line: line + 1, column: column + 1 };
            text.chars().enumerate().map(move |(column, character)| (at(column), character))
        });
        let mut characters = characters.filter(|(at, _)| *at >= start).peekable();
        characters.next_if(|(_, first)| matches!(first, '"' | '\''));
        for wanted in node.value.str().chars().take(offset + 1).filter(|character| !character.is_whitespace())
        {
            let Some((at, _)) = characters.find(|(_, character)| *character == wanted) else { break };
            error.position = Some(at);
        }
        error
    }
}
