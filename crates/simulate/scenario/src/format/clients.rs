//! Parses `topology.clients`, and checks the resources that the capacity model names.

use super::Topology;
use super::costs::{PER_SECOND_MAX, short};
use apiserver::User;
use controlplane::{Clients, Pace, Rate, service_account};
use document::{Fields, Node, Read};
use object::{GroupVersionResource, Selector};
use schema::{Resource, Verb};
use std::time::Duration;
use steps::StepContext;

/// The maximum number of replicas of all clients together.
pub(super) const REPLICAS_MAX: u32 = 50_000;
const RETRIES_MAX: u32 = 100;
const VERBS: [(&str, Verb); 6] = [
    ("get", Verb::Get),
    ("list", Verb::List),
    ("watch", Verb::Watch),
    ("create", Verb::Create),
    ("patch", Verb::Patch),
    ("delete", Verb::Delete),
];
const PERIOD_MIN: Duration = Duration::from_millis(10);

/// Reads the clients of a topology whose other fields have been read.
pub(super) fn read(node: &Node<'_>, topology: &Topology, context: &StepContext<'_>) -> Read<Vec<Clients>> {
    for name in topology.capacity.iter().flat_map(|capacity| capacity.objects.keys()) {
        find_resource(name, context).map_err(|message| {
            node.document.key_error(&format!("/topology/costs/objects/{name}"), message)
        })?;
    }
    let Some(list) = node.fields()?.get("clients") else { return Ok(Vec::new()) };
    if topology.capacity.is_none() {
        return Err(
            list.error("clients need the capacity model; add `costs: {apiserver: {}}` under `topology`")
        );
    }
    let mut all: Vec<Clients> = Vec::new();
    for item in list.items()? {
        let clients = read_clients(&item, topology.nodes.len(), context)?;
        if all.iter().any(|other| other.name == clients.name) {
            return Err(item.error(format!("duplicate client name {:?}", clients.name)));
        }
        all.push(clients);
    }
    if all.iter().map(|clients| clients.pace.replicas).sum::<usize>() > REPLICAS_MAX as usize {
        return Err(list.error(format!("the clients have more than {REPLICAS_MAX} replicas together")));
    }
    Ok(all)
}

fn find_resource<'a>(name: &str, context: &StepContext<'a>) -> Result<&'a Resource, String> {
    let all = || context.schema.resources().iter().chain(context.custom_resources);
    let is_called = |it: &&Resource| it.is_called(name) || it.group_resource().to_string() == name;
    let called = context.schema.find(name).or_else(|| context.custom_resources.iter().find(is_called));
    match called {
        Some(found) if found.group_resource().to_string() == name => Ok(found),
        Some(found) => {
            Err(format!("unknown resource {name:?}; did you mean \"{}\"?", found.group_resource()))
        }
        None => {
            let known: Vec<String> = all().map(|resource| resource.group_resource().to_string()).collect();
            let nearest = document::nearest(name, &known.iter().map(String::as_str).collect::<Vec<_>>())
                .map(str::to_owned);
            let hint = nearest.map_or("for a custom resource, add its CRD under crds".to_owned(), |it| {
                format!("did you mean {it:?}?")
            });
            Err(format!("unknown resource {name:?}; {hint}"))
        }
    }
}

fn read_clients(node: &Node<'_>, nodes: usize, context: &StepContext<'_>) -> Read<Clients> {
    let mut fields = node.fields()?;
    let name_node = fields.require("name")?;
    let name = name_node.text()?.to_owned();
    if name.is_empty() || !name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-') {
        return Err(name_node.error("the name may contain only lowercase letters, digits and '-'"));
    }

    let verb = fields.require("verb")?.word_for("verb", &VERBS)?;
    let resource = find_resource(fields.or("resource", "pods", Node::text)?, context)
        .map_err(|message| node.error(message))?;

    let scopes = ["cluster", "node", "object"].map(|scope| (scope, scope));
    let scope = fields.or("scope", "cluster", |node| node.word_for("scope", &scopes))?;
    let is_node_scoped = scope == "node";
    if is_node_scoped && resource.group_resource().to_string() != "pods" {
        return Err(node.error("`scope: node` selects by spec.nodeName, so it applies only to pods"));
    }
    let label_selector = fields.or("labelSelector", "", |node| {
        let text = node.text()?;
        Selector::parse(text).map(|_| text).map_err(|error| node.error(error.to_string()))
    })?;
    if scope != "cluster" && !matches!(verb, Verb::List | Verb::Watch) {
        return Err(node.error("`scope` applies only to the verbs list and watch"));
    }

    let limit = fields.maybe("limit", read_page_size)?;
    let page_size = fields.maybe("pageSize", read_page_size)?;
    if limit.is_some() && page_size.is_some() {
        return Err(node.error("set either `limit`, for the first page, or `pageSize`, for all pages"));
    }

    let pace = read_pace(&mut fields, verb, nodes, None)?;
    let then = fields.maybe("then", |node| {
        let mut fields = node.fields()?;
        let then = (fields.require("at")?.duration()?, read_pace(&mut fields, verb, nodes, Some(pace))?);
        fields.finish()?;
        if then.1.replicas > pace.replicas {
            Err(node.error("`then` cannot add replicas; use `rollout`"))
        } else {
            Ok(then)
        }
    })?;

    let clients = Clients {
        user: read_user(&mut fields, &name)?,
        name,
        verb,
        resource: GroupVersionResource::new(
            &resource.group,
            &resource.version,
            &resource.group_resource().resource,
        ),
        namespace: fields.text("namespace")?.as_str().into(),
        label_selector: label_selector.into(),
        is_node_scoped,
        is_consistent: fields.or("consistent", true, Node::bool)?,
        is_object_scoped: scope == "object",
        limit: limit.or(page_size),
        reads_all_pages: page_size.is_some(),
        is_synced: fields.or("synced", false, Node::bool)?,
        protobuf: fields.or("protobuf", false, Node::bool)?,
        is_optional: fields.or("optional", false, Node::bool)?,
        pace,
        then,
        from: fields.or("from", Duration::ZERO, Node::duration)?,
        until: fields.maybe("until", Node::duration)?,
        rollout: fields.or("rollout", Duration::ZERO, Node::duration)?,
        timeout: fields.maybe("timeout", short)?,
        retries: fields.or("retries", 10, |node| node.count(RETRIES_MAX))? as u32,
        app_retries: fields.or("appRetries", 0, |node| node.count(RETRIES_MAX))? as u32,
    };
    fields.finish()?;

    match contradiction(&clients, resource, context) {
        Some(message) => Err(node.error(message)),
        None => Ok(clients),
    }
}

fn read_page_size(node: &Node<'_>) -> Read<usize> {
    node.int(1, i32::MAX.into()).map(|size| size as usize)
}

/// Explains the first field that does not fit the others.
fn contradiction(clients: &Clients, resource: &Resource, context: &StepContext<'_>) -> Option<String> {
    let name = resource.group_resource().to_string();

    Some(if !resource.namespaced && !clients.namespace.is_empty() {
        format!("{name} is not namespaced; remove `namespace`")
    } else if clients.until.is_some_and(|until| until <= clients.from) {
        "`until` must be later than `from`".to_owned()
    } else if clients.limit.is_some() && clients.verb != Verb::List {
        "`limit` and `pageSize` apply only to the verb list".to_owned()
    } else if clients.is_synced && clients.verb != Verb::Watch {
        "`synced` applies only to the verb watch".to_owned()
    } else if clients.protobuf && context.schema.find(&name).is_none() {
        format!("{name} is a custom resource, which is not served as protobuf; remove `protobuf`")
    } else {
        return None;
    })
}

/// Reads the replicas and their rate. What is not given stays as it was `before`.
fn read_pace(fields: &mut Fields<'_>, verb: Verb, nodes: usize, before: Option<Pace>) -> Read<Pace> {
    let replicas =
        fields.or("replicas", before.map_or(1, |pace| pace.replicas), |node| match node.value.as_str() {
            Some("perNode") if nodes > 0 => Ok(nodes),
            Some("perNode") => Err(node.error("`replicas: perNode` needs `topology.nodes`")),
            Some(_) => Err(node.error("expected a number or perNode")),
            None => node.count(REPLICAS_MAX),
        })?;
    let every = fields.maybe("every", |node| {
        let period = Some(node.duration()?).filter(|period| *period >= PERIOD_MIN);
        period.map(Rate::Every).ok_or_else(|| node.error("`every` must be at least 10ms"))
    })?;
    let per_second = fields.maybe("perSecond", |node| {
        let rate = Some(node.number()?)
            .filter(|rate| *rate == 0.0 || (0.001..=f64::from(PER_SECOND_MAX)).contains(rate));
        rate.map(Rate::PerSecond)
            .ok_or_else(|| node.error(format!("expected 0, or a rate from 0.001 to {PER_SECOND_MAX}")))
    })?;
    let rate = match (verb == Verb::Watch, every, per_second, before) {
        (true, None, None, _) => Rate::PerSecond(0.0),
        (true, ..) => return Err(fields.node().error("a watch has no `every` or `perSecond`")),
        (false, Some(rate), None, _)
        | (false, None, Some(rate), _)
        | (false, None, None, Some(Pace { rate, .. })) => rate,
        _ => return Err(fields.node().error("set either `every` or `perSecond`")),
    };
    if matches!(rate, Rate::Every(period) if replicas as f64 / period.as_secs_f64() > f64::from(PER_SECOND_MAX))
    {
        let message =
            format!("the replicas would send more than {PER_SECOND_MAX} requests per second; raise `every`");
        return Err(fields.node().error(message));
    }
    Ok(Pace { replicas, rate })
}

fn read_user(fields: &mut Fields<'_>, name: &str) -> Read<User> {
    let account = fields.maybe("serviceAccount", |node| {
        let (namespace, name) =
            node.text()?.split_once('/').ok_or_else(|| node.error("expected NAMESPACE/NAME"))?;
        Ok(service_account(namespace, name))
    })?;
    let mut user = match (account, fields.maybe("user", Node::text)?) {
        (Some(_), Some(_)) => return Err(fields.node().error("set either `serviceAccount` or `user`")),
        (None, Some(user)) => User::new(user, &[]),
        (account, None) => account.unwrap_or_else(|| service_account("default", name)),
    };
    for group in fields.get("groups").map_or(Ok(Vec::new()), |node| node.items())? {
        user.groups.push(group.text()?.into());
    }
    Ok(user)
}
