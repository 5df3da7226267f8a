//! The functions of expressions.

use super::value::{number, plain, text, truth};
use super::{Expression, Names};
use object::{Value, json, yaml};
use std::io::Write;
use std::process::{Command, Stdio};

type Function = fn(&[Value], &Names) -> Result<Value, String>;

/// Functions that only answer where a step runs.
const IN_PLACE: [&str; 6] = ["file", "glob", "secret", "credential", "execution", "parallel"];

/// The most items that a range has.
const RANGE_MAX: usize = 100_000;

const FUNCTIONS: &[(&str, Function)] = &[
    ("string", |given, _| Ok(Value::from(text(one(given)?)))),
    ("list", |given, _| Ok(given.iter().cloned().collect())),
    ("int", |given, _| Ok(Value::Int(number(one(given)?)?.trunc() as i64))),
    ("float", |given, _| Ok(Value::Float(number(one(given)?)?))),
    ("bool", |given, _| Ok(Value::Bool(truth(one(given)?)))),
    ("tojson", |given, _| Ok(Value::from(json::to_string(&plain(one(given)?))))),
    ("json", |given, _| json::parse(text(one(given)?).as_bytes()).map_err(|error| error.to_string())),
    ("toyaml", |given, _| Ok(Value::from(yaml::to_string(&plain(one(given)?))))),
    ("yaml", |given, _| yaml::parse(&text(one(given)?)).map_err(|error| error.to_string())),
    ("join", |given, _| {
        let items: Vec<String> = list(given)?.iter().map(text).collect();
        Ok(Value::from(items.join(&second(given, ","))))
    }),
    ("split", |given, _| Ok(text(first(given)?).split(&second(given, ",")).collect::<Vec<_>>().into())),
    ("trim", |given, _| Ok(Value::from(text(one(given)?).trim()))),
    ("shellquote", |given, _| {
        Ok(Value::from(given.iter().map(|word| quote(&text(word))).collect::<Vec<_>>().join(" ")))
    }),
    ("shellparse", |given, _| Ok(words(&text(one(given)?))?.into())),
    ("len", |given, _| {
        Ok(Value::from(match one(given)? {
            Value::List(list) => list.len(),
            Value::Map(map) => map.len(),
            other => text(other).len(),
        }))
    }),
    ("floor", |given, _| Ok(Value::Float(number(one(given)?)?.floor()))),
    ("ceil", |given, _| Ok(Value::Float(number(one(given)?)?.ceil()))),
    ("round", |given, _| Ok(Value::Float(number(one(given)?)?.round()))),
    ("chunk", |given, _| {
        let size = given.get(1).map_or(Ok(0.0), number)?;
        if size < 1.0 {
            Err("chunks have at least one item".to_owned())
        } else {
            Ok(chunks(list(given)?, size as usize))
        }
    }),
    ("at", |given, _| {
        let (of, place) = (first(given)?, given.get(1).unwrap_or(&Value::Null));
        let index = || Ok::<_, String>(number(place)?.trunc() as usize);
        match of {
            Value::Map(map) => Ok(map.get(&text(place)).cloned().unwrap_or_default()),
            Value::List(items) => {
                let item = items.as_slice().get(index()?).cloned();
                item.ok_or_else(|| format!("there is no item {}, only {}", text(place), items.len()))
            }
            other => {
                let letter = text(other).chars().nth(index()?).map(|letter| Value::from(letter.to_string()));
                letter.ok_or_else(|| format!("there is no letter {}", text(place)))
            }
        }
    }),
    ("map", |given, names| {
        let each = each(given, names)?;
        match first(given)? {
            Value::Map(map) => map
                .iter()
                .map(|(key, item)| Ok((key.clone(), each("key", Value::from(key.as_str()), item)?)))
                .collect(),
            _ => list(given)?
                .iter()
                .enumerate()
                .map(|(at, item)| each("index", Value::from(at), item))
                .collect(),
        }
    }),
    ("filter", |given, names| {
        let each = each(given, names)?;
        let mut kept = Vec::new();
        for (at, item) in list(given)?.iter().enumerate() {
            if truth(&each("index", Value::from(at), item)?) {
                kept.push(item.clone());
            }
        }
        Ok(kept.into())
    }),
    ("entries", |given, _| {
        let entry = |(key, value): (&object::Key, &Value)| object::value!({"key": key.as_str(), "value": value.clone()});
        Ok(one(given)?.entries().map(entry).collect())
    }),
    ("jq", |given, _| jq(first(given)?, &second(given, "."))),
    ("range", |given, _| {
        let from = if given.len() > 1 { number(&given[0])? } else { 0.0 } as i64;
        let to = number(given.last().unwrap_or(&Value::Null))? as i64;
        let count = usize::try_from(to.saturating_sub(from)).unwrap_or(0);
        if count > RANGE_MAX {
            Err(format!("more than {RANGE_MAX} numbers"))
        } else {
            Ok((from..to.max(from)).collect::<Vec<_>>().into())
        }
    }),
    ("any", |given, _| Ok(given.iter().find(|value| !value.is_null()).cloned().unwrap_or_default())),
    ("date", |given, _| date(&second(&[&[Value::Null], given].concat(), "2006-01-02T15:04:05.000Z07:00"))),
    ("abspath", |given, names| {
        Ok(Value::from(absolute(&text(first(given)?), &second(given, &names.text("workingDir")))))
    }),
    ("makepath", |given, names| {
        Ok(Value::from(absolute(&text(first(given)?), &second(given, &names.text("workingDir")))))
    }),
    ("relpath", |given, names| {
        let base = second(given, &names.text("workingDir"));
        Ok(Value::from(relative(&absolute(&text(first(given)?), "/"), &absolute(&base, "/"))))
    }),
];

/// Gives the names of all functions.
pub fn known_functions() -> impl Iterator<Item = &'static str> {
    FUNCTIONS.iter().map(|(name, _)| *name).chain(["eval"]).chain(IN_PLACE)
}

/// Tells whether there is such a function.
pub fn is_function(name: &str) -> bool {
    known_functions().any(|known| known == name)
}

pub(super) fn call(name: &str, given: &[Value], names: &Names) -> Option<Result<Expression, String>> {
    if name == "eval" {
        let evaluate = || Expression::parse(&text(one(given)?)).map_err(|flaw| flaw.message)?.resolve(names);
        return Some(evaluate());
    }
    let (_, function) = FUNCTIONS.iter().find(|(known, _)| *known == name)?;
    Some(function(given, names).map(Expression::Value))
}

fn first(given: &[Value]) -> Result<&Value, String> {
    given.first().ok_or_else(|| "an argument is missing".to_owned())
}

fn one(given: &[Value]) -> Result<&Value, String> {
    if given.len() > 1 { Err(format!("it takes one argument, not {}", given.len())) } else { first(given) }
}

fn second(given: &[Value], default: &str) -> String {
    given.get(1).map_or_else(|| default.to_owned(), text)
}

fn list(given: &[Value]) -> Result<&[Value], String> {
    match first(given)? {
        Value::List(list) => Ok(list.as_slice()),
        Value::Null => Ok(&[]),
        other => Err(format!("{} is no list", json::to_string(other))),
    }
}

fn chunks(items: &[Value], size: usize) -> Value {
    items.chunks(size).map(|chunk| chunk.iter().cloned().collect::<Value>()).collect()
}

/// Gives what computes the expression of `map` and `filter` for an item and its place.
fn each<'a>(
    given: &[Value],
    names: &'a Names,
) -> Result<impl Fn(&str, Value, &Value) -> Result<Value, String> + 'a, String> {
    let expression = Expression::parse(&second(given, "_.value")).map_err(|flaw| flaw.message)?;
    Ok(move |place: &str, at: Value, item: &Value| {
        let names = names.clone().with(format!("_.{place}"), at).with("_.value", item.clone());
        let computed = expression.resolve(&names)?;
        computed.value().cloned().ok_or_else(|| format!("{computed} is not known"))
    })
}

/// Writes a word so that a shell reads it as it is.
pub(crate) fn quote(word: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "@%+=:,./-_".contains(letter);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Takes a line apart as a shell does, without any expansion.
fn words(line: &str) -> Result<Vec<String>, String> {
    let (mut words, mut word, mut quoted) = (Vec::new(), None::<String>, None);
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        match (letter, quoted) {
            (_, Some(quote)) if letter == quote => quoted = None,
            ('\\', quote) if quote != Some('\'') => word.get_or_insert_default().extend(letters.next()),
            ('\'' | '"', None) => {
                quoted = Some(letter);
                word.get_or_insert_default();
            }
            (' ' | '\t' | '\n', None) => words.extend(word.take()),
            _ => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    if quoted.is_some() { Err("a quote has no end".to_owned()) } else { Ok(words) }
}

const JQ_TIME_MAX: std::time::Duration = std::time::Duration::from_secs(60);

/// Has `jq` itself answer; it always gives a list.
fn jq(value: &Value, filter: &str) -> Result<Value, String> {
    let mut command = Command::new("jq");
    command
        .args(["--compact-output", filter])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut running = host::process::Child::spawn(&mut command)
        .map_err(|error| format!("the program jq is needed for it: {error}"))?;
    let (input, text) = (running.take_stdin(), json::to_string(&plain(value)));
    // jq reports a wrong filter before it reads anything.
    std::thread::spawn(move || input.map(|mut input| input.write_all(text.as_bytes())));
    let ended = running.output(JQ_TIME_MAX, &|| false).map_err(|error| format!("jq {error}"))?;
    if !ended.status.success() {
        return Err(String::from_utf8_lossy(&ended.stderr).trim().to_owned());
    }
    let answers = ended.stdout.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    answers.map(|line| json::parse(line).map_err(|error| error.to_string())).collect()
}

/// How Go's layouts write the parts of a time, the longer first, and how `strftime` does.
const LAYOUT: [(&str, &str); 23] = [
    ("2006", "%Y"),
    ("January", "%B"),
    ("Monday", "%A"),
    ("Z07:00", "Z"),
    ("-07:00", "+00:00"),
    ("-0700", "+0000"),
    (".000", ".%3f"),
    ("MST", "UTC"),
    ("Jan", "%b"),
    ("Mon", "%a"),
    ("01", "%m"),
    ("02", "%d"),
    ("03", "%I"),
    ("04", "%M"),
    ("05", "%S"),
    ("06", "%y"),
    ("15", "%H"),
    ("PM", "%p"),
    ("1", "%-m"),
    ("2", "%-d"),
    ("3", "%-I"),
    ("4", "%-M"),
    ("5", "%-S"),
];

fn date(layout: &str) -> Result<Value, String> {
    let (mut format, mut rest) = (String::new(), layout);
    while let Some(letter) = rest.chars().next() {
        let part = LAYOUT.iter().find(|(part, _)| rest.starts_with(part));
        let (length, written) =
            part.map_or((letter.len_utf8(), ""), |(part, written)| (part.len(), *written));
        match (written, letter) {
            ("", '%') => format.push_str("%%"),
            ("", letter) => format.push(letter),
            (written, _) => format.push_str(written),
        }
        rest = &rest[length..];
    }
    let since = std::time::SystemTime::UNIX_EPOCH.elapsed().map_err(|error| error.to_string())?;
    let now =
        jiff::Timestamp::from_millisecond(since.as_millis() as i64).map_err(|error| error.to_string())?;
    let now = now.to_zoned(jiff::tz::TimeZone::UTC);
    jiff::fmt::strtime::format(format, &now).map(Value::from).map_err(|error| error.to_string())
}

/// Gives a path from the root on, without `.` and `..`.
pub(crate) fn absolute(path: &str, base: &str) -> String {
    let whole = if path.starts_with('/') { path.to_owned() } else { format!("{base}/{path}") };
    let mut steps: Vec<&str> = Vec::new();
    for step in whole.split('/') {
        match step {
            "" | "." => {}
            ".." => drop(steps.pop()),
            step => steps.push(step),
        }
    }
    format!("/{}", steps.join("/"))
}

fn relative(path: &str, base: &str) -> String {
    let steps =
        |path: &str| path.split('/').filter(|step| !step.is_empty()).map(str::to_owned).collect::<Vec<_>>();
    let (path, base) = (steps(path), steps(base));
    let common = path.iter().zip(&base).take_while(|(one, other)| one == other).count();
    let up = base[common..].iter().map(|_| "..");
    let steps: Vec<&str> = up.chain(path[common..].iter().map(String::as_str)).collect();
    if steps.is_empty() { ".".to_owned() } else { steps.join("/") }
}
