//! `seaworthy explain`: the documentation of a finding code. The manual's page of each code is its Markdown
//! form.

use crate::flags::ConfigArgs;
use crate::outcome::CommandOutput;
use crate::short_help::Brief;
use clap::{Args, ValueEnum};
use pipeline::failure::Failure;
use report::write::sentence;
use report::{Code, Outcome, Rule};
use rules::{Check, FileRule, Grace, Parameter};
use serde_json::json;

const EXAMPLES: &str = "\
Examples:
  # Explain a code from a report
  seaworthy explain POD_CRASH_LOOP

  # Find the codes for a reason that kubectl shows
  seaworthy explain ImagePullBackOff";

const WIDTH: usize = 80;

/// Explain a finding code: its causes and how to fix it
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ExplainArgs {
    /// A finding code, or a Kubernetes reason such as CrashLoopBackOff
    #[arg(value_name = "CODE")]
    #[arg(brief = "A finding code, or a reason such as CrashLoopBackOff")]
    name: String,

    /// The output format
    #[arg(long, short = 'o', value_name = "FORMAT", default_value = "text")]
    #[arg(brief = "The output format")]
    format: PageFormat,

    #[command(flatten)]
    config: ConfigArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum PageFormat {
    Text,
    Json,
    Markdown,
}

pub(crate) fn run(args: &ExplainArgs) -> Result<CommandOutput, Failure> {
    let code = args.name.to_ascii_uppercase().replace('-', "_");
    if Code::parse(&code).is_none() {
        let config = args.config.sources().load()?;
        let own: Vec<&FileRule> = config.rules().rules().filter(|rule| rule.code == code).collect();
        if !own.is_empty() {
            return Ok(CommandOutput::Text(redact::text(&user_rules(&own, args.format))));
        }
    }
    let pages: Vec<Page> = codes_named(&args.name)?.into_iter().map(Page::of).collect();
    let joined = |render: fn(&Page) -> String| pages.iter().map(render).collect::<Vec<_>>().join("\n");
    Ok(CommandOutput::Text(match args.format {
        PageFormat::Text if pages.len() > 1 => {
            let codes: Vec<&str> = pages.iter().map(|page| page.code.as_str()).collect();
            let heading = format!("{} codes report {}: {}", codes.len(), args.name, codes.join(", "));
            format!("{}\n{}", wrapped("", &heading), joined(Page::text))
        }
        PageFormat::Text => joined(Page::text),
        PageFormat::Markdown => joined(Page::markdown),
        PageFormat::Json => {
            format!("{:#}\n", json!({"codes": pages.iter().map(Page::json).collect::<Vec<_>>()}))
        }
    }))
}

/// Describes the user's rules with one code.
fn user_rules(rules: &[&FileRule], format: PageFormat) -> String {
    let kinds = |rule: &FileRule| rule.kinds.iter().map(ToString::to_string).collect::<Vec<_>>();
    let json = |rule: &&FileRule| {
        json!({
            "name": rule.code, "outcome": rule.severity.as_str(), "check": rules::USER_RULES, "meaning": rule.message(),
            "description": rule.description, "why": rule.why, "kinds": kinds(rule), "require": rule.require(),
            "fix": rule.remedy(), "source": format!("{}:{}", rule.file, rule.line),
        })
    };

    let page = |rule: &&FileRule| {
        let grace = match rule.grace {
            Grace::None => String::new(),
            Grace::Default => "operator-health.grace".to_owned(),
            Grace::Fixed(grace) => object::GoDuration::from(grace).to_string(),
        };
        let facts = [
            ("Defined in", format!("{}:{}", rule.file, rule.line)),
            ("Description", rule.description.clone()),
            ("Severity", rule.severity.as_str().to_uppercase()),
            ("Kinds", kinds(rule).join(", ")),
            ("Requires", rule.require().to_owned()),
            ("Grace period", grace),
            ("Message", rule.message().to_owned()),
            ("Why it matters", rule.why.clone()),
            ("See also", rule.documentation.clone()),
        ];

        let facts =
            facts.into_iter().chain(rule.remedy().into_iter().map(|step| ("How to fix", step.to_owned())));
        let facts = facts.filter(|(_, value)| !value.is_empty());
        let (heading, bullet) =
            if matches!(format, PageFormat::Markdown) { ("# ", "- ") } else { ("", "  ") };
        let facts: String =
            facts.map(|(label, value)| wrapped(&format!("{bullet}{label}: "), &value)).collect();
        format!("{heading}{}: one of your own rules\n\n{facts}", rule.code)
    };

    match format {
        PageFormat::Json => format!("{:#}\n", json!({"codes": rules.iter().map(json).collect::<Vec<_>>()})),
        PageFormat::Text | PageFormat::Markdown => rules.iter().map(page).collect::<Vec<_>>().join("\n"),
    }
}

/// Returns the code with this name in any case, or the codes that report this Kubernetes reason.
fn codes_named(name: &str) -> Result<Vec<Code>, Failure> {
    let exact = Code::parse(&name.to_ascii_uppercase().replace('-', "_"));
    let codes = exact.map_or_else(|| Code::for_reason(name), |code| vec![code]);
    if !codes.is_empty() {
        return Ok(codes);
    }
    if let Some(check) = rules::find(name) {
        let failure = Failure::usage(format!("{name} is a check, not a finding code"));
        return Err(failure.hint(format!(
            "to list the finding codes of this check, run: seaworthy check --list --only {}",
            check.name
        )));
    }
    let mut failure = Failure::usage(format!("unknown finding code or Kubernetes reason {name:?}"));
    let similar: Vec<&str> = Code::similar(name).into_iter().map(Code::as_str).collect();
    if !similar.is_empty() {
        failure = failure.hint(format!("did you mean {}?", similar.join(" or ")));
    }
    Err(failure
        .hint("to list all codes, run: seaworthy codes")
        .hint("for a code of your own rules, add --rules PATH"))
}

/// Everything that is known about one code.
struct Page {
    code: Code,
    /// The check of `seaworthy check` that reports the code.
    check: Option<&'static Check>,
    rule: &'static Rule,
}

impl Page {
    fn of(code: Code) -> Self {
        let check = rules::find_rule(code.as_str()).map(|(check, _)| check);
        Self { code, check, rule: code.rule() }
    }

    fn why(&self) -> Option<String> {
        (!self.rule.why.is_empty()).then(|| sentence(self.rule.why))
    }

    fn link(&self) -> Option<String> {
        Some(self.check?.source_of(self.rule))
    }

    /// Returns the parameters that affect the code, each with its name for `--param`.
    fn parameters(&self) -> Vec<(String, &'static Parameter)> {
        let Some(check) = self.check else { return Vec::new() };
        let names = self.rule.parameters;
        let own = check.parameters.iter().filter(|parameter| names.contains(&parameter.name));
        own.map(|parameter| (format!("{}.{}", check.name, parameter.name), parameter)).collect()
    }

    /// Returns the labelled facts at the top of the page, with code in backticks.
    fn facts(&self) -> Vec<(&'static str, String)> {
        let marker = self.code.outcome().as_str().to_uppercase();
        let severity = if self.code.outcome() == Outcome::Fail { format!("up to {marker}") } else { marker };
        let mut facts =
            vec![("Severity", severity), ("Reported by", format!("`{}`", self.code.family().commands()))];
        facts.extend(self.check.map(|check| ("Check", format!("`{}`", check.name))));
        let operators = rules::operators_that_report(self.code);
        if !operators.is_empty() {
            facts.push(("Built-in rule files", format!("`{}`", operators.join("`, `"))));
        }
        let reasons = self.rule.reasons;
        if !reasons.is_empty() {
            facts.push(("Kubernetes reasons", format!("`{}`", reasons.join("`, `"))));
        }
        facts
    }

    /// Returns the sections that are lists and have items.
    fn lists(&self) -> Vec<(&'static str, Vec<String>)> {
        let parameter = |(name, parameter): (String, &Parameter)| {
            let default = if parameter.default.is_empty() { "none" } else { parameter.default };
            format!("`--param {name}=VALUE` (default: {default}): {}", parameter.meaning)
        };
        let mut lists = vec![
            ("Usual causes", self.rule.causes.iter().map(ToString::to_string).collect()),
            ("How to fix", self.rule.how_to_fix()),
            ("Parameters", self.parameters().into_iter().map(parameter).collect()),
        ];
        lists.retain(|(_, items)| !items.is_empty());
        lists
    }

    fn text(&self) -> String {
        let mut blocks = vec![wrapped("", &format!("{}: {}", self.code, self.rule.meaning))];
        let fact = |(label, value): (&str, String)| wrapped(&format!("  {label}: "), &value.replace('`', ""));
        blocks.push(self.facts().into_iter().map(fact).collect());
        blocks.extend(self.why().map(|why| format!("Why it matters:\n{}", wrapped("  ", &why))));
        blocks.push(format!("Example:\n{}", wrapped("  ", self.rule.example)));
        for (heading, items) in self.lists() {
            let items: String = items.iter().map(|item| wrapped("  - ", item)).collect();
            blocks.push(format!("{heading}:\n{items}"));
        }
        blocks.extend(self.link().map(|link| format!("See also:\n  {link}\n")));
        blocks.join("\n")
    }

    fn markdown(&self) -> String {
        let mut blocks = vec![format!("# {}\n", self.code), sentence(self.rule.meaning) + "\n"];
        blocks.push(self.facts().iter().map(|(label, value)| format!("- {label}: {value}\n")).collect());
        blocks.extend(self.why().map(|why| format!("## Why it matters\n\n{why}\n")));
        blocks.push(format!("## Example\n\n```text\n{}```\n", wrapped("", self.rule.example)));
        for (heading, items) in self.lists() {
            let items: String = items.iter().map(|item| format!("- {item}\n")).collect();
            blocks.push(format!("## {heading}\n\n{items}"));
        }
        blocks.extend(self.link().map(|link| format!("See also <{link}>.\n")));
        blocks.join("\n")
    }

    fn json(&self) -> serde_json::Value {
        let parameter = |(name, parameter): (String, &Parameter)| json!({"name": name, "default": parameter.default, "description": parameter.meaning});
        json!({
            "name": self.code.as_str(),
            "outcome": self.code.outcome().as_str(),
            "commands": self.code.family().commands(),
            "check": self.check.map(|check| check.name),
            "meaning": self.rule.meaning,
            "reasons": self.rule.reasons,
            "why": self.why(),
            "example": self.rule.example,
            "causes": self.rule.causes,
            "fix": self.rule.how_to_fix(),
            "parameters": self.parameters().into_iter().map(parameter).collect::<Vec<_>>(),
            "source": self.link(),
        })
    }
}

/// Wraps text after `lead`, with a hanging indent. Words such as flags and URLs are never split.
fn wrapped(lead: &str, text: &str) -> String {
    let indent = " ".repeat(lead.len().min(4));
    let options = textwrap::Options::new(WIDTH)
        .initial_indent(lead)
        .subsequent_indent(&indent)
        .break_words(false)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::fill(text, options) + "\n"
}
