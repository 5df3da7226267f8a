//! Parses `behaviours`, which describes how simulated containers behave.

use super::model::BehaviourRule;
use controlplane::HttpStub;
use controlplane::behaviour::{
    BehaviourPatch, ByteUsage, ContainerSelector, DurationRange, ExecStub, ExitBehaviour, RULES_MAX,
};
use document::{Fields, Node, Read};
use object::Quantity;
use std::time::Duration;

/// Parses the list of behaviours.
pub(crate) fn read_behaviours(node: &Node<'_>) -> Read<Vec<BehaviourRule>> {
    let rules = node.items()?;
    if rules.len() > RULES_MAX {
        return Err(node.error(format!("a scenario can have at most {RULES_MAX} rules under behaviours")));
    }
    rules.iter().map(read_behaviour).collect()
}

fn read_behaviour(node: &Node<'_>) -> Read<BehaviourRule> {
    let mut fields = node.fields()?;
    let at = fields.or("at", Duration::ZERO, Node::duration)?;
    let target = fields.or("pods", ContainerSelector::default(), read_target)?;
    let behaviour = BehaviourPatch {
        image_missing: fields.maybe("imageMissing", Node::bool)?,
        ready_after: fields.maybe("readyAfter", |node| {
            if *node.value == "never" { Ok(None) } else { read_span(node).map(Some) }
        })?,
        course: read_course(&mut fields)?,
        stop: fields.maybe("stopsAfter", read_span)?,
        cpu_milli: fields.maybe("cpu", read_cores)?,
        memory: fields.maybe("memory", read_use)?,
        disk: fields.maybe("disk", read_use)?,
        log: fields.maybe("log", |node| node.text().map(Into::into))?,
        replies: fields.or("exec", Vec::new(), |node| node.items()?.iter().map(read_reply).collect())?,
        pages: fields.or("http", Vec::new(), |node| node.items()?.iter().map(read_page).collect())?,
    };
    fields.finish()?;
    Ok(BehaviourRule { at, target, behaviour })
}

/// Parses the response to an exec in the container.
fn read_reply(node: &Node<'_>) -> Read<ExecStub> {
    let mut fields = node.fields()?;
    let reply = ExecStub {
        command: fields.require("command")?.text()?.into(),
        output: fields.text("output")?.into(),
        stderr: fields.text("stderr")?.into(),
        code: fields.or("code", 0, |node| node.int(0, 255))?.try_into().unwrap_or(u8::MAX),
    };
    fields.finish()?;
    Ok(reply)
}

/// Parses the HTTP response for a path.
fn read_page(node: &Node<'_>) -> Read<HttpStub> {
    let mut fields = node.fields()?;
    let page = HttpStub {
        path: fields.or("path", "/".to_owned(), |node| node.text().map(str::to_owned))?.into(),
        output: fields.text("output")?.into(),
        code: fields.or("code", 200, |node| node.int(200, 599))?.try_into().unwrap_or(200),
    };
    fields.finish()?;
    Ok(page)
}

pub(super) fn read_target(node: &Node<'_>) -> Read<ContainerSelector> {
    let mut fields = node.fields()?;
    let label = fields.maybe("label", |node| {
        let pair = node.text()?.split_once('=');
        pair.map(|(key, value)| (key.into(), value.into()))
            .ok_or_else(|| node.error("invalid label: expected KEY=VALUE"))
    })?;
    let target = ContainerSelector {
        namespace: fields.text("namespace")?.into(),
        label,
        name_prefix: fields.text("namePrefix")?.into(),
        image: fields.text("image")?.into(),
        container: fields.text("container")?.into(),
    };
    fields.finish()?;
    Ok(target)
}

/// Parses how the container exits, if it does.
fn read_course(fields: &mut Fields<'_>) -> Read<Option<ExitBehaviour>> {
    let exits = fields.maybe("exits", |node| {
        if *node.value == "never" {
            return Ok(ExitBehaviour::Forever);
        }
        let mut fields = node.fields()?;
        let after = read_span(&fields.require("after")?)?;
        let code = fields.or("code", 0, |node| node.int(0, 255))?;
        fields.finish()?;
        Ok(ExitBehaviour::Exits { after, code: i32::try_from(code).unwrap_or(255) })
    })?;
    let killed =
        fields.maybe("oomKilledAfter", |node| Ok(ExitBehaviour::OomKilled { after: read_span(node)? }))?;
    let hangs = fields.maybe("hangsAfter", |node| Ok(ExitBehaviour::Hangs { after: read_span(node)? }))?;
    let mut given = [exits, killed, hangs].into_iter().flatten();
    match (given.next(), given.next()) {
        (course, None) => Ok(course),
        _ => Err(fields.node().error("set only one of exits, oomKilledAfter and hangsAfter")),
    }
}

/// Parses resource usage: `{start: 64Mi, growthPerSecond: 1Mi, max: 2Gi}`, or a single quantity.
fn read_use(node: &Node<'_>) -> Read<ByteUsage> {
    if node.value.as_map().is_none() {
        return Ok(ByteUsage::steady(read_bytes(node)?));
    }
    let mut fields = node.fields()?;
    let growth_bytes_per_s = read_bytes(&fields.require("growthPerSecond")?)?;
    let bytes_max = read_bytes(&fields.require("max")?)?;
    let start_bytes = fields.or("start", 0, read_bytes)?;
    fields.finish()?;
    Ok(ByteUsage { start_bytes, growth_bytes_per_s, bytes_max })
}

/// Parses a CPU quantity as millicores.
fn read_cores(node: &Node<'_>) -> Read<i64> {
    Ok(read_amount(node)?.milli_value())
}

fn read_bytes(node: &Node<'_>) -> Read<i64> {
    Ok(read_amount(node)?.value())
}

fn read_amount(node: &Node<'_>) -> Read<Quantity> {
    let amount = Quantity::of(node.value).map_err(|error| node.error(error.to_string()))?;
    if amount.is_negative() { Err(node.error("the quantity must not be negative")) } else { Ok(amount) }
}

/// Parses a range of durations: `{min: 1s, max: 5s}`, or a single duration.
fn read_span(node: &Node<'_>) -> Read<DurationRange> {
    if node.value.as_map().is_none() {
        let only = node.duration()?;
        return Ok(DurationRange::new(only, only));
    }
    let mut fields = node.fields()?;
    let min = fields.require("min")?.duration()?;
    let max = fields.require("max")?.duration()?;
    fields.finish()?;
    if max < min {
        Err(node.error("max must not be less than min"))
    } else {
        Ok(DurationRange::new(min, max))
    }
}
