//! Parses processing costs, the capacity of the control plane, and load.

use super::Loader;
use controlplane::{Capacity, Costs, EtcdCapacity, Population, ServerCapacity, Traffic};
use document::{Document, Fields, Node, Read};
use object::{Quantity, Value};
use schema::Verb;
use std::ops::RangeInclusive;
use std::time::Duration;

/// The maximum request rate of one load.
pub(super) const PER_SECOND_MAX: u32 = 20_000;
/// The `kind` of the file that `seaworthy calibrate` writes.
pub const PROFILE_KIND: &str = "CostProfile";
/// The fields of `costs` that turn the capacity model on.
const CAPACITY_FIELDS: [&str; 4] = ["profile", "apiserver", "etcd", "objects"];
/// etcd's limit on the size of a request.
const OBJECT_BYTES_MAX: u64 = 3 << 19;
const BACKGROUND_MAX: u32 = 10_000_000;
const NAMESPACES_MAX: usize = 10_000;
const WATCH_BYTES_MAX: u64 = 1 << 30;
/// A memory limit or quota below this range lacks its unit.
const LIMIT_BYTES: RangeInclusive<u64> = 1 << 20..=1 << 50;

pub(super) fn short(node: &Node<'_>) -> Read<Duration> {
    Some(node.duration()?)
        .filter(|time| *time <= Duration::from_secs(60))
        .ok_or_else(|| node.error("a cost must be at most 1m"))
}

fn bytes(node: &Node<'_>, range: RangeInclusive<u64>) -> Read<u64> {
    let (least, most) = range.into_inner();
    let quantity = Quantity::of(node.value).map_err(|error| node.error(error.to_string()))?;
    let bytes = u64::try_from(quantity.value()).ok().filter(|bytes| (least..=most).contains(bytes));
    bytes.ok_or_else(|| {
        node.error(format!("expected a size from {least} to {most} bytes, such as 8Ki or 16Gi"))
    })
}

pub(super) fn read_costs(node: &Node<'_>, load: Loader<'_>) -> Read<(Costs, Option<Capacity>)> {
    let mut fields = node.fields()?;
    let has_capacity = CAPACITY_FIELDS.iter().any(|name| !node.value[*name].is_null());
    let mut costs = if has_capacity { Capacity::default_costs() } else { Costs::default() };
    let mut capacity = Capacity::default();
    match fields.get("profile") {
        // A self-contained scenario has the contents instead of the path.
        Some(profile) if profile.value.as_map().is_some() => {
            read_profile(&profile, &mut costs, &mut capacity)?
        }
        Some(path) => {
            let text = load(path.text()?).map_err(|error| path.error(error.to_string()))?;
            let (document, value) = Document::parse(path.text()?, &text)?;
            read_profile(&document.root(&value), &mut costs, &mut capacity)?;
        }
        None => {}
    }
    read_fields(fields, &mut costs, &mut capacity)?;
    Ok((costs, has_capacity.then_some(capacity)))
}

fn read_profile(node: &Node<'_>, costs: &mut Costs, capacity: &mut Capacity) -> Read<()> {
    let mut fields = node.fields()?;
    fields.header(PROFILE_KIND)?;
    fields.text("description")?;
    read_fields(fields.require("costs")?.fields()?, costs, capacity)?;
    fields.finish()
}

fn read_times<const N: usize>(
    fields: &mut Fields<'_>,
    times: [(&'static str, &mut Duration); N],
) -> Read<()> {
    times.into_iter().try_for_each(|(name, time)| fields.or(name, *time, short).map(|read| *time = read))
}

/// Overwrites the values that are given.
fn read_fields(mut fields: Fields<'_>, costs: &mut Costs, capacity: &mut Capacity) -> Read<()> {
    costs.cores = fields.or("cores", costs.cores.into(), |node| node.int(1, 1024))? as u32;
    let times = [
        ("request", &mut costs.request),
        ("object", &mut costs.object),
        ("commit", &mut costs.commit),
        ("cacheEvent", &mut costs.cache_event),
        ("clientEvent", &mut costs.client_event),
        ("conversion", &mut costs.conversion),
    ];
    read_times(&mut fields, times)?;
    if let Some(node) = fields.get("apiserver") {
        read_server(node.fields()?, &mut capacity.server)?;
    }
    if let Some(node) = fields.get("etcd") {
        read_etcd(node.fields()?, &mut capacity.etcd)?;
    }
    for (resource, node) in fields.get("objects").map_or(Ok(Vec::new()), |node| node.entries())? {
        capacity.objects.insert(resource.to_owned(), read_population(&node)?);
    }
    fields.finish()
}

fn read_population(node: &Node<'_>) -> Read<Population> {
    let mut fields = node.fields()?;
    let population = Population {
        size: fields.maybe("size", |node| bytes(node, 1..=OBJECT_BYTES_MAX))?,
        background: fields.or("background", 0, |node| node.count(BACKGROUND_MAX))? as u64,
        namespaces: fields.or("namespaces", Vec::new(), read_namespaces)?,
        labels: fields.or("labels", Value::Null, read_labels)?,
        controller_event: fields.maybe("controllerEvent", short)?,
    };
    fields.finish()?;

    if population.size.is_none() && population.background > 0 {
        return Err(node.error("background objects need a size, such as `size: 8Ki`"));
    }
    Ok(population)
}

fn read_namespaces(node: &Node<'_>) -> Read<Vec<String>> {
    let read = |item: &Node<'_>| {
        let name = item.text()?;
        match object::names::dns1123_label_errors(name).first() {
            Some(error) => Err(item.error(format!("invalid namespace {name:?}: {error}"))),
            None => Ok(name.to_owned()),
        }
    };

    let items = node.items()?;
    if !(1..=NAMESPACES_MAX).contains(&items.len()) {
        return Err(node.error(format!("expected 1 to {NAMESPACES_MAX} namespaces")));
    }
    items.iter().map(read).collect()
}

fn read_labels(node: &Node<'_>) -> Read<Value> {
    for (_, value) in node.entries()? {
        value.text()?;
    }
    Ok(node.value.clone())
}

fn read_server(mut fields: Fields<'_>, server: &mut ServerCapacity) -> Read<()> {
    let times = [
        ("connection", &mut server.connection),
        ("reject", &mut server.reject),
        ("write", &mut server.write),
        ("writePerKiB", &mut server.write_per_kib),
        ("encodePerKiB", &mut server.encode_per_kib),
        ("decodePerKiB", &mut server.decode_per_kib),
        ("scan", &mut server.scan),
        ("watchEvent", &mut server.watch_event),
        ("watchEventPerKiB", &mut server.watch_event_per_kib),
        ("watchFilter", &mut server.watch_filter),
        ("startup", &mut server.startup),
    ];
    read_times(&mut fields, times)?;
    server.memory = fields.maybe("memory", |node| bytes(node, LIMIT_BYTES))?.or(server.memory);
    server.watch_memory =
        fields.or("watchMemory", server.watch_memory, |node| bytes(node, 0..=WATCH_BYTES_MAX))?;
    for (name, percent) in [
        ("protobufTimePercent", &mut server.protobuf_time_percent),
        ("protobufSizePercent", &mut server.protobuf_size_percent),
    ] {
        *percent = fields.or(name, (*percent).into(), |node| node.int(1, 1_000))? as u32;
    }
    server.priority_and_fairness =
        fields.or("priorityAndFairness", server.priority_and_fairness, Node::bool)?;
    for (name, seats) in [
        ("maxRequestsInflight", &mut server.reads_max),
        ("maxMutatingRequestsInflight", &mut server.writes_max),
    ] {
        *seats = fields.or(name, (*seats).into(), |node| node.int(1, 100_000))? as u32;
    }
    fields.finish()
}

fn read_etcd(mut fields: Fields<'_>, etcd: &mut EtcdCapacity) -> Read<()> {
    let times = [
        ("readPerKiB", &mut etcd.read_per_kib),
        ("compaction", &mut etcd.compaction),
        ("defragmentPerGiB", &mut etcd.defragment_per_gib),
    ];
    read_times(&mut fields, times)?;
    etcd.quota = fields.or("quota", etcd.quota, |node| bytes(node, LIMIT_BYTES))?;
    let every = fields.maybe("defragmentEvery", Node::duration)?.or(etcd.defragment_every);
    etcd.defragment_every = every.filter(|period| !period.is_zero());
    fields.finish()
}

pub(super) fn read_traffic(fields: &mut Fields<'_>) -> Read<Traffic> {
    let verbs = [("get", Verb::Get), ("list", Verb::List), ("update", Verb::Update)];
    Ok(Traffic {
        verb: fields.or("verb", Verb::Update, |node| node.word_for("verb", &verbs))?,
        resource: fields.or("resource", "pods", Node::text)?.to_owned(),
        per_second: fields.require("perSecond")?.count(PER_SECOND_MAX)? as u32,
        timeout: fields.or("timeout", Duration::from_secs(10), short)?,
        retries: fields.or("retries", 0, |node| node.count(20))? as u32,
    })
}
