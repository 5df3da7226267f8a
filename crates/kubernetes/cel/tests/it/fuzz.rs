//! Random expressions must neither panic nor hang.

use cel::{Environment, Shape, Val};
use object::{Value, value};
use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, any, proptest};
use proptest::sample::select;

const COST_MAX: u64 = 2_000;

/// The tokens from which random expressions are built, since arbitrary text would rarely parse.
static WORDS: [&str; 96] = [
    "self",
    "self.a",
    "self.list",
    "self.map",
    "x",
    "y",
    "1",
    "0",
    "-1",
    "2u",
    "1.5",
    "9223372036854775807",
    "1e308",
    "'a'",
    "'é'",
    "''",
    "b'a'",
    "'1h'",
    "'2020-01-01T00:00:00Z'",
    "'10.0.0.0/8'",
    "'%s%d%.2f'",
    "'[a-z]+'",
    "'(('",
    "true",
    "false",
    "null",
    "[]",
    "{}",
    "(",
    ")",
    "[",
    "]",
    "{",
    "}",
    ",",
    ".",
    ":",
    "?",
    "+",
    "-",
    "*",
    "/",
    "%",
    "==",
    "!=",
    "<",
    "<=",
    ">",
    ">=",
    "&&",
    "||",
    "!",
    " in ",
    "[?",
    ".?",
    "{?",
    ".size()",
    ".all(x, ",
    ".map(x, ",
    ".filter(x, ",
    ".exists(x, ",
    ".exists_one(x, ",
    ".transformMap(x, y, ",
    ".transformList(x, y, ",
    ".sortBy(x, ",
    "has(",
    "dyn(",
    "int(",
    "uint(",
    "double(",
    "string(",
    "bytes(",
    "type(",
    "duration(",
    "timestamp(",
    "quantity(",
    "ip(",
    "cidr(",
    "url(",
    "semver(",
    ".format([",
    ".matches(",
    ".findAll(",
    ".split(",
    ".replace('', ",
    ".join(",
    ".substring(",
    ".flatten(",
    "lists.range(",
    "sets.contains(",
    ".sum()",
    ".min()",
    "optional.of(",
    ".orValue(",
    ".value()",
    ".slice(",
];

fn try_it(source: &str, object: &Value) {
    let environment = Environment::new().with("self", Shape::any());
    match environment.compile(source) {
        Ok(program) => {
            let outcome = program.evaluate(&[Some(Val::native(object))], COST_MAX);
            assert!(outcome.value.is_err() || outcome.cost <= COST_MAX, "{source} costs {}", outcome.cost);
        }
        Err(issues) => assert!(issues.iter().len() > 0, "{source} is refused for a reason"),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(testkit::sweep(10_000, 1_000_000)))]

    #[test]
    #[ignore = "slow"]
    fn arbitrary_token_sequences_do_not_panic(words in vec(select(&WORDS[..]), 0..64)) {
        let object = value!({"a": 1, "list": [1, "a", null, [2]], "map": {"a": {"b": 1.5}}});
        try_it(&words.concat(), &object);
    }

    #[test]
    #[ignore = "slow"]
    fn arbitrary_text_does_not_panic(letters in vec(any::<char>(), 0..64)) {
        try_it(&String::from_iter(letters), &Value::Null);
    }
}

#[test]
fn deep_and_long_expressions_are_rejected() {
    let object = Value::Null;
    for (open, close) in [("(", ")"), ("[", "]"), ("!", ""), ("-", ""), ("{1:", "}"), ("dyn(", ")")] {
        try_it(&format!("{}1{}", open.repeat(100_000), close.repeat(100_000)), &object);
    }
    for long in ["+1", "&&true", "||x", ".a", "[0]", ".size()", "?1:1", "==1"] {
        try_it(&format!("1{}", long.repeat(50_000)), &object);
    }
}
