//! What this program does in the pods of active checks. It says what came of it in a line for each thing asked.

use futures_util::future::join_all;
use probe::{Phase, Target};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;
use tokio::runtime::Handle;

/// The port on which canaries listen.
pub const PORT: u16 = 8080;
/// The file that a canary writes into a volume.
const FILE: &str = "seaworthy-canary";
/// What a line ends with where all is as it must be.
pub const OK: &str = "ok";

/// How long something may take to become as it must: a policy, a Service, a name.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long one connection may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(500);

/// The reason why a canary command cannot run.
#[derive(Debug, thiserror::Error)]
pub enum CanaryError {
    #[error("this is what pods of seaworthy check --active run, and of no use elsewhere")]
    UnknownCommand,
    #[error(transparent)]
    Listen(io::Error),
}

/// Returns whether the result of a `reach=` query names `phase` as the one that failed. Its format is `PHASE: REASON`.
pub(crate) fn failed_in(result: &str, phase: Phase) -> bool {
    result.split_once(": ").is_some_and(|(name, _)| name == phase.as_str())
}

/// Does what the words of a pod's command say, and gives the lines to write.
///
/// # Errors
/// When the words are none of ours.
pub fn run(args: &[String], runtime: &Handle) -> Result<String, CanaryError> {
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    match &args[..] {
        ["serve", name] => serve(name).map(|()| String::new()).map_err(CanaryError::Listen),
        ["ask", queries @ ..] => Ok(runtime.block_on(probe_all(queries))),
        ["write", directory, text] => {
            Ok(result_line(write(Path::new(directory), text).map(|()| OK.to_owned())))
        }
        ["read", directory] => Ok(result_line(fs::read_to_string(Path::new(directory).join(FILE)))),
        ["look", directories @ ..] => Ok(directories
            .iter()
            .map(|directory| format!("{directory}\t{}", result_line(inspect_volume(Path::new(directory)))))
            .collect()),
        _ => Err(CanaryError::UnknownCommand),
    }
}

fn result_line(done: io::Result<String>) -> String {
    done.unwrap_or_else(|error| format!("error: {error}")) + "\n"
}

/// Answers whoever connects with a name, for ever.
fn serve(name: &str) -> io::Result<()> {
    let listener = TcpListener::bind(("::", PORT)).or_else(|_| TcpListener::bind(("0.0.0.0", PORT)))?;
    let answer = |mut stream: TcpStream| {
        stream.set_read_timeout(Some(CONNECT_TIMEOUT))?;
        // The question is known; reading it lets the connection end in peace.
        let _ = stream.read(&mut [0; 4096])?;
        write!(stream, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{name}", name.len())
    };
    for stream in listener.incoming() {
        // One that goes away before it is answered concerns nobody else.
        drop(stream.and_then(answer));
    }
    Ok(())
}

/// Asks everything at the same time, for each question may take all of our patience.
async fn probe_all(queries: &[&str]) -> String {
    let results = join_all(queries.iter().map(|query| probe_until_expected(query))).await;
    queries.iter().zip(results).map(|(query, result)| format!("{query}\t{result}\n")).collect()
}

/// Asks until the answer is what the question says: `reach=URL` must answer, `miss=URL` must not.
async fn probe_until_expected(query: &str) -> String {
    let (expectation, url) = query.split_once('=').unwrap_or(("reach", query));
    let target = Target::parse(url);
    let target = match target {
        Ok(target) => [target],
        Err(error) => return error.to_string(),
    };
    let waited = kubeclient::wait(CONVERGENCE_TIMEOUT, PAUSE, async || {
        let results = probe::probe_all(&target, CONNECT_TIMEOUT).await;
        let failure =
            results.into_iter().flat_map(|result| result.findings).next().map(|finding| finding.title);
        if failure.is_some() == (expectation == "miss") {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(failure)
        }
    });
    match waited.await {
        Ok(()) => OK.to_owned(),
        Err(failure) => failure.unwrap_or_else(|| "it answers".to_owned()),
    }
}

fn write(directory: &Path, text: &str) -> io::Result<()> {
    let mut file = File::create(directory.join(FILE))?;
    file.write_all(text.as_bytes())?;
    // What lies in a cache is not written yet.
    file.sync_all()
}

/// Reads the beginning of a folder and of a file in it; gives how many bytes are free, and of how many.
fn inspect_volume(directory: &Path) -> io::Result<String> {
    let mut entries = fs::read_dir(directory)?;
    let first = entries
        .find_map(|entry| entry.ok().filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file())));
    if let Some(entry) = first {
        match File::open(entry.path()).and_then(|mut file| file.read(&mut [0; 4096])) {
            // Whose file it is may keep it to himself.
            Err(error) if error.kind() != io::ErrorKind::PermissionDenied => return Err(error),
            _ => {}
        }
    }
    let (free, all) = disk_space(directory)?;
    Ok(format!("{free} {all}"))
}

#[cfg(unix)]
fn disk_space(directory: &Path) -> io::Result<(u64, u64)> {
    let disk_space = rustix::fs::statvfs(directory)?;
    Ok((disk_space.f_bavail * disk_space.f_frsize, disk_space.f_blocks * disk_space.f_frsize))
}

/// Nobody asks for it here: the image is one for Linux.
#[cfg(not(unix))]
fn disk_space(_: &Path) -> io::Result<(u64, u64)> {
    Ok((0, 0))
}
