//! A webhook's own body: a tree whose strings contain the expressions of Test Workflows. The tree becomes JSON after
//! the expressions are evaluated, so no value can change its structure.

use document::{Node, Read};
use object::{Key, Value, json, value};
use redact::Secret;
use workflow::expression::{EvalError, Scope, Template, normalize_numbers};

/// PagerDuty's limit on an event, which is the larger of the documented receivers.
const BODY_BYTES_MAX: usize = 512 << 10;

/// The reason why a body could not be rendered.
#[derive(Debug, thiserror::Error)]
pub(super) enum RenderError {
    #[error("the template in `body` failed: {0}")]
    Expression(#[from] EvalError),
    #[error("the template in `body` produced more than {} KiB", BODY_BYTES_MAX >> 10)]
    TooLarge,
}

#[derive(Debug)]
pub(super) struct BodyTemplate {
    body: Value,
    secrets: Vec<(String, Secret)>,
}

/// Returns a message with every field of a real one.
fn sample(change: &str, status: &str) -> Value {
    value!({
        "run": 1, "task": "check", "cluster": "prod", "cause": "schedule", "result": "fail", "time": "2026-01-01T00:00:00Z",
        "url": "", "text": "1 failure", "omitted": 0, "decision": "", "coverage": "no gaps",
        "changes": [{
            "change": change, "status": status, "alert": "0", "check": "pod-health", "code": "POD_CRASH_LOOP", "severity": "fail",
            "subject": "Pod a/b", "title": "crashes", "summary": "FAIL", "identity": "0", "remedy": [], "consequences": [],
            "diagnosis": [], "incident": 1,
        }],
    })
}

fn render(body: &Value, scope: &Scope) -> Result<Value, EvalError> {
    match body {
        Value::List(items) => items.iter().map(|item| render(item, scope)).collect(),
        Value::Map(map) => {
            map.iter().map(|(key, item)| Ok((Key::clone(key), render(item, scope)?))).collect()
        }
        Value::Str(_) => {
            let template = Template::parse(body.str())?;
            // A string that is only one expression keeps the type of its value.
            let resolved =
                template.single_expression().map(|expression| expression.resolve(scope)).transpose()?;
            match resolved.as_ref().and_then(|expression| expression.value()) {
                Some(value) => Ok(normalize_numbers(value)),
                None => template.render(scope).map(Value::from),
            }
        }
        other => Ok(other.clone()),
    }
}

impl BodyTemplate {
    /// Reads a template and evaluates it for an alert and its resolution, so that a mistake is reported at startup.
    pub(super) fn read(node: &Node<'_>, secrets: Vec<(String, Secret)>) -> Read<Self> {
        node.entries()?;
        let template = Self { body: node.value.clone(), secrets };
        let samples = [sample("new", "firing"), sample("gone", "resolved")];
        let fields = |prefix: &str, of: &Value| -> Vec<String> {
            of.entries().map(|(name, _)| format!("{prefix}{}", name.as_str())).collect()
        };
        let mut names = [fields("", &samples[0]), fields("finding.", &samples[0]["changes"][0])].concat();
        names.extend(template.secrets.iter().map(|(name, _)| format!("secrets.{name}")));
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        check(node, &names, &samples.map(|message| template.scope(&message)))?;
        Ok(template)
    }

    fn scope(&self, message: &Value) -> Scope {
        let mut scope = Scope::default();
        for (name, value) in message.entries() {
            scope.set(name.as_str(), value.clone());
        }
        scope.set("finding", message["changes"][0].clone());
        for (name, secret) in &self.secrets {
            scope.set(format!("secrets.{name}"), secret.expose());
        }
        scope
    }

    /// Renders the body for the stored JSON of a webhook. The result may contain secrets.
    pub(super) fn render(&self, message: &str) -> Result<String, RenderError> {
        let scope = self.scope(&json::parse(message.as_bytes()).unwrap_or_default());
        let body = json::to_string(&render(&self.body, &scope)?);
        if body.len() > BODY_BYTES_MAX { Err(RenderError::TooLarge) } else { Ok(body) }
    }
}

fn check(node: &Node<'_>, names: &[&str], scopes: &[Scope]) -> Read<()> {
    match node.value {
        Value::List(_) => node.items()?.iter().try_for_each(|item| check(item, names, scopes)),
        Value::Map(_) => node.entries()?.iter().try_for_each(|(key, item)| {
            if key.contains("{{") || key.starts_with('{') {
                return Err(item.error("put an expression in quotes, and do not use it as a key"));
            }
            check(item, names, scopes)
        }),
        Value::Str(_) => {
            let template = Template::parse(node.text()?).map_err(|error| node.error(error.to_string()))?;
            let mut references = Vec::new();
            template.expressions().for_each(|expression| expression.collect_references(&mut references));
            let is_known = |name: &str| {
                name == "finding"
                    || names.iter().any(|known| name == *known || name.starts_with(&format!("{known}.")))
            };
            if let Some((name, _)) =
                references.iter().find(|(name, is_function)| !is_function && !is_known(name))
            {
                return Err(node.error(document::unknown("variable", name, names)));
            }
            let result = scopes.iter().try_for_each(|scope| render(node.value, scope).map(drop));
            result.map_err(|error| node.error(error.to_string()))
        }
        _ => Ok(()),
    }
}
