//! A value that knows its place, and the fields of a map of which none may be unknown.

use crate::error::{DocumentError, unknown};
use object::yaml::{Limits, Positions, parse_all_with_positions, parse_with_positions};
use object::{GoDuration, Value};
use std::time::Duration;

/// The largest file, the most nodes in it, and how deeply they may be nested.
const LIMITS: Limits = Limits { bytes_max: 4 << 20, depth_max: 64, nodes_max: 1 << 20 };

/// The file that nodes lie in.
#[derive(Clone, Debug)]
pub struct Document {
    /// What messages call it.
    pub file: String,
    positions: Positions,
}

impl Document {
    /// Reads the YAML of a file; `file` is what messages call it.
    ///
    /// # Errors
    /// When it is none, holds nothing, or says something twice.
    pub fn parse(file: &str, text: &str) -> Read<(Self, Value)> {
        let parsed =
            parse_with_positions(text, LIMITS).map_err(|error| DocumentError::of_yaml(file, text, error))?;
        if parsed.0.is_null() {
            return Err(DocumentError::of_file(file, "the file is empty"));
        }
        let document = Self { file: file.to_owned(), positions: parsed.1 };
        let repeated = document.repeated().next();
        repeated.map_or(Ok((document, parsed.0)), Err)
    }

    /// Returns the document of a value that a program built; `name` is what messages call it.
    pub fn without_text(name: &str) -> Self {
        Self { file: name.to_owned(), positions: Positions::default() }
    }

    /// Reads the YAML of a file that may hold several documents. Of fields that come twice the last one counts;
    /// [`Document::repeated`] tells them.
    ///
    /// # Errors
    /// When it is none.
    pub fn parse_all(file: &str, text: &str) -> Read<Vec<(Self, Value)>> {
        let parsed = parse_all_with_positions(text, LIMITS)
            .map_err(|error| DocumentError::of_yaml(file, text, error))?;
        let documents = parsed.into_iter();
        Ok(documents.map(|(value, positions)| (Self { file: file.to_owned(), positions }, value)).collect())
    }

    /// Tells of each field that stands in one map twice.
    pub fn repeated(&self) -> impl Iterator<Item = DocumentError> {
        self.positions.duplicates().iter().map(|(pointer, position)| {
            let name = pointer.rsplit('/').next().unwrap_or_default();
            let message = format!("field {name:?} comes twice");
            DocumentError { position: Some(*position), ..DocumentError::of_file(&self.file, message) }
        })
    }

    /// Gives the node of the whole file, which holds `value`.
    pub fn root<'a>(&'a self, value: &'a Value) -> Node<'a> {
        Node { document: self, value, pointer: String::new() }
    }

    /// Says what is wrong with a value.
    pub fn error(&self, pointer: &str, message: impl Into<String>) -> DocumentError {
        let position = Some(self.positions.of(pointer));
        DocumentError { file: self.file.clone(), position, message: message.into() }
    }

    /// Says what is wrong with the key of a value.
    pub fn key_error(&self, pointer: &str, message: impl Into<String>) -> DocumentError {
        let position = Some(self.positions.of_key(pointer));
        DocumentError { file: self.file.clone(), position, message: message.into() }
    }
}

/// One value of a file, and where it stands.
#[derive(Clone, Debug)]
pub struct Node<'a> {
    /// Its file.
    pub document: &'a Document,
    /// The value.
    pub value: &'a Value,
    /// Where it lies in the file, as a JSON pointer.
    pub pointer: String,
}

/// What reading gives.
pub type Read<T> = Result<T, DocumentError>;

impl<'a> Node<'a> {
    /// Says what is wrong with it.
    pub fn error(&self, message: impl Into<String>) -> DocumentError {
        self.document.error(&self.pointer, message)
    }

    /// Gives the last step of the path: what the value is called.
    fn name(&self) -> &str {
        self.pointer.rsplit('/').next().unwrap_or_default()
    }

    fn expected(&self, what: &str) -> DocumentError {
        let found = match self.value {
            Value::Map(_) => "a map".to_owned(),
            Value::List(_) => "a list".to_owned(),
            other => object::json::to_string(other),
        };
        let name = if self.pointer.is_empty() { "the file" } else { self.name() };
        self.error(format!("{name} must be {what}, not {found}"))
    }

    fn child(&self, step: &str, value: &'a Value) -> Self {
        let step = step.replace('~', "~0").replace('/', "~1");
        Self { document: self.document, value, pointer: format!("{}/{step}", self.pointer) }
    }

    /// Reads a map whose fields are known.
    ///
    /// # Errors
    /// When it is none.
    pub fn fields(&self) -> Read<Fields<'a>> {
        if self.value.as_map().is_none() {
            return Err(self.expected("a map"));
        }
        Ok(Fields { node: self.clone(), known: Vec::new() })
    }

    /// Reads a list.
    ///
    /// # Errors
    /// When it is none.
    pub fn items(&self) -> Read<Vec<Self>> {
        let list = self.value.as_list().ok_or_else(|| self.expected("a list"))?;
        Ok(list.iter().enumerate().map(|(at, item)| self.child(&at.to_string(), item)).collect())
    }

    /// Gives the entries of a map whose keys are free.
    ///
    /// # Errors
    /// When it is none.
    pub fn entries(&self) -> Read<Vec<(&'a str, Self)>> {
        let map = self.value.as_map().ok_or_else(|| self.expected("a map"))?;
        Ok(map.iter().map(|(key, value)| (key.as_str(), self.child(key.as_str(), value))).collect())
    }

    /// Reads a text.
    ///
    /// # Errors
    /// When it is none.
    pub fn text(&self) -> Read<&'a str> {
        self.value.as_str().ok_or_else(|| self.expected("a text"))
    }

    /// Reads a truth value.
    ///
    /// # Errors
    /// When it is none.
    pub fn bool(&self) -> Read<bool> {
        self.value.as_bool().ok_or_else(|| self.expected("true or false"))
    }

    /// Reads a number.
    ///
    /// # Errors
    /// When it is none.
    pub fn number(&self) -> Read<f64> {
        let number = self.value.as_f64().or_else(|| self.value.as_i64().map(|n| n as f64));
        number.filter(|n| n.is_finite()).ok_or_else(|| self.expected("a number"))
    }

    /// Reads a whole number between bounds, both included.
    ///
    /// # Errors
    /// When it is none.
    pub fn int(&self, min: i64, max: i64) -> Read<i64> {
        let number = self.value.as_i64().filter(|n| (min..=max).contains(n));
        number.ok_or_else(|| self.expected(&format!("a whole number from {min} to {max}")))
    }

    /// Reads how many there are of something.
    ///
    /// # Errors
    /// When it is none.
    pub fn count(&self, max: u32) -> Read<usize> {
        self.int(0, max.into()).map(|n| usize::try_from(n).unwrap_or(0))
    }

    /// Reads a duration.
    ///
    /// # Errors
    /// When it is none.
    pub fn duration(&self) -> Read<Duration> {
        let nanos = self.signed_duration()?;
        u64::try_from(nanos)
            .map(Duration::from_nanos)
            .map_err(|_| self.expected("a duration that is not negative"))
    }

    /// Reads a duration in nanoseconds that may be negative.
    ///
    /// # Errors
    /// When it is none.
    pub fn signed_duration(&self) -> Read<i64> {
        let parsed = self.value.as_str().and_then(|text| GoDuration::parse(text).ok());
        parsed.map(GoDuration::as_nanos).ok_or_else(|| self.expected("a duration such as 90s or 5m"))
    }

    /// Reads one of a few words.
    ///
    /// # Errors
    /// When it is none.
    pub fn word<T: Copy>(&self, words: &[(&str, T)]) -> Read<T> {
        self.word_for(self.name(), words)
    }

    /// Reads one of a few words; `what` says what they stand for.
    ///
    /// # Errors
    /// When it is none.
    pub fn word_for<T: Copy>(&self, what: &str, words: &[(&str, T)]) -> Read<T> {
        let text = self.text()?;
        let found = words.iter().find(|(word, _)| *word == text);
        let known: Vec<&str> = words.iter().map(|(word, _)| *word).collect();
        found.map(|(_, value)| *value).ok_or_else(|| self.error(unknown(what, text, &known)))
    }
}

/// The fields of a map; those that nobody asked for are errors.
#[derive(Debug)]
pub struct Fields<'a> {
    node: Node<'a>,
    known: Vec<&'static str>,
}

impl<'a> Fields<'a> {
    /// Gives a field, if it is there and not null.
    pub fn get(&mut self, name: &'static str) -> Option<Node<'a>> {
        self.known.push(name);
        let value = self.node.value.get(name).filter(|value| !value.is_null())?;
        Some(self.node.child(name, value))
    }

    /// Gives a field that must be there.
    ///
    /// # Errors
    /// When it is missing.
    pub fn require(&mut self, name: &'static str) -> Read<Node<'a>> {
        let found = self.get(name);
        found.ok_or_else(|| self.node.error(format!("{name} is missing{}", self.place())))
    }

    /// Checks that the document is one of ours, of this kind.
    ///
    /// # Errors
    /// When it is another.
    pub fn header(&mut self, kind: &str) -> Read<()> {
        for (field, wanted) in [("apiVersion", crate::API_VERSION), ("kind", kind)] {
            let node = self.require(field)?;
            if node.value.str() != wanted {
                return Err(node.error(format!("{field} must be {wanted}")));
            }
        }
        Ok(())
    }

    /// Reads a field, or gives a default when it is not there.
    ///
    /// # Errors
    /// When it is none.
    pub fn or<T>(&mut self, name: &'static str, default: T, read: impl Fn(&Node<'a>) -> Read<T>) -> Read<T> {
        self.get(name).map_or(Ok(default), |node| read(&node))
    }

    /// Reads a field, if it is there.
    ///
    /// # Errors
    /// When it is none.
    pub fn maybe<T>(&mut self, name: &'static str, read: impl Fn(&Node<'a>) -> Read<T>) -> Read<Option<T>> {
        self.get(name).map(|node| read(&node)).transpose()
    }

    /// Reads a text, empty when it is not there.
    ///
    /// # Errors
    /// When it is none.
    pub fn text(&mut self, name: &'static str) -> Read<String> {
        self.or(name, String::new(), |node| node.text().map(str::to_owned))
    }

    /// Gives the fields that nobody has asked for so far.
    pub fn others(&self) -> impl Iterator<Item = &'a str> {
        let keys = self.node.value.entries().map(|(key, _)| key.as_str());
        keys.filter(|key| !self.known.contains(key)).collect::<Vec<_>>().into_iter()
    }

    /// Gives the node of the whole map.
    pub fn node(&self) -> &Node<'a> {
        &self.node
    }

    fn place(&self) -> String {
        // Items of lists have no name worth telling.
        let mut steps =
            self.node.pointer.split('/').filter(|step| !step.is_empty() && step.parse::<usize>().is_err());
        match steps.next_back() {
            Some(name) => format!(" in {name}"),
            None => String::new(),
        }
    }

    /// Refuses what nobody asked for.
    ///
    /// # Errors
    /// When one was.
    pub fn finish(mut self) -> Read<()> {
        self.known.sort_unstable();
        self.known.dedup();
        let Some(name) = self.others().next() else { return Ok(()) };
        let step = name.replace('~', "~0").replace('/', "~1");
        let message = unknown("field", name, &self.known);
        let (head, tail) = message.split_once(';').unwrap_or((&message, ""));
        let pointer = format!("{}/{step}", self.node.pointer);
        Err(self.node.document.key_error(&pointer, format!("{head}{};{tail}", self.place())))
    }
}
