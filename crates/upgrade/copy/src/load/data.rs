//! The document of kind `Data`, and the user's commands in it that dump and load the data of a PVC.

use document::{Document, Fields, Node, Read};
use host::process::Child;
use kubeclient::{ChildKubeconfig, ClientConfig};
use object::Value;
use std::io;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

const KIND: &str = "Data";

/// The default of a PVC's `timeout`.
pub(super) const TIMEOUT: Duration = Duration::from_hours(24);

const SIGPIPE: i32 = 13;

/// A document of kind `Data`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DataPlan {
    /// The entries with `dump` and `load`, in the order in which they run.
    pub claims: Vec<VolumeCopy>,
    /// The other entries, which select PVCs whose files are copied.
    pub files: Vec<FileCopy>,
    /// Whether the user gave a document. Without one, all PVCs are selected.
    pub(super) is_from_file: bool,
}

/// PVCs whose files are copied from the source cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileCopy {
    /// The PVC, or the start of several followed by `*`.
    pub pattern: String,
    /// A script that changes the files in the target cluster, in the container of the PVC's workload.
    pub(super) mask: Option<String>,
    /// Replaces the image of that container.
    pub(super) image: Option<String>,
    /// The time limit for copying, and for the mask.
    pub(super) timeout: Duration,
}

/// The commands that copy the data of one PVC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VolumeCopy {
    /// The PVC, such as `shop/data-db-0`.
    pub name: String,
    /// Writes the source cluster's data to stdout.
    dump: String,
    /// Filters sensitive data between `dump` and `load`.
    mask: Option<String>,
    /// Reads the data from stdin into the target cluster.
    load: String,
    /// Commands for the source and the target that print a count or checksum. Their output must be equal.
    check: [String; 2],
    /// The time limit for copying, and for each check.
    timeout: Duration,
}

/// Why the data of a PVC was not copied. `command` is `dump`, `mask`, `load` or `check`.
#[derive(Debug, thiserror::Error)]
pub enum DataError {
    #[error("cannot write a kubeconfig for the commands that copy data: {0}")]
    Kubeconfig(#[source] io::Error),
    #[error("cannot run the `{command}` command for copying data: {source}")]
    Io { command: &'static str, source: io::Error },
    #[error("the `{command}` command for copying data failed with {status}")]
    Failed { command: &'static str, status: ExitStatus },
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

impl DataPlan {
    /// Parses a document. `file` is its name in error messages.
    pub fn parse(file: &str, text: &str) -> Read<Self> {
        let (document, value) = Document::parse(file, text)?;
        let mut fields = document.root(&value).fields()?;
        fields.header(KIND)?;

        let mut plan = Self { is_from_file: true, ..Self::default() };
        for entry in fields.require("data")?.items()? {
            let mut own = entry.fields()?;
            if ["dump", "load", "check"].into_iter().any(|field| own.get(field).is_some()) {
                plan.claims.push(read(&entry)?);
            } else {
                plan.files.push(read_files(own)?);
            }
        }

        fields.finish()?;
        Ok(plan)
    }
}

fn command(node: &Node<'_>) -> Read<String> {
    match node.text()?.trim() {
        "" => Err(node.error("the command is empty")),
        command => Ok(command.to_owned()),
    }
}

fn read_files(mut fields: Fields<'_>) -> Read<FileCopy> {
    let claim = fields.require("claim")?;
    let pattern = claim.text()?.to_owned();
    if !pattern.contains(['/', '*']) {
        return Err(claim
            .error("expected the PVC as NAMESPACE/NAME, where * matches any text, such as shop/data-db-*"));
    }

    // An empty `mask:` must not mean that the files need no masking.
    if fields.node().value.get("mask").is_some_and(Value::is_null) {
        return Err(fields.node().error("`mask` is empty"));
    }
    let mask = fields.maybe("mask", command)?;
    let image = fields.maybe("image", |node| match mask {
        Some(_) => node.text().map(str::to_owned),
        None => Err(node.error("`image` is the image of `mask`, which is missing")),
    })?;

    let timeout = fields.or("timeout", TIMEOUT, Node::duration)?;
    fields.finish()?;
    Ok(FileCopy { pattern, mask, image, timeout })
}

fn read(node: &Node<'_>) -> Read<VolumeCopy> {
    let mut fields = node.fields()?;
    let claim = fields.require("claim")?;
    let name = claim.text()?.to_owned();
    if name.split('/').filter(|part| !part.is_empty()).count() != 2 {
        return Err(claim.error("expected the PVC as NAMESPACE/NAME, such as shop/data-db-0"));
    }
    let dump = command(&fields.require("dump")?)?;
    let load = command(&fields.require("load")?)?;
    let mask = fields.maybe("mask", command)?;
    let check = fields.require("check")?;
    let mut both = check.fields()?;
    let check = [command(&both.require("source")?)?, command(&both.require("copy")?)?];
    both.finish()?;
    let timeout = fields.or("timeout", TIMEOUT, Node::duration)?;
    fields.finish()?;
    Ok(VolumeCopy { name, dump, mask, load, check, timeout })
}

impl VolumeCopy {
    /// Copies the data, and returns the output on which both check commands agree.
    pub(super) fn copy(&self, config: &ClientConfig) -> Result<String, DataError> {
        // Only the commands that write and check the copy are pointed at the target. If those for the source were too,
        // they would copy an empty volume onto itself, and the check would pass.
        let kubeconfig = ChildKubeconfig::new(config).map_err(DataError::Kubeconfig)?;
        let in_target = |command: &str| {
            let mut shell = self.shell(command, config);
            kubeconfig.apply(&mut shell);
            shell
        };

        let steps = [
            Some(("dump", self.shell(&self.dump, config))),
            self.mask.as_ref().map(|mask| ("mask", self.shell(mask, config))),
            Some(("load", in_target(&self.load))),
        ];
        let mut running: Vec<(&'static str, Child)> = Vec::new();
        for (name, mut command) in steps.into_iter().flatten() {
            let before = running.last_mut().and_then(|(_, child)| child.take_stdout());
            let input = before.map_or_else(Stdio::null, Stdio::from);
            let output = if name == "load" { Stdio::null() } else { Stdio::piped() };
            let child = Child::spawn_interactive(command.stdin(input).stdout(output));
            running.push((name, child.map_err(|source| DataError::Io { command: name, source })?));
        }

        let began = Instant::now();
        let ended = running
            .into_iter()
            .map(|(name, mut child)| (name, child.wait(self.timeout.saturating_sub(began.elapsed()))));
        let errors = ended.filter_map(|(command, ended)| match ended {
            Ok(status) if status.success() => None,
            Ok(status) => Some(DataError::Failed { command, status }),
            Err(error) if error.kind() == io::ErrorKind::TimedOut => {
                Some(DataError::TimedOut { command, timeout: self.timeout })
            }
            Err(source) => Some(DataError::Io { command, source }),
        });
        // A signal is usually the effect of another command's failure, so the first other error is reported.
        if let Some(error) = errors.min_by_key(DataError::is_by_signal) {
            return Err(error);
        }

        let there = self.run_check(self.shell(&self.check[0], config))?;
        let here = self.run_check(in_target(&self.check[1]))?;
        if there == here { Ok(there) } else { Err(DataError::Mismatch { in_source: there, in_copy: here }) }
    }

    fn run_check(&self, mut command: Command) -> Result<String, DataError> {
        let child = Child::spawn_interactive(command.stdin(Stdio::null()).stdout(Stdio::piped()));
        let output = child
            .and_then(|child| child.output(self.timeout, &|| false))
            .map_err(|source| DataError::Io { command: "check", source })?;
        match String::from_utf8_lossy(&output.stdout).trim() {
            _ if !output.status.success() => {
                Err(DataError::Failed { command: "check", status: output.status })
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

    fn copied(mask: &str, check: &str) -> Result<String, String> {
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
        claim.copy(&config).map_err(|error| error.to_string())
    }

    #[test]
    fn data_is_masked_and_verified_after_copying() {
        assert_eq!(copied("cat", "wc -l < OUT"), Ok("3".to_owned()));
        assert_eq!(
            copied("head -n1", "wc -l < OUT"),
            Err("the copied data differs from the source data: your `check` command printed \"3\" for the source, but \"1\" for the copy".to_owned())
        );
        assert!(copied("exit 3", "wc -l < OUT").is_err_and(|error| {
            error.starts_with("the `mask` command for copying data failed with exit status: 3")
        }));
    }
}
