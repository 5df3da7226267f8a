//! What stands around objects in a text: prompts, fences, logs, warnings, words; and where one object ends and the next
//! begins without a line `---` between them.
//!
//! Only lines that begin at the left edge are looked at. In a whole document such a line is a key, an item, a bracket, a
//! comment or a marker (YAML 1.2.2, §8.2), so that any other is no part of it.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;

/// What `kubectl cluster-info dump` writes around the log of a container (`pkg/cmd/clusterinfo/clusterinfo_dump.go`).
const LOG_BEGINS: &str = "==== START logs for container ";
const LOG_ENDS: &str = "==== END logs for container ";

/// So many letters of what kubectl said are repeated.
const SAYS_MAX: usize = 200;

/// How what kubectl says on the standard error begins, and klog's lines, which `2>&1` writes into the same file.
const SAID: [&str; 5] =
    ["Warning: ", "Error from server", "error: ", "No resources found", "Unable to connect"];

/// Fields that stand before `apiVersion` in what kubectl writes, which sorts them, with the kinds that have them.
const EARLY: [(&str, &str); 5] = [
    ("action", "Event"),
    ("addressType", "EndpointSlice"),
    ("aggregationRule", "ClusterRole"),
    ("allowVolumeExpansion", "StorageClass"),
    ("allowedTopologies", "StorageClass"),
];

/// A text of objects.
#[derive(Debug)]
pub(super) struct Cleared<'a> {
    /// The text, with empty lines for what belongs to no object.
    pub text: Cow<'a, str>,
    /// Where documents begin, the first at 0.
    pub starts: Vec<usize>,
    /// What was taken out.
    pub left_out: Option<LeftOut>,
}

/// Lines that belong to no object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LeftOut {
    lines: usize,
    /// The number of the first, from 1.
    line: usize,
    /// What kubectl said in one of them. Others may be anything, secrets included, and are not repeated.
    said: Option<String>,
}

/// Finds the documents of a text.
pub(super) fn clear(text: &str) -> Cleared<'_> {
    let mut scan = Scan { starts: vec![0], is_preamble: true, ..Scan::default() };
    let mut at = 0;
    for line in text.split_inclusive('\n') {
        scan.line(line, at..at + line.len());
        at += line.len();
    }
    scan.settle(true);
    scan.foreign.sort_by_key(|line| line.start);
    let left_out = LeftOut::of(text, &scan.foreign);
    Cleared { text: without(text, &scan.foreign), starts: scan.starts, left_out }
}

/// What a line at the left edge is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Edge<'a> {
    /// A field of an object, with its name.
    Field(&'a str),
    /// What begins a JSON document, or YAML in the same style.
    Open,
    /// `---`.
    Document,
    /// What may stand before a document's `---`.
    Preamble,
    /// Anything else that may be a part of a document.
    Part,
    /// A line after which something new begins: a fence, a command with its prompt.
    Border,
    /// What a program said.
    Said,
    /// Words.
    Words,
}

fn edge(line: &str) -> Edge<'_> {
    let line = line.trim_end();
    match line.as_bytes() {
        [b'-', b'-', b'-'] | [b'-', b'-', b'-', b' ' | b'\t', ..] => Edge::Document,
        [b'#' | b'%', ..] => Edge::Preamble,
        [b'`', b'`', b'`', ..] | [b'~', b'~', b'~', ..] => Edge::Border,
        // A line of a template, which is no JSON.
        [b'{', b'{', ..] => Edge::Part,
        [b'{', ..] => Edge::Open,
        [b'[', ..] if !is_prompt(line) => Edge::Open,
        // A document in the quotes of a shell.
        [b'"' | b'\'', b'{' | b'[', ..] => Edge::Open,
        [b'-'] | [b'-', b' ' | b'\t', ..] | [b'.', b'.', b'.', ..] | [b'<', b'<', b':', ..] => Edge::Part,
        [b'}' | b']' | b',' | b'?' | b'!' | b'&' | b'*' | b'|', ..] => Edge::Part,
        _ if is_said(line) => Edge::Said,
        _ => match field(line) {
            Some(name) => Edge::Field(name),
            None if is_name(line) => Edge::Part,
            None if is_prompt(line) => Edge::Border,
            None => Edge::Words,
        },
    }
}

/// Gives the name of a field.
fn field(line: &str) -> Option<&str> {
    let (name, rest) = line.split_once(':')?;
    let name = name.trim_end().trim_matches(['"', '\'']);
    let ends = rest.is_empty() || rest.starts_with([' ', '\t']) || line.starts_with('"');
    (ends && is_name(name)).then_some(name)
}

/// Tells what may be a field of an object of Kubernetes, all of which begin with a small letter. Where its colon was
/// forgotten, that is an error and no reason to leave out what follows.
fn is_name(text: &str) -> bool {
    let is_part = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '_' | '-' | '.' | '/');
    text.starts_with(|first: char| first.is_ascii_lowercase()) && text.chars().all(is_part)
}

/// Tells a command behind a prompt: `$ kubectl get pods`, `PS C:\> oc get pods`, `[me@ship ~]$ kubectl …`.
fn is_prompt(line: &str) -> bool {
    const COMMANDS: [&str; 8] = ["kubectl", "oc", "k", "cat", "minikube", "microk8s", "k3s", "sudo"];
    let Some((prompt, command)) = line.split_once(['$', '#', '%', '>', '❯', '➜']) else { return false };
    let command = command.trim_start();
    let word = command.split([' ', '\t']).next().unwrap_or_default();
    let word = word.rsplit(['/', '\\']).next().unwrap_or_default().trim_end_matches(".exe");
    !prompt.contains(['{', '"', '\'', ',']) && command.len() > word.len() && COMMANDS.contains(&word)
}

/// Tells what kubectl says on the standard error.
fn is_said(line: &str) -> bool {
    SAID.iter().any(|begin| line.starts_with(begin)) || is_klog(line)
}

/// Tells a line of Kubernetes's logging library: `W0131 09:30:00.000000   12 warnings.go:70] …`.
pub(super) fn is_klog(line: &str) -> bool {
    let bytes = line.as_bytes();
    matches!(bytes, [b'I' | b'W' | b'E' | b'F', date @ ..] if date.len() > 5 && date[..4].iter().all(u8::is_ascii_digit) && date[4] == b' ')
}

/// Tells whether an indented line begins an object, as in a message with its code set in.
pub(super) fn begins_object(line: &str) -> bool {
    let line = line.trim_start().trim_start_matches("- ");
    ["apiVersion:", "kind:", "items:", "{", "[{", "---"].iter().any(|begin| line.starts_with(begin))
}

/// Tells whether a text begins as a manifest, behind comments and markers.
pub(super) fn begins_as_manifest(text: &str) -> bool {
    let mut lines = text.lines().filter(|line| !line.trim().is_empty() && !line.starts_with(['#', '%', '-']));
    let first = lines.next().unwrap_or_default();
    let is_object = text.contains("apiVersion") && text.contains("kind");
    is_object && (matches!(edge(first), Edge::Field(_) | Edge::Open | Edge::Border) || begins_object(first))
}

#[derive(Debug, Default)]
struct Scan<'a> {
    starts: Vec<usize>,
    /// Lines that belong to no object.
    foreign: Vec<Range<usize>>,
    /// Lines of which that is not sure yet: what follows them tells.
    doubtful: Vec<Range<usize>>,
    /// The fields of the object so far, each with its place.
    fields: Vec<(&'a str, usize)>,
    kind: &'a str,
    /// Whether nothing but comments and directives came since the last document began.
    is_preamble: bool,
    is_log: bool,
    /// Whether the document began by a bracket, and whether the last line ended in one that closes.
    is_flow: bool,
    is_closed: bool,
}

impl<'a> Scan<'a> {
    fn line(&mut self, line: &'a str, place: Range<usize>) {
        if self.is_log || line.starts_with(LOG_BEGINS) {
            // A log need not end in a line end, so its end may stand behind its last words.
            self.is_log = !line.contains(LOG_ENDS);
            self.settle(true);
            self.foreign.push(place);
            return;
        }
        if line.trim().is_empty() {
            return;
        }
        if line.starts_with([' ', '\t', '\u{a0}']) {
            match (self.doubtful.is_empty(), begins_object(line)) {
                (true, _) => self.content(line, false),
                (false, false) => self.doubtful.push(place),
                (false, true) => {
                    self.begin(place.start);
                    self.content(line, true);
                }
            }
            return;
        }
        let is_within = self.is_flow && !self.is_closed;
        match edge(line) {
            Edge::Said => self.foreign.push(place),
            Edge::Border => {
                self.foreign.push(place.clone());
                self.begin(place.end);
            }
            Edge::Document if self.is_preamble => self.content(line, true),
            Edge::Document => {
                self.begin(place.start);
                self.content(line, true);
            }
            Edge::Preamble => {}
            _ if is_within => self.content(line, false),
            Edge::Words => self.doubtful.push(place),
            Edge::Open => {
                self.begin(place.start);
                self.content(line, true);
                self.is_flow = true;
            }
            Edge::Part => self.content(line, self.fields.is_empty()),
            Edge::Field(name) => self.field(name, line, place.start),
        }
    }

    /// Goes on with a line that belongs to an object, and decides on doubtful lines before it.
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

    /// Takes the last fields from the object if they belong to the next one: those that the object has already, and those
    /// that its kind has not.
    fn take_early(&mut self) -> Vec<(&'a str, usize)> {
        let is_own = |at: &usize| {
            let name = self.fields[*at].0;
            let owner = EARLY.iter().find(|(field, _)| *field == name).map(|(_, kind)| *kind);
            let is_repeated = self.fields[..*at].iter().any(|(known, _)| *known == name);
            !is_repeated && owner.is_none_or(|owner| owner == self.kind)
        };
        let own = (0..self.fields.len()).rev().find(is_own).map_or(0, |last| last + 1);
        self.fields.split_off(own)
    }

    /// Begins a document; what words stand before it belong to none.
    fn begin(&mut self, at: usize) {
        self.settle(true);
        if self.starts.last() != Some(&at) {
            self.starts.push(at);
        }
        self.fields.clear();
        self.kind = "";
        (self.is_preamble, self.is_flow) = (true, false);
    }

    /// Decides on doubtful lines: those within an object stay, so that its error names them.
    fn settle(&mut self, are_foreign: bool) {
        if are_foreign {
            self.foreign.append(&mut self.doubtful);
        }
        self.doubtful.clear();
    }
}

/// Empties lines.
fn without<'a>(text: &'a str, lines: &[Range<usize>]) -> Cow<'a, str> {
    if lines.is_empty() {
        return Cow::Borrowed(text);
    }
    let (mut rest, mut at) = (String::with_capacity(text.len()), 0);
    for line in lines {
        rest.push_str(&text[at..line.start]);
        // Places stay as they are, so that what is said of the rest is right.
        rest.extend(text[line.clone()].bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }));
        at = line.end;
    }
    rest.push_str(&text[at..]);
    Cow::Owned(rest)
}

impl Cleared<'_> {
    /// Gives the documents, each with the number of lines before it.
    pub(super) fn documents(&self) -> impl Iterator<Item = (&str, usize)> {
        let ends = self.starts.iter().skip(1).copied().chain([self.text.len()]);
        let mut lines = 0;
        self.starts.iter().zip(ends).map(move |(start, end)| {
            let (document, before) = (&self.text[*start..end], lines);
            lines += memchr::memchr_iter(b'\n', document.as_bytes()).count();
            (document, before)
        })
    }
}

impl LeftOut {
    fn of(text: &str, lines: &[Range<usize>]) -> Option<Self> {
        let first = lines.first()?;
        let line = 1 + memchr::memchr_iter(b'\n', &text.as_bytes()[..first.start]).count();
        let said = lines.iter().map(|line| text[line.clone()].trim_end()).find(|line| is_said(line));
        Some(Self { lines: lines.len(), line, said: said.map(|said| said.chars().take(SAYS_MAX).collect()) })
    }
}

impl fmt::Display for LeftOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.lines {
            1 => write!(f, "line {} belongs to no object and was left out", self.line)?,
            lines => {
                write!(f, "{lines} lines from line {} on belong to no object and were left out", self.line)?
            }
        }
        self.said.as_ref().map_or(Ok(()), |said| write!(f, "; kubectl said: {said}"))
    }
}
