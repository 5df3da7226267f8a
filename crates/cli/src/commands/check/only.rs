//! `--only` and `--layer`: which checks run.

use crate::failure::{Failure, did_you_mean};
use clap::builder::{PossibleValue, StringValueParser, TypedValueParser};
use report::Code;
use rules::{Check, Layer};

/// More suggestions would not help to choose.
const SUGGESTIONS_MAX: usize = 3;

/// Accepts any text, and offers check names and codes for shell completion.
#[derive(Clone)]
pub(super) struct Named;

impl TypedValueParser for Named {
    type Value = String;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        value: &std::ffi::OsStr,
    ) -> Result<String, clap::Error> {
        StringValueParser::new().parse_ref(command, argument, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        let codes = |check: &'static Check| check.rules.iter().map(|rule| rule.code.as_str());
        let names = rules::ALL.iter().flat_map(move |check| std::iter::once(check.name).chain(codes(check)));
        Some(Box::new(names.map(PossibleValue::new)))
    }
}

/// Converts the values of `--only` to check names and codes. A Kubernetes reason stands for its codes.
pub(super) fn resolve(only: &[String]) -> Result<Vec<&'static str>, Failure> {
    let mut names = Vec::new();
    for text in only {
        let exact = rules::find(text).map(|check| check.name);
        let exact = exact.or_else(|| rules::find_rule(text).map(|(_, rule)| rule.code.as_str()));
        let meant = exact.map_or_else(|| of_checks(Code::for_reason(text)), |name| vec![name]);
        if meant.is_empty() {
            return Err(unknown(text));
        }
        names.extend(meant);
    }
    Ok(names)
}

/// Keeps the codes that `check` can report.
fn of_checks(codes: Vec<Code>) -> Vec<&'static str> {
    codes.into_iter().map(Code::as_str).filter(|code| rules::find_rule(code).is_some()).collect()
}

fn unknown(text: &str) -> Failure {
    if let Some(code) = Code::parse(text) {
        return Failure::usage(format!("--only cannot select {code}, because no health check reports it"))
            .hint(format!("`seaworthy explain {code}` shows which commands report this finding code"));
    }
    let checks: Vec<&str> = rules::ALL.iter().map(|check| check.name).collect();
    let mut codes = of_checks(Code::similar(text));
    codes.truncate(SUGGESTIONS_MAX);
    let near = did_you_mean(text, checks.iter().copied());
    let near = near.or_else(|| (!codes.is_empty()).then(|| format!("did you mean {}?", codes.join(" or "))));
    Failure::usage(format!("unknown check, finding code or Kubernetes reason {text:?}"))
        .hint(near.unwrap_or_else(|| format!("the checks are {}", checks.join(", "))))
        .hint("`seaworthy check --list` shows all checks and their codes")
}

/// Selects the checks. `is_due` says whether another option enables an opt-in check.
pub(super) fn checks(
    only: &[&str],
    layers: &[Layer],
    is_due: impl Fn(&Check) -> bool,
) -> Result<Vec<&'static Check>, Failure> {
    let is_named = |check: &&Check| {
        let is_named = only.iter().any(|name| *name == check.name || check.rule(name).is_some());
        is_named || if check.waits_to_be_named() { is_due(check) } else { only.is_empty() }
    };
    let (wanted, elsewhere): (Vec<&Check>, Vec<&Check>) = rules::ALL
        .iter()
        .filter(is_named)
        .partition(|check| layers.is_empty() || layers.contains(&check.layer));
    if wanted.is_empty() {
        let layer_of = |check: &&Check| format!("{} is in the layer {}", check.name, check.layer.as_str());
        return Err(Failure::usage(
            "nothing to check: none of the selected checks matches the --layer filter",
        )
        .with_hints(elsewhere.iter().map(layer_of)));
    }
    Ok(wanted)
}
