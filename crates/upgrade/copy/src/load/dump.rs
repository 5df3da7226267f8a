//! Runs the user's commands that dump, mask and load the data of a PVC.
//!
//! With a mask, the data passes through this process twice: it is sampled before the mask and searched after it.

use super::data::VolumeCopy;
use super::masking::{MaskResult, MaskTest, Side};
use host::process::Child;
use kubeclient::{ChildKubeconfig, ClientConfig};
use std::io;
use std::process::{ChildStdin, Command, ExitStatus, Stdio};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

const SIGPIPE: i32 = 13;

/// Why the data of a PVC was not copied. `command` is `dump`, `mask`, `load` or `check`.
#[derive(Debug, thiserror::Error)]
pub enum DataError {
    #[error("cannot write a kubeconfig for the commands that copy data: {0}")]
    Kubeconfig(#[source] io::Error),
    #[error("cannot run the `{command}` command for copying data: {source}")]
    Io { command: &'static str, source: io::Error },
    #[error("the `{command}` command for copying data failed with {status}{}{output}", if output.is_empty() { "" } else { ": " })]
    Failed { command: &'static str, status: ExitStatus, output: String },
    #[error(
        "your `load` command was stopped before it received a sampled value, and may have loaded a part of the dump"
    )]
    Survivors,
    #[error("cannot copy the data: your `{command}` command timed out after {} s and was killed", timeout.as_secs_f64())]
    TimedOut { command: &'static str, timeout: Duration },
    #[error(
        "cannot compare the copied data with the source data, because your `check` command printed nothing"
    )]
    EmptyCheck,
    /// The two check commands printed different results.
    #[error(
        "the copied data differs from the source data: your `check` command printed {in_source:?} for the source, but {in_copy:?} for the copy"
    )]
    Mismatch { in_source: String, in_copy: String },
}

impl DataError {
    /// Returns whether a signal ended the command, as SIGPIPE does when the next command of the pipeline exits.
    fn is_by_signal(&self) -> bool {
        matches!(self, Self::Failed { status, .. } if status.code().is_none_or(|code| code == 128 + SIGPIPE))
    }
}

/// The result of the commands for one PVC.
pub(super) struct Dumped {
    /// The output on which both check commands agree.
    pub check: Result<String, DataError>,
    /// The test of the mask, if it found values or saw all data.
    pub masking: Option<MaskResult>,
    /// What the commands wrote to stderr although they succeeded, as `psql` does after it has skipped a statement.
    pub notes: Vec<String>,
}

/// A running command of the pipeline.
struct Step<'a> {
    name: &'static str,
    script: &'a str,
    child: Child,
}

impl<'a> Step<'a> {
    fn start(name: &'static str, script: &'a str, shell: &mut Command) -> Result<Self, DataError> {
        let child =
            Child::spawn_interactive(shell).map_err(|source| DataError::Io { command: name, source })?;

        Ok(Self { name, script, child })
    }
}

/// A thread that passes data from one command to the next. It is not joined, because a daemon may keep its input open.
struct Relay {
    from: &'static str,
    /// After a survivor, this keeps the input of `load` open, which must not take a part of the dump for the whole.
    ended: mpsc::Receiver<io::Result<Option<ChildStdin>>>,
}

impl Relay {
    fn start(test: &Arc<MaskTest>, side: Side, from: &mut Step<'_>, to: &mut Step<'_>) -> Self {
        let input = from.child.take_stdout().expect("stdout is piped");
        let mut output = to.child.take_stdin().expect("stdin is piped");
        let test = test.clone();
        let (sender, ended) = mpsc::channel();

        thread::spawn(move || {
            let relayed = test.relay_dump(side, input, &mut output);
            let kept_open = (side == Side::Masked && test.has_failed()).then_some(output);
            drop(sender.send(relayed.map(|()| kept_open)));
        });
        Self { from: from.name, ended }
    }

    fn finish(self, timeout: Duration) -> Result<(), DataError> {
        let command = self.from;

        match self.ended.recv_timeout(timeout) {
            // A command need not read all of its input.
            Ok(Err(source)) if source.kind() != io::ErrorKind::BrokenPipe => {
                Err(DataError::Io { command, source })
            }
            Ok(_) => Ok(()),
            Err(error) => Err(DataError::Io { command, source: io::Error::other(error) }),
        }
    }
}

impl VolumeCopy {
    pub(super) fn copy(&self, config: &ClientConfig) -> Dumped {
        let test = Arc::new(MaskTest::new(self.settings.clone()));

        let transferred = self.transfer(config, &test);
        let is_tested = self.mask.is_some() && transferred.is_ok() || test.has_failed();

        Dumped {
            notes: transferred.as_ref().cloned().unwrap_or_default(),
            check: transferred.and_then(|_| self.compare(config)),
            masking: is_tested.then(|| test.result()),
        }
    }

    fn transfer(&self, config: &ClientConfig, test: &Arc<MaskTest>) -> Result<Vec<String>, DataError> {
        // Only the commands that write and check the copy are pointed at the target. If those for the source were too,
        // they would copy an empty volume onto itself, and the check would pass.
        let kubeconfig = ChildKubeconfig::new(config).map_err(DataError::Kubeconfig)?;
        let mut load = self.shell(&self.load, config);
        kubeconfig.apply(load.stdout(Stdio::null()));

        let mut dump = self.shell(&self.dump, config);
        let mut dump = Step::start("dump", &self.dump, dump.stdin(Stdio::null()).stdout(Stdio::piped()))?;

        let Some(script) = &self.mask else {
            let data = dump.child.take_stdout().expect("stdout is piped");
            let started = Step::start("load", &self.load, load.stdin(data))?;

            // The command keeps the pipe open, so `dump` would not notice that `load` has exited.
            drop(load);
            return self.wait(vec![dump, started], test);
        };

        // The errors of these two quote the rows that they reject.
        let mut mask = self.shell(script, config);
        let mut mask = Step::start("mask", script, host::process::piped(&mut mask).stdin(Stdio::piped()))?;
        let mut load = Step::start("load", &self.load, load.stdin(Stdio::piped()).stderr(Stdio::piped()))?;

        let relays = [
            Relay::start(test, Side::Original, &mut dump, &mut mask),
            Relay::start(test, Side::Masked, &mut mask, &mut load),
        ];
        let notes = self.wait(vec![dump, mask, load], test)?;

        for relay in relays {
            relay.finish(self.timeout)?;
        }
        if test.has_failed() { Err(DataError::Survivors) } else { Ok(notes) }
    }

    /// Waits for all commands. At the first survivor `load` is killed, while the others go on so that all places are found.
    fn wait(&self, steps: Vec<Step<'_>>, test: &MaskTest) -> Result<Vec<String>, DataError> {
        thread::scope(|scope| {
            let waiting: Vec<_> =
                steps.into_iter().map(|step| scope.spawn(move || self.wait_for(step, test))).collect();

            let mut notes = Vec::new();
            let mut errors = Vec::new();
            for thread in waiting {
                match thread.join().expect("waiting does not panic") {
                    Ok(note) => notes.extend(note),
                    Err(error) => errors.push(error),
                }
            }

            // A signal is usually the effect of another command's failure, so the first other error is reported.
            errors.into_iter().min_by_key(DataError::is_by_signal).map_or(Ok(notes), Err)
        })
    }

    fn wait_for(&self, step: Step<'_>, test: &MaskTest) -> Result<Option<String>, DataError> {
        let Step { name: command, script, child } = step;
        let ended = match child.output(self.timeout, &|| command == "load" && test.has_failed()) {
            Ok(ended) => ended,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => return Ok(None),
            Err(error) if error.kind() == io::ErrorKind::TimedOut => {
                return Err(DataError::TimedOut { command, timeout: self.timeout });
            }
            Err(source) => return Err(DataError::Io { command, source }),
        };

        let output = self.settings.harmless_output(&String::from_utf8_lossy(&ended.stderr), script);
        if !ended.status.success() {
            return Err(DataError::Failed { command, status: ended.status, output });
        }

        Ok((!output.is_empty())
            .then(|| format!("The `{command}` command for PVC {} printed: {output}", self.name)))
    }

    fn compare(&self, config: &ClientConfig) -> Result<String, DataError> {
        let kubeconfig = ChildKubeconfig::new(config).map_err(DataError::Kubeconfig)?;
        let mut in_target = self.shell(&self.check[1], config);
        kubeconfig.apply(&mut in_target);

        let in_source = self.run_check(self.shell(&self.check[0], config))?;
        let in_copy = self.run_check(in_target)?;
        let is_equal = in_source == in_copy;

        let [in_source, in_copy] = [in_source, in_copy].map(|output| self.settings.without_values(&output));
        if is_equal { Ok(in_source) } else { Err(DataError::Mismatch { in_source, in_copy }) }
    }

    fn run_check(&self, mut command: Command) -> Result<String, DataError> {
        let child = Child::spawn_interactive(command.stdin(Stdio::null()).stdout(Stdio::piped()));
        let output = child
            .and_then(|child| child.output(self.timeout, &|| false))
            .map_err(|source| DataError::Io { command: "check", source })?;
        match String::from_utf8_lossy(&output.stdout).trim() {
            _ if !output.status.success() => {
                Err(DataError::Failed { command: "check", status: output.status, output: String::new() })
            }
            "" => Err(DataError::EmptyCheck),
            stdout => Ok(stdout.to_owned()),
        }
    }

    /// Returns a shell command with `NAMESPACE`, `CLAIM` and `CONTEXT` in its environment.
    fn shell(&self, command: &str, config: &ClientConfig) -> Command {
        let (namespace, claim) = self.name.split_once('/').unwrap_or_default();
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", command]).env("NAMESPACE", namespace).env("CLAIM", claim);
        shell.env("CONTEXT", config.context.as_deref().unwrap_or_default());
        shell
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DataPlan;

    fn copied(mask: &str, check: &str) -> Result<String, DataError> {
        let text = format!(
            "apiVersion: seaworthy.dev/v1alpha1\nkind: Data\ndata:\n- claim: shop/data\n  dump: seq 3\n  mask: {mask}\n  \
             load: cat > $OUT\n  check: {{source: 'seq 3 | wc -l', copy: '{check}'}}\n"
        );
        let data = DataPlan::parse("data.yaml", &text).expect("a file of data");
        let config = ClientConfig::default();
        let mut claim = data.claims[0].clone();
        let directory = testkit::TestDir::new();
        let out = directory.path().join("out");
        claim.load = format!("cat > {}", out.display());
        claim.check[1] = claim.check[1].replace("OUT", &out.display().to_string());
        claim.copy(&config).check
    }

    #[test]
    fn data_is_masked_and_verified_after_copying() {
        let error = |mask: &str, check: &str| copied(mask, check).unwrap_err().to_string();

        assert_eq!(copied("cat", "wc -l < OUT").unwrap(), "3");
        assert_eq!(
            error("head -n1", "wc -l < OUT"),
            "the copied data differs from the source data: your `check` command printed \"3\" for the source, but \"1\" for the copy"
        );
        assert!(error("cat", "echo ada@real.example").contains("but \"*\" for"));
        assert!(
            error("exit 3", "wc -l < OUT")
                .starts_with("the `mask` command for copying data failed with exit status: 3")
        );
    }
}
