//! `--only` and `--layer`: which checks run.

use super::CheckOptions;
use crate::failure::{Failure, did_you_mean};
use report::Code;
use rules::{Check, Layer, RuleSet, USER_RULES};

/// More suggestions would not help to choose.
const SUGGESTIONS_MAX: usize = 3;

/// The name that selects the checks of `--active`, and no health check.
pub(super) const ACTIVE: &str = "active";

/// Returns whether only the active checks run.
pub(super) fn is_only_active(options: &CheckOptions) -> Result<bool, Failure> {
    if !options.only.iter().any(|name| name == ACTIVE) {
        return Ok(false);
    }
    if options.active.is_empty() {
        return Err(Failure::usage("--only active requires `check --active`"));
    }

    let has_filter = options.only.len() > 1 || !options.layer.is_empty() || !options.stage.is_empty();
    let adds_checks = options.probe.is_some() || options.advice || options.logs || options.has_usage_flag();
    if has_filter || adds_checks {
        return Err(Failure::usage("--only active cannot be combined with other checks, --layer or --stage")
            .hint("remove `active` from --only, because --active runs its checks in any case"));
    }
    Ok(true)
}

/// What `--only` and `--layer` select.
pub(crate) struct Selected<'r> {
    /// The built-in checks and codes that `--only` names.
    pub only: Vec<&'static str>,
    pub checks: Vec<&'static Check>,
    /// The codes of the user's rules.
    pub user_codes: Vec<&'r str>,
}

/// Selects the checks and the user's rules. `is_due` says whether another option enables an opt-in check.
pub(crate) fn select<'r>(
    given: &[String],
    layers: &[Layer],
    rules: &'r RuleSet,
    is_due: impl Fn(&Check) -> bool,
) -> Result<Selected<'r>, Failure> {
    if rules.is_empty() && given.iter().any(|name| name == USER_RULES) {
        return Err(Failure::usage(format!(
            "--only {USER_RULES} selects your own rules, but no rule file was given"
        ))
        .hint("pass --rules PATH, or list your rule files under `rules` in seaworthy.yaml"));
    }
    let is_built_in =
        |name: &&String| *name != USER_RULES && (rules.rule(name).is_none() || Code::parse(name).is_some());
    let only = resolve(given.iter().filter(is_built_in))?;
    let is_named = |check: &&Check| {
        let is_named = only.iter().any(|name| *name == check.name || check.rule(name).is_some());
        is_named || if check.waits_to_be_named() { is_due(check) } else { given.is_empty() }
    };
    let is_in_layer = |layer: Layer| layers.is_empty() || layers.contains(&layer);
    let (checks, elsewhere): (Vec<&Check>, Vec<&Check>) =
        rules::ALL.iter().filter(is_named).partition(|check| is_in_layer(check.layer));
    let mut user_codes = rules.codes();
    user_codes.retain(|code| {
        (given.is_empty() || given.iter().any(|name| name == code || name == USER_RULES))
            && rules.rule(code).is_some_and(|rule| is_in_layer(rule.layer))
    });
    if checks.is_empty() && user_codes.is_empty() {
        let layer_of = |check: &&Check| format!("{} is in the layer {}", check.name, check.layer.as_str());
        return Err(Failure::usage(
            "nothing to check: none of the selected checks matches the --layer filter",
        )
        .with_hints(elsewhere.iter().map(layer_of)));
    }
    Ok(Selected { only, checks, user_codes })
}

/// Converts the values of `--only` to check names and codes. A Kubernetes reason stands for its codes.
fn resolve<'a>(only: impl Iterator<Item = &'a String>) -> Result<Vec<&'static str>, Failure> {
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
