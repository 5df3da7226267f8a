//! Parameters of rules, with a type, a default and bounds. Scenario files and `--param` set them.

use crate::formula::{Formula, FormulaError};
use crate::rule_file::RuleSet;
use object::{GoDuration, Value};
use std::collections::BTreeMap;
use std::time::Duration;
use view::View;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ParameterType {
    /// An integer in `min..=max`.
    Int {
        min: i64,
        max: i64,
    },
    /// A non-negative number.
    Number,
    Bool,
    /// A duration such as `90s`, `5m` or `7d`.
    Duration,
    /// An optional string.
    Text,
    /// A required string.
    Required,
    /// A required boolean CEL expression about an object.
    Expression,
    /// A list of strings.
    Texts,
}

/// The declaration of a parameter.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Parameter {
    pub name: &'static str,
    pub of: ParameterType,
    /// The default as text; empty for none.
    pub default: &'static str,
    /// A one-sentence description.
    pub meaning: &'static str,
}

impl Parameter {
    pub(crate) const fn duration(name: &'static str, default: &'static str, meaning: &'static str) -> Self {
        Self { name, of: ParameterType::Duration, default, meaning }
    }

    pub(crate) const fn count(name: &'static str, default: &'static str, meaning: &'static str) -> Self {
        Self { name, of: ParameterType::Int { min: 0, max: i64::MAX }, default, meaning }
    }

    /// Returns whether it says how long a problem is tolerated, rather than how long it is remembered.
    pub(crate) fn is_grace_period(&self) -> bool {
        self.name.ends_with("grace")
            || ["deletion-warn", "limit-warn", "terminating-warn"].contains(&self.name)
    }
}

#[derive(Clone, Debug, PartialEq)]
enum Setting {
    Int(i64),
    Number(f64),
    Bool(bool),
    Duration(Duration),
    Text(String),
    Texts(Vec<String>),
}

impl ParameterType {
    fn describe(self) -> String {
        match self {
            Self::Int { min, max: i64::MAX } => format!("an integer of at least {min}"),
            Self::Int { min, max } => format!("an integer from {min} to {max}"),
            Self::Number => "a non-negative number".to_owned(),
            Self::Bool => "true or false".to_owned(),
            Self::Duration => "a duration such as 90s or 5m".to_owned(),
            Self::Text | Self::Required => "a string".to_owned(),
            Self::Expression => "a boolean CEL expression".to_owned(),
            Self::Texts => "a list of strings".to_owned(),
        }
    }

    /// Converts a value from a scenario file.
    fn read(self, value: &Value) -> Option<Setting> {
        match self {
            Self::Int { min, max } => {
                value.as_i64().filter(|number| (min..=max).contains(number)).map(Setting::Int)
            }
            Self::Number => {
                let number = value.as_f64().or_else(|| value.as_i64().map(|whole| whole as f64));
                number.filter(|number| number.is_finite() && *number >= 0.0).map(Setting::Number)
            }
            Self::Bool => value.as_bool().map(Setting::Bool),
            Self::Duration => parse_duration(value.as_str()?).map(Setting::Duration),
            Self::Text | Self::Required | Self::Expression => {
                value.as_str().map(|text| Setting::Text(text.to_owned()))
            }
            Self::Texts => {
                let texts = value.as_list()?.iter().map(|item| item.as_str().map(str::to_owned));
                texts.collect::<Option<_>>().map(Setting::Texts)
            }
        }
    }

    /// Parses a command-line value or a default.
    fn parse(self, text: &str) -> Option<Setting> {
        let value = match self {
            Self::Int { .. } => Value::from(text.parse::<i64>().ok()?),
            Self::Number => Value::from(text.parse::<f64>().ok()?),
            Self::Bool => Value::from(text.parse::<bool>().ok()?),
            Self::Duration | Self::Text | Self::Required | Self::Expression => Value::from(text),
            Self::Texts => text.split(',').map(|part| Value::from(part.trim())).collect(),
        };
        self.read(&value)
    }
}

/// Parses a Go duration, or a number of days such as `7d`.
pub fn parse_duration(text: &str) -> Option<Duration> {
    if let Some(days) = text.strip_suffix('d') {
        return Some(Duration::from_secs(days.parse::<u64>().ok()?.checked_mul(86_400)?));
    }
    GoDuration::parse_non_negative(text).ok()
}

/// An invalid parameter. `rule` is the name of the rule or check.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParameterError {
    #[error("unknown parameter {name:?} for {rule}; {}", document::suggestion(name, known))]
    Unknown { rule: String, name: String, known: Vec<&'static str> },
    #[error("{rule} requires the parameter {name:?}")]
    Missing { rule: String, name: String },
    #[error("invalid parameter {name:?} of {rule}: {why}")]
    Expression { rule: String, name: String, why: FormulaError },
    #[error(
        "unknown parameter {0:?}; expected a check name, a dot and a parameter name, such as \
         `pod-health.not-ready-grace`"
    )]
    NoCheck(String),
    #[error("parameter {name:?} of {rule} must be {}, not {value}", expected)]
    Type {
        rule: String,
        name: String,
        expected: String,
        /// The given value as JSON.
        value: String,
    },
    #[error("the parameters of {rule} must be a map of names to values")]
    NotAMap { rule: String },
}

impl ParameterError {
    /// Returns the name of the invalid parameter, if the error is about one.
    pub fn parameter(&self) -> Option<&str> {
        match self {
            Self::Unknown { name, .. } | Self::Type { name, .. } | Self::Expression { name, .. } => {
                Some(name)
            }
            Self::Missing { .. } | Self::NotAMap { .. } | Self::NoCheck(_) => None,
        }
    }
}

/// The validated parameter values of one rule or check. The getters return a zero value for an absent
/// parameter.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Arguments(BTreeMap<&'static str, Setting>);

impl Arguments {
    pub(crate) fn defaults(declared: &[Parameter]) -> Self {
        let given = declared.iter().filter(|parameter| !parameter.default.is_empty());
        let read = |parameter: &Parameter| {
            let setting = parameter.of.parse(parameter.default);
            (parameter.name, setting.expect("declared defaults are of their type"))
        };
        Self(given.map(read).collect())
    }

    /// Validates values against their declaration. Null counts as an empty map.
    pub fn check(rule: &str, declared: &[Parameter], given: &Value) -> Result<Self, ParameterError> {
        if !given.is_null() && given.as_map().is_none() {
            return Err(ParameterError::NotAMap { rule: rule.to_owned() });
        }
        let mut arguments = Self::defaults(declared);
        for (key, value) in given.entries() {
            arguments
                .set(rule, declared, key.as_str(), &object::json::to_string(value), |of| of.read(value))?;
        }
        for parameter in declared {
            let is_required = matches!(parameter.of, ParameterType::Required | ParameterType::Expression);
            let rule = rule.to_owned();
            let name = parameter.name.to_owned();
            if is_required && !arguments.0.contains_key(parameter.name) {
                return Err(ParameterError::Missing { rule, name });
            }
            if parameter.of == ParameterType::Expression {
                Formula::boolean(&arguments.text(parameter.name))
                    .map_err(|why| ParameterError::Expression { rule, name, why })?;
            }
        }
        Ok(arguments)
    }

    fn set(
        &mut self,
        rule: &str,
        declared: &[Parameter],
        name: &str,
        given: &str,
        read: impl FnOnce(ParameterType) -> Option<Setting>,
    ) -> Result<(), ParameterError> {
        let rule = rule.to_owned();
        let known = || declared.iter().map(|parameter| parameter.name).collect();
        let parameter = declared.iter().find(|parameter| parameter.name == name);
        let Some(parameter) = parameter else {
            return Err(ParameterError::Unknown { rule, name: name.to_owned(), known: known() });
        };
        let setting = read(parameter.of).ok_or_else(|| {
            let name = name.to_owned();
            let expected = parameter.of.describe();
            ParameterError::Type { rule, name, expected, value: given.to_owned() }
        })?;
        self.0.insert(parameter.name, setting);
        Ok(())
    }

    pub fn int(&self, name: &str) -> i64 {
        if let Some(Setting::Int(number)) = self.0.get(name) { *number } else { 0 }
    }

    pub fn number(&self, name: &str) -> f64 {
        if let Some(Setting::Number(number)) = self.0.get(name) { *number } else { 0.0 }
    }

    pub fn bool(&self, name: &str) -> bool {
        matches!(self.0.get(name), Some(Setting::Bool(true)))
    }

    pub fn duration(&self, name: &str) -> Duration {
        if let Some(Setting::Duration(duration)) = self.0.get(name) { *duration } else { Duration::ZERO }
    }

    pub fn text(&self, name: &str) -> String {
        if let Some(Setting::Text(text)) = self.0.get(name) { text.clone() } else { String::new() }
    }

    pub fn texts(&self, name: &str) -> Vec<String> {
        if let Some(Setting::Texts(texts)) = self.0.get(name) { texts.clone() } else { Vec::new() }
    }
}

/// What happens to a problem during its grace period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GracePeriods {
    /// An outage or an explicit error is a warning, and other problems are too new to tell.
    #[default]
    WarnOfErrors,
    /// An outage is a warning, and other problems are not reported. Only the timers decide, as a recorded run requires.
    WarnOfOutages,
    /// Nothing is reported. This suits a caller that causes brief outages itself, and counts every finding.
    Quiet,
    /// There are no grace periods.
    Off,
}

/// The parameters of all checks, and the user's rules. Unset parameters have their default.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Parameters {
    arguments: BTreeMap<&'static str, Arguments>,
    rules: RuleSet,
    grace: GracePeriods,
}

impl Parameters {
    /// Sets the user's rules, which [`run_all`](crate::run_all) runs after the built-in checks.
    #[must_use]
    pub fn with_rules(self, rules: RuleSet) -> Self {
        Self { rules, ..self }
    }

    pub fn rules(&self) -> &RuleSet {
        &self.rules
    }

    /// Returns whether a simulation of drains or losses needs an object of `view` to find the new violations of the user's rules.
    ///
    /// It does if a rule can look the object up, or checks something in it that those events can change.
    pub fn rules_could_read(&self, view: &View, object: &Value) -> bool {
        self.rules.rules().any(|rule| rule.could_read(view, object))
    }

    #[must_use]
    pub fn with_grace(self, grace: GracePeriods) -> Self {
        Self { grace, ..self }
    }

    /// Replaces the default with [`GracePeriods::WarnOfOutages`], and keeps any other choice.
    #[must_use]
    pub fn with_timers_only(self) -> Self {
        if self.grace == GracePeriods::WarnOfErrors {
            self.with_grace(GracePeriods::WarnOfOutages)
        } else {
            self
        }
    }

    pub fn grace(&self) -> GracePeriods {
        self.grace
    }

    pub(crate) fn set_of(
        &mut self,
        check: &'static str,
        declared: &[Parameter],
        name: &str,
        value: &str,
    ) -> Result<(), ParameterError> {
        let arguments = self.arguments.entry(check).or_insert_with(|| Arguments::defaults(declared));
        arguments.set(check, declared, name, value, |of| of.parse(value))
    }

    /// Returns the parameters of a property, which any finding of its code violates.
    pub(crate) fn of_property(check: &'static str, arguments: Arguments) -> Self {
        Self { arguments: BTreeMap::from([(check, arguments)]), ..Self::default() }
            .with_grace(GracePeriods::Quiet)
    }

    /// Returns the values of the parameters that a check declares.
    pub(crate) fn of(&self, check: &str, declared: &[Parameter]) -> Arguments {
        let mut arguments =
            self.arguments.get(check).cloned().unwrap_or_else(|| Arguments::defaults(declared));

        if self.grace == GracePeriods::Off {
            let periods = declared.iter().filter(|parameter| parameter.is_grace_period());
            arguments.0.extend(periods.map(|period| (period.name, Setting::Duration(Duration::ZERO))));
        }
        arguments
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_parameters_are_set_and_others_are_rejected() {
        let mut parameters = Parameters::default();
        parameters.set("pod-health.not-ready-grace", "1h30m").unwrap();
        parameters.set("volume-attachment.unused-fail", "14d").unwrap();
        parameters.set("pod-health.restarts-fail", "9").unwrap();
        let pods = parameters.of("pod-health", &[]);
        assert_eq!((pods.duration("not-ready-grace").as_secs(), pods.int("restarts-fail")), (5400, 9));
        for (name, value) in [
            ("not-ready-grace", "1h"),
            ("pod-health.nothing", "1h"),
            ("pod-health.not-ready-grace", "soon"),
            ("pod-health.not-ready-grace", "-1h"),
            ("pod-health.restarts-fail", "many"),
            ("volume-attachment.unused-fail", "d"),
        ] {
            assert!(parameters.set(name, value).is_err(), "{name}={value}");
        }
        assert_eq!(parameters.of("pod-health", &[]), pods);
    }
}
