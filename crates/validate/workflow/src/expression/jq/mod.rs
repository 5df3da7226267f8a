//! The `jq()` function, evaluated in this process by [jaq](https://github.com/01mf02/jaq).
//!
//! A filter sees only its input: there is no `env`, `$ENV`, `input` or module loading. Because a filter cannot be killed as
//! a child process can, its steps, recursion, time and output are limited.

mod builtins;

use super::normalize_numbers;
use jaq_core::data::HasLut;
use jaq_core::load::{self, Arena, File, Loader};
use jaq_core::{Compiler, Ctx, DataT, Lut, Vars};
use jaq_json::Val;
use object::Value;
use object::json::{self, JsonError};
use std::cell::Cell;
use std::fmt::{self, Write};
use std::time::{Duration, Instant};

const OUTPUT_BYTES_MAX: usize = 16 << 20;
/// One step evaluates one term of the filter.
const STEPS_MAX: u64 = 20_000_000;
const TIMEOUT: Duration = Duration::from_secs(60);
/// How much stack the recursion of a filter may use.
const RECURSION_BYTES_MAX: usize = 32 << 20;
/// Much larger, because printing and dropping a nested value also recurse. Only pages that are used take memory.
const STACK_BYTES: usize = 256 << 20;

/// Why a jq filter returned no result.
#[derive(Debug, thiserror::Error)]
pub enum JqError {
    #[error("syntax error in the jq filter: expected {expected}")]
    Syntax { expected: String },
    #[error("a jq filter in a workflow cannot load modules")]
    Modules,
    #[error("{kind} {name} is not defined in jq")]
    Undefined { kind: &'static str, name: String },
    /// An error that the filter raised, in jaq's words.
    #[error("{message}")]
    Raised { message: String },
    #[error("the jq filter halted with exit code {0}")]
    Halted(i32),
    #[error("the jq filter exceeded the limit of {STEPS_MAX} evaluation steps")]
    TooManySteps,
    #[error("the jq filter timed out after {} s", TIMEOUT.as_secs())]
    TimedOut,
    #[error("the jq filter recurses too deeply")]
    TooDeep,
    #[error("the output of the jq filter has more than {OUTPUT_BYTES_MAX} bytes")]
    OutputTooLarge,
    #[error("the output of the jq filter is not JSON: {0}")]
    InvalidOutput(#[from] JsonError),
    #[error("the jq filter could not be started: {0}")]
    Thread(#[from] std::io::Error),
    #[error("the jq interpreter crashed while it ran the filter")]
    Panicked,
}

/// Applies a filter and returns the list of its outputs.
pub(super) fn run(input: &Value, filter: &str) -> Result<Value, JqError> {
    let input = json::to_string(&normalize_numbers(input));
    let output = std::thread::scope(|threads| {
        let thread = std::thread::Builder::new().name("jq".to_owned()).stack_size(STACK_BYTES);
        let result = thread.spawn_scoped(threads, || evaluate(&input, filter))?.join();
        result.unwrap_or_else(|payload| {
            Err(payload.downcast::<JqError>().map_or(JqError::Panicked, |error| *error))
        })
    })?;
    output.lines().map(|line| Ok(normalize_numbers(&json::parse(line.as_bytes())?))).collect()
}

/// Returns the outputs as lines of JSON.
fn evaluate(input: &str, filter: &str) -> Result<String, JqError> {
    let arena = Arena::default();
    let modules = Loader::new(builtins::definitions()).load(&arena, File { code: filter, path: () });
    let modules = modules.map_err(|mut errors| load_error(errors.swap_remove(0).1))?;
    let compiled = Compiler::<_, Limited>::default().with_funs(builtins::functions()).compile(modules);
    let compiled = compiled.map_err(|errors| {
        let (name, kind) = &errors[0].1[0];
        JqError::Undefined { kind: kind.as_str(), name: (*name).to_owned() }
    })?;
    let input = jaq_json::read::parse_single(input.as_bytes());
    let input = input.map_err(|error| JqError::Raised { message: error.to_string() })?;
    let budget = Budget { steps: Cell::new(0), started: Instant::now(), stack_start: stack_position() };
    let context = Ctx::<Limited>::new(Interpreter { terms: &compiled.lut, budget: &budget }, Vars::new([]));
    let mut output = BoundedText::default();
    for result in compiled.id.run((context, input)) {
        match result.map_err(jaq_core::Exn::get_err) {
            Ok(value) => writeln!(output, "{value}").map_err(|_| JqError::OutputTooLarge)?,
            Err(Ok(error)) => {
                let mut message = BoundedText::default();
                write!(message, "{error}").map_err(|_| JqError::OutputTooLarge)?;
                return Err(JqError::Raised { message: message.0 });
            }
            Err(Err(halt)) => match halt.get_halt().unwrap_or(1) {
                0 => break,
                code => return Err(JqError::Halted(code)),
            },
        }
    }
    Ok(output.0)
}

fn load_error(error: load::Error<&str>) -> JqError {
    let expected = match &error {
        load::Error::Io(_) => return JqError::Modules,
        load::Error::Lex(errors) => errors.first().map(|(expected, _)| expected.as_str()),
        load::Error::Parse(errors) => errors.first().map(|(expected, _)| expected.as_str()),
    };
    JqError::Syntax { expected: expected.unwrap_or_default().to_owned() }
}

/// A string that refuses to grow beyond [`OUTPUT_BYTES_MAX`].
#[derive(Default)]
struct BoundedText(String);

impl Write for BoundedText {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if self.0.len() + text.len() > OUTPUT_BYTES_MAX { Err(fmt::Error) } else { self.0.write_str(text) }
    }
}

/// Selects [`Interpreter`] as the state that jaq passes through a filter.
struct Limited;

impl DataT for Limited {
    type V<'a> = Val;
    type Data<'a> = Interpreter<'a>;
}

#[derive(Clone)]
struct Interpreter<'a> {
    terms: &'a Lut<Limited>,
    budget: &'a Budget,
}

impl<'a> HasLut<'a, Limited> for Interpreter<'a> {
    /// jaq calls this for every term that it evaluates, and has no other way to interrupt a filter. Unwinding cannot be
    /// caught by the filter's `try`, and `resume_unwind` does not call the panic hook.
    fn lut(&self) -> &'a Lut<Limited> {
        if let Err(error) = self.budget.step() {
            std::panic::resume_unwind(Box::new(error));
        }
        self.terms
    }
}

struct Budget {
    steps: Cell<u64>,
    started: Instant,
    stack_start: usize,
}

impl Budget {
    fn step(&self) -> Result<(), JqError> {
        let steps = self.steps.get() + 1;
        self.steps.set(steps);
        if steps > STEPS_MAX {
            Err(JqError::TooManySteps)
        } else if stack_position().abs_diff(self.stack_start) > RECURSION_BYTES_MAX {
            Err(JqError::TooDeep)
        } else if steps.is_multiple_of(64) && self.started.elapsed() > TIMEOUT {
            Err(JqError::TimedOut)
        } else {
            Ok(())
        }
    }
}

fn stack_position() -> usize {
    let local = 0_u8;
    std::hint::black_box(&raw const local).addr()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn filters_return_what_jq_returns() {
        let input =
            value!({"env": [{"name": "A", "value": "x y"}], "image": "shop/cart:1.25", "ports": [80, 443]});
        let cases = [
            (".ports[]", "[80,443]"),
            (".ports | add / length", "[261.5]"),
            (".missing.field // 1", "[1]"),
            (".env | from_entries", r#"[{"A":"x y"}]"#),
            ("[range(3)], (1 | IN(1, 2))", "[[0,1,2],true]"),
            (r#".image | test("CART"; "i"), test("^cart")"#, "[true,false]"),
            (r#".image | capture(":(?<tag>.+)").tag, gsub("[/:]"; "-")"#, r#"["1.25","shop-cart-1.25"]"#),
            (r#".image | [splits("[/:]")]"#, r#"[["shop","cart","1.25"]]"#),
            (".env[0].value | @uri, @base64, (@base64 | @base64d)", r#"["x%20y","eCB5","x y"]"#),
            (r#"[1, null, "a"] | join("-"), @csv"#, r#"["1--a","1,,\"a\""]"#),
            (r#""2026-01-01T00:00:00Z" | fromdate + 60 | todate"#, r#"["2026-01-01T00:01:00Z"]"#),
            (r#"0 | strftime("%Y-%m"), ("<" | @html)"#, r#"["1970-01","&lt;"]"#),
            ("1, halt, 2", "[1]"),
        ];
        for (filter, expected) in cases {
            let output = run(&input, filter).unwrap_or_else(|error| panic!("{filter}: {error}"));
            assert_eq!(json::to_string(&output), expected, "{filter}");
        }
    }

    #[test]
    fn filters_cannot_read_the_environment_or_files() {
        let error = |filter| run(&Value::Null, filter).unwrap_err();
        for filter in ["env", "$ENV", "input"] {
            assert!(matches!(error(filter), JqError::Undefined { .. }), "{filter}");
        }
        assert!(matches!(error(r#"include "a"; ."#), JqError::Modules));
    }

    #[test]
    #[ignore = "slow"]
    fn failing_and_endless_filters_end_with_an_error() {
        let error = |filter| run(&Value::Null, filter).unwrap_err();
        assert!(matches!(error(".["), JqError::Syntax { .. }));
        assert!(matches!(error(r#"error("no")"#), JqError::Raised { .. }));
        assert!(matches!(error("halt_error"), JqError::Halted(5)));
        assert!(matches!(error(r#"repeat("x" * 100000)"#), JqError::OutputTooLarge));
        assert!(matches!(error("def f: 1 + f; f"), JqError::TooDeep));
        assert!(matches!(error("try last(range(infinite))"), JqError::TooManySteps | JqError::TimedOut));
    }
}
