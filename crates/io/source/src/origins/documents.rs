//! The YAML documents of source files, with the position of each node.

use super::{is_plain_file, location};
use object::yaml::{self, Limits, Positions};
use object::{ObjectExt, Pointer, Value};
use report::Location;
use std::cell::RefCell;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// Positions take many times the memory of the text, and a larger file is generated.
const LIMITS: Limits = Limits { bytes_max: 8 << 20, depth_max: yaml::DEPTH_MAX, nodes_max: 500_000 };

/// The fields in which Kustomize, Flux and Argo CD take YAML as a string.
const EMBEDDING_FIELDS: [&str; 2] = ["patch", "values"];

/// Reads each file once.
#[derive(Clone, Default)]
pub(super) struct Files(RefCell<HashMap<PathBuf, Rc<File>>>);

pub(super) struct File {
    pub(super) path: Rc<Path>,
    /// Empty if the file cannot be read.
    pub(super) text: String,
    /// Empty if the text is not YAML.
    pub(super) documents: Vec<Document>,
}

/// A document, or a part of one such as an item of a List.
#[derive(Clone)]
pub(super) struct Document {
    pub(super) path: Rc<Path>,
    pub(super) value: Value,
    /// Its index in the file, or `None` if it is embedded in a string.
    pub(super) number: Option<usize>,
    /// The pointer of `value` in the whole document.
    pub(super) root: String,
    positions: Rc<Positions>,
    lines_before: usize,
}

impl Files {
    pub(super) fn get(&self, path: &Path) -> Rc<File> {
        self.0.borrow_mut().entry(path.to_owned()).or_insert_with(|| Rc::new(File::read(path))).clone()
    }

    /// Returns the documents that stand in literal blocks of another one.
    pub(super) fn embedded_in(&self, outer: &Document) -> Vec<Document> {
        let file = self.get(&outer.path);
        let mut embedded = Vec::new();

        visit(&outer.value, &mut |path, node| {
            if !node.str().contains('\n')
                || !path.last().is_some_and(|key| EMBEDDING_FIELDS.contains(&key.as_str()))
            {
                return;
            }

            let line = outer.line(path);
            if file.text.lines().nth(line.saturating_sub(1)).is_some_and(|text| text.contains(": |")) {
                let inner = documents(&outer.path, node.str()).into_iter();
                embedded.extend(inner.map(|inner| Document { number: None, lines_before: line, ..inner }));
            }
        });
        embedded
    }
}

impl File {
    fn read(path: &Path) -> Self {
        let read = is_plain_file(path).then(|| host::files::read_text(path, LIMITS.bytes_max as u64));
        let text = read.and_then(Result::ok).unwrap_or_default();

        let path: Rc<Path> = path.into();
        Self { documents: documents(&path, &text), path, text }
    }
}

pub(super) fn parse(text: &str) -> Option<Vec<(Value, Positions)>> {
    yaml::parse_all_with_positions(text, LIMITS).ok()
}

fn documents(path: &Rc<Path>, text: &str) -> Vec<Document> {
    let mut documents = Vec::new();

    for (number, (value, positions)) in parse(text).unwrap_or_default().into_iter().enumerate() {
        let positions = Rc::new(positions);
        let whole = Document {
            path: path.clone(),
            value,
            number: Some(number),
            root: String::new(),
            positions,
            lines_before: 0,
        };

        let list = whole.part("/items").unwrap_or_else(|| whole.clone());
        let items = list.value.items();
        if items.iter().any(|item| !item.kind().is_empty()) {
            documents.extend((0..items.len()).filter_map(|at| list.part(&format!("/{at}"))));
        } else {
            documents.push(whole);
        }
    }
    documents
}

impl Document {
    pub(super) fn part(&self, pointer: &str) -> Option<Self> {
        let value = self.value.pointer(pointer)?.clone();
        Some(Self { value, root: format!("{}{pointer}", self.root), ..self.clone() })
    }

    /// Returns the items of a list in the document.
    pub(super) fn items(&self, pointer: &str) -> Vec<Self> {
        let count = self.value.pointer(pointer).map_or(0, |list| list.items().len());
        (0..count).filter_map(|at| self.part(&format!("{pointer}/{at}"))).collect()
    }

    /// Returns the pointer of a field in the whole document.
    pub(super) fn pointer(&self, path: &[String]) -> String {
        format!("{}{}", self.root, Pointer::from_tokens(path))
    }

    pub(super) fn line(&self, path: &[String]) -> usize {
        self.lines_before + self.positions.of_key(&self.pointer(path)).line
    }

    pub(super) fn location(&self, path: &[String]) -> Option<Location> {
        location(&self.path, self.line(path))
    }
}

pub(super) fn node_at<'a>(value: &'a Value, path: &[String]) -> Option<&'a Value> {
    Pointer::from_tokens(path).get(value)
}

/// Returns the entries of a map, or the items of a list with their indexes.
pub(super) fn children(value: &Value) -> impl Iterator<Item = (String, &Value)> {
    let items = value.items().iter().enumerate().map(|(at, item)| (at.to_string(), item));
    items.chain(value.entries().map(|(key, field)| (key.as_str().to_owned(), field)))
}

pub(super) fn is_scalar(value: &Value) -> bool {
    value.as_map().is_none() && value.as_list().is_none()
}

/// Returns a scalar as a template prints it.
pub(super) fn printed(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Calls a function with each node below a value, and its path.
pub(super) fn visit(value: &Value, visitor: &mut dyn FnMut(&[String], &Value)) {
    fn descend(value: &Value, path: &mut Vec<String>, visitor: &mut dyn FnMut(&[String], &Value)) {
        for (step, child) in children(value) {
            path.push(step);
            visitor(path, child);
            descend(child, path, visitor);
            path.pop();
        }
    }

    descend(value, &mut Vec::new(), visitor);
}
