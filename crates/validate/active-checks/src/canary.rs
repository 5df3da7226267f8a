//! The commands that run inside the pods of active checks. Each prints one line per query, which the check
//! reads from the pod's log.

use futures_util::future::join_all;
use probe::{Phase, Target};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;
use tokio::runtime::Handle;

/// The port of `canary serve`.
pub const PORT: u16 = 8080;
/// The file that `canary write` creates in a volume.
const FILE: &str = "seaworthy-canary";
/// The result of a successful query.
pub const OK: &str = "ok";
/// The result of `canary look` for a directory that it may not list. A space and the octal mode follow, except from older images.
pub(crate) const DENIED: &str = "error: Permission denied";

/// How long a NetworkPolicy, a Service or a DNS record may take to become effective.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(500);

/// The reason why a canary command cannot run.
#[derive(Debug, thiserror::Error)]
pub enum CanaryError {
    #[error(
        "do not run the `canary` command manually; `seaworthy check --active` uses it internally in test pods"
    )]
    UnknownCommand,
    #[error(transparent)]
    Listen(io::Error),
}

/// Returns whether the result of a `reach=` query is a failed DNS lookup. Its format is `PHASE: REASON`, and older images
/// call that phase `name`.
pub(crate) fn is_dns_failure(result: &str) -> bool {
    result.split_once(": ").is_some_and(|(phase, _)| phase == Phase::Resolve.failure() || phase == "name")
}

/// Runs a canary command and returns its output. `serve` blocks forever.
pub fn run(args: &[String], runtime: &Handle) -> Result<String, CanaryError> {
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    match &args[..] {
        ["serve", name] => serve(name).map(|()| String::new()).map_err(CanaryError::Listen),
        ["ask", queries @ ..] => Ok(runtime.block_on(probe_all(queries))),
        ["calls", request] => {
            let request = object::json::parse(request.as_bytes()).map_err(|_| CanaryError::UnknownCommand)?;
            Ok(runtime.block_on(crate::dependencies::agent::respond(&request)))
        }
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

/// Responds to every HTTP request with `name`.
fn serve(name: &str) -> io::Result<()> {
    let listener = TcpListener::bind(("::", PORT)).or_else(|_| TcpListener::bind(("0.0.0.0", PORT)))?;
    let answer = |mut stream: TcpStream| {
        stream.set_read_timeout(Some(CONNECT_TIMEOUT))?;
        // Closing a socket with an unread request would reset the connection.
        let _ = stream.read(&mut [0; 4096])?;
        write!(stream, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{name}", name.len())
    };
    for stream in listener.incoming() {
        // A client that disconnects early does not affect the others.
        drop(stream.and_then(answer));
    }
    Ok(())
}

/// Runs all queries concurrently, because each may take the whole timeout.
async fn probe_all(queries: &[&str]) -> String {
    let results = join_all(queries.iter().map(|query| probe_until_expected(query))).await;
    queries.iter().zip(results).map(|(query, result)| format!("{query}\t{result}\n")).collect()
}

/// Probes a URL until the expectation holds: `reach=URL` must respond, and `miss=URL` must not.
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
        Err(failure) => failure.unwrap_or_else(|| "the connection succeeded".to_owned()),
    }
}

fn write(directory: &Path, text: &str) -> io::Result<()> {
    let mut file = File::create(directory.join(FILE))?;
    file.write_all(text.as_bytes())?;
    // Data in the page cache has not reached the volume yet.
    file.sync_all()
}

/// Reads the start of a directory and of one file in it. Returns the free and total bytes.
fn inspect_volume(directory: &Path) -> io::Result<String> {
    let mut entries = match fs::read_dir(directory) {
        #[cfg(unix)]
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            let mode = std::os::unix::fs::MetadataExt::mode(&fs::metadata(directory)?);
            return Ok(format!("{DENIED} {:o}", mode & 0o777));
        }
        entries => entries?,
    };

    let first = entries
        .find_map(|entry| entry.ok().filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file())));
    if let Some(entry) = first {
        match File::open(entry.path()).and_then(|mut file| file.read(&mut [0; 4096])) {
            // The file may belong to another user.
            Err(error) if error.kind() != io::ErrorKind::PermissionDenied => return Err(error),
            _ => {}
        }
    }
    let (free, all) = disk_space(directory)?;
    Ok(format!("{free} {all}"))
}

#[cfg(unix)]
fn disk_space(directory: &Path) -> io::Result<(u64, u64)> {
    let stats = rustix::fs::statvfs(directory)?;
    Ok((stats.f_bavail * stats.f_frsize, stats.f_blocks * stats.f_frsize))
}

/// Never called, because the image is for Linux.
#[cfg(not(unix))]
fn disk_space(_: &Path) -> io::Result<(u64, u64)> {
    Ok((0, 0))
}

#[cfg(test)]
mod tests {
    use super::is_dns_failure;

    #[test]
    fn dns_failures_are_recognized_from_current_and_older_images() {
        assert!(is_dns_failure("DNS lookup failed: no IP address found for network.test.svc"));
        assert!(is_dns_failure("name: no address is known for network.test.svc"));
        assert!(!is_dns_failure("TCP connection failed: connection refused"));
    }
}
