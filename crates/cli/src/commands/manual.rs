//! `seaworthy version`, `seaworthy completion` and `seaworthy man`, all generated from the clap definition.

use crate::outcome::CommandOutput;
use clap::Args;
use clap_complete::Shell;
use pipeline::failure::Failure;
use std::path::PathBuf;

const VERSION_EXAMPLES: &str = "\
Examples:
  # Identify this build, as for a bug report
  seaworthy version

  # Print only the version
  seaworthy --version";

const COMPLETION_EXAMPLES: &str = "\
Examples:
  # bash: add this line to ~/.bashrc
  source <(seaworthy completion bash)

  # zsh: add this line to ~/.zshrc, after compinit
  source <(seaworthy completion zsh)

  # fish: run this once
  seaworthy completion fish > ~/.config/fish/completions/seaworthy.fish

  # PowerShell: add this line to your profile
  seaworthy completion powershell | Out-String | Invoke-Expression";

/// Print the version, the commit and the default image
#[derive(Args, Debug)]
#[command(after_help = VERSION_EXAMPLES)]
pub(crate) struct VersionArgs;

/// Print a shell completion script
#[derive(Args, Debug)]
#[command(after_help = COMPLETION_EXAMPLES)]
pub(crate) struct CompletionArgs {
    /// The shell for which to print the script
    shell: Shell,
}

/// Write a man page for each command
#[derive(Args, Debug)]
pub(crate) struct ManArgs {
    /// The directory for the man pages. It is created if necessary
    directory: PathBuf,
}

pub(crate) fn version(root: &clap::Command) -> CommandOutput {
    let commit = env!("SEAWORTHY_COMMIT");
    let image = crate::image::compiled_in();

    CommandOutput::Text(format!("{}commit: {commit}\nimage: {image}\n", root.render_version()))
}

pub(crate) fn completion(args: &CompletionArgs, mut root: clap::Command) -> Result<CommandOutput, Failure> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut root, "seaworthy", &mut script);
    let script = String::from_utf8(script).map_err(|error| Failure::internal(error.to_string()))?;
    Ok(CommandOutput::Text(script))
}

pub(crate) fn man(args: &ManArgs, root: clap::Command) -> Result<CommandOutput, Failure> {
    let directory = &args.directory;
    std::fs::create_dir_all(directory)
        .and_then(|()| clap_mangen::generate_to(root, directory))
        .map_err(|error| Failure::usage(format!("cannot write to {}: {error}", directory.display())))?;
    Ok(CommandOutput::Text(format!("Wrote {}\n", directory.join("seaworthy.1").display())))
}
