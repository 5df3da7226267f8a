//! Splits a text into documents, even without `---` between them, and blanks out the noise around them: shell
//! prompts, Markdown fences, logs, warnings and prose.
//!
//! Only unindented lines are classified. In a valid document such a line is a key, a list item, a bracket, a
//! comment or a marker (YAML 1.2.2, §8.2), so any other line is noise.

use crate::gather::Note;
use object::OrderBy;
use std::borrow::Cow;
use std::ops::Range;

/// What `kubectl cluster-info dump` writes around the log of a container (`pkg/cmd/clusterinfo/clusterinfo_dump.go`).
pub(super) const LOG_BEGINS: &str = "==== START logs for container ";
pub(super) const LOG_ENDS: &str = "==== END logs for container ";

/// How many characters of a kubectl message are quoted.
const QUOTED_CHARACTERS_MAX: usize = 200;

/// Prefixes of kubectl's and klog's stderr lines, which `2>&1` mixes into the output.
const STDERR_PREFIXES: [&str; 5] =
    ["Warning: ", "Error from server", "error: ", "No resources found", "Unable to connect"];

/// Fields that kubectl's sorted output puts before `apiVersion`, with the kinds that have them.
const FIELDS_BEFORE_API_VERSION: [(&str, &str); 5] = [
    ("action", "Event"),
    ("addressType", "EndpointSlice"),
    ("aggregationRule", "ClusterRole"),
    ("allowVolumeExpansion", "StorageClass"),
    ("allowedTopologies", "StorageClass"),
];

/// A text that has been split into documents.
#[derive(Debug)]
pub(super) struct SplitText<'a> {
    /// The text with its noise blanked out.
    pub text: Cow<'a, str>,
    /// The offsets of the documents. The first is 0.
    pub starts: Vec<usize>,
    pub left_out: Option<SkippedLines>,
}

/// A summary of the lines that belong to no object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SkippedLines {
    lines: usize,
    /// The number of the first such line, from 1.
    line: usize,
    /// A kubectl message among them. Other lines may contain secrets and are never quoted.
    kubectl_message: Option<String>,
}

pub(super) fn clear(text: &str) -> SplitText<'_> {
    let mut scan = Splitter { starts: vec![0], is_preamble: true, ..Splitter::default() };
    let mut at = 0;
    for line in text.split_inclusive('\n') {
        scan.line(line, at..at + line.len());
        at += line.len();
    }
    scan.settle(true);
    scan.foreign.order_by_key(|line| line.start);
    let left_out = SkippedLines::of(text, &scan.foreign);
    SplitText { text: without(text, &scan.foreign), starts: scan.starts, left_out }
}

/// The classification of an unindented line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LineKind<'a> {
    /// A top-level field, with its name.
    Field(&'a str),
    /// The start of a JSON or flow-style YAML document.
    Open,
    /// `---`.
    Document,
    /// A comment or directive, which may precede `---`.
    Preamble,
    /// Any other line that may belong to a document.
    Part,
    /// A line that ends a document: a Markdown fence, or a shell prompt with a command.
    Separator,
    /// A line of kubectl's stderr.
    Stderr,
    Prose,
}

fn classify_line(line: &str) -> LineKind<'_> {
    let line = line.trim_end();
    match line.as_bytes() {
        [b'-', b'-', b'-'] | [b'-', b'-', b'-', b' ' | b'\t', ..] => LineKind::Document,
        [b'#' | b'%', ..] => LineKind::Preamble,
        [b'`', b'`', b'`', ..] | [b'~', b'~', b'~', ..] => LineKind::Separator,
        // A template expression, not JSON.
        [b'{', b'{', ..] => LineKind::Part,
        [b'{', ..] => LineKind::Open,
        [b'[', ..] if !is_prompt(line) => LineKind::Open,
        // A document in shell quotes.
        [b'"' | b'\'', b'{' | b'[', ..] => LineKind::Open,
        [b'-'] | [b'-', b' ' | b'\t', ..] | [b'.', b'.', b'.', ..] | [b'<', b'<', b':', ..] => LineKind::Part,
        [b'}' | b']' | b',' | b'?' | b'!' | b'&' | b'*' | b'|', ..] => LineKind::Part,
        _ if is_stderr(line) => LineKind::Stderr,
        _ => match field(line) {
            Some(name) => LineKind::Field(name),
            None if is_name(line) => LineKind::Part,
            None if is_prompt(line) => LineKind::Separator,
            None => LineKind::Prose,
        },
    }
}

/// Returns the field name if the line starts with one.
fn field(line: &str) -> Option<&str> {
    let (name, rest) = line.split_once(':')?;
    let name = name.trim_end().trim_matches(['"', '\'']);
    let ends = rest.is_empty() || rest.starts_with([' ', '\t']) || line.starts_with('"');
    (ends && is_name(name)).then_some(name)
}

/// Returns whether this may be a field name; in Kubernetes objects they start in lower case. A missing colon
/// is then a syntax error, not a reason to drop the following lines.
fn is_name(text: &str) -> bool {
    let is_part =
        |character: char| character.is_ascii_alphanumeric() || matches!(character, '_' | '-' | '.' | '/');
    text.starts_with(|first: char| first.is_ascii_lowercase()) && text.chars().all(is_part)
}

/// Recognises a shell prompt with a command: `$ kubectl get pods`, `PS C:\> oc get pods`, `[me@ship ~]$
/// kubectl …`.
fn is_prompt(line: &str) -> bool {
    const COMMANDS: [&str; 8] = ["kubectl", "oc", "k", "cat", "minikube", "microk8s", "k3s", "sudo"];
    let Some((prompt, command)) = line.split_once(['$', '#', '%', '>', '❯', '➜']) else { return false };
    let command = command.trim_start();
    let word = command.split([' ', '\t']).next().unwrap_or_default();
    let word = word.rsplit(['/', '\\']).next().unwrap_or_default().trim_end_matches(".exe");
    !prompt.contains(['{', '"', '\'', ',']) && command.len() > word.len() && COMMANDS.contains(&word)
}

/// Recognises a line of kubectl's stderr.
fn is_stderr(line: &str) -> bool {
    STDERR_PREFIXES.iter().any(|begin| line.starts_with(begin)) || is_klog(line)
}

/// Recognises a klog line: `W0131 09:30:00.000000   12 warnings.go:70] …`.
pub(super) fn is_klog(line: &str) -> bool {
    let bytes = line.as_bytes();
    matches!(bytes, [b'I' | b'W' | b'E' | b'F', date @ ..] if date.len() > 5 && date[..4].iter().all(u8::is_ascii_digit) && date[4] == b' ')
}

/// Returns whether an indented line starts an object, as in a quoted chat message.
pub(super) fn begins_object(line: &str) -> bool {
    let line = line.trim_start().trim_start_matches("- ");
    ["apiVersion:", "kind:", "items:", "{", "[{", "---"].iter().any(|begin| line.starts_with(begin))
}

/// Returns whether a text starts like a manifest, ignoring comments and markers.
pub(super) fn begins_as_manifest(text: &str) -> bool {
    let mut lines = text.lines().filter(|line| !line.trim().is_empty() && !line.starts_with(['#', '%', '-']));
    let first = lines.next().unwrap_or_default();
    let is_object = text.contains("apiVersion") && text.contains("kind");
    is_object
        && (matches!(classify_line(first), LineKind::Field(_) | LineKind::Open | LineKind::Separator)
            || begins_object(first))
}

#[derive(Debug, Default)]
struct Splitter<'a> {
    starts: Vec<usize>,
    /// Lines that belong to no object.
    foreign: Vec<Range<usize>>,
    /// Lines that may be noise, depending on what follows them.
    undecided: Vec<Range<usize>>,
    /// The fields of the current object, with their offsets.
    fields: Vec<(&'a str, usize)>,
    kind: &'a str,
    /// Whether the current document has only comments and directives so far.
    is_preamble: bool,
    is_log: bool,
    /// Whether the document starts with a bracket, and whether the last line ends with a closing one.
    is_flow: bool,
    is_closed: bool,
}

impl<'a> Splitter<'a> {
    fn line(&mut self, line: &'a str, place: Range<usize>) {
        if self.is_log || line.starts_with(LOG_BEGINS) {
            // A log need not end with a newline, so the end marker may be in the middle of a line.
            self.is_log = !line.contains(LOG_ENDS);
            self.settle(true);
            self.foreign.push(place);
            return;
        }

        if line.trim().is_empty() {
            return;
        }

        if line.starts_with([' ', '\t', '\u{a0}']) {
            match (self.undecided.is_empty(), begins_object(line)) {
                (true, _) => self.content(line, false),
                (false, false) => self.undecided.push(place),
                (false, true) => {
                    self.begin(place.start);
                    self.content(line, true);
                }
            }
            return;
        }

        let is_within = self.is_flow && !self.is_closed;
        match classify_line(line) {
            LineKind::Stderr => self.foreign.push(place),
            LineKind::Separator => {
                self.foreign.push(place.clone());
                self.begin(place.end);
            }
            LineKind::Document if self.is_preamble => self.content(line, true),
            LineKind::Document => {
                self.begin(place.start);
                self.content(line, true);
            }
            LineKind::Preamble => {}
            _ if is_within => self.content(line, false),
            LineKind::Prose => self.undecided.push(place),
            LineKind::Open => {
                self.begin(place.start);
                self.content(line, true);
                self.is_flow = true;
            }
            LineKind::Part => self.content(line, self.fields.is_empty()),
            LineKind::Field(name) => self.field(name, line, place.start),
        }
    }

    /// Handles a line of an object, and classifies the undecided lines before it.
    fn content(&mut self, line: &str, are_foreign: bool) {
        self.settle(are_foreign);
        self.is_preamble = false;
        self.is_closed = line.trim_end().trim_end_matches(['"', '\'']).ends_with(['}', ']']);
    }

    fn field(&mut self, name: &'a str, line: &'a str, at: usize) {
        let is_known = self.fields.iter().any(|(known, _)| *known == name);
        let is_first = self.is_flow || is_known && matches!(name, "apiVersion" | "kind");
        let is_new = is_first || self.fields.is_empty();
        if is_first {
            let early = self.take_early();
            self.begin(early.first().map_or(at, |(_, start)| *start));
            self.fields = early;
        }
        self.content(line, is_new);
        self.fields.push((name, at));
        if name == "kind" {
            self.kind = line.split_once(':').map_or("", |(_, kind)| kind.trim().trim_matches(['"', '\'']));
        }
    }

    /// Removes the trailing fields that belong to the next object: duplicates, and fields that this kind does
    /// not have.
    fn take_early(&mut self) -> Vec<(&'a str, usize)> {
        let is_own = |at: &usize| {
            let name = self.fields[*at].0;
            let owner =
                FIELDS_BEFORE_API_VERSION.iter().find(|(field, _)| *field == name).map(|(_, kind)| *kind);
            let is_repeated = self.fields[..*at].iter().any(|(known, _)| *known == name);
            !is_repeated && owner.is_none_or(|owner| owner == self.kind)
        };
        let own = (0..self.fields.len()).rev().find(is_own).map_or(0, |last| last + 1);
        self.fields.split_off(own)
    }

    /// Starts a document. Prose before it is noise.
    fn begin(&mut self, at: usize) {
        self.settle(true);
        if self.starts.last() != Some(&at) {
            self.starts.push(at);
        }
        self.fields.clear();
        self.kind = "";
        self.is_preamble = true;
        self.is_flow = false;
    }

    /// Classifies the undecided lines. Those inside an object are kept, so that its parse error points to
    /// them.
    fn settle(&mut self, are_foreign: bool) {
        if are_foreign {
            self.foreign.append(&mut self.undecided);
        }
        self.undecided.clear();
    }
}

/// Blanks out lines.
fn without<'a>(text: &'a str, lines: &[Range<usize>]) -> Cow<'a, str> {
    if lines.is_empty() {
        return Cow::Borrowed(text);
    }
    let mut rest = String::with_capacity(text.len());
    let mut at = 0;
    for line in lines {
        rest.push_str(&text[at..line.start]);
        // Offsets are preserved, so that errors in the remaining text have the right position.
        rest.extend(text[line.clone()].bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }));
        at = line.end;
    }
    rest.push_str(&text[at..]);
    Cow::Owned(rest)
}

impl SplitText<'_> {
    /// Returns the documents, each with the number of lines before it.
    pub(super) fn documents(&self) -> impl Iterator<Item = (&str, usize)> {
        let ends = self.starts.iter().skip(1).copied().chain([self.text.len()]);
        let mut lines = 0;
        self.starts.iter().zip(ends).map(move |(start, end)| {
            let document = &self.text[*start..end];
            let before = lines;
            lines += memchr::memchr_iter(b'\n', document.as_bytes()).count();
            (document, before)
        })
    }
}

impl SkippedLines {
    pub(super) fn note(&self) -> Note {
        Note::SkippedLines {
            count: self.lines,
            first: self.line,
            kubectl_message: self.kubectl_message.clone(),
        }
    }

    fn of(text: &str, lines: &[Range<usize>]) -> Option<Self> {
        let first = lines.first()?;
        let line = 1 + memchr::memchr_iter(b'\n', &text.as_bytes()[..first.start]).count();
        let kubectl_message =
            lines.iter().map(|line| text[line.clone()].trim_end()).find(|line| is_stderr(line));
        Some(Self {
            lines: lines.len(),
            line,
            kubectl_message: kubectl_message
                .map(|message| message.chars().take(QUOTED_CHARACTERS_MAX).collect()),
        })
    }
}
