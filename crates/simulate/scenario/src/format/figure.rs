//! Parses `figures`, the measurements of a run.

use super::model::{FigureKind, FigureSpec, ObjectSelector, PropertySpec};
use controlplane::QueueKind;
use document::{Fields, Node, Read};

pub(super) fn read_figures(node: &Node<'_>, properties: &[PropertySpec]) -> Read<Vec<FigureSpec>> {
    let mut specs: Vec<FigureSpec> = Vec::new();
    for item in node.items()? {
        let mut fields = item.fields()?;
        let name = fields.require("name")?.text()?.to_owned();
        let of = read_figure(&mut fields, properties)?;
        fields.finish()?;
        if specs.iter().any(|other| other.name == name) {
            return Err(item.error(format!("a second figure is named {name:?}")));
        }
        specs.push(FigureSpec { name, of });
    }
    Ok(specs)
}

/// The kinds of figures: name, argument syntax and description.
pub const FIGURES: [(&str, &str, &str); 9] = [
    ("maxLivePods", ": OWNER", "how many live pods the owner and its workloads have at the peak"),
    ("livePods", ": OWNER", "how many they have in the end"),
    (
        "writes",
        " {resource, writer, verb}",
        "committed writes: `create`, `update` or `delete`, by user agents that begin with `writer`",
    ),
    ("amplification", ": OWNER", "writes of controllers per change and replica"),
    ("timeToRecover", ": PROPERTY", "seconds from the end of the faults until the property held for good"),
    ("counter", ": NAME", "the sum of the metrics whose names end like this, of models and of programs"),
    (
        "reactionTime",
        ": OWNER",
        "the longest time in seconds from a change of `spec` until `status.observedGeneration` follows",
    ),
    (
        "value",
        " {kind, namespace, name, expression}",
        "what an expression, as above, comes to in the end for the first object that matches",
    ),
    (
        "load",
        ": WHAT",
        "with costs: `serverQueue`, `etcdQueue`, `cacheQueue` and `clientQueue` at their longest; the longest `wait` in one, and the \
         `recovery` of all after the faults, in seconds; `requestAmplification`, what load sent for each request that it wanted",
    ),
];

/// A measurement of overload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadFigure {
    /// The maximum length of a queue.
    Length(QueueKind),
    /// The longest wait in any queue, in seconds.
    Wait,
    /// Seconds from the end of the faults until no queue was overloaded; no value if one still was at the
    /// end.
    Recovery,
    /// Requests sent by the load, including retries, per intended request.
    Amplification,
}

pub(super) const LOAD_FIGURES: [(&str, LoadFigure); 7] = [
    ("serverQueue", LoadFigure::Length(QueueKind::Server)),
    ("etcdQueue", LoadFigure::Length(QueueKind::Etcd)),
    ("cacheQueue", LoadFigure::Length(QueueKind::Cache)),
    ("clientQueue", LoadFigure::Length(QueueKind::Client)),
    ("wait", LoadFigure::Wait),
    ("recovery", LoadFigure::Recovery),
    ("requestAmplification", LoadFigure::Amplification),
];

fn read_figure(fields: &mut Fields<'_>, properties: &[PropertySpec]) -> Read<FigureKind> {
    let nodes = FIGURES.map(|(name, ..)| fields.get(name));
    let [max_pods, pods, writes, amplification, recover, counter, reaction, value, load] = &nodes;
    if nodes.iter().filter(|node| node.is_some()).count() != 1 {
        let known = FIGURES.map(|(name, ..)| name).join(", ");
        return Err(fields.node().error(format!("a figure measures exactly one of {known}")));
    }
    if let Some(node) = load {
        return node.word(&LOAD_FIGURES).map(FigureKind::Load);
    }
    if let Some(node) = max_pods {
        return read_owner(node).map(FigureKind::MaxLivePods);
    }
    if let Some(node) = pods {
        return read_owner(node).map(FigureKind::LivePods);
    }
    if let Some(node) = amplification {
        return read_owner(node).map(FigureKind::Amplification);
    }
    if let Some(node) = value {
        let mut fields = node.fields()?;
        let expression = fields.require("expression")?;
        let text = expression.text()?.to_owned();
        rules::property::Formula::new(&text).map_err(|why| expression.error(why.to_string()))?;
        let kind = fields.require("kind")?.text()?.to_owned();
        let owner = ObjectSelector { kind, namespace: fields.text("namespace")?, name: fields.text("name")? };
        fields.finish()?;
        return Ok(FigureKind::Value(owner, text));
    }
    if let Some(node) = reaction {
        return read_owner(node).map(FigureKind::ReactionTime);
    }
    if let Some(node) = recover {
        let name = node.text()?;
        let known: Vec<&str> = properties.iter().map(|property| property.name.as_str()).collect();
        return if known.contains(&name) {
            Ok(FigureKind::TimeToRecover(name.to_owned()))
        } else {
            Err(node.error(document::unknown("property", name, &known)))
        };
    }
    if let Some(node) = counter {
        return Ok(FigureKind::Counter(node.text()?.to_owned()));
    }
    let node = writes.as_ref().expect("one of them is given");
    let mut fields = node.fields()?;
    let kinds = [
        ("create", store::EventKind::Created),
        ("update", store::EventKind::Updated),
        ("delete", store::EventKind::Deleted),
    ];
    let figure = FigureKind::Writes {
        resource: fields.text("resource")?,
        writer: fields.text("writer")?,
        kind: fields.maybe("verb", |node| node.word(&kinds))?,
    };
    fields.finish()?;
    Ok(figure)
}

fn read_owner(node: &Node<'_>) -> Read<ObjectSelector> {
    let mut fields = node.fields()?;
    let owner = ObjectSelector {
        kind: fields.text("kind")?,
        namespace: fields.text("namespace")?,
        name: fields.text("name")?,
    };
    fields.finish()?;
    Ok(owner)
}
