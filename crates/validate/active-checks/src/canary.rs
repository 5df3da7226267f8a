//! What this program does in the pods of active checks. It says what came of it in a line for each thing asked.

use probe::Target;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};

/// The port on which canaries listen.
pub const PORT: u16 = 8080;
/// The file that a canary writes into a volume.
const FILE: &str = "seaworthy-canary";
/// What a line ends with where all is as it must be.
pub const OK: &str = "ok";

/// How long something may take to become as it must: a policy, a Service, a name.
const PATIENCE: Duration = Duration::from_secs(30);
/// How long one connection may take.
const CONNECT_MAX: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(500);

/// Does what the words of a pod's command say, and gives the lines to write.
///
/// # Errors
/// When the words are none of ours.
pub fn run(words: &[String]) -> Result<String, String> {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match &words[..] {
        ["serve", name] => Err(serve(name).err().map_or(String::new(), |error| error.to_string())),
        ["ask", questions @ ..] => Ok(ask_all(questions)),
        ["write", folder, text] => Ok(said(write(Path::new(folder), text).map(|()| OK.to_owned()))),
        ["read", folder] => Ok(said(fs::read_to_string(Path::new(folder).join(FILE)))),
        ["look", folders @ ..] => {
            Ok(folders.iter().map(|folder| format!("{folder}\t{}", said(look(Path::new(folder))))).collect())
        }
        _ => Err("this is what pods of seaworthy check --active run, and of no use elsewhere".to_owned()),
    }
}

fn said(done: io::Result<String>) -> String {
    done.unwrap_or_else(|error| format!("error: {error}")) + "\n"
}

/// Answers whoever connects with a name, for ever.
fn serve(name: &str) -> io::Result<()> {
    let listener = TcpListener::bind(("::", PORT)).or_else(|_| TcpListener::bind(("0.0.0.0", PORT)))?;
    let answer = |mut stream: TcpStream| {
        stream.set_read_timeout(Some(CONNECT_MAX))?;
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
fn ask_all(questions: &[&str]) -> String {
    std::thread::scope(|scope| {
        let asked: Vec<_> = questions.iter().map(|question| scope.spawn(|| ask(question))).collect();
        let answers =
            asked.into_iter().map(|asked| asked.join().unwrap_or_else(|_| "the question failed".to_owned()));
        questions.iter().zip(answers).map(|(question, answer)| format!("{question}\t{answer}\n")).collect()
    })
}

/// Asks until the answer is what the question says: `reach=URL` must answer, `miss=URL` must not.
fn ask(question: &str) -> String {
    let (wish, url) = question.split_once('=').unwrap_or(("reach", question));
    let target = Target::parse(url);
    let target = match target {
        Ok(target) => [target],
        Err(error) => return error,
    };
    let began = Instant::now();
    loop {
        let seen = match probe::ask_all(&target, CONNECT_MAX) {
            Ok(seen) => seen,
            Err(error) => return error.to_string(),
        };
        let reason = seen.iter().flat_map(|seen| &seen.found).map(|found| found.title.clone()).next();
        let is_done = if wish == "miss" { reason.is_some() } else { reason.is_none() };
        if is_done {
            return OK.to_owned();
        }
        if began.elapsed() > PATIENCE {
            return reason.unwrap_or_else(|| "it answers".to_owned());
        }
        std::thread::sleep(PAUSE);
    }
}

fn write(folder: &Path, text: &str) -> io::Result<()> {
    let mut file = File::create(folder.join(FILE))?;
    file.write_all(text.as_bytes())?;
    // What lies in a cache is not written yet.
    file.sync_all()
}

/// Reads the beginning of a folder and of a file in it; gives how many bytes are free, and of how many.
fn look(folder: &Path) -> io::Result<String> {
    let mut entries = fs::read_dir(folder)?;
    let first = entries
        .find_map(|entry| entry.ok().filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file())));
    if let Some(entry) = first {
        match File::open(entry.path()).and_then(|mut file| file.read(&mut [0; 4096])) {
            // Whose file it is may keep it to himself.
            Err(error) if error.kind() != io::ErrorKind::PermissionDenied => return Err(error),
            _ => {}
        }
    }
    let (free, all) = room(folder)?;
    Ok(format!("{free} {all}"))
}

#[cfg(unix)]
fn room(folder: &Path) -> io::Result<(u64, u64)> {
    let room = rustix::fs::statvfs(folder)?;
    Ok((room.f_bavail * room.f_frsize, room.f_blocks * room.f_frsize))
}

/// Nobody asks for it here: the image is one for Linux.
#[cfg(not(unix))]
fn room(_: &Path) -> io::Result<(u64, u64)> {
    Ok((0, 0))
}
