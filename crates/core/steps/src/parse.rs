//! Parses steps from YAML.

use crate::{Action, Condition, Diagnosis, LoadError, Loader, Query, Repeat, Step, Target};
use document::{Fields, Node, Read};
use object::{GroupVersionResource, JsonPath, ObjectExt, Selector, Value};
use rules::{Parameters, RuleSet};
use schema::{KubernetesVersion, Resource, Schema};
use std::time::Duration;

/// The default timeout of steps that wait.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(300);
/// The maximum number of objects in one step.
const OBJECTS_MAX: usize = 10_000;
const REPLICAS_MAX: i64 = 1_000_000;

/// The hint for an unknown kind.
const CRD_HINT: &str = "; for a custom resource, add its CRD under crds or objects";

/// What steps may refer to while they are parsed.
pub struct StepContext<'a> {
    /// The built-in kinds.
    pub schema: &'a Schema,
    /// The kinds that CRDs define.
    pub custom_resources: &'a [Resource],
    /// The default of `until` for repeated steps.
    pub faults_stop: Duration,
    /// Reads files that are referenced as `{file: PATH}`.
    pub load: Loader<'a>,
    /// The names of the faults that a step may inject. Empty outside scenarios.
    pub faults: &'a [&'a str],
    /// Whether the steps may run on a live cluster, which allows `run` and `ifCreated`.
    pub is_live: bool,
    /// The user's rules, whose codes a `check` step may name.
    pub user_rules: &'a RuleSet,
}

/// Parses a list of steps.
pub fn read_steps(node: &Node<'_>, context: &StepContext<'_>) -> Read<Vec<Step>> {
    node.items()?.iter().enumerate().map(|(at, item)| read_step(item, at, context)).collect()
}

/// Parses steps that use only inline objects of built-in kinds, and no faults.
pub fn read_plain_steps(
    node: &Node<'_>,
    version: KubernetesVersion,
    user_rules: &RuleSet,
) -> Read<Vec<Step>> {
    let load: Loader<'_> = &|_| Err(LoadError::InlineOnly);
    let schema = Schema::for_version(version);
    let context = StepContext {
        schema,
        custom_resources: &[],
        faults_stop: Duration::ZERO,
        load,
        faults: &[],
        is_live: true,
        user_rules,
    };
    read_steps(node, &context)
}

fn read_step(node: &Node<'_>, index: usize, context: &StepContext<'_>) -> Read<Step> {
    let mut fields = node.fields()?;
    let actor = fields.or("as", "user".to_owned(), |node| node.text().map(str::to_owned))?;
    let at = fields.maybe("at", Node::duration)?;
    let every = fields.maybe("every", positive)?;
    let until = fields.maybe("until", Node::duration)?;
    if until.is_some() && every.is_none() {
        return Err(node.error("until requires every"));
    }
    let repeat = every.map(|every| Repeat { every, until: until.unwrap_or(context.faults_stop) });
    let patience = fields.or("patience", Step::PATIENCE, Node::duration)?;
    let (verb, action) = read_action(&mut fields, context)?;
    let is_done_once = matches!(
        action,
        Action::Sleep(_)
            | Action::WaitFor { .. }
            | Action::Drain { .. }
            | Action::Check { .. }
            | Action::Fault(_)
    );
    if repeat.is_some() && is_done_once {
        return Err(node.error(format!("a {verb} step cannot be repeated; remove every")));
    }
    let name = fields.or("name", format!("step-{index} {verb}"), |node| node.text().map(str::to_owned))?;
    let if_created = fields.maybe("ifCreated", |node| {
        if !context.is_live {
            return Err(node.error("ifCreated is supported only on live clusters"));
        }
        let mut fields = node.fields()?;
        let target = read_target(&mut fields, context)?;
        fields.finish().map(|()| target)
    })?;
    fields.finish()?;
    Ok(Step { name, actor, at, repeat, patience, action, if_created })
}

fn positive(node: &Node<'_>) -> Read<Duration> {
    let duration = node.duration()?;
    if duration.is_zero() { Err(node.error("the duration must be greater than 0")) } else { Ok(duration) }
}

type ReadAction = fn(&Node<'_>, &StepContext<'_>) -> Read<Action>;

/// For each action: its YAML key, its syntax and description for the manual, and its parser.
const ACTIONS: &[(&str, &str, &str, ReadAction)] = &[
    (
        "create",
        ": OBJECTS",
        "creates an object, a list of objects, or the objects in `{file: PATH}`",
        |node, context| Ok(Action::Create(objects_with_resources(node, context)?)),
    ),
    ("apply", ": OBJECTS", "applies the objects with server-side apply", |node, context| {
        Ok(Action::Apply(objects_with_resources(node, context)?))
    }),
    (
        "patch",
        " {kind, namespace, name, merge, subresource}",
        "changes an object with a JSON merge patch",
        |node, context| {
            let mut fields = node.fields()?;
            let subresource = fields.text("subresource")?;
            let merge = fields.require("merge")?;
            merge.fields()?;
            let action = Action::Patch {
                target: read_target(&mut fields, context)?,
                subresource,
                merge: merge.value.clone(),
            };
            fields.finish()?;
            Ok(action)
        },
    ),
    (
        "setCondition",
        " {kind, namespace, name, condition}",
        "sets one status condition of an object, and keeps the others",
        |node, context| {
            let mut fields = node.fields()?;
            let condition = fields.require("condition")?;
            condition.fields()?.require("type")?.text()?;
            let target = read_target(&mut fields, context)?;
            fields.finish()?;
            Ok(Action::SetCondition { target, condition: condition.value.clone() })
        },
    ),
    ("scale", " {kind, namespace, name, replicas}", "sets `spec.replicas`", |node, context| {
        let mut fields = node.fields()?;
        let replicas = fields.require("replicas")?.int(0, REPLICAS_MAX)?;
        let action = Action::Scale { target: read_target(&mut fields, context)?, replicas };
        fields.finish()?;
        Ok(action)
    }),
    (
        "restart",
        " {kind, namespace, name, timeout}",
        "replaces the pods of a Deployment, and waits like `kubectl rollout status`",
        |node, context| {
            let mut fields = node.fields()?;
            let target = read_target(&mut fields, context)?;
            let timeout = fields.or("timeout", DEFAULT_TIMEOUT, Node::duration)?;
            fields.finish()?;

            if &*target.resource.resource != "deployments" {
                return Err(node.error("restart supports only Deployments"));
            }
            Ok(Action::Restart { target, timeout })
        },
    ),
    (
        "delete",
        " {kind, namespace, name, propagation, gracePeriodSeconds}",
        "deletes an object, if it exists",
        |node, context| {
            let mut fields = node.fields()?;
            let words = [("Orphan", "Orphan"), ("Background", "Background"), ("Foreground", "Foreground")];
            let propagation = fields.maybe("propagation", |node| node.word(&words))?;
            let grace_s = fields.maybe("gracePeriodSeconds", |node| node.int(0, i64::from(u32::MAX)))?;
            let target = read_target(&mut fields, context)?;
            fields.finish()?;
            Ok(Action::Delete { target, propagation, grace_s })
        },
    ),
    (
        "deleteAll",
        " {kind, namespace, selector, gracePeriodSeconds}",
        "deletes all objects that match a label selector",
        |node, context| {
            let mut fields = node.fields()?;
            let selector = fields.text("selector")?;
            if let Err(error) = Selector::parse(&selector) {
                return Err(fields.require("selector")?.error(error.to_string()));
            }
            let grace_s = fields.maybe("gracePeriodSeconds", |node| node.int(0, i64::from(u32::MAX)))?;
            let (resource, namespace) = read_resource(&mut fields, context)?;
            fields.finish()?;
            let target =
                Target { resource: resource.group_version_resource(), namespace, name: String::new() };
            Ok(Action::DeleteAll { target, selector, grace_s })
        },
    ),
    (
        "evict",
        " {namespace, name}",
        "evicts a pod, if it exists, and retries while a PDB denies the eviction",
        |node, _| {
            let mut fields = node.fields()?;
            let namespace =
                fields.or("namespace", "default".to_owned(), |node| node.text().map(str::to_owned))?;
            let name = fields.require("name")?.text()?.to_owned();
            fields.finish()?;
            Ok(Action::Evict(Target {
                resource: GroupVersionResource::new("", "v1", "pods"),
                namespace,
                name,
            }))
        },
    ),
    (
        "waitFor",
        " {kind, namespace, name, timeout}",
        "waits until an object exists, is `gone: true`, has a `condition`, or has a `field` that `equals` a value, is `atLeast` a number or \
         `changes: true`; write a dot in a field name as `\\.`",
        |node, context| {
            let mut fields = node.fields()?;
            let target = read_target(&mut fields, context)?;
            let timeout = fields.or("timeout", DEFAULT_TIMEOUT, Node::duration)?;
            let condition = read_condition(&mut fields)?;
            let diagnosis = Box::new(read_diagnosis(&mut fields, &target)?);
            fields.finish()?;
            Ok(Action::WaitFor { target, condition, timeout, diagnosis })
        },
    ),
    (
        "admits",
        ": OBJECT",
        "creates an object as a server-side dry run, which must succeed",
        |node, context| read_dry_run(node, context, None),
    ),
    (
        "refuses",
        " {object, says}",
        "creates an object as a server-side dry run, which must be rejected with a message that contains \
         `says`",
        |node, context| {
            let mut fields = node.fields()?;
            let object = fields.require("object")?;
            let rejection = fields.require("says")?.text()?.to_owned();
            fields.finish()?;
            read_dry_run(&object, context, Some(rejection))
        },
    ),
    ("sleep", ": 30s", "waits for a duration", |node, _| Ok(Action::Sleep(node.duration()?))),
    ("cordon", ": NODE", "marks a node as unschedulable", |node, _| Ok(Action::cordon(node.text()?, true))),
    ("uncordon", ": NODE", "marks a node as schedulable", |node, _| Ok(Action::cordon(node.text()?, false))),
    (
        "drain",
        " {node, timeout}",
        "drains a node like `kubectl drain`; after the timeout, it fails and names the pods that block the \
         drain",
        |node, _| {
            let mut fields = node.fields()?;
            let name = fields.require("node")?.text()?.to_owned();
            let timeout = fields.or("timeout", DEFAULT_TIMEOUT, Node::duration)?;
            fields.finish()?;
            Ok(Action::Drain { node: name, timeout })
        },
    ),
    (
        "check",
        " {rules, timeout}",
        "waits until the named checks or finding codes of `seaworthy check` report no failure",
        |node, context| {
            let mut fields = node.fields()?;
            let rules = fields.require("rules")?;
            let timeout = fields.or("timeout", DEFAULT_TIMEOUT, Node::duration)?;
            fields.finish()?;
            let rules = rules
                .items()?
                .iter()
                .map(|node| read_rule(node, context.user_rules))
                .collect::<Read<Vec<String>>>()?;
            if rules.is_empty() {
                Err(node.error("rules is empty; list at least one check or finding code"))
            } else {
                let parameters = Parameters::default().with_rules(context.user_rules.clone());
                Ok(Action::Check { rules, parameters, timeout })
            }
        },
    ),
    (
        "run",
        ": COMMAND",
        "runs a shell command on this machine; only for live clusters, in upgrade plans and `seaworthy \
         steps`",
        |node, context| match node.text()?.trim() {
            "" => Err(node.error("the command is empty")),
            _ if !context.is_live => {
                Err(node.error("run steps are supported only on live clusters, not in simulations"))
            }
            command => Ok(Action::Run(command.to_owned())),
        },
    ),
    ("fault", ": NAME", "starts a fault that is declared with `at: step`", |node, context| {
        let name = node.text()?;
        if context.faults.contains(&name) {
            return Ok(Action::Fault(name.to_owned()));
        }
        Err(node.error(match context.faults {
            [] => "this file declares no fault with \"at: step\", so a step cannot start one".to_owned(),
            known => document::unknown("step-triggered fault", name, known),
        }))
    }),
];

/// Returns the name, syntax and description of each action.
pub fn actions() -> impl Iterator<Item = (&'static str, &'static str, &'static str)> {
    ACTIONS.iter().map(|(name, form, meaning, _)| (*name, *form, *meaning))
}

fn read_dry_run(node: &Node<'_>, context: &StepContext<'_>, rejection: Option<String>) -> Read<Action> {
    let mut objects = objects_with_resources(node, context)?;
    match (objects.pop(), objects.is_empty()) {
        (Some(object), true) => Ok(Action::DryRun { object: Box::new(object), rejection }),
        _ => Err(node.error("admits and refuses take exactly one object")),
    }
}

/// Reads the code of a rule, or the name of a check.
fn read_rule(node: &Node<'_>, user_rules: &RuleSet) -> Read<String> {
    let name = node.text()?;
    if rules::find(name).is_some() || rules::find_rule(name).is_some() || user_rules.rule(name).is_some() {
        return Ok(name.to_owned());
    }
    let known = rules::ALL
        .iter()
        .flat_map(|check| [check.name].into_iter().chain(check.rules.iter().map(|rule| rule.code.as_str())));
    let known: Vec<&str> = user_rules.codes().into_iter().chain(known.collect::<Vec<_>>()).collect();
    let meant = document::nearest(name, &known).map(|meant| format!("; did you mean {meant:?}?"));
    Err(node.error(format!("unknown check or finding code {name:?}{}", meant.unwrap_or_default())))
}

fn objects_with_resources(
    node: &Node<'_>,
    context: &StepContext<'_>,
) -> Read<Vec<(GroupVersionResource, Value)>> {
    let objects = read_objects(node, context)?.into_iter();
    Ok(objects.map(|(resource, object)| (resource.group_version_resource(), object)).collect())
}

fn read_action(fields: &mut Fields<'_>, context: &StepContext<'_>) -> Read<(&'static str, Action)> {
    let mut found: Option<(&'static str, Action)> = None;
    for (name, _, _, read) in ACTIONS {
        let Some(node) = fields.get(name) else { continue };
        if let Some((first, _)) = &found {
            return Err(
                node.error(format!("a step can have only one action, but this one has {first} and {name}"))
            );
        }
        found = Some((name, read(&node, context)?));
    }
    let known: Vec<&str> = ACTIONS.iter().map(|(name, ..)| *name).collect();
    found.ok_or_else(|| match fields.others().find(|name| *name != "name") {
        Some(other) => fields.node().error(document::unknown("action", other, &known)),
        None => fields.node().error(format!("the step has no action; expected one of {}", known.join(", "))),
    })
}

/// Parses a JSONPath, with or without kubectl's braces.
fn read_query(text: &str, node: &Node<'_>) -> Read<Query> {
    let bare = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(text);
    let path = JsonPath::parse(bare).filter(|_| bare.starts_with('.') && !bare.contains('}'));
    let error = || node.error(format!("invalid JSONPath {text:?}; expected a path such as .status.phase"));
    Ok(Query { text: bare.to_owned(), path: path.ok_or_else(error)? })
}

fn read_diagnosis(fields: &mut Fields<'_>, target: &Target) -> Read<Diagnosis> {
    let fails_on = fields.or("failsOn", Vec::new(), |node| {
        let read = |(path, values): &(&str, Node<'_>)| {
            let list: Vec<Value> = values.items()?.iter().map(|item| item.value.clone()).collect();
            Ok((read_query(path, values)?, list))
        };
        node.entries()?.iter().map(read).collect()
    })?;
    let show = fields.or("show", Vec::new(), |node| {
        node.items()?.iter().map(|item| read_query(item.text()?, item)).collect()
    })?;
    let diagnosis = Diagnosis { fails_on, show };
    if &*target.resource.resource == "secrets" && diagnosis != Diagnosis::default() {
        return Err(fields.node().error("failsOn and show would print the values of a Secret; remove them"));
    }
    Ok(diagnosis)
}

fn read_condition(fields: &mut Fields<'_>) -> Read<Condition> {
    if let Some(query) = fields.maybe("jsonPath", |node| read_query(node.text()?, node))? {
        return Ok(Condition::Selects(query, fields.require("equals")?.value.clone()));
    }
    let gone = fields.or("gone", false, Node::bool)?;
    let condition = fields.maybe("condition", |node| node.text().map(str::to_owned))?;
    let field = fields.maybe("field", |node| node.text().map(str::to_owned))?;
    let equals = fields.get("equals");
    if let (Some(field), true) = (&field, fields.or("changes", false, Node::bool)?) {
        return Ok(Condition::Changes(object::FieldPath::parse(field).0, Value::Null));
    }
    if let (Some(field), None) = (&field, &equals)
        && let Some(minimum) = fields.maybe("atLeast", |node| node.int(i64::MIN, i64::MAX))?
    {
        return Ok(Condition::AtLeast(object::FieldPath::parse(field).0, minimum));
    }
    match (gone, condition, field, equals) {
        (false, None, None, None) => Ok(Condition::Exists),
        (true, None, None, None) => Ok(Condition::Gone),
        (false, Some(kind), None, None) => Ok(Condition::True(kind)),
        (false, None, Some(field), Some(equals)) => {
            Ok(Condition::Field(object::FieldPath::parse(&field).0, equals.value.clone()))
        }
        _ => Err(fields.node().error(
            "waitFor takes only one of gone, condition and field; field requires equals, atLeast or changes",
        )),
    }
}

fn read_resource<'s>(fields: &mut Fields<'_>, context: &StepContext<'s>) -> Read<(&'s Resource, String)> {
    let kind = fields.require("kind")?;
    let text = kind.text()?;
    let version = fields.maybe("apiVersion", |node| node.text().map(schema::split_api_version))?;
    let is_match = |resource: &&Resource| {
        resource.is_called(text)
            && version.is_none_or(|version| (&*resource.group, &*resource.version) == version)
    };
    let own = context.schema.find(text).filter(is_match);
    let all = || context.schema.resources().iter().chain(context.custom_resources).find(is_match);
    let resource = own.or_else(all).ok_or_else(|| {
        let kinds = context.schema.resources_by_default().chain(context.custom_resources);
        let kinds: Vec<&str> = kinds.map(|resource| &*resource.kind).collect();
        let meant = match document::nearest(text, &kinds) {
            Some(meant) => format!("; did you mean {meant:?}?"),
            None if context.is_live && version.is_none() => {
                "; for a custom resource, also set apiVersion".to_owned()
            }
            None if context.is_live => String::new(),
            None => CRD_HINT.to_owned(),
        };
        kind.error(format!("Kubernetes {} has no kind {text:?}{meant}", context.schema.version()))
    })?;
    let namespace = fields.get("namespace");
    let namespace = match (namespace, resource.namespaced) {
        (None, true) => "default".to_owned(),
        (None, false) => String::new(),
        (Some(node), true) => node.text()?.to_owned(),
        (Some(node), false) => {
            return Err(node.error(format!("{} is cluster-scoped; remove namespace", resource.kind)));
        }
    };
    Ok((resource, namespace))
}

fn read_target(fields: &mut Fields<'_>, context: &StepContext<'_>) -> Read<Target> {
    let (resource, namespace) = read_resource(fields, context)?;
    let name = fields.require("name")?.text()?.to_owned();
    Ok(Target { resource: resource.group_version_resource(), namespace, name })
}

/// Parses an object, a list of objects or `{file: PATH}` references, and returns each object with its
/// resource.
pub fn read_objects<'s>(node: &Node<'_>, context: &StepContext<'s>) -> Read<Vec<(&'s Resource, Value)>> {
    let mut objects = Vec::new();
    let items = if node.value.as_list().is_some() { node.items()? } else { vec![node.clone()] };
    for item in &items {
        let mut fields = item.fields()?;
        match fields.get("file") {
            Some(file) => {
                fields.finish()?;
                let text = (context.load)(file.text()?).map_err(|error| file.error(error.to_string()))?;
                let documents = object::yaml::parse_all(&text);
                let documents =
                    documents.map_err(|error| file.error(format!("{}: {error}", file.value.str())))?;
                for object in documents.into_iter().flat_map(without_list) {
                    objects.push(resolve_object(&file, object, context)?);
                }
            }
            None => {
                for object in without_list(item.value.clone()) {
                    objects.push(resolve_object(item, object, context)?);
                }
            }
        }
        if objects.len() > OBJECTS_MAX {
            return Err(item.error(format!("the list has more than {OBJECTS_MAX} objects")));
        }
    }
    Ok(objects)
}

/// Returns the items of a `List`, as `kubectl get -o yaml` writes it, or else the document itself.
fn without_list(document: Value) -> Vec<Value> {
    let is_list = document.api_version() == "v1" && document.kind() == "List";
    if is_list { document["items"].items().to_vec() } else { vec![document] }
}

/// Finds the resource of an object. A namespaced object without a namespace is put into `default`.
fn resolve_object<'s>(
    node: &Node<'_>,
    mut object: Value,
    context: &StepContext<'s>,
) -> Read<(&'s Resource, Value)> {
    let (group, version) = schema::split_api_version(object.api_version());
    let kind = object.kind().to_owned();
    let name = object.name().to_owned();
    if kind.is_empty() || object.api_version().is_empty() {
        return Err(node.error("an object needs apiVersion and kind"));
    }
    let is_match =
        |custom: &&Resource| (&*custom.group, &*custom.version, &*custom.kind) == (group, version, &*kind);
    let custom = || context.custom_resources.iter().find(is_match);
    let resource =
        context.schema.resource_for_kind(group, version, &kind).or_else(custom).ok_or_else(|| {
            let release = context.schema.version();
            let hint = if context.is_live || !group.contains('.') { "" } else { CRD_HINT };
            node.error(format!("Kubernetes {release} has no kind {kind} in {}{hint}", object.api_version()))
        })?;
    if name.is_empty() && object["metadata"]["generateName"].str().is_empty() {
        return Err(node.error(format!("a {kind} needs metadata.name")));
    }
    if resource.namespaced && object.namespace().is_empty() {
        object.set(&["metadata", "namespace"], "default");
    }
    Ok((resource, object))
}
