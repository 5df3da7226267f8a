//! Parses processing costs and load.

use controlplane::{Costs, Traffic};
use document::{Fields, Node, Read};
use schema::Verb;
use std::time::Duration;

/// The maximum request rate of one load.
const PER_SECOND_MAX: u32 = 20_000;

fn short(node: &Node<'_>) -> Read<Duration> {
    Some(node.duration()?)
        .filter(|time| *time <= Duration::from_secs(60))
        .ok_or_else(|| node.error("a cost must be at most 1m"))
}

pub(super) fn read_costs(node: &Node<'_>) -> Read<Costs> {
    let (mut fields, mut costs) = (node.fields()?, Costs::default());
    costs.cores = fields.or("cores", costs.cores.into(), |node| node.int(1, 1024))? as u32;
    for (name, cost) in [
        ("request", &mut costs.request),
        ("object", &mut costs.object),
        ("commit", &mut costs.commit),
        ("cacheEvent", &mut costs.cache_event),
        ("clientEvent", &mut costs.client_event),
        ("conversion", &mut costs.conversion),
    ] {
        *cost = fields.or(name, *cost, short)?;
    }
    fields.finish()?;
    Ok(costs)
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
