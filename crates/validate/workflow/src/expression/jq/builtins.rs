//! The functions that jq filters can call.

use super::Limited;
use jaq_core::load::parse::Def;
use jaq_core::native::Fun;

/// The native `range` evaluates no term, so on its own it would escape the limit on steps.
const BEFORE_CORE: &str = "def range($from; $to; $by): native_range($from; $to; $by) | .;";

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
        .chain(jaq_std::defs())
        .chain(jaq_json::defs())
        .chain(parse(AFTER_STD))
}

/// Returns the functions that are written in Rust.
pub(super) fn functions() -> impl Iterator<Item = Fun<Limited>> {
    jaq_core::funs::<Limited>()
        .map(|(name, arguments, function)| {
            (if name == "range" { "native_range" } else { name }, arguments, function)
        })
        // The environment of this process may contain credentials.
        .chain(jaq_std::funs::<Limited>().filter(|(name, ..)| *name != "env"))
        .chain(jaq_json::funs::<Limited>())
}
