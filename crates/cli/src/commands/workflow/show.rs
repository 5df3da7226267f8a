//! `seaworthy workflow show`: prints the plan of a workflow, with templates and parameters expanded.

use super::{ChoiceArgs, FilesArgs};
use crate::outcome::CommandOutput;
use crate::short_help::Brief;
use clap::Args;
use object::{Value, yaml};
use pipeline::failure::Failure;
use workflow::expression::{EvalError, Scope, text};
use workflow::{Action, FieldError, Plan, PlanError, Retry, Step};

const EXAMPLES: &str = "\
Examples:
  # Show the steps; parameters without a default need a value
  seaworthy workflow show smoke.yaml --config url=https://shop.example.com

  # Print the workflow as YAML, with its templates expanded
  seaworthy workflow show load-test.yaml --with templates/ --yaml";

/// Show the steps of a workflow without running them
///
/// The steps are listed in the order in which they would run, with templates and parameters expanded.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(super) struct ShowArgs {
    #[command(flatten)]
    files: FilesArgs,

    #[command(flatten)]
    choice: ChoiceArgs,

    /// Print the whole workflow as YAML, with its templates expanded
    #[arg(long)]
    #[arg(brief = "Print YAML, with the templates expanded")]
    yaml: bool,
}

pub(super) fn run(args: &ShowArgs) -> Result<CommandOutput, Failure> {
    let library = args.files.read_valid()?;
    let mut output = String::new();
    for (workflow, overrides) in args.choice.choose(&library)? {
        let plan = Plan::new(&library, workflow, &overrides, &Scope::default());
        let plan = plan.map_err(|error| {
            let failure = Failure::usage(format!("{}: workflow {}: {error}", workflow.file, workflow.name));
            match error {
                PlanError::Parameters(_)
                | PlanError::Expression(FieldError { source: EvalError::UnsetParameter { .. }, .. }) => {
                    failure.hint("set a parameter with --config NAME=VALUE")
                }
                _ => failure,
            }
        })?;
        if args.yaml {
            let mut whole = workflow.value.clone();
            whole.set(&["spec"], plan.spec);
            output += &format!("---\n{}", yaml::to_string(&redact::without_secrets(&mask_numbers(&whole))));
        } else {
            output += &format!("{} ({})\n", plan.name, workflow.file);
            let mut listed = String::new();
            write_steps(&plan.root, 1, &mut listed);
            output += &redact::text(&listed);
        }
    }
    Ok(CommandOutput::Text(output))
}

/// Masks the numbers that are secrets, such as a sensitive `integer` parameter. Redaction searches only strings.
fn mask_numbers(value: &Value) -> Value {
    match value {
        Value::Int(_) | Value::Float(_) if redact::text(&text(value)) == redact::MASK => redact::MASK.into(),
        Value::List(list) => list.iter().map(mask_numbers).collect(),
        Value::Map(map) => map.iter().map(|(key, item)| (key.clone(), mask_numbers(item))).collect(),
        other => other.clone(),
    }
}

fn write_steps(steps: &[Step], depth: usize, out: &mut String) {
    let indent = "  ".repeat(depth);
    for step in steps {
        let depth = if step.name.is_empty() {
            depth
        } else {
            *out += &format!("{indent}- {}{}\n", step.name, modifiers(step));
            depth + 1
        };
        for action in &step.actions {
            write_action(action, depth, out);
        }
    }
}

/// Describes a step's condition, timeout, retries and flags.
fn modifiers(step: &Step) -> String {
    let words = [
        step.condition.as_ref().map(|condition| format!("if {condition}")),
        step.is_negative.then(|| "must fail".to_owned()),
        step.is_optional.then(|| "optional".to_owned()),
        step.is_paused.then(|| "paused".to_owned()),
        step.timeout.as_ref().map(|timeout| format!("timeout {timeout}")),
        step.retry.as_ref().map(|Retry { count, until }| format!("retry until {until}, count {count}")),
    ];
    let words: Vec<String> = words.into_iter().flatten().collect();
    if words.is_empty() { String::new() } else { format!(" ({})", words.join(", ")) }
}

fn write_action(action: &Action, depth: usize, out: &mut String) {
    let indent = "  ".repeat(depth);
    let mut line = |text: String| *out += &format!("{indent}{text}\n");

    match action {
        Action::Delay(time) => line(format!("waits {time}")),
        Action::Content(content) => {
            if content["git"].as_map().is_some() {
                line(
                    format!("fetches {} {}", content["git"]["uri"].str(), content["git"]["revision"].str())
                        .trim_end()
                        .to_owned(),
                );
            }
            for file in content["files"].items() {
                line(format!("writes {}", file["path"].str()));
            }
            for tarball in content["tarball"].items() {
                line(format!("unpacks {} into {}", tarball["url"].str(), tarball["path"].str()));
            }
        }
        Action::Services(services) => {
            for (name, service) in services.entries() {
                line(format!("starts service {name}: {}", service["image"].str()));
            }
        }
        Action::Run(container) => {
            let image = container["image"].as_str().unwrap_or("the default image");
            let words = |name: &str| container[name].items().iter().map(text).collect::<Vec<_>>().join(" ");
            let command = match container["shell"].as_str() {
                Some(script) if script.trim().lines().count() > 1 => {
                    format!("a script of {} lines", script.trim().lines().count())
                }
                Some(script) => script.trim().to_owned(),
                None => format!("{} {}", words("command"), words("args")).trim().to_owned(),
            };
            line(format!("runs in {image}: {command}"));
        }
        Action::Execute(execute) => {
            for entry in execute["workflows"].items() {
                let name = entry["name"]
                    .as_str()
                    .map_or_else(|| object::json::to_string(&entry["selector"]), str::to_owned);
                line(format!("runs workflow {name}{}", matrix_summary(entry)));
            }
        }
        Action::Parallel(parallel) => {
            line(format!("runs in parallel{}:", matrix_summary(parallel)));
            if let Ok(inner) = Plan::worker_steps(parallel) {
                write_steps(&inner, depth + 1, out);
            }
        }
        Action::Steps(inner) => write_steps(inner, depth, out),
        Action::Artifacts(artifacts) => line(format!(
            "saves artifacts {}",
            artifacts["paths"].items().iter().map(text).collect::<Vec<_>>().join(", ")
        )),
    }
}

fn matrix_summary(strategy: &Value) -> String {
    let parts =
        ["count", "maxCount", "matrix", "shards"].into_iter().filter(|part| !strategy[*part].is_null());
    let parts: Vec<String> =
        parts.map(|part| format!("{part} {}", object::json::to_string(&strategy[part]))).collect();
    if parts.is_empty() { String::new() } else { format!(" ({})", parts.join(", ")) }
}
