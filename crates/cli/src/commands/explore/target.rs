//! Turns the target of a search into a scenario. It can be a file, an operator or a cluster.

use super::ExploreArgs;
use crate::commands::programs::simulated_as;
use crate::commands::scenario_input;
use crate::console::Console;
use explore::search::cluster_steps;
use pipeline::failure::Failure;
use report::{Draft, Source};
use scenario::{GuestCommand, ScenarioBuilder, ScenarioFile};

/// Returns the scenario, and whether its steps were generated.
pub(super) fn read(
    args: &ExploreArgs,
    draft: &mut Draft,
    console: &Console,
) -> Result<(ScenarioFile, bool), Failure> {
    let is_operator = args.target.as_deref().and_then(GuestCommand::parse).is_some();
    if !is_operator && args.operator.is_given() {
        return Err(Failure::usage(
            "--config, --include, --deployment, --kind, --sample, --pod and --secrets can be used only when you test an operator",
        )
        .hint("to test an operator, pass its WebAssembly file: seaworthy explore guest:operator.wasm"));
    }
    let rules = args.rules.read()?;
    draft.source = Source::new("simulation", args.target.clone().unwrap_or_default());
    // For an operator, --namespace is the namespace to deploy to.
    let narrows = args.source.input().narrows().is_some_and(|option| !is_operator || option != "--namespace");
    let written = match (&args.target, args.source.is_given() || narrows) {
        (Some(target), false) if is_operator => of_operator(args, target, &mut draft.notes)?,
        (Some(target), false) => return Ok((scenario_input::read_with_rules(target, rules)?, false)),
        (None, true) if args.source.is_given() => of_cluster(args, draft, console)?,
        _ => {
            return Err(Failure::usage("`seaworthy explore` needs exactly one scenario, operator or cluster to test").hint(
                "pass one of these: a scenario file, a compiled operator (guest:operator.wasm), or a cluster (--context, --kubeconfig or -f)",
            ));
        }
    };
    let file = written.build().map_err(|error| Failure::usage(error.to_string()))?;
    Ok((file.with_rules(rules), !is_operator))
}

#[cfg(feature = "guest")]
fn of_operator(
    args: &ExploreArgs,
    command: &str,
    notes: &mut Vec<String>,
) -> Result<ScenarioBuilder, Failure> {
    scaffold::for_search(&args.operator.options(None, args.source.input().namespace())?, command, notes)
        .map_err(|error| {
            let failure = crate::commands::operator_args::scaffold_failure(error);
            match args.operator.config {
                Some(_) => failure,
                None => failure.hint("use --config PATH to select the operator's manifests"),
            }
        })
}

#[cfg(not(feature = "guest"))]
fn of_operator(_: &ExploreArgs, command: &str, _: &mut Vec<String>) -> Result<ScenarioBuilder, Failure> {
    Err(Failure::usage(format!(
        "{command}: this seaworthy binary cannot run real controllers, because it was built without the Cargo feature `guest`"
    )))
}

fn of_cluster(args: &ExploreArgs, draft: &mut Draft, console: &Console) -> Result<ScenarioBuilder, Failure> {
    let loaded = args.source.input().load(console, None)?;
    let reads =
        ["nodes", "pods", "deployments.apps", "replicasets.apps", "statefulsets.apps", "daemonsets.apps"];
    *draft = pipeline::input::draft("explore", &loaded, &args.source.input(), &reads);
    let initial_state = scenario::simulation::state_for_scenario(&loaded.view, 1)
        .map_err(|error| Failure::usage(error.to_string()))?;
    let written = cluster_steps::of_cluster(&initial_state);
    if !written.has_steps() {
        let message =
            "nothing to search: the cluster has no Deployment, StatefulSet or DaemonSet with at least one desired pod".to_owned();
        let hints = loaded.problems.iter().take(3).map(ToString::to_string).collect();
        return Err(Failure { kind: report::ProblemKind::CouldNotLook, message, hints });
    }
    draft.notes.extend(rules::cluster_version(&loaded.view).and_then(simulated_as));
    draft.notes.extend(crate::commands::programs::stand_ins_note(initial_state.stand_ins()));
    draft.notes.push(
        "the cluster's operators do not run in this search; the output directory contains a copy of the cluster's objects"
            .to_owned(),
    );
    Ok(written)
}
