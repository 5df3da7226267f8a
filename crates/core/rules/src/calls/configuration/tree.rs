//! Flattens variables, command lines and files into settings, each with its path in a tree of keys.
//!
//! YAML and JSON are parsed. Any other text is read line by line, with its sections and brackets as the levels of the tree. A value that
//! has keys of its own, such as a connection string, is a further level.

use std::collections::BTreeSet;
use std::rc::Rc;

use object::{Value, json, yaml};

use super::super::address::{UNKNOWN, parse_port};
use super::TEXT_BYTES_MAX;
use super::keys::{holds_password, letters};
use super::placeholders::{Placeholders, Variables};
use super::tokens::{self, Pair, Token};

/// Marks a level without a name, such as an item of a list or one command of a script.
pub(super) const UNNAMED: char = '#';

const NESTED_TEXTS_MAX: usize = 4;
const PATH_BYTES_MAX: usize = 256;

/// Returns whether a path ends without a key, so that a `port` or a `name` below it may be that of anything.
pub(super) fn is_unnamed(path: &str) -> bool {
    path.is_empty() || path.ends_with(UNNAMED)
}

/// A node of the tree.
#[derive(Clone, Default)]
pub(super) struct Node {
    /// The normalized keys from the root, without separators, so that `DB_HOST` and `db: {host: …}` are the same node.
    pub path: Rc<str>,
    /// The last key, as it is written.
    pub key: Rc<str>,
}

pub(super) struct Setting {
    pub node: Node,
    pub value: String,
    /// The variable that has it, or an empty string.
    pub variable: Rc<str>,
    /// Whether it is the value of the node's key, and does not merely follow it.
    pub is_value: bool,
    /// Whether it has no parts that are settings themselves.
    pub is_leaf: bool,
}

/// The settings of all variables, of the command line or of one file.
#[derive(Default)]
pub(in crate::calls) struct Tree {
    pub(super) settings: Vec<Setting>,
    /// Whether the text refers to variables, so that it may differ between containers.
    pub has_references: bool,
}

impl Tree {
    pub(in crate::calls) fn of_variables(variables: &Variables) -> Self {
        let mut settings = Vec::new();

        for (name, value) in &variables.values {
            let mut builder = Builder { settings, variable: name.as_str().into(), ..Builder::default() };
            let marked = builder.placeholders.mark(value, None);
            let node = builder.child(&Node::default(), name);

            builder.add_value(&node, &marked);
            settings = builder.settings;
        }

        Self { settings, has_references: false }
    }

    pub(in crate::calls) fn of_command(container: &Value, variables: &Variables) -> Self {
        let words = container["command"].items().iter().chain(container["args"].items());

        Self::of_file("", &words.map(Value::str).collect::<Vec<_>>().join(" "), variables)
    }

    pub(in crate::calls) fn of_file(name: &str, text: &str, variables: &Variables) -> Self {
        let mut builder = Builder { is_code: is_code(name) || has_interpreter(text), ..Builder::default() };
        let is_password = holds_password(name);
        let marked = builder.placeholders.mark(text.trim(), Some(variables).filter(|_| !is_password));

        // The name of a file with a single value is its key.
        if is_password || is_word(&marked) && !(builder.is_code && marked.contains('(')) {
            let node = builder.child(&Node::default(), name);
            builder.add_value(&node, &marked);
        } else {
            builder.add_text(&Node { key: name.into(), ..Node::default() }, &marked);
        }

        Self { has_references: !builder.placeholders.is_empty(), settings: builder.settings }
    }
}

/// Returns whether a file is in a programming language, in which a word without quotes is an expression.
pub(super) fn is_code(name: &str) -> bool {
    [".js", ".lua", ".php", ".py", ".rb"].iter().any(|ending| name.ends_with(ending))
}

/// Returns whether the first line of a script names one of the languages of [`is_code`].
fn has_interpreter(text: &str) -> bool {
    let command = text.strip_prefix("#!").and_then(|rest| rest.lines().next()).unwrap_or_default();

    ["lua", "node", "php", "python", "ruby"].iter().any(|name| command.contains(name))
}

/// A pair of brackets.
struct Block {
    node: Node,
    /// Whether its items are values of the node's key.
    is_list: bool,
}

#[derive(Default)]
struct Builder<'t> {
    settings: Vec<Setting>,
    placeholders: Placeholders<'t>,
    variable: Rc<str>,
    is_code: bool,
    /// The number of values around the text that is being read.
    depth: usize,
    unnamed_count: usize,
    bytes: usize,
}

impl Builder<'_> {
    fn child(&mut self, parent: &Node, key: &str) -> Node {
        if parent.path.len() + key.len() > PATH_BYTES_MAX {
            return self.unnamed(&Node::default());
        }

        // The flags of psql, mysql and redis-cli.
        let name = match key {
            "-h" => "host",
            "-p" | "-P" => "port",
            "-u" | "-U" => "user",
            "-d" | "-D" => "database",
            other => other,
        };
        Node { path: [&*parent.path, &letters(name)].concat().into(), key: key.into() }
    }

    fn unnamed(&mut self, parent: &Node) -> Node {
        self.unnamed_count += 1;
        let start = if parent.path.len() > PATH_BYTES_MAX { "" } else { &*parent.path };

        Node {
            path: format!("{start}{UNNAMED}{}{UNNAMED}", self.unnamed_count).into(),
            key: parent.key.clone(),
        }
    }

    fn push(&mut self, node: &Node, marked: &str, is_value: bool, is_leaf: bool) {
        let value = self.placeholders.fill(marked);

        // Most words of a script are neither a value nor an address.
        if is_value || value.contains(['.', ':']) {
            self.settings.push(Setting {
                node: node.clone(),
                value,
                variable: self.variable.clone(),
                is_value,
                is_leaf,
            });
        }
    }

    fn add_value(&mut self, node: &Node, marked: &str) {
        // YAML's aliases can repeat a long value many times.
        self.bytes += marked.len();
        if self.bytes > NESTED_TEXTS_MAX * TEXT_BYTES_MAX {
            return;
        }

        let is_leaf = is_word(marked.trim());
        self.push(node, marked, true, is_leaf);

        if !is_leaf && !holds_password(&node.key) && self.depth < NESTED_TEXTS_MAX {
            self.depth += 1;
            self.add_text(node, marked.trim());
            self.depth -= 1;
        }
    }

    fn add_text(&mut self, root: &Node, text: &str) {
        let is_file = self.depth == 0 || text.contains('\n');
        if let Some(documents) = parse_documents(text, is_file) {
            for document in &documents {
                self.add_document(root, document);
            }
            return;
        }

        let mut section = root.clone();
        let mut section_names = BTreeSet::new();
        let mut blocks = Vec::new();
        let text = text.replace("\\\n", " ");

        for line in lines(&text) {
            if let Some(pairs) = tokens::connection_string(line) {
                for Pair { key, value } in pairs {
                    let node = key.map_or(section.clone(), |key| self.child(&section, key));
                    self.add_value(&node, &value);
                }
                continue;
            }

            match &tokens::split(line, self.is_code && self.depth == 0)[..] {
                // A section of INI or TOML, or of YAML that has the directives of a template.
                [Token::Open { .. }, Token::Word(name), Token::Close]
                | [Token::Open { .. }, Token::Open { .. }, Token::Word(name), Token::Close, Token::Close]
                | [Token::Word(name), Token::Assign]
                    if !line.ends_with('=') && !name.contains(':') =>
                {
                    let parent = if section_names.insert(*name) { root.clone() } else { self.unnamed(root) };
                    section = self.child(&parent, name);
                }
                // A constant of PHP.
                [Token::Word("define"), Token::Open { .. }, Token::Quoted(key), value, ..]
                | [Token::Word("define("), Token::Quoted(key), value, ..] => {
                    let node = self.child(&section, key);
                    self.add_token(&node, value, true);
                }
                tokens => self.add_line(tokens, &section, &mut blocks, is_file),
            }
        }
    }

    fn add_document(&mut self, node: &Node, value: &Value) {
        if let Some(text) = value.as_str() {
            self.add_value(node, text);
        } else if !is_collection(value) && !value.is_null() {
            self.push(node, &json::to_string(value), true, true);
        }

        for (key, inner) in value.entries() {
            let child = self.child(node, key.as_str());
            self.add_document(&child, inner);
        }
        for item in value.items() {
            let child = if is_collection(item) { self.unnamed(node) } else { node.clone() };
            self.add_document(&child, item);
        }
    }

    fn add_line(&mut self, tokens: &[Token<'_>], section: &Node, blocks: &mut Vec<Block>, is_file: bool) {
        let innermost = |blocks: &[Block]| blocks.last().map_or(section, |block| &block.node).clone();
        let is_in_list = |blocks: &[Block]| blocks.last().is_some_and(|block| block.is_list);

        // `server web:80;` and `database {` have no sign after their keys.
        let is_directive = is_file
            && matches!(
                tokens,
                [Token::Word(key), _] | [Token::Word(key), _, Token::End] if !key.contains(['.', ':']) && key.is_ascii()
            );

        let mut node = innermost(blocks);
        let mut awaits_value = is_in_list(blocks);
        let mut command: Option<Node> = None;

        for (at, token) in tokens.iter().enumerate() {
            let text = token.text().unwrap_or_default();
            let is_key = matches!(tokens.get(at + 1), Some(Token::Assign)) || at == 0 && is_directive;

            match token {
                Token::Assign | Token::Word("-") => awaits_value = true,
                Token::Open { is_list } => {
                    let is_named = awaits_value && !is_in_list(blocks);
                    node = if is_named { node } else { self.unnamed(&node) };
                    awaits_value = *is_list && is_named;
                    blocks.push(Block { node: node.clone(), is_list: awaits_value });
                }
                Token::Close | Token::End => {
                    blocks.pop_if(|_| matches!(token, Token::Close));
                    node = innermost(blocks);
                    awaits_value = false;
                    command = None;
                }

                Token::Word("nc" | "ncat" | "netcat") => self.add_netcat(section, &tokens[at + 1..]),
                Token::Word(flag) if flag.starts_with('-') => {
                    // `--host` belongs to its command, whereas `--db-host` has the same siblings as `DB_HOST`.
                    let mut parent = innermost(blocks);
                    if !flag.trim_start_matches('-').contains(['-', '.', '_']) {
                        parent = command.get_or_insert_with(|| self.unnamed(&parent)).clone();
                    }
                    node = self.child(&parent, flag);
                    awaits_value = true;
                }
                _ if is_key => {
                    node = self.child(&innermost(blocks), text);
                    awaits_value = true;
                }
                _ => {
                    self.add_token(&node, token, awaits_value);
                    awaits_value = is_in_list(blocks);
                }
            }
        }
    }

    fn add_token(&mut self, node: &Node, token: &Token<'_>, is_value: bool) {
        let is_expression = |word: &str| {
            word.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
                && !word.contains(':')
                && !["true", "false"].contains(&word.to_ascii_lowercase().as_str())
        };

        match token {
            Token::Word(word) if self.is_code && self.depth == 0 && is_expression(word) => {
                self.push(node, UNKNOWN, is_value, true)
            }
            Token::Quoted(text) if is_value => self.add_value(node, text),
            Token::Quoted(text) if !is_word(text.trim()) => {
                let own = self.unnamed(node);
                self.add_value(&own, text);
            }
            other => self.push(node, other.text().unwrap_or_default(), is_value, true),
        }
    }

    /// Reads `nc -z HOST PORT`, with which init containers wait for a server.
    fn add_netcat(&mut self, parent: &Node, arguments: &[Token<'_>]) {
        let words: Vec<String> = arguments
            .iter()
            .map_while(Token::text)
            .take(6)
            .map(|word| self.placeholders.fill(word))
            .collect();
        let target =
            words.windows(2).find(|pair| !pair[0].starts_with('-') && parse_port(&pair[1]).is_some());

        let command = self.unnamed(parent);
        for (key, word) in ["host", "port"].into_iter().zip(target.unwrap_or_default()) {
            let node = self.child(&command, key);
            self.push(&node, word, true, true);
        }
    }
}

/// Returns whether a text has no keys in it. The password in a URL or DSN may contain any separator.
fn is_word(text: &str) -> bool {
    let start = text.split(['=', '"', '{']).next().unwrap_or_default();
    let is_dsn = start.contains(':') && text.contains("@tcp(");

    !text.contains(char::is_whitespace) && (start.len() == text.len() || start.contains("://") || is_dsn)
}

fn is_collection(value: &Value) -> bool {
    matches!(value, Value::Map(_) | Value::List(_))
}

/// Returns the lines that are neither empty nor comments.
fn lines(text: &str) -> impl Iterator<Item = &str> {
    let is_comment = |line: &str| ["#", "//", ";", "-- "].iter().any(|mark| line.starts_with(mark));

    text.lines().map(str::trim).filter(move |line| !line.is_empty() && !is_comment(line))
}

/// Parses a text that starts like YAML or JSON. The name of a file says too little, and a variable has none.
fn parse_documents(text: &str, is_file: bool) -> Option<Vec<Value>> {
    let first = lines(text).next()?.split(' ').next()?;

    let documents = if first.starts_with(['{', '[']) {
        json::parse(text.as_bytes()).ok().map(|document| vec![document])
    } else if is_file && (first.ends_with(':') || ["-", "---"].contains(&first)) {
        // Aliases could make a short text a huge tree.
        let limits = yaml::Limits { nodes_max: text.len(), ..yaml::Limits::default() };
        yaml::parse_documents(text, limits)
            .ok()
            .map(|all| all.into_iter().map(|document| document.value).collect())
    } else {
        None
    };
    documents.filter(|documents| documents.iter().any(is_collection))
}
