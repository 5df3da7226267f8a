//! The functions that jq filters can call.
//!
//! jaq-std offers its regex, format, math and time functions only all together, and the time functions enable jiff's system
//! time zone database for the whole workspace. The core crates must not depend on the machine, so the common ones are
//! implemented here, under the names that jaq-std's definitions call.

use super::Limited;
use base64ct::{Base64, Encoding};
use jaq_core::load::parse::Def;
use jaq_core::native::{self, Filter, Fun, bome, unary, v};
use jaq_core::{Error, RunPtr, ValR, ValT as _};
use jaq_json::Val;
use jaq_std::ValT as _;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use regex::bytes::{Match, RegexBuilder};

/// The characters that `@uri` escapes: all but the unreserved ones of RFC 3986.
const URI_ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// Definitions of jaq-std that call a function which is not implemented here.
const UNSUPPORTED: [&str; 8] =
    ["logb", "significand", "drem", "nexttoward", "gamma", "@html", "@htmld", "@urid"];

/// The native `range` evaluates no term, so on its own it would escape the limit on steps.
const BEFORE_CORE: &str = "def range($from; $to; $by): native_range($from; $to; $by) | .;";

const BEFORE_STD: &str = "
def debug_empty: empty;
def stderr_empty: empty;
def matches($re; $flags): split_matches($re; $flags) | map(select(. >= []));
def split_($re; $flags): split_matches($re; $flags) | map(select(. < []));
";

/// Functions that jaq lacks, or defines differently from jq.
const AFTER_STD: &str = r#"
def join($separator):
  reduce (.[] | if . == null then "" else tostring end) as $item
    (null; if . == null then $item else . + $separator + $item end) // "";
def from_entries:
  reduce .[] as $entry ({}; . + {(($entry.key // $entry.name // $entry.Key // $entry.Name) | tostring):
    ($entry | if has("value") then .value else .Value end)});
def with_entries(f): to_entries | map(f) | from_entries;
def IN(values): . as $needle | any(values; . == $needle);
def @csv: map(if isstring then "\"" + gsub("\""; "\"\"") + "\"" else . end) | join(",");
def @tsv:
  map(if isstring then gsub("\\\\"; "\\\\") | gsub("\t"; "\\t") | gsub("\n"; "\\n") | gsub("\r"; "\\r") else . end)
  | join("\t");
"#;

/// Returns the functions that are written in jq. A later definition hides an earlier one.
pub(super) fn definitions() -> impl Iterator<Item = Def<&'static str>> {
    let parse = |source: &'static str| {
        jaq_core::load::parse(source, |parser| parser.defs()).expect("the built-in definitions are valid")
    };
    parse(BEFORE_CORE)
        .into_iter()
        .chain(jaq_core::defs())
        .chain(parse(BEFORE_STD))
        .chain(jaq_std::defs().filter(|definition| !UNSUPPORTED.contains(&definition.name)))
        .chain(jaq_json::defs())
        .chain(parse(AFTER_STD))
}

/// Returns the functions that are written in Rust.
pub(super) fn functions() -> impl Iterator<Item = Fun<Limited>> {
    let own: [Filter<RunPtr<Limited>>; 10] = [
        ("split_matches", v(2), |mut call| {
            let flags = call.0.pop_var();
            unary(call, move |input, pattern| split_matches(&input, &pattern, &flags))
        }),
        ("encode_base64", v(0), |call| {
            bome(string(&call.1).map(|text| Base64::encode_string(text.as_bytes()).into()))
        }),
        ("decode_base64", v(0), |call| {
            bome(
                string(&call.1)
                    .and_then(|text| Base64::decode_vec(text).map(Val::utf8_str).map_err(Error::str)),
            )
        }),
        ("encode_uri", v(0), |call| {
            bome(string(&call.1).map(|text| percent_encode(text.as_bytes(), URI_ESCAPED).to_string().into()))
        }),
        ("fromdateiso8601", v(0), |call| bome(from_date(&call.1))),
        ("todateiso8601", v(0), |call| bome(to_date(&call.1))),
        ("now", v(0), |_| {
            bome(Ok(Val::from(std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64())))
        }),
        ("sqrt", v(0), |call| bome(number(&call.1).map(|x| x.sqrt().into()))),
        ("log", v(0), |call| bome(number(&call.1).map(|x| x.ln().into()))),
        ("pow", v(2), |mut call| {
            let exponent = call.0.pop_var();
            unary(call, move |_, base| Ok(number(&base)?.powf(number(&exponent)?).into()))
        }),
    ];
    jaq_core::funs::<Limited>()
        .map(|(name, arguments, function)| {
            (if name == "range" { "native_range" } else { name }, arguments, function)
        })
        .chain(jaq_std::base_funs::<Limited>())
        .chain(jaq_json::funs::<Limited>())
        .chain(own.into_iter().map(native::run::<Limited>))
}

fn string(value: &Val) -> ValR<&str, Val> {
    std::str::from_utf8(value.try_as_utf8_bytes()?).map_err(Error::str)
}

fn number(value: &Val) -> ValR<f64, Val> {
    jaq_std::ValT::as_f64(value).ok_or_else(|| Error::typ(value.clone(), "number"))
}

fn from_date(date: &Val) -> ValR<Val> {
    let time: jiff::Timestamp = string(date)?.parse().map_err(Error::str)?;
    Ok(Val::from(time.as_second() as isize))
}

fn to_date(seconds: &Val) -> ValR<Val> {
    let time = jiff::Timestamp::from_second(number(seconds)? as i64).map_err(Error::str)?;
    Ok(Val::from(time.to_string()))
}

/// Splits a string at the matches of a regex. The result alternates between the text outside the matches and, for each match,
/// the list of its groups.
fn split_matches(input: &Val, pattern: &Val, flags: &Val) -> ValR<Val> {
    let input = string(input)?.as_bytes();
    let flags = if matches!(flags, Val::Null) { "" } else { string(flags)? };
    if let Some(flag) = flags.chars().find(|flag| !"gimnpsx".contains(*flag)) {
        return Err(Error::str(format_args!("invalid regex flag: {flag}")));
    }
    let regex = RegexBuilder::new(string(pattern)?)
        .case_insensitive(flags.contains('i'))
        // The workspace builds regex without Unicode case folding.
        .unicode(!flags.contains('i') && !string(pattern)?.contains("(?i"))
        .multi_line(flags.contains(['m', 'p']))
        .dot_matches_new_line(flags.contains(['s', 'p']))
        .ignore_whitespace(flags.contains('x'))
        .build()
        .map_err(Error::str)?;
    let matches = regex.captures_iter(input).filter(|groups| !flags.contains('n') || !groups[0].is_empty());
    let mut parts = Vec::new();
    let (mut end, mut characters_before) = (0, 0);
    for groups in matches.take(if flags.contains('g') { usize::MAX } else { 1 }) {
        let whole = groups.get(0).expect("group 0 is the whole match");
        let describe = |group: Match<'_>, name: Option<&str>| {
            let fields = [
                ("offset", Val::from(characters_before + characters(&input[end..group.start()]))),
                ("length", Val::from(characters(group.as_bytes()))),
                ("string", Val::utf8_str(group.as_bytes().to_vec())),
            ];
            let fields = fields.into_iter().chain(name.map(|name| ("name", Val::from(name.to_owned()))));
            Val::from_map(fields.map(|(key, value)| (Val::from(key.to_owned()), value)))
        };
        let described =
            groups.iter().zip(regex.capture_names()).filter_map(|(group, name)| Some(describe(group?, name)));
        parts.push(Val::utf8_str(input[end..whole.start()].to_vec()));
        parts.push(described.collect::<ValR<Val>>()?);
        characters_before += characters(&input[end..whole.end()]);
        end = whole.end();
    }
    parts.push(Val::utf8_str(input[end..].to_vec()));
    Ok(parts.into_iter().collect())
}

fn characters(utf8: &[u8]) -> usize {
    String::from_utf8_lossy(utf8).chars().count()
}
