//! Reads a rule file.

use document::{Document, DocumentError, Fields, Node, Read};
use object::{OrderBy, Selector};
use report::{Code, Impact, Outcome};

use super::Owners;
use super::examples::Example;
use super::expression::Compiler;
use super::inputs::Inputs;
use super::upgrade_data::DataFile;
use super::{FileRule, Grace, KindName, RuleFile, States};
use crate::check::{Check, Layer};
use crate::parameters;

const UPGRADE_DATA: &str = "UpgradeData";
const RULES_MAX: usize = 1_000;
/// Each variable can add a level of recursion to an evaluation.
const VARIABLES_MAX: usize = 16;
const CODE_LENGTHS: std::ops::RangeInclusive<usize> = 3..=64;

pub(super) fn file(name: &str, text: &str, owners: Owners) -> Read<RuleFile> {
    let mut file = RuleFile {
        name: name.to_owned(),
        text: text.to_owned(),
        rules: Vec::new(),
        replaces_conventions: Vec::new(),
        states: Vec::new(),
        examples: Vec::new(),
        upgrade_data: DataFile::default(),
    };
    let mut has_upgrade_data = false;

    for (document, value) in Document::parse_all(name, text).map_err(|error| with_advice(error, text))? {
        if let Some(error) = document.repeated().next() {
            return Err(error);
        }

        let mut fields = document.root(&value).fields()?;
        if value["kind"] == UPGRADE_DATA {
            fields.header(UPGRADE_DATA)?;
            file.upgrade_data.read(&mut fields, |node| rule(node, text, "", owners.of_upgrade_data))?;
            fields.finish()?;
            has_upgrade_data = true;
            continue;
        }

        fields.header("RuleSet")?;
        let documentation = fields.text("documentation")?;
        file.replaces_conventions.extend(fields.or("replacesConventions", Vec::new(), kinds)?);
        let states = fields.or("states", Vec::new(), Node::items)?;
        let rules = fields.or("rules", Vec::new(), Node::items)?;
        let examples = fields.or("tests", Vec::new(), Node::items)?;
        fields.finish()?;

        if let Some(excess) = rules.get(RULES_MAX - file.rules.len()) {
            return Err(excess.error(format!("a file can have at most {RULES_MAX} rules")));
        }
        for node in &rules {
            file.rules.push(rule(node, text, &documentation, owners.of_rules)?);
        }
        for node in &states {
            file.states.push(States::read(node)?);
        }
        for node in &examples {
            file.examples.push(Example::read(node)?);
        }
    }

    if file.rules.is_empty()
        && file.replaces_conventions.is_empty()
        && file.states.is_empty()
        && !has_upgrade_data
    {
        return Err(DocumentError::of_file(
            name,
            "the file has no rules; `seaworthy rules new` writes an example",
        ));
    }
    Ok(file)
}

/// YAML reads an unquoted `{{ value }}` as a map, and an unquoted `!expression` as a tag.
fn with_advice(mut error: DocumentError, text: &str) -> DocumentError {
    let line = error.position.and_then(|position| text.lines().nth(position.line.saturating_sub(1)));
    let line = line.unwrap_or_default();
    if [": {{", "- {{", ": !", " ? "].iter().any(|part| line.contains(part)) {
        error.message += "; put the value in double quotes";
    }
    error
}

/// Reads a rule, which may have a built-in code of `check`.
fn rule(node: &Node<'_>, text: &str, documentation: &str, check: &Check) -> Read<FileRule> {
    let mut fields = node.fields()?;
    let [code_node, kinds_node, require, message, remedy] =
        ["code", "kinds", "require", "message", "remedy"].map(|name| fields.require(name));
    let [variables, when, since] = ["variables", "when", "since"].map(|name| fields.get(name));
    let description = fields.text("description")?;
    let why = fields.text("why")?;
    let severities = [("fail", Outcome::Fail), ("warn", Outcome::Warn)];
    let severity = fields.or("severity", Outcome::Fail, |node| node.word(&severities))?;
    let layers = Layer::ALL.map(|layer| (layer.as_str(), layer));
    let layer = fields.or("layer", Layer::Compute, |node| node.word(&layers))?;
    let impact = fields.maybe("impact", impact)?;
    let grace = fields.or("grace", Grace::None, grace)?;
    let namespaces = namespaces(&mut fields)?;
    let selector = fields.or("selector", Selector::everything(), |node| {
        Selector::parse(node.text()?).map_err(|error| node.error(format!("invalid label selector: {error}")))
    })?;
    let checks_terminating = fields.or("terminating", false, Node::bool)?;
    // A misspelled field is more useful to report than the missing one.
    fields.finish()?;
    if let (Some(since), Grace::None) = (&since, grace) {
        return Err(since.error("`since` is the start of a grace period, so the rule also needs `grace`"));
    }

    let code = code(&code_node?, check)?;
    let kinds_node = kinds_node?;
    let kinds = kinds(&kinds_node)?;

    let mut compiler = Compiler::new(text, &kinds, line_of(&kinds_node));
    let mut rule = FileRule {
        code,
        kinds,
        variables: in_file_order(variables.as_ref())?
            .iter()
            .map(|(name, node)| compiler.variable(name, node))
            .collect::<Read<_>>()?,
        when: when.map(|node| compiler.boolean(&node)).transpose()?,
        require: compiler.boolean(&require?)?,
        since: since.map(|node| compiler.time(&node)).transpose()?,
        message: compiler.template(&message?)?,
        remedy: one_or_more(&remedy?)?.iter().map(|step| compiler.template(step)).collect::<Read<_>>()?,
        related: compiler.related,
        inputs: Inputs::default(),
        kind_lines: compiler.kind_lines,
        field_uses: compiler.field_uses,
        condition_uses: compiler.condition_uses,
        file: node.document.file.clone(),
        line: line_of(node),
        documentation: documentation.to_owned(),
        description,
        why,
        severity,
        layer,
        grace,
        impact,
        namespaces,
        selector,
        checks_terminating,
    };

    let conditions = rule.when.iter().chain([&rule.require]).chain(&rule.since);
    rule.inputs = Inputs::of(rule.variables.iter().chain(conditions));

    // The texts do not decide the result, but their queries must find their objects too.
    let parts = rule.remedy.iter().chain([&rule.message]).flat_map(|template| &template.parts);
    rule.inputs.has_other_namespaces |= Inputs::of(parts.map(|(_, part)| part)).has_other_namespaces;

    let out_of_scope = rule.kinds_outside_namespaces(&[]);
    if out_of_scope.len() == rule.kinds.len() {
        return Err(node.document.key_error(&format!("{}/namespaces", node.pointer), &out_of_scope[0]));
    }
    Ok(rule)
}

pub(super) fn line_of(node: &Node<'_>) -> usize {
    node.error("").position.map_or(0, |position| position.line)
}

/// Reads a non-empty list, or a single value that stands for a list of one.
pub(super) fn one_or_more<'a>(node: &Node<'a>) -> Read<Vec<Node<'a>>> {
    let items = if node.value.as_list().is_some() { node.items()? } else { vec![node.clone()] };
    if items.is_empty() { Err(node.error("this list must not be empty")) } else { Ok(items) }
}

fn in_file_order<'a>(variables: Option<&Node<'a>>) -> Read<Vec<(&'a str, Node<'a>)>> {
    let mut entries = variables.map(Node::entries).transpose()?.unwrap_or_default();
    entries.order_by_key(|(_, node)| node.error("").position);
    match entries.get(VARIABLES_MAX) {
        Some((_, excess)) => Err(excess.error(format!("a rule can have at most {VARIABLES_MAX} variables"))),
        None => Ok(entries),
    }
}

fn code(node: &Node<'_>, check: &Check) -> Read<String> {
    let code = node.text()?;
    let is_valid = CODE_LENGTHS.contains(&code.len())
        && code.starts_with(|first: char| first.is_ascii_uppercase())
        && code.bytes().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == b'_');
    if !is_valid {
        return Err(node.error(format!(
            "invalid code {code:?}; use {} to {} capital letters, digits and underscores, as in \
             NAMESPACE_WITHOUT_QUOTA",
            CODE_LENGTHS.start(),
            CODE_LENGTHS.end()
        )));
    }
    if Code::parse(code).is_some() && check.rule(code).is_none() {
        return Err(
            node.error(format!("{code} is a built-in finding code; choose another code for this rule"))
        );
    }
    Ok(code.to_owned())
}

pub(super) fn kinds(node: &Node<'_>) -> Read<Vec<KindName>> {
    let kind = |node: &Node<'_>| KindName::parse(node.text()?).map_err(|error| node.error(error.to_string()));
    one_or_more(node)?.iter().map(kind).collect()
}

fn namespaces(fields: &mut Fields<'_>) -> Read<Vec<String>> {
    let pattern = |node: &Node<'_>| {
        let pattern = node.text()?;
        let is_allowed = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, b'-' | b'*');
        if pattern.is_empty() || !pattern.bytes().all(is_allowed) {
            return Err(node.error(format!(
                "invalid namespace {pattern:?}; expected a name, in which * stands for any text, as in prod-*"
            )));
        }
        Ok(pattern.to_owned())
    };
    fields.or("namespaces", Vec::new(), one_or_more)?.iter().map(pattern).collect()
}

fn grace(node: &Node<'_>) -> Read<Grace> {
    let fixed = || parameters::parse_duration(node.value.str()).map(Grace::Fixed);
    let grace = if *node.value == "default" { Some(Grace::Default) } else { fixed() };
    grace.ok_or_else(|| node.error("grace must be a duration such as 10m or 2d, or the word `default`"))
}

fn impact(node: &Node<'_>) -> Read<Impact> {
    node.word(&[
        ("outage", Impact::Outage),
        ("unavailable", Impact::Unavailable),
        ("degraded", Impact::Degraded),
        ("at-risk", Impact::AtRisk),
    ])
}
