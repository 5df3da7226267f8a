//! Commands of the team, run by a shell.

use std::process::Command;
use std::time::Duration;

/// This many lines of a failed command's output are shown.
const LINES_MAX: usize = 20;

/// Runs a command, and returns its standard output.
///
/// # Errors
/// When it fails, with the end of its output, or when it takes longer than `limit`.
pub(crate) async fn run(
    command: &str,
    variables: &[(&str, &str)],
    limit: Duration,
) -> Result<String, String> {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", command]).envs(variables.iter().copied());
    let ran = tokio::task::spawn_blocking(move || host::process::output(&mut shell, limit)).await;
    let output = ran.map_err(std::io::Error::other).flatten().map_err(|error| match error.kind() {
        std::io::ErrorKind::TimedOut => format!("the command {error}"),
        _ => format!("/bin/sh could not be run: {error}"),
    })?;
    let [stdout, stderr] =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    let how = match output.status.code() {
        Some(0) => return Ok(stdout),
        Some(code) => format!("the command ended with exit code {code}"),
        None => "the command was ended by a signal".to_owned(),
    };
    let said = if stderr.trim().is_empty() { stdout } else { stderr };
    let last: Vec<&str> = said.trim_end().lines().rev().take(LINES_MAX).collect();
    Err([how.as_str()].into_iter().chain(last.into_iter().rev()).collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_has_the_end_of_stderr() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let failed =
            runtime.block_on(run("echo said; echo $WHY >&2; exit 3", &[("WHY", "why")], Duration::MAX));
        assert_eq!(failed.expect_err("it fails"), "the command ended with exit code 3\nwhy");
    }
}
