//! The CEL functions and variables of rule files.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::{Arc, LazyLock};

use cel::{
    COST_MAX, EvalError, Field, Fields, Host, HostCall, HostFunctions, Shape, ShapeKind, Str, Type, Val,
};
use object::{Map, ObjectExt, Selector, Time, Value};
use report::Evidence;
use view::{PodSpec, PodTemplate};

use super::cluster::{Cluster, EVENT, WORKLOADS};
use super::expression::{BUILT_IN_VARIABLES, Expression};
use super::join::Join;
use super::path;
use crate::age::Age;
use crate::format::cause;
use crate::paused::is_paused;

const CONDITION_TEXTS: [&str; 5] = ["type", "status", "reason", "message", "lastTransitionTime"];
const IS_OUTDATED: &str = "isOutdated";
static NULL: Value = Value::Null;

pub(super) static FUNCTIONS: LazyLock<HostFunctions> = LazyLock::new(|| {
    use Type::{Bool, Duration, Dyn, Param, String};
    let field =
        |name: &str, form| Field { name: name.into(), key: name.into(), shape: Arc::new(Shape::new(form)) };
    let texts = CONDITION_TEXTS.map(|name| field(name, ShapeKind::String));
    let fields = texts.into_iter().chain([field(IS_OUTDATED, ShapeKind::Bool)]).collect();
    let condition = Type::Object(Arc::new(Fields::new("Condition", fields)));
    let objects = Type::List(Arc::new(Dyn));
    HostFunctions::default()
        .member("field", &[Dyn, String, Param(0)], &Param(0))
        .member("label", &[Dyn, String], &String)
        .member("annotation", &[Dyn, String], &String)
        .member("condition", &[Dyn, String], &condition)
        .member("summary", &[Dyn], &String)
        .member("isPaused", &[Dyn], &Bool)
        .member("owners", &[Dyn, String], &objects)
        .member("owned", &[Dyn, String], &objects)
        .member("events", &[Dyn], &objects)
        .member("containers", &[Dyn], &objects)
        .global("addOnSettings", &[String], &String)
        .global("objects", &[String], &objects)
        .global("objects", &[String, Dyn], &objects)
        .global("allObjects", &[String], &objects)
        .global("allObjects", &[String, Dyn], &objects)
        .global("lookup", &[String, String], &Dyn)
        .global("lookup", &[String, String, String], &Dyn)
        .global("selects", &[Dyn, Dyn], &Bool)
        .global("age", &[Dyn], &Duration)
});

/// Returns the kinds that a call reads, or `None` if it names its kind by something other than a string literal.
pub(super) fn kinds_read_by<'p>(call: &HostCall<'p>) -> Option<Vec<&'p str>> {
    Some(match call.function {
        "objects" | "allObjects" | "lookup" => vec![call.literal?],
        "owners" | "owned" => [call.literal?].into_iter().chain(WORKLOADS).collect(),
        "events" => vec![EVENT],
        _ => Vec::new(),
    })
}

/// What an expression has read from the status of the checked object.
#[derive(Default)]
pub(super) struct StatusReads {
    pub(super) evidence: Vec<Evidence>,
    /// The newest `lastTransitionTime` of the conditions.
    pub(super) transition: Option<Time>,
}

/// Evaluates the expressions of one rule on one object.
pub(super) struct Evaluator<'a, 'c> {
    cluster: &'c Cluster<'a, 'c>,
    object: &'a Value,
    variables: &'a [Expression],
    /// The variables that have been evaluated, by position.
    values: RefCell<Vec<(usize, Result<Val<'a>, EvalError>)>>,
    cost: Cell<u64>,
    /// Recorded only between [`Evaluator::start_recording`] and [`Evaluator::stop_recording`].
    reads: RefCell<Option<StatusReads>>,
}

impl<'a, 'c> Evaluator<'a, 'c> {
    pub(super) fn new(cluster: &'c Cluster<'a, 'c>, object: &'a Value, variables: &'a [Expression]) -> Self {
        Self {
            cluster,
            object,
            variables,
            values: RefCell::default(),
            cost: Cell::new(0),
            reads: RefCell::new(None),
        }
    }

    pub(super) fn evaluate(&self, expression: &'a Expression) -> Result<Val<'a>, EvalError> {
        let evaluation = expression
            .program
            .evaluate_on(&WithJoins { evaluator: self, joins: &expression.joins }, COST_MAX);
        self.cost.update(|cost| cost.saturating_add(evaluation.cost));
        evaluation.value
    }

    /// Returns the cost of all evaluations.
    pub(super) fn cost(&self) -> u64 {
        self.cost.get()
    }

    /// Forgets the variables, so that what they read is recorded too.
    pub(super) fn start_recording(&self) {
        self.values.take();
        self.reads.replace(Some(StatusReads::default()));
    }

    pub(super) fn stop_recording(&self) -> StatusReads {
        self.reads.take().unwrap_or_default()
    }

    fn record(
        &self,
        of: Option<&Map>,
        transition: Option<Time>,
        evidence: impl FnOnce() -> Option<Evidence>,
    ) {
        if let Some(reads) = &mut *self.reads.borrow_mut()
            && of.zip(self.object.as_map()).is_some_and(|(of, object)| std::ptr::eq(of, object))
        {
            reads.transition = reads.transition.max(transition);
            reads.evidence.extend(evidence().filter(|new| !reads.evidence.contains(new)));
        }
    }

    fn field(&self, of: Option<&'a Map>, path: &str, default: &Val<'a>) -> Result<Val<'a>, EvalError> {
        let segments = path::parse(path).map_err(|error| EvalError::new(error.to_string()))?;
        let first = part(of, &segments[0]);
        let value = segments[1..]
            .iter()
            .try_fold(first, |value, segment| path::child(value, segment))
            .unwrap_or(&NULL);

        // Only the status is quoted, because a spec may contain a password.
        self.record(of, None, || {
            let observed = match value {
                Value::Str(text) if !text.is_empty() => cause(text),
                Value::Bool(_) | Value::Int(_) => object::json::to_string(value),
                _ => return None,
            };
            (segments.len() > 1 && segments[0] == "status")
                .then(|| Evidence::new(format!("/{}", segments.join("/")), observed))
        });
        Ok(if value.is_null() { default.clone() } else { Val::native(value) })
    }

    fn condition(&self, of: Option<&'a Map>, kind: &Val<'a>) -> Result<Val<'a>, EvalError> {
        let conditions = part(of, "status")["conditions"].items();
        let name = text(kind)?;
        let position = conditions.iter().position(|condition| condition["type"] == name);
        let condition = position.map_or(&NULL, |position| &conditions[position]);
        let text_of = |key: &str| match &condition[key] {
            // Some operators, and YAML without quotes, have a boolean status.
            Value::Bool(status) => ["False", "True"][usize::from(*status)],
            value => value.str(),
        };
        if self.reads.borrow().is_some() {
            self.record(of, condition["lastTransitionTime"].as_time(), || {
                Some(Evidence::new(format!("/status/conditions/{}/status", position?), text_of("status")))
            });
        }
        let generation = part(of, "metadata")["generation"].int();
        // Zero means that the operator does not set the field.
        let is_outdated =
            condition["observedGeneration"].as_i64().is_some_and(|seen| seen != 0 && seen < generation);
        let entry = |key| (borrowed(key), if key == "type" { kind.clone() } else { borrowed(text_of(key)) });
        let entries =
            CONDITION_TEXTS.map(entry).into_iter().chain([(borrowed(IS_OUTDATED), Val::Bool(is_outdated))]);
        Ok(Val::Entries(Rc::new(entries.collect())))
    }

    fn summary(&self, condition: &Val<'a>) -> Result<Val<'a>, EvalError> {
        let pairs = condition.pairs().ok_or_else(|| wrong_type("a condition", condition))??;
        let [kind, status, reason, message, time] = CONDITION_TEXTS.map(|wanted| {
            let found = pairs.iter().find(|(key, _)| key.as_str() == Some(wanted));
            found.and_then(|(_, value)| value.as_str()).unwrap_or_default()
        });
        let state = match Time::parse(time) {
            _ if status.is_empty() => "is missing".to_owned(),
            Ok(since) => format!("has been {status} {}", Age::of(self.cluster.view, Some(since)).lasted()),
            Err(_) => format!("is {status}"),
        };
        let detail = if message.is_empty() { reason } else { message };
        Ok(Val::text(format!(
            "condition {kind} {state}{}{detail}",
            if detail.is_empty() { "" } else { ": " }
        )))
    }

    /// Returns the namespace of the checked object, or the name of a checked Namespace.
    fn namespace(&self) -> &'a str {
        namespace_of(self.object)
    }

    fn list(
        &self,
        kind: &Val<'a>,
        namespace: &str,
        selector: Option<&Val<'a>>,
    ) -> Result<Val<'a>, EvalError> {
        let selector = selector.map_or_else(|| Ok(Selector::everything()), selector_of)?;
        Ok(list(self.cluster.list(text(kind)?, namespace, &selector)))
    }

    fn lookup(&self, kind: &Val<'a>, namespace: &str, name: &Val<'a>) -> Result<Val<'a>, EvalError> {
        Ok(self.cluster.get(text(kind)?, namespace, text(name)?).map_or(Val::Null, Val::native))
    }

    fn age(&self, time: &Val<'a>) -> Result<Val<'a>, EvalError> {
        let time = time_of(time)?
            .ok_or_else(|| EvalError::new("age() needs a timestamp, but the value is empty"))?;
        Ok(Val::Duration(i64::try_from(self.cluster.view.now().since(time).as_nanos()).unwrap_or(i64::MAX)))
    }
}

impl<'a> Host<'a> for Evaluator<'a, '_> {
    fn variable(&self, position: usize) -> Result<Val<'a>, EvalError> {
        let Some(own) = position.checked_sub(BUILT_IN_VARIABLES.len()) else {
            return Ok(if position == 0 {
                Val::native(self.object)
            } else {
                Val::Timestamp(self.cluster.view.now())
            });
        };
        if let Some((_, value)) = self.values.borrow().iter().find(|(known, _)| *known == own) {
            return value.clone();
        }
        let value = self.evaluate(&self.variables[own]);
        self.values.borrow_mut().push((own, value.clone()));
        value
    }

    fn call(&self, function: &str, args: &[Val<'a>]) -> Result<(Val<'a>, u64), EvalError> {
        let metadata = |of, part_name: &str, key| {
            Ok::<_, EvalError>(borrowed(part(map(of)?, "metadata")[part_name][text(key)?].str()))
        };
        let value = match (function, args) {
            ("field", [of, path, default]) => self.field(map(of)?, text(path)?, default)?,
            ("label", [of, key]) => metadata(of, "labels", key)?,
            ("annotation", [of, key]) => metadata(of, "annotations", key)?,
            ("condition", [of, kind]) => self.condition(map(of)?, kind)?,
            ("summary", [condition]) => self.summary(condition)?,
            ("isPaused", [of]) => Val::Bool(is_paused(&value_of(of)?)),
            ("owners", [of, kind]) => list(self.cluster.owners(&value_of(of)?, text(kind)?)),
            ("events", [Val::Null]) => list(Vec::new()),
            ("owned", [of, kind]) => {
                let kind = text(kind)?;
                list(map(of)?.map(|owner| self.cluster.owned(owner, kind)).unwrap_or_default())
            }
            ("events", [of]) => list(self.cluster.events(&value_of(of)?)),
            ("containers", [of]) => list(containers(map(of)?)),
            ("addOnSettings", [name]) => Val::text(self.cluster.add_on_settings(text(name)?)?),
            ("objects", [kind, selector @ ..]) => self.list(kind, self.namespace(), selector.first())?,
            ("allObjects", [kind, selector @ ..]) => self.list(kind, "", selector.first())?,
            ("lookup", [kind, name]) => self.lookup(kind, self.namespace(), name)?,
            ("lookup", [kind, namespace, name]) => self.lookup(kind, text(namespace)?, name)?,
            ("selects", [selector, labels]) => Val::Bool(selector_of(selector)?.matches(&value_of(labels)?)),
            ("age", [time]) => self.age(time)?,
            _ => return Err(EvalError::NoSuchOverload(Some(function.into()))),
        };
        Ok((value, CALL_COST + self.cluster.take_cost()))
    }
}

/// The evaluator of one expression, whose lists are narrowed by its joins.
struct WithJoins<'a, 'c, 'e> {
    evaluator: &'e Evaluator<'a, 'c>,
    joins: &'a [Join],
}

impl<'a> WithJoins<'a, '_, '_> {
    /// Returns the result of a call, if it lists the objects of a join.
    fn joined(&self, function: &str, args: &[Val<'a>]) -> Option<Vec<&'a Value>> {
        let (namespace, kind) = match (function, args) {
            ("objects", [kind]) => (self.evaluator.namespace(), kind.as_str()?),
            ("allObjects", [kind]) => ("", kind.as_str()?),
            _ => return None,
        };

        let join = self.joins.iter().find(|join| *join.kind == *kind)?;
        let strings = join.strings(self.evaluator.object)?;
        Some(self.evaluator.cluster.candidates(kind, namespace, &join.field, &strings))
    }
}

impl<'a> Host<'a> for WithJoins<'a, '_, '_> {
    fn variable(&self, position: usize) -> Result<Val<'a>, EvalError> {
        self.evaluator.variable(position)
    }

    fn call(&self, function: &str, args: &[Val<'a>]) -> Result<(Val<'a>, u64), EvalError> {
        match self.joined(function, args) {
            Some(objects) => Ok((list(objects), CALL_COST + self.evaluator.cluster.take_cost())),
            None => self.evaluator.call(function, args),
        }
    }
}

/// A call takes about as long as this many operations of CEL.
const CALL_COST: u64 = 5;

pub(super) fn namespace_of(object: &Value) -> &str {
    if object.kind() == "Namespace" && object.api_version() == "v1" {
        object.name()
    } else {
        object.namespace()
    }
}

/// Converts a timestamp or an RFC 3339 string. Null and the empty string give `None`.
pub(super) fn time_of(value: &Val<'_>) -> Result<Option<Time>, EvalError> {
    match value {
        Val::Timestamp(time) => Ok(Some(*time)),
        Val::Null => Ok(None),
        Val::Str(text) if text.is_empty() => Ok(None),
        Val::Str(text) => Time::parse(text)
            .map(Some)
            .map_err(|_| EvalError::new("a value is not a timestamp in RFC 3339 format")),
        other => Err(wrong_type("a timestamp", other)),
    }
}

pub(super) fn wrong_type(expected: &str, found: &Val<'_>) -> EvalError {
    EvalError::new(format!("expected {expected}, but the value has the type {}", found.type_name()))
}

fn borrowed(text: &str) -> Val<'_> {
    Val::Str(Str::Borrowed(text))
}

fn list(objects: Vec<&Value>) -> Val<'_> {
    Val::list(objects.into_iter().map(Val::native).collect())
}

fn text<'v>(value: &'v Val<'_>) -> Result<&'v str, EvalError> {
    value.as_str().ok_or_else(|| wrong_type("a string", value))
}

/// Returns an object or a part of one. Null, which `lookup()` returns for a missing object, gives `None`.
fn map<'a>(value: &Val<'a>) -> Result<Option<&'a Map>, EvalError> {
    match value {
        Val::Dict(map, _) => Ok(Some(map)),
        Val::Null => Ok(None),
        // The default of `field(PATH, {})`.
        Val::Entries(entries) if entries.is_empty() => Ok(None),
        other => Err(wrong_type("an object", other)),
    }
}

fn part<'a>(of: Option<&'a Map>, key: &str) -> &'a Value {
    of.and_then(|map| map.get(key)).unwrap_or(&NULL)
}

/// Returns the init containers and the containers of a pod, or of a workload's template.
fn containers(of: Option<&Map>) -> Vec<&Value> {
    let spec = part(of, "spec");
    let specs = [PodSpec::new(spec), PodTemplate::in_spec(spec).spec()];
    specs.into_iter().flat_map(PodSpec::all_containers).collect()
}

/// Converts an object, or a map of strings that an expression has built.
fn value_of(value: &Val<'_>) -> Result<Value, EvalError> {
    let Val::Entries(entries) = value else {
        return Ok(map(value)?.map_or(Value::Null, |map| Value::Map(map.clone())));
    };
    let mut labels = object::value!({});
    for (key, value) in entries.iter() {
        labels.set(&[text(key)?], text(value)?);
    }
    Ok(labels)
}

/// Converts `app=web`, a map of labels or a `LabelSelector`. Null selects nothing, as in Kubernetes.
fn selector_of(value: &Val<'_>) -> Result<Selector, EvalError> {
    let invalid = |error| EvalError::new(format!("invalid label selector: {error}"));
    if let Some(text) = value.as_str() {
        return Selector::parse(text).map_err(invalid);
    }
    let value = value_of(value)?;
    if value.is_null() {
        Ok(Selector::nothing())
    } else if value.entries().all(|(_, label)| label.as_str().is_some()) {
        Ok(Selector::from_map(&value))
    } else {
        Selector::from_label_selector(&value).map_err(invalid)
    }
}
