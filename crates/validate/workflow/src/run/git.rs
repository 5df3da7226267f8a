//! Checks out a repository with `git`, on this machine or in the pod of a run.
//!
//! Credentials reach git only through files in a private temporary directory and through its environment. They are
//! never in an argument or in the repository's configuration.

use super::error::ToolError;
use super::sandbox::{Sandbox, SandboxFiles};
use super::{CancelToken, SandboxError, random_hex};
use crate::expression::absolute_path;
use host::files::Readers;
use host::process::{Child, piped};
use host::url::escape;
use object::{Value, json, value};
use std::cell::Cell;
use std::io::{self, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use std::{fs, thread};

/// The time limit for all attempts together, if the step has no shorter one.
const TIMEOUT: Duration = Duration::from_mins(30);
/// The longest delay between two attempts.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(30);
/// How long a server may send nothing.
const STALL_SECONDS: &str = "60";
const POLL: Duration = Duration::from_millis(20);
/// How many of git's last lines an error quotes.
const ERROR_LINES_MAX: usize = 4;
/// The messages with which git and ssh report rejected credentials. Another attempt could lock the account.
const REJECTIONS: [&str; 5] = [
    "Authentication failed",
    "could not read Username",
    "returned error: 403",
    "Permission denied (",
    UNKNOWN_HOST,
];
const UNKNOWN_HOST: &str = "Host key verification failed";

/// Whether a checkout has trusted an SSH host key that it did not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HostKey {
    VerifiedOrUnused,
    Unverified,
}

/// Why a repository was not checked out.
#[derive(Debug, thiserror::Error)]
pub(crate) enum GitError {
    #[error("the field `git.{field}` has an invalid value; {expected}")]
    Invalid { field: &'static str, expected: &'static str },
    #[error(transparent)]
    Tool(#[from] ToolError),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
    /// The error of the agent, as text.
    #[error("{0}")]
    InPod(String),
}

/// The fields of `content.git`, with their expressions evaluated and their Secrets read.
pub(super) struct Checkout(Value);

impl Checkout {
    /// Validates the fields and moves credentials out of the URI. Besides the fields of `content.git`, there are `env`
    /// (variables for git), `authority` (CA certificates), `knownHosts`, `attempts` and `delayMs`.
    pub(super) fn new(mut fields: Value) -> Result<Self, GitError> {
        let invalid = |field, expected| Err(GitError::Invalid { field, expected });
        let uri = fields["uri"].str().to_owned();
        let revision = fields["revision"].str();
        if uri.is_empty() || uri.starts_with('-') || uri.contains(char::is_control) {
            return invalid("uri", "expected an address such as https://example.com/tests.git");
        }
        if revision.starts_with(['-', '+']) || revision.contains([':', '*']) {
            return invalid("revision", "expected a branch, a tag or a commit");
        }
        if let Some(field) =
            ["username", "token"].into_iter().find(|name| fields[*name].str().contains(char::is_control))
        {
            return invalid(field, "expected one line of text");
        }
        if let Some((scheme, authority, path)) = split_http(&uri)
            && let Some((login, host)) = authority.rsplit_once('@')
        {
            let (user, password) = login.split_once(':').unwrap_or((login, ""));
            // A user name without a password is a token.
            let is_token = password.is_empty() && fields["token"].str().is_empty();
            let own = if is_token {
                [("username", ""), ("token", user)]
            } else {
                [("username", user), ("token", password)]
            };
            for (field, text) in own {
                if fields[field].str().is_empty() {
                    fields.set(&[field], host::url::unescape(text));
                }
            }
            fields.set(&["uri"], format!("{scheme}://{host}{path}"));
        }
        redact::register(fields["token"].str());
        redact::register(fields["sshKey"].str());
        Ok(Self(fields))
    }

    /// Returns the address, without credentials.
    pub(super) fn uri(&self) -> &str {
        self.0["uri"].str()
    }

    /// Checks out the repository into a sandbox. A pod does that itself, unless the URI is a path on this machine.
    pub(super) fn fetch_into(
        &self,
        sandbox: &dyn Sandbox,
        cancel: &CancelToken,
    ) -> Result<HostKey, GitError> {
        let is_local =
            self.uri().starts_with("file://") || self.uri().starts_with('/') || !self.uri().contains(':');
        let stop_file = format!("/testkube/.stop-git-{}", random_hex::<4>());
        let request = json::to_vec(&value!({"fields": self.0.clone(), "stopFile": stop_file.as_str()}));
        let response = if is_local { None } else { sandbox.run_agent(&["clone"], &request, cancel) };
        let Some(response) = response else {
            return self.fetch(sandbox.files(), &|| cancel.reason().is_some());
        };
        if cancel.reason().is_some() {
            // The agent outlives its connection. This fails if the pod is already gone.
            drop(sandbox.files().write(&stop_file, b"", 0o644));
        }
        let error = String::from_utf8_lossy(&response?).into_owned();
        if error.is_empty() { Ok(self.host_key_in_pod()) } else { Err(GitError::InPod(error)) }
    }

    /// A pod knows no hosts but those of `knownHosts`.
    fn host_key_in_pod(&self) -> HostKey {
        // An address without a scheme has the form `user@host:path`.
        let is_ssh = self.uri().split_once("://").is_none_or(|(scheme, _)| scheme.contains("ssh"));
        if is_ssh && self.0["knownHosts"].str().is_empty() {
            HostKey::Unverified
        } else {
            HostKey::VerifiedOrUnused
        }
    }

    fn fetch(&self, files: &dyn SandboxFiles, is_canceled: &dyn Fn() -> bool) -> Result<HostKey, GitError> {
        let temp_dir = host::files::temporary_directory("git")?;
        let git = Git {
            fields: &self.0,
            directory: temp_dir.path(),
            deadline: Instant::now() + TIMEOUT,
            is_canceled,
            host_key: Cell::new(HostKey::VerifiedOrUnused),
        };
        let mut delay = Duration::from_millis(self.0["delayMs"].as_i64().unwrap_or(0).unsigned_abs());
        let mut result = git.attempt();
        for _ in 1..self.0["attempts"].as_i64().unwrap_or(1) {
            if !matches!(result, Err(GitError::Tool(ToolError::Failed { .. })))
                || mentions(&result, &REJECTIONS)
            {
                break;
            }
            delay = delay.min(RETRY_DELAY_MAX);
            let began = Instant::now();
            while began.elapsed() < delay && !is_canceled() {
                thread::sleep(POLL);
            }
            delay *= 2;
            result = git.attempt();
        }
        result?;
        let repository = temp_dir.path().join("repository");
        share_with_group(&repository)?;
        super::content::copy(files, &repository, self.0["mountPath"].str())?;
        Ok(git.host_key.get())
    }
}

/// Serves [`Checkout::fetch_into`] inside a pod. The output is empty, or the text of the error.
pub(super) fn clone_in_pod(
    input: &mut dyn Read,
    files: &dyn SandboxFiles,
    output: &mut dyn Write,
) -> io::Result<()> {
    let request = json::parse(io::read_to_string(input)?.as_bytes()).map_err(io::Error::other)?;
    let is_canceled = || Path::new(request["stopFile"].str()).exists();
    let mut fields = request["fields"].clone();
    fields.set(&["isInPod"], true);
    match Checkout(fields).fetch(files, &is_canceled) {
        Ok(_) => Ok(()),
        Err(error) => write!(output, "{error}").and_then(|()| output.flush()),
    }
}

/// The calls of git for one checkout. `directory` holds the credentials and the subdirectory `repository`.
struct Git<'a> {
    fields: &'a Value,
    directory: &'a Path,
    deadline: Instant,
    is_canceled: &'a dyn Fn() -> bool,
    host_key: Cell<HostKey>,
}

impl Git<'_> {
    /// ssh accepts a new host only on the second try, because it would not tell us that it has done so.
    fn attempt(&self) -> Result<(), GitError> {
        let result = self.log_in_and_check_out();
        if !mentions(&result, &[UNKNOWN_HOST]) || !self.fields["knownHosts"].str().is_empty() {
            return result;
        }

        self.host_key.set(HostKey::Unverified);
        self.log_in_and_check_out()
    }

    fn log_in_and_check_out(&self) -> Result<(), GitError> {
        let user = self.fields["username"].str();
        let token = self.fields["token"].str();
        match self.fields["authType"].str() {
            "header" => self.check_out(None),
            _ if user.is_empty() && token.is_empty() => self.check_out(None),
            "github" => self.check_out(Some(("x-access-token", token))),
            _ if user.is_empty() => {
                let result = self.check_out(Some(("git", token)));
                // Some servers take a token only as the user name, which is how Testkube sends it.
                if mentions(&result, &REJECTIONS) { self.check_out(Some((token, ""))) } else { result }
            }
            _ => self.check_out(Some((user, token))),
        }
    }

    fn check_out(&self, login: Option<(&str, &str)>) -> Result<(), GitError> {
        let result = self.check_out_with(login, &["--filter=blob:none"]);
        // Over protocol version 0, a server may accept the filter and then refuse to send single files.
        if mentions(&result, &["promisor remote"]) { self.check_out_with(login, &[]) } else { result }
    }

    /// `filter` applies only to a sparse checkout.
    fn check_out_with(&self, login: Option<(&str, &str)>, filter: &[&str]) -> Result<(), GitError> {
        let repository = self.directory.join("repository");
        drop(fs::remove_dir_all(&repository));
        fs::create_dir(&repository)?;

        let env = self.environment(login)?;
        let run = |args: &[&str]| self.run(&env, args, None);
        let uri = self.fields["uri"].str();
        let revision = self.fields["revision"].str();
        let patterns = sparse_patterns(&self.fields["paths"], self.fields["cone"].bool());
        let filter: &[&str] = if patterns.is_empty() { &[] } else { filter };

        let download = |command: &[&str], operands: &[&str]| {
            let result = run(&[command, &["--quiet", "--depth=1"], filter, &["--"], operands].concat());
            // The dumb HTTP protocol has no shallow clones.
            if mentions(&result, &["support shallow"]) {
                run(&[command, &["--quiet", "--"], operands].concat())
            } else {
                result
            }
        };

        let is_commit =
            revision.bytes().all(|byte| byte.is_ascii_hexdigit()) || revision.contains(['~', '^']);
        let mut target = "FETCH_HEAD";
        if revision.is_empty() {
            download(&["clone", "--no-checkout"], &[uri, "."])?;
            target = "HEAD";
        } else {
            run(&["init", "--quiet"])?;
            run(&["remote", "add", "--", "origin", uri])?;
            let result = download(&["fetch"], &["origin", revision]);
            // An abbreviated hash cannot be fetched, and a server may refuse a full one.
            if result.is_err() && is_commit && !mentions(&result, &REJECTIONS) {
                run(&["fetch", "--quiet", "--tags", "origin"])?;
                target = revision;
            } else {
                result?;
            }
        }

        if !patterns.is_empty() {
            // `set` has these options only since Git 2.35.
            run(&[
                "sparse-checkout",
                "init",
                if self.fields["cone"].bool() { "--cone" } else { "--no-cone" },
            ])?;
            self.run(&env, &["sparse-checkout", "set", "--stdin"], Some(&patterns))?;
        }

        // As in Testkube, a branch is named after the revision.
        let branch: &[&str] = if is_commit || revision == "HEAD" { &[] } else { &["-B", revision] };
        run(&[&["checkout", "--quiet", "--force"], branch, &[target, "--"]].concat())
    }

    /// Writes a private file, and returns its path.
    fn write(&self, name: &str, text: &str) -> io::Result<String> {
        let path = self.directory.join(name);
        host::files::write(&path, format!("{}\n", text.trim_end()).as_bytes(), Readers::Owner)?;
        Ok(path.display().to_string())
    }

    /// Writes the credentials to files, and returns the variables that make git use them.
    fn environment(&self, login: Option<(&str, &str)>) -> io::Result<Vec<(String, String)>> {
        let field = |name: &str| Some(self.fields[name].str()).filter(|text| !text.is_empty());
        // An empty `credential.helper` resets the helpers of the user's own Git configuration.
        let mut config = vec![
            ("credential.helper", String::new()),
            ("http.lowSpeedLimit", "1".to_owned()),
            ("http.lowSpeedTime", STALL_SECONDS.to_owned()),
        ];

        if let (Some((user, password)), Some((scheme, host, _))) =
            (login, split_http(self.fields["uri"].str()))
        {
            // The store gives the credentials only to this host, also after a redirect.
            let urls = [scheme, "https"]
                .map(|scheme| format!("{scheme}://{}:{}@{host}", escape(user), escape(password)));
            let store = redact::shell_word(&self.write("credentials", &urls.join("\n"))?);
            config.push(("credential.helper", format!("store --file {store}")));
        }
        if let Some(token) = field("token").filter(|_| self.fields["authType"] == "header") {
            config.push(("http.extraHeader", format!("Authorization: Bearer {token}")));
        }

        let mut ssh = format!(
            "ssh -o BatchMode=yes -o LogLevel=ERROR -o ConnectTimeout={STALL_SECONDS} -o ServerAliveInterval=20"
        );
        if let Some(key) = field("sshKey") {
            ssh += &format!(" -o IdentitiesOnly=yes -i {}", redact::shell_word(&self.write("key", key)?));
        }
        ssh += &match field("knownHosts") {
            Some(hosts) => {
                let file = redact::shell_word(&self.write("known_hosts", hosts)?);
                format!(" -o StrictHostKeyChecking=yes -o UserKnownHostsFile={file}")
            }
            // A pod has no home directory in which ssh could record the key.
            None if self.fields["isInPod"].bool() => {
                " -o StrictHostKeyChecking=accept-new -o UserKnownHostsFile=/dev/null".to_owned()
            }
            None if self.host_key.get() == HostKey::Unverified => {
                " -o StrictHostKeyChecking=accept-new".to_owned()
            }
            None => " -o StrictHostKeyChecking=yes".to_owned(),
        };

        let own = self.fields["env"]
            .entries()
            .map(|(name, text)| (name.as_str().to_owned(), text.str().to_owned()));
        let mut env: Vec<(String, String)> = own.collect();
        if let Some(authority) = field("authority") {
            env.push(("GIT_SSL_CAINFO".to_owned(), self.write("ca.crt", authority)?));
        }
        env.push(("GIT_SSH_COMMAND".to_owned(), ssh));
        env.push(("GIT_CONFIG_COUNT".to_owned(), config.len().to_string()));
        for (at, (name, text)) in config.into_iter().enumerate() {
            env.extend([
                (format!("GIT_CONFIG_KEY_{at}"), name.to_owned()),
                (format!("GIT_CONFIG_VALUE_{at}"), text),
            ]);
        }
        Ok(env)
    }

    fn run(&self, env: &[(String, String)], args: &[&str], input: Option<&str>) -> Result<(), GitError> {
        let mut command = Command::new("git");
        piped(&mut command)
            .args(args)
            .current_dir(self.directory.join("repository"))
            .envs(env.iter().cloned());
        command.env("GIT_TERMINAL_PROMPT", "0").env("LC_ALL", "C");
        // The first three are set in a Git hook. The others would open a dialog.
        for name in ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_ASKPASS", "SSH_ASKPASS"] {
            command.env_remove(name);
        }
        if let Some(input) = input {
            command.stdin(fs::File::open(self.write("input", input)?)?);
        }
        let limit = self.deadline.saturating_duration_since(Instant::now());
        Ok(run_tool(&mut command, limit, self.is_canceled)?)
    }
}

/// Runs a command whose stderr is piped. The error has its last lines.
pub(super) fn run_tool(
    command: &mut Command,
    limit: Duration,
    is_canceled: &dyn Fn() -> bool,
) -> Result<(), ToolError> {
    let program = command.get_program().to_string_lossy().into_owned();
    let child =
        Child::spawn(command).map_err(|source| ToolError::Spawn { program: program.clone(), source })?;
    let output = child
        .output(limit, is_canceled)
        .map_err(|source| ToolError::Wait { program: program.clone(), source })?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    let lines: Vec<&str> = stderr.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    Err(ToolError::Failed {
        program,
        stderr: lines[lines.len().saturating_sub(ERROR_LINES_MAX)..].join("; "),
    })
}

/// Returns whether git failed with one of the messages. Its exit code does not tell the causes apart.
fn mentions(result: &Result<(), GitError>, messages: &[&str]) -> bool {
    matches!(result, Err(GitError::Tool(ToolError::Failed { stderr, .. })) if messages.iter().any(|message| stderr.contains(message)))
}

/// Returns the scheme, the authority and the path of an HTTP or HTTPS address.
fn split_http(uri: &str) -> Option<(&str, &str, &str)> {
    let (scheme, rest) = uri.split_once("://").filter(|(scheme, _)| ["http", "https"].contains(scheme))?;
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    Some((scheme, authority, path))
}

/// Returns one pattern a line, cleaned as in Testkube (`cmd/testworkflow-toolkit/commands/clone.go`): `./a/` is `a`,
/// and `.` is dropped.
fn sparse_patterns(paths: &Value, is_cone: bool) -> String {
    let clean = |path: &Value| {
        let absolute = absolute_path(path.str(), "/");
        let is_anchored = path.str().starts_with('/') && !is_cone;
        (absolute != "/").then(|| format!("{}\n", if is_anchored { &absolute[..] } else { &absolute[1..] }))
    };
    paths.items().iter().filter_map(clean).collect()
}

/// Makes a tree writable for its group, which all containers of a pod have (`fsGroup`).
fn share_with_group(root: &Path) -> io::Result<()> {
    let mut pending = vec![root.to_owned()];
    while let Some(path) = pending.pop() {
        let metadata = fs::symlink_metadata(&path)?;
        if metadata.is_dir() {
            pending
                .extend(fs::read_dir(&path)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?);
        }
        if !metadata.is_symlink() {
            fs::set_permissions(&path, fs::Permissions::from_mode(metadata.permissions().mode() | 0o060))?;
        }
    }
    Ok(())
}
