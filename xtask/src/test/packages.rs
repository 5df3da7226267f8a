//! Installs system packages, and only with the user's consent.

use crate::{Failure, steps};
use std::io::{BufRead, IsTerminal, Write};
use std::path::Path;
use std::process::{Command, Stdio};

/// A path that exists once the package is installed, and the package's name in Debian.
pub(crate) type Package = (&'static str, &'static str);

/// Installs the missing packages, or fails with the command that installs them.
pub(crate) fn ensure(packages: &[Package]) -> Result<(), Failure> {
    let missing = offer(packages)?;
    if missing.is_empty() {
        return Ok(());
    }

    let names = missing.join(" ");
    Err(Failure::new(
        format!("these packages are not installed: {names}"),
        format!("on Debian, run: sudo apt-get install --no-install-recommends {names}"),
    ))
}

/// Lists the missing packages, and installs them if the user agrees. Returns those that are still missing.
pub(super) fn offer(packages: &[Package]) -> Result<Vec<&'static str>, Failure> {
    let names = missing(packages);
    if names.is_empty() {
        return Ok(names);
    }

    println!("These system packages are needed and not installed:\n    {}", names.join(" "));
    if !Path::new("/etc/debian_version").exists() {
        println!("They can be installed automatically only on Debian and its derivatives.");
        return Ok(names);
    }

    println!(
        "Debian starts the servers among them at every boot, so prefer a container or a virtual machine."
    );
    if !confirm("Install them with apt-get?") {
        return Ok(names);
    }

    apt_get(&["update"])?;
    apt_get(&[&["install", "--yes", "--no-install-recommends"], &names[..]].concat())?;
    Ok(missing(packages))
}

fn missing(packages: &[Package]) -> Vec<&'static str> {
    packages.iter().filter(|(path, _)| !Path::new(path).exists()).map(|(_, name)| *name).collect()
}

/// Asks before something outside the checkout and the cache is changed. `CI=true` counts as yes.
pub(super) fn confirm(question: &str) -> bool {
    let stdin = std::io::stdin();
    let terminal = stdin.is_terminal().then(|| stdin.lock());

    is_confirmed(question, std::env::var("CI").ok().as_deref(), terminal)
}

fn is_confirmed(question: &str, ci: Option<&str>, terminal: Option<impl BufRead>) -> bool {
    if ci == Some("true") {
        return true;
    }
    let Some(mut terminal) = terminal else {
        println!("Nothing is installed without confirmation: run this in a terminal, or set CI=true.");
        return false;
    };

    print!("{question} [y/N] ");
    drop(std::io::stdout().flush());

    let mut answer = String::new();
    terminal.read_line(&mut answer).is_ok() && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
}

fn apt_get(arguments: &[&str]) -> Result<(), Failure> {
    let is_root = steps::capture(Command::new("id").arg("-u"))?.trim() == "0";
    let mut command = Command::new(if is_root { "env" } else { "sudo" });
    if !is_root {
        // sudo clears the environment.
        command.arg("env");
    }

    // At run level 1, packages do not start their services during the installation.
    command.args(["DEBIAN_FRONTEND=noninteractive", "RUNLEVEL=1", "apt-get"]).args(arguments);
    steps::run(command.stdout(Stdio::null()), "install the packages as root, and run this command again")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn installing_needs_a_yes_or_ci() {
        let confirmed = |ci, typed: Option<&str>| is_confirmed("Install?", ci, typed.map(str::as_bytes));

        assert!(confirmed(Some("true"), None));
        assert!(confirmed(None, Some("y\n")));
        assert!(confirmed(None, Some("Yes\n")));

        assert!(!confirmed(None, None));
        assert!(!confirmed(Some("false"), None));
        for typed in ["", "\n", "n\n", "yesterday\n"] {
            assert!(!confirmed(None, Some(typed)), "{typed:?}");
        }
    }

    #[test]
    fn only_missing_packages_are_listed() {
        assert_eq!(missing(&[("/bin/sh", "dash"), ("/no/such/server", "server")]), ["server"]);
    }
}
