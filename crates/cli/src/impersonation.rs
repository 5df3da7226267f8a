//! `--as` and `--as-group`, for every command that connects to a cluster itself.

use clap::{ArgMatches, Args, Command, FromArgMatches};
use kubeclient::Impersonation;
use std::sync::OnceLock;

/// These commands have `--kubeconfig`, but not `--as`. `up` writes the kubeconfig. The others pass it to child
/// processes, which would act as the real user.
const EXCEPTIONS: [&str; 4] = ["up", "serve", "workflow", "catalog"];

/// It applies to every connection of the process, so that no request can miss it.
static SELECTED: OnceLock<Impersonation> = OnceLock::new();

#[derive(Args, Debug)]
struct ImpersonationArgs {
    /// The user to impersonate, as with kubectl --as. For a ServiceAccount, pass system:serviceaccount:NAMESPACE:NAME
    #[arg(long = "as", value_name = "USER", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    as_user: Option<String>,

    /// A group to impersonate, as with kubectl --as-group. Requires --as. Can be repeated
    #[arg(long, value_name = "GROUP", requires = "as_user")]
    as_group: Vec<String>,
}

/// Adds the options next to each `--kubeconfig` of a command and its subcommands.
pub(crate) fn add_options(mut command: Command) -> Command {
    if EXCEPTIONS.contains(&command.get_name()) {
        return command;
    }
    for inner in command.get_subcommands_mut() {
        *inner = add_options(std::mem::take(inner));
    }
    let find = |id: &str| command.get_arguments().find(|option| option.get_id() == id).cloned();
    let (Some(kubeconfig), files) = (find("kubeconfig"), find("manifests")) else { return command };
    let place = |option: &clap::Arg| {
        let option = option.clone().help_heading(kubeconfig.get_help_heading().map(|_| "Source"));
        option
            .display_order(kubeconfig.get_display_order() + 1)
            .conflicts_with_all(files.as_ref().map(clap::Arg::get_id))
    };
    command.args(ImpersonationArgs::augment_args(Command::new("")).get_arguments().map(place))
}

/// Records the options of this process's command line.
pub(crate) fn select(matches: &ArgMatches) {
    let leaf = crate::matches::leaf(matches);
    let is_given = leaf.ids().any(|id| id == "as_user");
    if let Some(Ok(args)) = is_given.then(|| ImpersonationArgs::from_arg_matches(leaf)) {
        SELECTED.get_or_init(|| Impersonation { user: args.as_user, groups: args.as_group });
    }
}

pub(crate) fn selected() -> Impersonation {
    SELECTED.get().cloned().unwrap_or_default()
}
