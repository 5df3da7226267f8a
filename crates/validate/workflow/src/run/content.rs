//! The `content` of a step (inline files, Git repositories and tarballs), and the functions that read from a
//! sandbox.

use super::ConfigSource;
use super::error::{SandboxError, StepError};
use super::executor::Executor;
use super::git::{Checkout, HostKey, run_tool};
use super::sandbox::{Sandbox, SandboxFiles};
use super::task::{task, value_from};
use crate::expression::{EvalError, Scope, absolute_path, render, text};
use host::process::piped;
use object::{Value, value};
use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

/// Where a repository is placed if it has no `mountPath`.
const DEFAULT_MOUNT_PATH: &str = "/data/repo";
/// The default number of fetch attempts, and the delay before the first retry.
const GIT_ATTEMPTS: i64 = 5;
const GIT_RETRY_DELAY: Duration = Duration::from_millis(100);
/// The timeout for curl and tar, if the step has no shorter one.
const TOOL_TIMEOUT: Duration = Duration::from_mins(30);
/// The variables of the step's container that git receives. Others could make git run a program outside the sandbox.
const GIT_ENV: [&str; 7] =
    ["GIT_SSL_NO_VERIFY", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"];

/// An entry of `content.files`.
struct File {
    path: String,
    body: String,
    mode: u32,
}

/// Copies a step's content into its sandbox. Files come last, so that they replace those of a repository.
pub(crate) fn fetch_content(executor: &mut Executor<'_>, content: &Value) -> Result<(), StepError> {
    let mut scope = executor.scope.clone();
    let env = environment(executor, &content["container"], &mut scope);
    let directory = render(content["container"]["workingDir"].str(), &scope).unwrap_or_default();
    let directory = absolute_path(&directory, "/data");
    let path_of =
        |template: &Value| render(template.str(), &scope).map(|path| absolute_path(&path, &directory));

    // The files are rendered first, because one of them may be the CA certificate for Git. They are written last.
    let mut files = Vec::new();
    for file in content["files"].items() {
        let path = path_of(&file["path"])?;
        let from = &file["contentFrom"];
        let body = if from.is_null() {
            render(file["content"].str(), &scope)?
        } else {
            value_from(from, &executor.run.config, &scope)?
                .ok_or_else(|| StepError::FileSourceUnreadable { path: path.clone() })?
        };
        files.push(File { path, body, mode: file["mode"].as_i64().map_or(0o644, |mode| mode as u32) });
    }

    let git = &content["git"];
    if git.as_map().is_some() {
        let mut fields = git_fields(executor, git, &scope, &env)?;
        let has_path = !git["mountPath"].str().is_empty();
        fields.set(
            &["mountPath"],
            if has_path { path_of(&git["mountPath"])? } else { DEFAULT_MOUNT_PATH.to_owned() },
        );
        if let Some(path) = env["GIT_SSL_CAINFO"].as_str() {
            fields.set(&["authority"], read_authority(executor, &files, absolute_path(path, &directory))?);
        }
        let checkout = Checkout::new(fields)?;
        let host_key = checkout.fetch_into(&*executor.sandbox, &executor.cancel).map_err(|source| {
            StepError::GitFetch { uri: checkout.uri().to_owned(), source: Box::new(source) }
        })?;
        if host_key == HostKey::Unverified {
            let mut unverified =
                executor.run.unverified_repositories.lock().unwrap_or_else(PoisonError::into_inner);
            unverified.insert(checkout.uri().to_owned());
        }
    }

    for tarball in content["tarball"].items() {
        fetch_tarball(executor, &render(tarball["url"].str(), &scope)?, &path_of(&tarball["path"])?)?;
    }

    for file in files {
        executor.sandbox.files().write(&file.path, file.body.as_bytes(), file.mode)?;
    }
    Ok(())
}

/// Returns the container's variables, and defines them as `env.NAME`. A variable that cannot be evaluated yet, because
/// it needs the content, is left out.
fn environment(executor: &Executor<'_>, container: &Value, scope: &mut Scope) -> Value {
    let mut env = Value::map();
    let from_sources =
        container["envFrom"].items().iter().map(|source| value!({"envFrom": [source.clone()]}));
    let own = container["env"].items().iter().map(|variable| value!({"env": [variable.clone()]}));
    for part in from_sources.chain(own) {
        for (name, text) in task(&part, scope, &executor.run.config).map(|task| task.env).unwrap_or_default()
        {
            scope.set(format!("env.{name}"), text.as_str());
            env.set(&[&name], text);
        }
    }
    env
}

/// Evaluates `content.git` for [`Checkout::new`].
fn git_fields(executor: &Executor<'_>, git: &Value, scope: &Scope, env: &Value) -> Result<Value, StepError> {
    let delay =
        git["retry"]["delay"].as_str().map_or(Ok(GIT_RETRY_DELAY), |delay| executor.duration(delay))?;
    let paths = git["paths"].items().iter().map(|path| render(&text(path), scope).map(Value::from));
    let paths = paths.collect::<Result<Value, _>>()?;
    let attempts = git["retry"]["count"].as_i64().unwrap_or(GIT_ATTEMPTS);
    let delay = i64::try_from(delay.as_millis()).unwrap_or(i64::MAX);
    let mut fields =
        value!({"paths": paths, "cone": git["cone"].bool(), "attempts": attempts, "delayMs": delay});
    fields.set(&["knownHosts"], env["GIT_SSH_KNOWN_HOSTS"].str());
    for name in GIT_ENV {
        fields.set_or_omit(&["env", name], env[name].clone());
    }
    for name in ["uri", "revision", "authType", "username", "token", "sshKey"] {
        let from = &git[format!("{name}From").as_str()];
        let text = if from.is_null() {
            render(git[name].str(), scope)?
        } else {
            value_from(from, &executor.run.config, scope)?.ok_or_else(|| {
                StepError::GitCredentialUnreadable { field: name.to_owned(), reference: from.clone() }
            })?
        };
        // A Secret that was created from a file often ends with a newline.
        fields.set(&[name], text.trim());
    }
    Ok(fields)
}

/// Reads CA certificates from the step's own files, or else from the sandbox.
fn read_authority(executor: &Executor<'_>, files: &[File], path: String) -> Result<String, StepError> {
    if let Some(file) = files.iter().find(|file| file.path == path) {
        return Ok(file.body.clone());
    }
    let found = read(executor.sandbox.files(), std::slice::from_ref(&path))?.into_iter().next();
    let (_, content) = found.ok_or(EvalError::NoSuchFile { path })?;
    Ok(String::from_utf8_lossy(&content).into_owned())
}

fn fetch_tarball(executor: &Executor<'_>, url: &str, path: &str) -> Result<(), StepError> {
    let temp_dir = host::files::temporary_directory("content").map_err(StepError::Staging)?;
    let packed = temp_dir.path().join("tarball");
    let unpacked = temp_dir.path().join("unpacked");
    let run = |command: &mut Command| {
        run_tool(piped(command), TOOL_TIMEOUT, &|| executor.cancel.reason().is_some())
    };
    run(Command::new("curl")
        .args(["--fail", "--silent", "--show-error", "--location", "--output"])
        .arg(&packed)
        .args(["--", url]))?;
    fs::create_dir_all(&unpacked).map_err(StepError::Staging)?;
    run(Command::new("tar").arg("-xf").arg(&packed).arg("-C").arg(&unpacked))?;
    Ok(copy(executor.sandbox.files(), &unpacked, path)?)
}

/// Streams a directory of this machine into a sandbox.
pub(super) fn copy(files: &dyn SandboxFiles, from: &Path, to: &str) -> Result<(), SandboxError> {
    let (mut reader, writer) = std::io::pipe().map_err(SandboxError::Archive)?;
    std::thread::scope(|scope| {
        let packing = scope.spawn(|| {
            let mut packed = tar::Builder::new(writer);
            packed.follow_symlinks(false);
            packed.append_dir_all(".", from).and_then(|()| packed.finish())
        });
        let put = files.put(to, &mut reader);
        // The end of the archive may be unread.
        let drained = std::io::copy(&mut reader, &mut std::io::sink());
        drop(reader);
        put?;
        drained.and(packing.join().expect("packing does not panic")).map_err(SandboxError::Archive)
    })
}

/// Adds `file`, `glob`, `secret` and `credential` to a scope.
pub(crate) fn with_runtime_functions(
    mut scope: Scope,
    sandbox: &Arc<dyn Sandbox>,
    config: &Arc<ConfigSource>,
) -> Scope {
    let directory = scope.text("workingDir");
    let directory = if directory.is_empty() { "/data".to_owned() } else { directory };
    let sandbox = sandbox.clone();
    let config = config.clone();

    scope.set_runtime_functions(Arc::new(move |name, args| {
        let texts: Vec<String> = args.iter().map(text).collect();
        let first = texts.first().map_or("", String::as_str);

        let found = || {
            let patterns = texts.iter().map(|pattern| match pattern.strip_prefix('!') {
                Some(pattern) => format!("!{}", absolute_path(pattern, &directory)),
                None => absolute_path(pattern, &directory),
            });
            read(sandbox.files(), &patterns.collect::<Vec<_>>())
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
                value.map_err(|error| EvalError::SecretUnreadable {
                    key: key.to_owned(),
                    source: error.into(),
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
        let mut entry = entry?;
        let mut content = Vec::new();
        entry.read_to_end(&mut content)?;
        Ok((entry.path()?.display().to_string(), content))
    });
    read.collect::<std::io::Result<_>>().map_err(SandboxError::Archive)
}
