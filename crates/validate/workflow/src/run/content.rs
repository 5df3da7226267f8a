//! Files that workflows bring along: from a Git repository, written out, or packed somewhere.

use super::executor::{Flow, wait};
use super::sandbox::{Files, Place, Runner, Stop};
use super::task::{finished, kept};
use crate::expression::{Names, absolute, text};
use host::files::Readers;
use host::process::{Child, piped};
use object::Value;
use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

/// Where a repository lies that says nothing about it.
const REPOSITORY: &str = "/data/repo";
/// How often fetching is tried, and the first pause between.
const TRIES: i64 = 5;
const PAUSE: Duration = Duration::from_millis(100);
/// How long git, curl and tar may take in a step without a timeout.
const TOOL_TIME_MAX: Duration = Duration::from_mins(30);

/// Brings all files of a step.
pub(crate) fn bring(flow: &mut Flow<'_>, content: &Value) -> Result<(), String> {
    for file in content["files"].items() {
        let path = finished(file["path"].str(), &flow.names)?;
        let from = &file["contentFrom"];
        let written = if from.is_null() {
            finished(file["content"].str(), &flow.names)?
        } else {
            kept(from, &*flow.run.runner, &flow.names)
                .ok_or_else(|| format!("{path}: what it holds is kept where it cannot be read"))?
        };
        let mode = file["mode"].as_i64().map_or(0o644, |mode| mode as u32);
        flow.place.files().write(&path, written.as_bytes(), mode)?;
    }
    let scratch = host::files::temporary_directory("content").map_err(|error| error.to_string())?;
    if content["git"].as_map().is_some() {
        clone(flow, &content["git"], scratch.path())?;
    }
    for tarball in content["tarball"].items() {
        let (url, path) =
            (finished(tarball["url"].str(), &flow.names)?, finished(tarball["path"].str(), &flow.names)?);
        let packed = scratch.path().join("tarball");
        tool(
            Command::new("curl")
                .args(["--fail", "--silent", "--show-error", "--location", "--output"])
                .arg(&packed)
                .args(["--", &url]),
            &flow.stop,
        )?;
        let unpacked = scratch.path().join("unpacked");
        fs::create_dir_all(&unpacked).map_err(|error| error.to_string())?;
        tool(
            Command::new("tar").arg("--extract").arg("--file").arg(&packed).arg("--directory").arg(&unpacked),
            &flow.stop,
        )?;
        copy(flow, &unpacked, &path)?;
        drop(fs::remove_dir_all(&unpacked));
    }
    Ok(())
}

fn copy(flow: &Flow<'_>, from: &Path, to: &str) -> Result<(), String> {
    let mut packed = tar::Builder::new(Vec::new());
    packed.follow_symlinks(false);
    let bytes = packed
        .append_dir_all(".", from)
        .and_then(|()| packed.into_inner())
        .map_err(|error| error.to_string())?;
    flow.place.files().put(to, &mut bytes.as_slice())
}

fn tool(command: &mut Command, stop: &Stop) -> Result<(), String> {
    let name = command.get_program().to_string_lossy().into_owned();
    let child = Child::spawn(piped(command))
        .map_err(|error| format!("the program {name} is needed for it: {error}"))?;
    let ended =
        child.output(TOOL_TIME_MAX, &|| stop.due().is_some()).map_err(|error| format!("{name} {error}"))?;
    let said = String::from_utf8_lossy(&ended.stderr);
    let last: Vec<&str> = said.lines().filter(|line| !line.trim().is_empty()).collect();
    let last = last[last.len().saturating_sub(3)..].join("; ");
    if ended.status.success() { Ok(()) } else { Err(format!("{name}: {last}")) }
}

/// Fetches a repository as `git` does, and gives it to the place. What proves who asks is never an argument.
fn clone(flow: &mut Flow<'_>, git: &Value, scratch: &Path) -> Result<(), String> {
    let field = |name: &str| finished(git[name].str(), &flow.names);
    let secret = |name: &str| -> Result<String, String> {
        let from = &git[format!("{name}From").as_str()];
        if from.is_null() {
            return field(name);
        }
        kept(from, &*flow.run.runner, &flow.names).ok_or_else(|| {
            format!("git: the {name} is kept where it cannot be read: {}", object::json::to_string(from))
        })
    };
    let (uri, revision) = (field("uri")?, field("revision")?);
    let (user, token, key) = (secret("username")?, secret("token")?, secret("sshKey")?);
    redact::register(&token);
    redact::register(&key);
    let repository = scratch.join("repository");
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
    let ssh = scratch.join("key");
    if !key.is_empty() {
        let key = key.trim_end().to_owned() + "\n";
        host::files::write(&ssh, key.as_bytes(), Readers::Owner).map_err(|error| error.to_string())?;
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
        tool(&mut command, &flow.stop)
    };
    let at = repository.display().to_string();
    let paths = git["paths"]
        .items()
        .iter()
        .map(|path| finished(&text(path), &flow.names))
        .collect::<Result<Vec<_>, _>>()?;
    let fetch = || -> Result<(), String> {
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
        // A server may refuse to look for a commit by its digest; then all of them are asked for.
        if run(&shallow).is_ok() {
            return run(&["-C", &at, "checkout", "--quiet", "FETCH_HEAD"]);
        }
        run(&["-C", &at, "fetch", "--quiet", "--tags", "origin"])?;
        run(&["-C", &at, "checkout", "--quiet", wanted])
    };
    let tries = git["retry"]["count"].as_i64().unwrap_or(TRIES);
    let mut pause =
        git["retry"]["delay"].as_str().map_or(Ok(PAUSE), |delay| wait(&finished(delay, &flow.names)?))?;
    let mut fetched = fetch();
    for _ in 1..tries {
        if fetched.is_ok() || flow.stop.sleep(pause).is_some() {
            break;
        }
        pause *= 2;
        fetched = fetch();
    }
    fetched.map_err(|why| format!("{uri} could not be fetched: {why}"))?;
    let to = field("mountPath")?;
    copy(flow, &repository, if to.is_empty() { REPOSITORY } else { to.trim_end_matches('/') })
}

/// Adds the functions that answer where a step runs.
pub(crate) fn in_place(mut names: Names, place: &Arc<dyn Place>, runner: &Arc<dyn Runner>) -> Names {
    let folder = names.text("workingDir");
    let folder = if folder.is_empty() { "/data".to_owned() } else { folder };
    let (place, runner) = (place.clone(), runner.clone());
    names.answer_in_place(Arc::new(move |name, given| {
        let texts: Vec<String> = given.iter().map(text).collect();
        let first = texts.first().map_or("", String::as_str);
        let found = || {
            let whole = texts.iter().map(|pattern| match pattern.strip_prefix('!') {
                Some(pattern) => format!("!{}", absolute(pattern, &folder)),
                None => absolute(pattern, &folder),
            });
            read(place.files(), &whole.collect::<Vec<_>>())
        };
        Some(match name {
            "glob" => found().map(|found| found.into_iter().map(|(path, _)| Value::from(path)).collect()),
            "file" => found().and_then(|found| match found.into_iter().next() {
                Some((_, content)) => Ok(Value::from(String::from_utf8_lossy(&content).into_owned())),
                None => Err(format!("there is no file {first}")),
            }),
            "secret" => {
                let key = texts.get(1).map_or("", String::as_str);
                let value = runner.kept("Secret", first, key).map(Value::from);
                value.ok_or_else(|| format!("Secret {first} with key {key:?} cannot be read"))
            }
            "credential" => {
                Err(format!("{first} is kept by Testkube's control plane; keep it in a Secret instead"))
            }
            _ => return None,
        })
    }));
    names
}

/// Reads the files that patterns match, by their whole paths.
fn read(files: &dyn Files, patterns: &[String]) -> Result<Vec<(String, Vec<u8>)>, String> {
    let mut packed = Vec::new();
    files.get("/", patterns, &mut packed)?;
    Ok(unpack(&packed)?.into_iter().map(|(path, content)| (format!("/{path}"), content)).collect())
}

/// Gives the files of an archive.
pub(crate) fn unpack(packed: &[u8]) -> Result<Vec<(String, Vec<u8>)>, String> {
    let mut archive = tar::Archive::new(packed);
    let entries = archive.entries().map_err(|error| error.to_string())?;
    let read = entries.map(|entry| {
        let (mut entry, mut content) = (entry?, Vec::new());
        entry.read_to_end(&mut content)?;
        Ok((entry.path()?.display().to_string(), content))
    });
    read.collect::<std::io::Result<_>>().map_err(|error| error.to_string())
}
