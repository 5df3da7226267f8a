//! `seaworthy codes`: the registry of finding codes.

use crate::outcome::CommandOutput;
use crate::output::Format;
use crate::short_help::Brief;
use clap::Args;
use pipeline::failure::Failure;
use report::Code;
use serde_json::json;

/// List the finding codes of all commands
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  # List every code with its meaning
  seaworthy codes

  # Print the list for a script
  seaworthy codes -o json")]
pub(crate) struct CodesArgs {
    /// The output format: text, json or markdown
    #[arg(long, short = 'o', value_name = "FORMAT", default_value = "text", hide_possible_values = true)]
    #[arg(brief = "Print text, json or markdown")]
    format: Format,
}

pub(crate) fn run(args: &CodesArgs) -> Result<CommandOutput, Failure> {
    let rows = Code::all()
        .iter()
        .map(|code| (code.as_str(), code.outcome().to_string(), code.family().commands(), code.meaning()));
    Ok(CommandOutput::Text(match args.format {
        Format::Text => rows
            .map(|(code, outcome, commands, meaning)| {
                format!("{code:<32} {outcome:<5} {meaning} ({commands})\n")
            })
            .collect(),
        Format::Json => {
            let codes = rows.map(|(code, outcome, commands, meaning)| {
                json!({"name": code, "outcome": outcome, "commands": commands, "meaning": meaning})
            });
            format!("{:#}\n", json!({"codes": codes.collect::<Vec<_>>()}))
        }
        Format::Markdown => {
            let row = |(code, outcome, commands, meaning)| {
                format!("| `{code}` | {outcome} | `{commands}` | {meaning} |\n")
            };
            "| Code | Highest severity | Reported by | Meaning |\n|---|---|---|---|\n".to_owned()
                + &rows.map(row).collect::<String>()
        }
        _ => return Err(Failure::usage("--format must be text, json or markdown")),
    }))
}
