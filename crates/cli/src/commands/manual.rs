//! `seaworthy completions` and `seaworthy man`, both generated from the clap definition.

use super::CommandOutput;
use crate::failure::Failure;
use clap::Args;
use clap_complete::Shell;
use std::path::PathBuf;

/// Write what lets a shell complete commands and options
///
/// bash: seaworthy completions bash > ~/.local/share/bash-completion/completions/seaworthy
/// fish: seaworthy completions fish > ~/.config/fish/completions/seaworthy.fish
/// zsh:  seaworthy completions zsh > FOLDER/_seaworthy, with a FOLDER of your fpath
/// PowerShell, in the profile: seaworthy completions powershell | Out-String | Invoke-Expression
#[derive(Args, Debug)]
#[command(verbatim_doc_comment)]
pub(crate) struct CompletionsArgs {
    shell: Shell,
}

/// Write the manual, a page for each command, into a folder
#[derive(Args, Debug)]
pub(crate) struct ManArgs {
    /// The folder; it is made if it is not there
    folder: PathBuf,
}

pub(super) fn completions(args: &CompletionsArgs) -> Result<CommandOutput, Failure> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut crate::args::command(), "seaworthy", &mut script);
    let script = String::from_utf8(script).map_err(|error| Failure::internal(error.to_string()))?;
    Ok(CommandOutput::Text(script))
}

pub(super) fn man(args: &ManArgs) -> Result<CommandOutput, Failure> {
    let folder = &args.folder;
    std::fs::create_dir_all(folder)
        .and_then(|()| clap_mangen::generate_to(crate::args::command(), folder))
        .map_err(|error| Failure::usage(format!("{} could not be written: {error}", folder.display())))?;
    Ok(CommandOutput::Text(format!("written: {}\n", folder.join("seaworthy.1").display())))
}
