//! The `content` of a step (inline files, Git repositories and tarballs), and the functions that read from a
//! sandbox.

use super::CancelToken;
use super::ConfigSource;
use super::error::{SandboxError, StepError, ToolError};
use super::executor::Executor;
use super::sandbox::{Sandbox, SandboxFiles};
use super::task::value_from;
use crate::expression::{EvalError, Scope, absolute_path, render, text};
use host::files::Readers;
use host::process::{Child, piped};
use object::Value;
use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

/// Where a repository is placed if it has no `mountPath`.
const DEFAULT_MOUNT_PATH: &str = "/data/repo";
/// The default number of fetch attempts, and the delay before the first retry.
const GIT_ATTEMPTS: i64 = 5;
const GIT_RETRY_DELAY: Duration = Duration::from_millis(100);
/// The timeout for git, curl and tar, if the step has no shorter one.
const TOOL_TIMEOUT: Duration = Duration::from_mins(30);

/// Copies a step's content into its sandbox.
pub(crate) fn fetch_content(executor: &mut Executor<'_>, content: &Value) -> Result<(), StepError> {
    for file in content["files"].items() {
        let path = render(file["path"].str(), &executor.scope)?;
        let from = &file["contentFrom"];
        let body = if from.is_null() {
            render(file["content"].str(), &executor.scope)?
        } else {
            value_from(from, &executor.run.config, &executor.scope)
                .ok_or_else(|| StepError::FileSourceUnreadable { path: path.clone() })?
        };
        let mode = file["mode"].as_i64().map_or(0o644, |mode| mode as u32);
        executor.sandbox.files().write(&path, body.as_bytes(), mode)?;
    }
    let temp_dir = host::files::temporary_directory("content").map_err(StepError::Staging)?;
    if content["git"].as_map().is_some() {
        clone(executor, &content["git"], temp_dir.path())?;
    }
    for tarball in content["tarball"].items() {
        let (url, path) =
            (render(tarball["url"].str(), &executor.scope)?, render(tarball["path"].str(), &executor.scope)?);
        let packed = temp_dir.path().join("tarball");
        run_tool(
            Command::new("curl")
                .args(["--fail", "--silent", "--show-error", "--location", "--output"])
                .arg(&packed)
                .args(["--", &url]),
            &executor.cancel,
        )?;
        let unpacked = temp_dir.path().join("unpacked");
        fs::create_dir_all(&unpacked).map_err(StepError::Staging)?;
        run_tool(
            Command::new("tar").arg("--extract").arg("--file").arg(&packed).arg("--directory").arg(&unpacked),
            &executor.cancel,
        )?;
        copy(executor, &unpacked, &path)?;
        drop(fs::remove_dir_all(&unpacked));
    }
    Ok(())
}

fn copy(executor: &Executor<'_>, from: &Path, to: &str) -> Result<(), StepError> {
    let mut packed = tar::Builder::new(Vec::new());
    packed.follow_symlinks(false);
    let bytes =
        packed.append_dir_all(".", from).and_then(|()| packed.into_inner()).map_err(StepError::Staging)?;
    Ok(executor.sandbox.files().put(to, &mut bytes.as_slice())?)
}

fn run_tool(command: &mut Command, cancel: &CancelToken) -> Result<(), ToolError> {
    let program = command.get_program().to_string_lossy().into_owned();
    let child = Child::spawn(piped(command))
        .map_err(|source| ToolError::Spawn { program: program.clone(), source })?;
    let output = child
        .output(TOOL_TIMEOUT, &|| cancel.reason().is_some())
        .map_err(|source| ToolError::Wait { program: program.clone(), source })?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    let lines: Vec<&str> = stderr.lines().filter(|line| !line.trim().is_empty()).collect();
    Err(ToolError::Failed { program, stderr: lines[lines.len().saturating_sub(3)..].join("; ") })
}

/// Fetches a repository with `git` and copies it into the sandbox. Credentials are never passed as arguments.
fn clone(executor: &mut Executor<'_>, git: &Value, temp_dir: &Path) -> Result<(), StepError> {
    let field = |name: &str| render(git[name].str(), &executor.scope);
    let secret = |name: &str| -> Result<String, StepError> {
        let from = &git[format!("{name}From").as_str()];
        if from.is_null() {
            return Ok(field(name)?);
        }
        value_from(from, &executor.run.config, &executor.scope).ok_or_else(|| {
            StepError::GitCredentialUnreadable { field: name.to_owned(), reference: from.clone() }
        })
    };
    let (uri, revision) = (field("uri")?, field("revision")?);
    let (user, token, key) = (secret("username")?, secret("token")?, secret("sshKey")?);
    redact::register(&token);
    redact::register(&key);
    let repository = temp_dir.join("repository");
    let mut config: Vec<(String, String)> = vec![("credential.helper".to_owned(), String::new())];
    if !token.is_empty() && git["authType"] == "header" {
        config.push(("http.extraHeader".to_owned(), format!("Authorization: Bearer {token}")));
    } else if !user.is_empty() || !token.is_empty() {
        let user = if user.is_empty() { "git" } else { &user };
        config.push((
            "credential.helper".to_owned(),
            "!f() { echo \"username=$GIT_USER\"; echo \"password=$GIT_TOKEN\"; }; f".to_owned(),
        ));
        config.push(("credential.username".to_owned(), user.to_owned()));
    }
    let ssh = temp_dir.join("key");
    if !key.is_empty() {
        let key = key.trim_end().to_owned() + "\n";
        host::files::write(&ssh, key.as_bytes(), Readers::Owner).map_err(StepError::Staging)?;
    }
    let run = |words: &[&str]| {
        let mut command = Command::new("git");
        command.args(words).env("GIT_TERMINAL_PROMPT", "0").env("GIT_USER", &user).env("GIT_TOKEN", &token);
        command.env("GIT_CONFIG_COUNT", config.len().to_string());
        for (at, (name, value)) in config.iter().enumerate() {
            command.env(format!("GIT_CONFIG_KEY_{at}"), name).env(format!("GIT_CONFIG_VALUE_{at}"), value);
        }
        let identity = if key.is_empty() {
            String::new()
        } else {
            format!(" -i {} -o IdentitiesOnly=yes", ssh.display())
        };
        command.env(
            "GIT_SSH_COMMAND",
            format!("ssh -o BatchMode=yes -o StrictHostKeyChecking=accept-new{identity}"),
        );
        run_tool(&mut command, &executor.cancel)
    };
    let at = repository.display().to_string();
    let paths = git["paths"]
        .items()
        .iter()
        .map(|path| render(&text(path), &executor.scope))
        .collect::<Result<Vec<_>, _>>()?;
    let fetch = || -> Result<(), ToolError> {
        drop(fs::remove_dir_all(&repository));
        run(&["init", "--quiet", &at])?;
        run(&["-C", &at, "remote", "add", "origin", "--", &uri])?;
        if !paths.is_empty() {
            let cone = if git["cone"].bool() { "--cone" } else { "--no-cone" };
            let words = ["-C", &at, "sparse-checkout", "set", cone, "--"]
                .into_iter()
                .chain(paths.iter().map(String::as_str));
            run(&words.collect::<Vec<_>>())?;
        }
        let wanted = if revision.is_empty() { "HEAD" } else { &revision };
        let filter: &[&str] = if paths.is_empty() { &[] } else { &["--filter=blob:none"] };
        let shallow =
            [&["-C", at.as_str(), "fetch", "--quiet", "--depth=1"], filter, &["origin", wanted]].concat();
        // A server may refuse to fetch a commit by its hash. Then fall back to a full fetch.
        if run(&shallow).is_ok() {
            return run(&["-C", &at, "checkout", "--quiet", "FETCH_HEAD"]);
        }
        run(&["-C", &at, "fetch", "--quiet", "--tags", "origin"])?;
        run(&["-C", &at, "checkout", "--quiet", wanted])
    };
    let tries = git["retry"]["count"].as_i64().unwrap_or(GIT_ATTEMPTS);
    let mut pause =
        git["retry"]["delay"].as_str().map_or(Ok(GIT_RETRY_DELAY), |delay| executor.duration(delay))?;
    let mut fetched = fetch();
    for _ in 1..tries {
        if fetched.is_ok() || executor.cancel.sleep(pause).is_some() {
            break;
        }
        tracing::debug!(?pause, "retrying git fetch");
        pause *= 2;
        fetched = fetch();
    }
    fetched.map_err(|source| StepError::GitFetch { uri: uri.clone(), source })?;
    let to = field("mountPath")?;
    copy(executor, &repository, if to.is_empty() { DEFAULT_MOUNT_PATH } else { to.trim_end_matches('/') })
}

/// Adds `file`, `glob`, `secret` and `credential` to a scope.
pub(crate) fn with_runtime_functions(
    mut scope: Scope,
    sandbox: &Arc<dyn Sandbox>,
    config: &Arc<ConfigSource>,
) -> Scope {
    let directory = scope.text("workingDir");
    let directory = if directory.is_empty() { "/data".to_owned() } else { directory };
    let (sandbox, config) = (sandbox.clone(), config.clone());
    scope.set_runtime_functions(Arc::new(move |name, args| {
        let texts: Vec<String> = args.iter().map(text).collect();
        let first = texts.first().map_or("", String::as_str);
        let found = || {
            let whole = texts.iter().map(|pattern| match pattern.strip_prefix('!') {
                Some(pattern) => format!("!{}", absolute_path(pattern, &directory)),
                None => absolute_path(pattern, &directory),
            });
            read(sandbox.files(), &whole.collect::<Vec<_>>())
                .map_err(|error| EvalError::ReadFiles(Box::new(error)))
        };
        Some(match name {
            "glob" => found().map(|found| found.into_iter().map(|(path, _)| Value::from(path)).collect()),
            "file" => found().and_then(|found| match found.into_iter().next() {
                Some((_, content)) => Ok(Value::from(String::from_utf8_lossy(&content).into_owned())),
                None => Err(EvalError::NoSuchFile { path: first.to_owned() }),
            }),
            "secret" => {
                let key = texts.get(1).map_or("", String::as_str);
                let value = config.get("Secret", first, key).map(Value::from);
                value.ok_or_else(|| EvalError::SecretUnreadable {
                    name: first.to_owned(),
                    key: key.to_owned(),
                })
            }
            "credential" => Err(EvalError::CredentialUnsupported { name: first.to_owned() }),
            _ => return None,
        })
    }));
    scope
}

/// Returns the absolute path and content of each file that matches the globs.
fn read(files: &dyn SandboxFiles, patterns: &[String]) -> Result<Vec<(String, Vec<u8>)>, SandboxError> {
    let mut packed = Vec::new();
    files.get("/", patterns, &mut packed)?;
    Ok(unpack(&packed)?.into_iter().map(|(path, content)| (format!("/{path}"), content)).collect())
}

/// Returns the path and content of each file in a tar archive.
pub(crate) fn unpack(packed: &[u8]) -> Result<Vec<(String, Vec<u8>)>, SandboxError> {
    let mut archive = tar::Archive::new(packed);
    let entries = archive.entries().map_err(SandboxError::Archive)?;
    let read = entries.map(|entry| {
        let (mut entry, mut content) = (entry?, Vec::new());
        entry.read_to_end(&mut content)?;
        Ok((entry.path()?.display().to_string(), content))
    });
    read.collect::<std::io::Result<_>>().map_err(SandboxError::Archive)
}
