//! The built-in functions of expressions.

use super::value::{is_truthy, normalize_numbers, number, text};
use super::{EvalError, Expression, Scope, jq};
use crate::parameters::Declaration;
use object::{Value, json, yaml};

type Function = fn(&[Value], &Scope) -> Result<Value, EvalError>;

/// Functions that can be evaluated only while a step runs.
const RUNTIME_FUNCTIONS: [&str; 6] = ["file", "glob", "secret", "credential", "execution", "parallel"];

/// The internal function that checks a parameter whose value is known only at run time. Its arguments are the
/// name, the declaration and the value.
pub(crate) const DEFERRED_CHECK: &str = "_parameter";

/// The maximum length of a `range`.
pub(super) const RANGE_MAX: usize = 100_000;

const FUNCTIONS: &[(&str, Function)] = &[
    ("string", |args, _| Ok(Value::from(args.iter().map(text).collect::<String>()))),
    ("list", |args, _| Ok(args.iter().cloned().collect())),
    ("int", |args, _| Ok(Value::Int(number(only_arg(args)?)?.trunc() as i64))),
    ("float", |args, _| Ok(Value::Float(number(only_arg(args)?)?))),
    ("bool", |args, _| Ok(Value::Bool(is_truthy(only_arg(args)?)))),
    ("tojson", |args, _| Ok(Value::from(json::to_string(&normalize_numbers(only_arg(args)?))))),
    ("json", |args, _| Ok(json::parse(text(only_arg(args)?).as_bytes())?)),
    ("toyaml", |args, _| Ok(Value::from(super::yaml::to_string(&normalize_numbers(only_arg(args)?))))),
    ("yaml", |args, _| Ok(yaml::parse(&text(only_arg(args)?))?)),
    ("join", |args, _| {
        let items: Vec<String> = list(args)?.iter().map(text).collect();
        Ok(Value::from(items.join(&second_arg_or(args, ","))))
    }),
    ("split", |args, _| {
        Ok(text(first_arg(args)?).split(&second_arg_or(args, ",")).collect::<Vec<_>>().into())
    }),
    ("trim", |args, _| Ok(Value::from(text(only_arg(args)?).trim()))),
    ("shellquote", |args, _| {
        Ok(Value::from(args.iter().map(|word| shell_quote(&text(word))).collect::<Vec<_>>().join(" ")))
    }),
    ("shellparse", |args, _| Ok(shell_split(&text(only_arg(args)?))?.into())),
    ("len", |args, _| {
        Ok(Value::from(match only_arg(args)? {
            Value::List(list) => list.len(),
            Value::Map(map) => map.len(),
            other => text(other).len(),
        }))
    }),
    ("floor", |args, _| Ok(Value::Int(number(only_arg(args)?)?.floor() as i64))),
    ("ceil", |args, _| Ok(Value::Int(number(only_arg(args)?)?.ceil() as i64))),
    ("round", |args, _| Ok(Value::Int(number(only_arg(args)?)?.round() as i64))),
    ("chunk", |args, _| {
        let size = args.get(1).map_or(Ok(0.0), number)?;
        if size < 1.0 { Err(EvalError::EmptyChunk) } else { Ok(chunks(list(args)?, size as usize)) }
    }),
    ("at", |args, _| {
        let of = first_arg(args)?;
        let position = args.get(1).unwrap_or(&Value::Null);
        let index = || Ok::<_, EvalError>(number(position)?.trunc() as usize);
        match of {
            Value::Map(map) => Ok(map.get(&text(position)).cloned().unwrap_or_default()),
            Value::List(items) => {
                let item = items.as_slice().get(index()?).cloned();
                item.ok_or_else(|| EvalError::NoSuchItem { index: text(position), length: items.len() })
            }
            other => {
                let character =
                    text(other).chars().nth(index()?).map(|character| Value::from(character.to_string()));
                character.ok_or_else(|| EvalError::NoSuchCharacter { index: text(position) })
            }
        }
    }),
    ("map", |args, scope| {
        let item_evaluator = item_evaluator(args, scope)?;
        match first_arg(args)? {
            Value::Map(map) => map
                .iter()
                .map(|(key, item)| Ok((key.clone(), item_evaluator("key", Value::from(key.as_str()), item)?)))
                .collect(),
            _ => list(args)?
                .iter()
                .enumerate()
                .map(|(at, item)| item_evaluator("index", Value::from(at), item))
                .collect(),
        }
    }),
    ("filter", |args, scope| {
        let item_evaluator = item_evaluator(args, scope)?;
        let mut matching = Vec::new();
        for (at, item) in list(args)?.iter().enumerate() {
            if is_truthy(&item_evaluator("index", Value::from(at), item)?) {
                matching.push(item.clone());
            }
        }
        Ok(matching.into())
    }),
    ("entries", |args, _| {
        let entry = |(key, value): (&object::Key, &Value)| object::value!({"key": key.as_str(), "value": value.clone()});
        Ok(only_arg(args)?.entries().map(entry).collect())
    }),
    ("jq", |args, _| Ok(jq::run(first_arg(args)?, &second_arg_or(args, "."))?)),
    ("range", |args, _| {
        let from = if args.len() > 1 { number(&args[0])? } else { 0.0 } as i64;
        let to = number(args.last().unwrap_or(&Value::Null))? as i64;
        let count = usize::try_from(to.saturating_sub(from)).unwrap_or(0);
        if count > RANGE_MAX {
            Err(EvalError::RangeTooLong)
        } else {
            Ok((from..to.max(from)).collect::<Vec<_>>().into())
        }
    }),
    ("date", |args, _| {
        date(&second_arg_or(&[&[Value::Null], args].concat(), "2006-01-02T15:04:05.000Z07:00"))
    }),
    ("abspath", |args, scope| {
        Ok(Value::from(absolute_path(
            &text(first_arg(args)?),
            &second_arg_or(args, &scope.text("workingDir")),
        )))
    }),
    ("makepath", |args, _| match args {
        [parent, child] => Ok(Value::from(join_path(&text(parent), &text(child)))),
        _ => Err(EvalError::NotTwoArguments(args.len())),
    }),
    ("relpath", |args, scope| {
        let base = second_arg_or(args, &scope.text("workingDir"));
        Ok(Value::from(relative_path(
            &absolute_path(&text(first_arg(args)?), "/"),
            &absolute_path(&base, "/"),
        )))
    }),
];

/// Returns the names of all functions.
pub fn known_functions() -> impl Iterator<Item = &'static str> {
    FUNCTIONS.iter().map(|(name, _)| *name).chain(["any", "eval"]).chain(RUNTIME_FUNCTIONS)
}

pub fn is_function(name: &str) -> bool {
    known_functions().any(|known| known == name)
}

pub(super) fn call(name: &str, args: &[Value], scope: &Scope) -> Option<Result<Expression, EvalError>> {
    if name == "eval" {
        let evaluate = || Expression::parse(&text(only_arg(args)?))?.resolve(scope);
        return Some(evaluate());
    }
    if let (DEFERRED_CHECK, [name, declaration, value]) = (name, args) {
        let checked = Declaration::new(name.str(), declaration).check(value);
        return Some(checked.map(Expression::Value).map_err(|error| EvalError::Parameter(Box::new(error))));
    }
    // The working directory is known only when a step runs.
    if matches!((name, args), ("abspath" | "relpath", [_]))
        && !scope.is_final
        && scope.find("workingDir").is_none()
    {
        return None;
    }
    let (_, function) = FUNCTIONS.iter().find(|(known, _)| *known == name)?;
    Some(function(args, scope).map(Expression::Value))
}

fn first_arg(args: &[Value]) -> Result<&Value, EvalError> {
    args.first().ok_or(EvalError::MissingArgument)
}

fn only_arg(args: &[Value]) -> Result<&Value, EvalError> {
    if args.len() > 1 { Err(EvalError::TooManyArguments(args.len())) } else { first_arg(args) }
}

fn second_arg_or(args: &[Value], default: &str) -> String {
    args.get(1).map_or_else(|| default.to_owned(), text)
}

fn list(args: &[Value]) -> Result<&[Value], EvalError> {
    match first_arg(args)? {
        Value::List(list) => Ok(list.as_slice()),
        Value::Null => Ok(&[]),
        other => Err(EvalError::NotAList(other.clone())),
    }
}

fn chunks(items: &[Value], size: usize) -> Value {
    items.chunks(size).map(|chunk| chunk.iter().cloned().collect::<Value>()).collect()
}

/// Returns a closure that evaluates the expression of `map` or `filter` for one item and its index or key.
fn item_evaluator<'a>(
    args: &[Value],
    scope: &'a Scope,
) -> Result<impl Fn(&str, Value, &Value) -> Result<Value, EvalError> + 'a, EvalError> {
    let expression = Expression::parse(&second_arg_or(args, "_.value"))?;
    Ok(move |key: &str, at: Value, item: &Value| {
        let scope = scope.clone().with(format!("_.{key}"), at).with("_.value", item.clone());
        let computed = expression.resolve(&scope)?;
        computed.value().cloned().ok_or(EvalError::UnresolvedOperand(computed))
    })
}

/// Quotes a word for a POSIX shell. This is not `shlex`, which switches to double quotes (`"it's"`) and so
/// would change the text that `shellquote` inserts into scripts.
fn shell_quote(word: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "@%+=:,./-_".contains(character);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Splits a line into shell words, without expansion. This is not `shlex`, which treats `#` as the start of a
/// comment.
fn shell_split(line: &str) -> Result<Vec<String>, EvalError> {
    let mut shell_split = Vec::new();
    let mut word = None::<String>;
    let mut quoted = None;
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        match (character, quoted) {
            (_, Some(shell_quote)) if character == shell_quote => quoted = None,
            ('\\', shell_quote) if shell_quote != Some('\'') => {
                word.get_or_insert_default().extend(characters.next())
            }
            ('\'' | '"', None) => {
                quoted = Some(character);
                word.get_or_insert_default();
            }
            (' ' | '\t' | '\n', None) => shell_split.extend(word.take()),
            _ => word.get_or_insert_default().push(character),
        }
    }
    shell_split.extend(word);
    if quoted.is_some() { Err(EvalError::UnterminatedQuote) } else { Ok(shell_split) }
}

/// The elements of Go's time layouts, longest first, with their `strftime` equivalents.
const GO_LAYOUT: [(&str, &str); 23] = [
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

fn date(layout: &str) -> Result<Value, EvalError> {
    let mut format = String::new();
    let mut rest = layout;
    while let Some(character) = rest.chars().next() {
        let part = GO_LAYOUT.iter().find(|(part, _)| rest.starts_with(part));
        let (length, directive) =
            part.map_or((character.len_utf8(), ""), |(part, directive)| (part.len(), *directive));
        match (directive, character) {
            ("", '%') => format.push_str("%%"),
            ("", character) => format.push(character),
            (directive, _) => format.push_str(directive),
        }
        rest = &rest[length..];
    }
    let since = std::time::SystemTime::UNIX_EPOCH.elapsed()?;
    let now = jiff::Timestamp::from_millisecond(since.as_millis() as i64).map_err(EvalError::Date)?;
    let now = now.to_zoned(jiff::tz::TimeZone::UTC);
    jiff::fmt::strtime::format(format, &now).map(Value::from).map_err(EvalError::Date)
}

/// Resolves a path against `base` and removes `.` and `..`, without accessing the file system.
pub(crate) fn absolute_path(path: &str, base: &str) -> String {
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

/// Appends a relative path to `parent`, and removes `.` and `..` as Go's `filepath.Join` does.
fn join_path(parent: &str, child: &str) -> String {
    if parent.is_empty() || child.starts_with('/') {
        return child.to_owned();
    }
    if parent.starts_with('/') {
        return absolute_path(child, parent);
    }
    let mut steps: Vec<&str> = Vec::new();
    for step in parent.split('/').chain(child.split('/')) {
        match step {
            "" | "." => {}
            ".." if steps.last().is_some_and(|last| *last != "..") => drop(steps.pop()),
            step => steps.push(step),
        }
    }
    if steps.is_empty() { ".".to_owned() } else { steps.join("/") }
}

fn relative_path(path: &str, base: &str) -> String {
    let steps =
        |path: &str| path.split('/').filter(|step| !step.is_empty()).map(str::to_owned).collect::<Vec<_>>();
    let path = steps(path);
    let base = steps(base);
    let common = path.iter().zip(&base).take_while(|(only_arg, other)| only_arg == other).count();
    let up = base[common..].iter().map(|_| "..");
    let steps: Vec<&str> = up.chain(path[common..].iter().map(String::as_str)).collect();
    if steps.is_empty() { ".".to_owned() } else { steps.join("/") }
}
