//! Parses the sections of a scenario after its parameters have been substituted.

use super::FaultKind;
use super::behaviour::read_behaviours;
use super::expression::Scalar;
use super::fault::{FaultPlan, Plan, read_faults};
use super::figure::read_figures;
use super::model::{Deadlines, Expectation, FigureSpec, PropertySpec, Scenario, Topology};
use super::run_rule::{RUN_RULES, read_run_rule};
use super::topology::{default_topology, read_topology};
use super::user_rules::{self, UserRules};
use super::{Loader, references, setup};
use document::{Document, Fields, Node, Read};
use object::{ObjectExt, Value};
use rules::RuleSet;
use rules::property::{Kind, KindName, Outcome, Property, PropertyError};
use schema::{KubernetesVersion, Resource, Schema};
use std::collections::BTreeMap;
use std::time::Duration;
use steps::{Action, Step, StepContext, read_objects, read_steps};

/// The default timeout of `eventually` properties.
const LIVENESS: Duration = Duration::from_secs(600);
/// The maximum length of a run.
const RUN_MAX: Duration = Duration::from_secs(30 * 24 * 3600);
/// The most that `advanceClock` can skip in one run.
const CLOCK_ADVANCE_MAX: Duration = Duration::from_hours(10 * 366 * 24);

pub(crate) fn read_scenario(
    document: &Document,
    value: &Value,
    parameters: BTreeMap<String, Scalar>,
    load: Loader<'_>,
) -> Read<Scenario> {
    let root = Node { document, value, pointer: String::new() };
    let mut fields = root.fields()?;
    read_header(&mut fields)?;
    let (name, title, issue, description) = read_metadata(&fields.require("metadata")?)?;
    // These were parsed earlier. Mark them as known fields.
    fields.get("parameters");
    fields.get("matrix");
    // Only a search uses this field.
    fields.or("generateWorkloads", false, |node| node.bool())?;

    let version = fields.or("kubernetesVersion", KubernetesVersion::LATEST, |node| {
        // YAML reads 1.36 as a number.
        let text = node.value.as_f64().map_or_else(|| node.value.str().to_owned(), |n| format!("{n:.2}"));
        KubernetesVersion::parse(&text).map_err(|error| node.error(error.to_string()))
    })?;
    let gates = fields.or("featureGates", BTreeMap::new(), |node| read_gates(node, version))?;
    let mut topology =
        fields.or("topology", default_topology(), |node| read_topology(node, version, load))?;

    let faults = fields.or("faults", Vec::new(), read_faults)?;
    let (deadlines, liveness) = read_deadlines(&mut fields, &faults)?;
    let waiting: Vec<&str> = faults.iter().filter(|fault| fault.waits()).map(|fault| &*fault.name).collect();

    let crds = fields.or("crds", Vec::new(), |node| read_definitions(node, load))?;
    let all_crds: Vec<Value> =
        steps::find_crds(value, load).into_iter().chain(crds.iter().cloned()).collect();
    let custom_resources: Vec<Resource> = all_crds.iter().flat_map(steps::crd_resources).collect();
    let rules = fields.or("rules", UserRules::default(), |node| user_rules::read(node, load))?;
    let context = StepContext {
        custom_resources: &custom_resources,
        schema: Schema::for_version(version),
        faults_stop: deadlines.faults_stop,
        load,
        faults: &waiting,
        is_live: false,
        user_rules: &rules.all,
    };
    check_faults(document, &faults, &context)?;

    topology.clients =
        fields.or("topology", Vec::new(), |node| super::clients::read(node, &topology, &context))?;

    let objects = read_initial_objects(&root, fields.get("objects"), crds, &topology, version, &context)?;
    let behaviours = fields.or("behaviours", Vec::new(), read_behaviours)?;
    let accepted_problems = fields.or("acceptedProblems", Vec::new(), read_texts)?;

    let steps = fields.or("steps", Vec::new(), |node| read_steps(node, &context))?;
    check_steps(&root, &steps, &topology, &waiting)?;

    let properties = read_properties(fields.get("properties").as_ref(), liveness, &rules)?;
    let deadlines = finish_deadlines(deadlines, &properties, &steps, &mut fields)?;
    let figures = fields.or("figures", Vec::new(), |node| read_figures(node, &properties))?;
    let expectations =
        fields.or("expect", Vec::new(), |node| read_expectations(node, &figures, &properties))?;
    let start_time = fields.maybe("startTime", |node| {
        object::Time::parse(node.text()?).map_err(|error| node.error(error.to_string()))
    })?;
    let clock_advances =
        fields.or("advanceClock", Vec::new(), |node| read_clock_advances(node, deadlines))?;
    fields.finish()?;

    if let Some(message) =
        topology.load.clone().and_then(|load| unknown_resource(&FaultKind::Load(load), &context))
    {
        return Err(document.error("/topology/load", message));
    }
    references::check_measures(&root, &topology, &properties, &figures)?;
    references::check_kinds(&root, &context)?;
    references::check_expressions(&root, &topology, &properties, &figures, &all_crds, &context)?;
    references::check_accounts(&root, &topology, &objects, &steps)?;

    Ok(Scenario {
        name,
        title,
        issue,
        description,
        parameters,
        version,
        gates,
        start_time,
        clock_advances,
        topology,
        observed: None,
        objects,
        behaviours,
        accepted_problems,
        steps,
        faults,
        rules: rules.all,
        properties,
        deadlines,
        figures,
        expectations,
    })
}

/// Returns the objects that exist at the start: the CRDs, any default objects, and those `given` under `objects`.
fn read_initial_objects<'a>(
    root: &Node<'a>,
    given: Option<Node<'a>>,
    crds: Vec<Value>,
    topology: &Topology,
    version: KubernetesVersion,
    context: &StepContext<'_>,
) -> Read<Vec<Value>> {
    let objects = given.as_ref().map_or(Ok(Vec::new()), |node| read_objects(node, context))?;
    let mut objects: Vec<Value> = objects.into_iter().map(|(_, object)| object).collect();

    let has_kinds = objects.iter().any(|object| object.kind() == "CustomResourceDefinition");
    let has_operator = topology.places.values().any(|place| has_kinds || place.account.is_some());
    if !crds.is_empty() || has_operator || topology.volume_expansion {
        // Operators expect what every real cluster has, such as the default roles and a StorageClass.
        let accounts = topology.places.values().filter_map(|place| place.account.as_ref());
        let namespaces = accounts.map(|(namespace, _)| namespace.as_str());
        let added = setup::default_objects(&objects, namespaces, topology.volume_expansion);
        objects.splice(0..0, added);
    }

    let objects = crds.into_iter().chain(objects);
    setup::complete(version, objects.collect())
        .map_err(|error| given.unwrap_or(root.clone()).error(error.to_string()))
}

/// Checks that no step runs as a component, and that a step starts each of the `waiting` faults.
fn check_steps(root: &Node<'_>, steps: &[Step], topology: &Topology, waiting: &[&str]) -> Read<()> {
    if let Some(step) = steps.iter().find(|step| topology.components.contains_key(&step.actor)) {
        let Step { name, actor, .. } = step;
        return Err(root.error(format!(
            "step {name:?} runs as {actor}, which is also the name of a component; set `as` to another name, or rename \
             the component"
        )));
    }

    let is_started =
        |name: &str| steps.iter().any(|step| matches!(&step.action, Action::Fault(of) if of == name));
    if let Some(unstarted) = waiting.iter().find(|name| !is_started(name)) {
        return Err(root.error(format!(
            "fault {unstarted:?} has `at: step`, but no step starts it; add the step `fault: {unstarted}`"
        )));
    }
    Ok(())
}

fn read_texts(node: &Node<'_>) -> Read<Vec<String>> {
    node.items()?.iter().map(|item| item.text().map(str::to_owned)).collect()
}

/// Loads CRDs from files and directories.
fn read_definitions(node: &Node<'_>, load: Loader<'_>) -> Read<Vec<Value>> {
    let paths = if node.value.as_list().is_some() { node.items()? } else { vec![node.clone()] };
    let mut definitions = Vec::new();
    for path in paths {
        let documents = match path.value.kind() {
            "" => {
                let text = load(path.text()?).map_err(|error| path.error(error.to_string()))?;
                object::yaml::parse_all(&text).map_err(|error| path.error(error.to_string()))?
            }
            _ => vec![path.value.clone()],
        };
        let (crds, others): (Vec<Value>, Vec<Value>) =
            documents.into_iter().partition(|document| document.kind() == "CustomResourceDefinition");
        if let Some(other) = others.first() {
            let kind = if other.kind().is_empty() { "an object without a kind" } else { other.kind() };
            return Err(path.error(format!(
                "`crds` accepts only CRDs, but found {kind}; list other objects under `objects`"
            )));
        }
        if crds.is_empty() {
            return Err(path.error("no CRD found at this path"));
        }
        definitions.extend(crds);
    }
    Ok(definitions)
}

fn read_header(fields: &mut Fields<'_>) -> Read<()> {
    let version = fields.require("apiVersion")?;
    if version.text()? != super::API_VERSION {
        return Err(version.error(format!(
            "apiVersion must be {}, not {}",
            super::API_VERSION,
            version.text()?
        )));
    }
    let kind = fields.require("kind")?;
    if kind.text()? != "Scenario" {
        return Err(kind.error(format!("kind must be Scenario, not {}", kind.text()?)));
    }
    Ok(())
}

/// Reads name, title, issue and description.
pub(crate) fn read_metadata(node: &Node<'_>) -> Read<(String, String, String, String)> {
    let mut fields = node.fields()?;
    let name = fields.require("name")?;
    let text = name.text()?.to_owned();
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '.';
    if text.is_empty() || !text.chars().all(is_plain) {
        return Err(name.error("the name may contain only lowercase letters, digits, '-' and '.'"));
    }
    let read = (text, fields.text("title")?, fields.text("issue")?, fields.text("description")?);
    fields.finish()?;
    Ok(read)
}

fn read_gates(node: &Node<'_>, version: KubernetesVersion) -> Read<BTreeMap<String, bool>> {
    let mut gates = BTreeMap::new();
    let mut known = controlplane::FeatureGates::of(version);
    for (name, on) in node.entries()? {
        let on_or_off = on.bool()?;
        known.set(name, on_or_off).map_err(|error| {
            on.document.key_error(&on.pointer, document::unknown("feature gate", name, &error.known))
        })?;
        gates.insert(name.to_owned(), on_or_off);
    }
    Ok(gates)
}

/// Parses when faults stop and the timeout of `eventually` properties. The run length is set later.
fn read_deadlines(fields: &mut Fields<'_>, faults: &[FaultPlan]) -> Read<(Deadlines, Duration)> {
    let Some(node) = fields.get("deadlines") else {
        let faults_stop = last_end(fields.node().document, faults)?;
        return Ok((Deadlines { faults_stop, run_length: Duration::ZERO }, LIVENESS));
    };
    let mut fields = node.fields()?;
    let faults_stop = match fields.maybe("faultsStop", Node::duration)? {
        Some(given) => given,
        None => last_end(node.document, faults)?,
    };
    let liveness = fields.or("liveness", LIVENESS, Node::duration)?;
    let run_length = fields.or("runLength", Duration::ZERO, Node::duration)?;
    fields.finish()?;
    Ok((Deadlines { faults_stop, run_length }, liveness))
}

/// Parses when the clocks are advanced, and by how much.
fn read_clock_advances(node: &Node<'_>, deadlines: Deadlines) -> Read<Vec<(Duration, Duration)>> {
    let mut advances = Vec::new();
    let mut total = Duration::ZERO;
    for item in node.items()? {
        let mut fields = item.fields()?;
        let at = fields.require("at")?.duration()?;
        let by = fields.require("by")?.duration()?;
        fields.finish()?;

        total = total.saturating_add(by);
        if total > CLOCK_ADVANCE_MAX {
            return Err(item.error("the clock can be advanced by at most ten years"));
        }
        if at > deadlines.run_length {
            return Err(item.error("the clock is advanced after the end of the run"));
        }
        advances.push((at, by));
    }
    Ok(advances)
}

/// Returns when the last fault ends by itself.
fn last_end(document: &Document, faults: &[FaultPlan]) -> Read<Duration> {
    let mut last = Duration::ZERO;
    for (index, fault) in faults.iter().enumerate() {
        let end = match &fault.plan {
            Plan::Fixed { at: Some(at), kind: FaultKind::ChangeField { .. }, .. } => {
                *at + Duration::from_secs(1)
            }
            Plan::Fixed { at: Some(at), kind, .. } if kind.is_momentary() => *at,
            Plan::Fixed { at: Some(at), lasting: Some(lasting), .. } => *at + *lasting,
            Plan::Fixed { at, .. } => {
                let problem = if fault.triggers != super::Triggers::default() {
                    "is triggered by an event"
                } else if at.is_some() {
                    "has no end"
                } else {
                    "is started by a step"
                };
                let message =
                    format!("fault {:?} {problem}, so deadlines.faultsStop is required", fault.name);
                return Err(document.error(&format!("/faults/{index}"), message));
            }
            Plan::Drawn(draw) => draw.between.1 + draw.lasting.1,
        };
        last = last.max(end);
    }
    Ok(last)
}

/// Rejects faults that start after all faults have stopped, or that target an unknown resource.
fn check_faults(document: &Document, faults: &[FaultPlan], context: &StepContext<'_>) -> Read<()> {
    let faults_stop = context.faults_stop;
    for (index, fault) in faults.iter().enumerate() {
        let pointer = format!("/faults/{index}");
        let begins = match &fault.plan {
            Plan::Fixed { at, .. } => at.unwrap_or_default(),
            Plan::Drawn(draw) => draw.between.0,
        };
        if begins > faults_stop {
            let stop = faults_stop.as_secs_f64();
            let message = format!("fault {:?} starts after deadlines.faultsStop ({stop}s)", fault.name);
            return Err(document.error(&pointer, message));
        }
        for kind in fault.kinds() {
            if let Some(message) = unknown_resource(&kind, context) {
                return Err(document.error(&pointer, message));
            }
        }
    }
    Ok(())
}

/// Returns an error message if an API fault targets an unknown resource. One in a non-built-in group may be a
/// custom resource.
fn unknown_resource(kind: &FaultKind, context: &StepContext<'_>) -> Option<String> {
    let StepContext { schema, custom_resources: customs, .. } = *context;
    let name = kind.resource()?;
    let known: Vec<String> = schema
        .resources()
        .iter()
        .chain(customs)
        .map(|resource| resource.group_resource().to_string())
        .collect();
    if name == "*" || known.iter().any(|known| known == name) {
        return None;
    }
    let known: Vec<&str> = known.iter().map(String::as_str).collect();
    let suggestion = schema.find(name).or_else(|| customs.iter().find(|custom| custom.is_called(name)));
    let suggestion = suggestion.map(|resource| resource.group_resource().to_string());
    let suggestion = suggestion.or_else(|| document::nearest(name, &known).map(str::to_owned));
    match suggestion {
        Some(suggestion) => Some(format!("unknown resource {name:?}; did you mean {suggestion:?}?")),
        None if name.contains('.') => None,
        None => Some(format!("Kubernetes {} has no resource {name:?}", schema.version())),
    }
}

/// Defaults the run length, and checks that everything happens within it.
fn finish_deadlines(
    mut deadlines: Deadlines,
    properties: &[PropertySpec],
    steps: &[Step],
    fields: &mut Fields<'_>,
) -> Read<Deadlines> {
    let within = properties.iter().map(|property| match property.kind {
        Kind::Eventually { within } => within,
        _ => Duration::ZERO,
    });
    let decided = deadlines.faults_stop + within.max().unwrap_or_default();
    let node = fields.get("deadlines").unwrap_or_else(|| fields.node().clone());
    if deadlines.run_length.is_zero() {
        let last_step = steps.iter().filter_map(|step| step.at).max().unwrap_or_default();
        deadlines.run_length = decided.max(last_step + Duration::from_secs(60));
    }
    let message = match deadlines.run_length {
        length if length > RUN_MAX => format!("a run can last at most {}h", RUN_MAX.as_secs() / 3600),
        length if length < decided => {
            let length = length.as_secs_f64();
            let decided = decided.as_secs_f64();
            format!("runLength is {length}s, but the properties need {decided}s to be decided")
        }
        length => match steps.iter().find(|step| step.at.is_some_and(|at| at > length)) {
            Some(step) => format!("step \"{}\" starts after the end of the run", step.name),
            None => return Ok(deadlines),
        },
    };
    Err(node.error(message))
}

/// Reads the properties, and adds one for each code of the user's rules that no property names.
fn read_properties(
    node: Option<&Node<'_>>,
    liveness: Duration,
    rules: &UserRules,
) -> Read<Vec<PropertySpec>> {
    let mut specs: Vec<PropertySpec> = Vec::new();
    for item in node.map_or(Ok(Vec::new()), Node::items)? {
        let spec = read_property(&item, liveness, &rules.all)?;
        if spec.name != spec.rule && rules.all.rule(&spec.name).is_some() {
            return Err(
                item.error(format!("the name {} is the code of another rule; set another `name`", spec.name))
            );
        }
        if specs.iter().any(|other| other.name == spec.name) {
            return Err(item.error(format!("duplicate property name {:?}; set a unique `name`", spec.name)));
        }
        specs.push(spec);
    }
    for code in rules.checked.codes() {
        if specs.iter().all(|spec| spec.rule != code) {
            let name = code.to_owned();
            let rule = code.to_owned();
            specs.push(PropertySpec {
                name,
                rule,
                parameters: Value::Null,
                kind: Kind::Never,
                of_run: None,
                is_optional: true,
            });
        }
    }
    Ok(specs)
}

fn read_property(node: &Node<'_>, liveness: Duration, rules: &RuleSet) -> Read<PropertySpec> {
    let mut fields = node.fields()?;
    let rule = fields.require("rule")?;
    let rule_name = rule.text()?.to_owned();
    if let of_run @ Some(_) = read_run_rule(&rule_name, &mut fields)? {
        let kind = Kind::Eventually { within: fields.or("within", liveness, Node::duration)? };
        let name = fields.or("name", &*rule_name, Node::text)?.to_owned();
        fields.finish()?;
        return Ok(PropertySpec {
            name,
            rule: rule_name,
            parameters: Value::Null,
            kind,
            of_run,
            is_optional: false,
        });
    }

    let parameters = fields.get("parameters");
    let given = parameters.as_ref().map_or(Value::Null, |node| node.value.clone());
    let property = Property::among(rules, &rule_name, &given).map_err(|error| match &error {
        PropertyError::UnknownRule { known, .. } => rule.error(document::unknown(
            "rule",
            &rule_name,
            &[&known[..], &RUN_RULES.map(|it| it.0), &rules.codes()].concat(),
        )),
        PropertyError::Parameter(wrong) => match (&parameters, wrong.parameter()) {
            (Some(node), Some(name)) => {
                node.document.key_error(&format!("{}/{name}", node.pointer), error.to_string())
            }
            _ => node.error(error.to_string()),
        },
    })?;

    let kinds = ["always", "eventually", "sometimes", "never"]
        .map(|name| (name, KindName::parse(name).expect("these are the kinds")));
    let kind = fields.or("kind", property.kind().name(), |node| node.word(&kinds))?;
    let within = fields.get("within");
    if let (Some(within), true) = (&within, kind != KindName::Eventually) {
        return Err(within.error(format!("`within` requires `kind: eventually`, but the kind is {kind}")));
    }
    let within = within.map_or(Ok(liveness), |node| node.duration())?;

    let name = fields.or("name", rule_name.clone(), |node| node.text().map(str::to_owned))?;
    let is_optional = fields.or("optional", false, Node::bool)?;
    fields.finish()?;
    Ok(PropertySpec {
        name,
        rule: rule_name,
        parameters: given,
        kind: kind.with(within),
        of_run: None,
        is_optional,
    })
}

fn read_expectations(
    node: &Node<'_>,
    figures: &[FigureSpec],
    properties: &[PropertySpec],
) -> Read<Vec<Expectation>> {
    node.items()?.iter().map(|item| read_expectation(item, figures, properties)).collect()
}

fn read_expectation(
    node: &Node<'_>,
    figures: &[FigureSpec],
    properties: &[PropertySpec],
) -> Read<Expectation> {
    let mut fields = node.fields()?;
    let mut expectation =
        Expectation { gates: BTreeMap::new(), figures: BTreeMap::new(), properties: BTreeMap::new() };
    for (name, on) in fields.get("gates").map_or(Ok(Vec::new()), |node| node.entries())? {
        expectation.gates.insert(name.to_owned(), on.bool()?);
    }
    let known: Vec<&str> = figures.iter().map(|figure| figure.name.as_str()).collect();
    for (name, bounds) in fields.get("figures").map_or(Ok(Vec::new()), |node| node.entries())? {
        if !known.contains(&name) {
            let message = document::unknown("figure", name, &known);
            return Err(bounds.document.key_error(&bounds.pointer, message));
        }
        expectation.figures.insert(name.to_owned(), read_bounds(&bounds)?);
    }
    let known: Vec<&str> = properties.iter().map(|property| property.name.as_str()).collect();
    let outcomes = [
        ("held", Outcome::Held),
        ("violated", Outcome::Violated),
        ("didNotHappen", Outcome::DidNotHappen),
        ("neverReached", Outcome::NeverReached),
        ("undecided", Outcome::Undecided),
    ];
    for (name, outcome) in fields.get("properties").map_or(Ok(Vec::new()), |node| node.entries())? {
        if !known.contains(&name) {
            let message = document::unknown("property", name, &known);
            return Err(outcome.document.key_error(&outcome.pointer, message));
        }
        expectation.properties.insert(name.to_owned(), outcome.word_for("outcome", &outcomes)?);
    }
    fields.finish()?;
    Ok(expectation)
}

fn read_bounds(node: &Node<'_>) -> Read<(f64, f64)> {
    if node.value.as_map().is_none() {
        return figure_value(node).map(|exactly| (exactly, exactly));
    }
    let mut fields = node.fields()?;
    let least = fields.or("atLeast", f64::NEG_INFINITY, figure_value)?;
    let most = fields.or("atMost", f64::INFINITY, figure_value)?;
    fields.finish()?;
    if most < least { Err(node.error("atMost must not be less than atLeast")) } else { Ok((least, most)) }
}

/// Reads a number, or a duration as seconds.
fn figure_value(node: &Node<'_>) -> Read<f64> {
    if node.value.as_str().is_some() { node.duration().map(|d| d.as_secs_f64()) } else { node.number() }
}
