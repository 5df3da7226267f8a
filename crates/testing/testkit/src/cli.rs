//! Runs a program in isolation: with its own home and working directory, and none of the caller's
//! environment.

use crate::TestDir;
use std::ffi::OsStr;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Ends a command that hangs. It is generous, because the tests run a mostly unoptimized binary, several at a time.
const TIMEOUT_SECONDS: u64 = 600;

/// A program with a temporary working directory, which is kept between runs.
#[derive(Debug)]
pub struct Cli {
    program: PathBuf,
    test_dir: TestDir,
    environment: Vec<(String, String)>,
    input: Vec<u8>,
    timeout: Duration,
}

/// The result of one run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunOutput {
    /// `None` if a signal killed the program.
    pub code: Option<i32>,
    /// The test's directories are replaced with `[FOLDER]`, `[HOME]` and `[TMP]`, also in `stderr`.
    pub stdout: String,
    pub stderr: String,
}

impl Cli {
    /// For example `Cli::new(testkit::binary("seaworthy"))`.
    pub fn new(program: impl AsRef<Path>) -> Self {
        let cli = Self {
            program: program.as_ref().to_owned(),
            test_dir: TestDir::new(),
            environment: Vec::new(),
            input: Vec::new(),
            timeout: Duration::from_secs(TIMEOUT_SECONDS),
        };
        for directory in ["work", "home"] {
            std::fs::create_dir(cli.test_dir.path().join(directory))
                .unwrap_or_else(|error| panic!("cannot create {directory}: {error}"));
        }
        cli
    }

    #[must_use]
    pub fn with_env(mut self, name: &str, value: &str) -> Self {
        self.environment.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Sets the standard input of later runs.
    #[must_use]
    pub fn with_input(mut self, input: impl Into<Vec<u8>>) -> Self {
        self.input = input.into();
        self
    }

    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Returns the working directory.
    pub fn directory(&self) -> PathBuf {
        self.test_dir.path().join("work")
    }

    /// Writes a file in the working directory.
    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
        self.test_dir.write(&format!("work/{name}"), content)
    }

    /// Reads a file in the working directory. Panics if it does not exist.
    pub fn read(&self, name: &str) -> String {
        let path = self.directory().join(name);
        std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    /// Runs the program to completion. Panics if it cannot be started or times out.
    pub fn run<A: AsRef<OsStr>>(&self, arguments: impl IntoIterator<Item = A>) -> RunOutput {
        let mut child = self.start(arguments);
        let mut stdin = child.stdin.take();
        let stdout = child.stdout.take();
        let stderr = child.stderr.take();
        // All three pipes are handled concurrently, because a full one would block the program.
        std::thread::scope(|scope| {
            scope.spawn(move || {
                // The program may exit without reading its input.
                stdin.take().map(|mut pipe| pipe.write_all(&self.input))
            });
            let stdout = scope.spawn(move || read_all(stdout));
            let stderr = scope.spawn(move || read_all(stderr));
            let code = self.wait(&mut child);
            let text = |bytes: std::thread::Result<Vec<u8>>| {
                self.normalise(&String::from_utf8_lossy(&bytes.expect("reading a pipe does not panic")))
            };
            RunOutput { code, stdout: text(stdout.join()), stderr: text(stderr.join()) }
        })
    }

    /// Starts the program in the background.
    pub fn spawn<A: AsRef<OsStr>>(&self, arguments: impl IntoIterator<Item = A>) -> RunningProcess<'_> {
        let mut child = self.start(arguments);
        // The program may exit without reading its input.
        drop(child.stdin.take().map(|mut input| input.write_all(&self.input)));
        let stdout = child.stdout.take();
        let stderr = child.stderr.take();
        RunningProcess { cli: self, child: Some(child), pipes: [Pipe::read(stdout), Pipe::read(stderr)] }
    }

    fn start<A: AsRef<OsStr>>(&self, arguments: impl IntoIterator<Item = A>) -> Child {
        let home = self.test_dir.path().join("home");
        let mut command = Command::new(&self.program);
        command
            .args(arguments)
            .current_dir(self.directory())
            .env_clear()
            .env("HOME", &home)
            .env("XDG_CACHE_HOME", home.join("cache"))
            .env("XDG_CONFIG_HOME", home.join("config"))
            .env("TMPDIR", self.test_dir.path())
            .env("PATH", "")
            .env("NO_COLOR", "1")
            .env("LC_ALL", "C")
            .env("TZ", "UTC")
            .env("RUST_BACKTRACE", "0")
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
            .spawn()
            .unwrap_or_else(|error| panic!("{} cannot be started: {error}", self.program.display()))
    }

    fn wait(&self, child: &mut Child) -> Option<i32> {
        let deadline = Instant::now() + self.timeout;
        loop {
            if let Some(status) = child.try_wait().expect("a child of this process can be waited for") {
                return status.code();
            }
            if Instant::now() > deadline {
                drop(child.kill());
                drop(child.wait());
                panic!("{} ran longer than {} s", self.program.display(), self.timeout.as_secs());
            }
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    /// Replaces the names of the test's directories, which differ from run to run.
    fn normalise(&self, text: &str) -> String {
        let directory = |name: &str| self.test_dir.path().join(name).display().to_string();
        text.replace(&directory("work"), "[FOLDER]")
            .replace(&directory("home"), "[HOME]")
            .replace(&self.test_dir.path().display().to_string(), "[TMP]")
    }
}

/// A program that runs in the background. Dropping it kills the program.
#[derive(Debug)]
pub struct RunningProcess<'a> {
    cli: &'a Cli,
    child: Option<Child>,
    pipes: [Pipe; 2],
}

/// The output so far, and the thread that reads it.
#[derive(Debug)]
struct Pipe {
    written: Arc<Mutex<Vec<u8>>>,
    reader: JoinHandle<()>,
}

impl Pipe {
    fn read(pipe: Option<impl Read + Send + 'static>) -> Self {
        let written = Arc::new(Mutex::new(Vec::new()));
        let into = written.clone();
        let reader = std::thread::spawn(move || {
            let mut pipe = pipe;
            let mut part = [0; 4096];
            // A read error counts as the end of the output.
            while let Some(Ok(count @ 1..)) = pipe.as_mut().map(|pipe| pipe.read(&mut part)) {
                into.lock().expect("nobody panics with it").extend_from_slice(&part[..count]);
            }
        });
        Self { written, reader }
    }

    fn text(&self) -> String {
        String::from_utf8_lossy(&self.written.lock().expect("nobody panics with it")).into_owned()
    }
}

impl RunningProcess<'_> {
    /// Waits for a non-empty file in the working directory, and returns its content. Panics if the program
    /// exits first or times out.
    pub fn wait_for_file(&mut self, name: &str) -> String {
        let file = self.cli.directory().join(name);
        self.wait_for(name, |_| std::fs::read_to_string(&file).ok().filter(|text| !text.is_empty()))
    }

    /// Waits until the standard output contains `words`. Panics if the program exits first or times out.
    pub fn wait_for_stdout(&mut self, words: &str) {
        self.wait_for(words, |running| running.pipes[0].text().contains(words).then_some(()));
    }

    /// Waits until the standard error contains `words`. Panics if the program exits first or times out.
    pub fn wait_for_stderr(&mut self, words: &str) {
        self.wait_for(words, |running| running.pipes[1].text().contains(words).then_some(()));
    }

    fn wait_for<T>(&mut self, what: &str, look: impl Fn(&Self) -> Option<T>) -> T {
        let deadline = Instant::now() + self.cli.timeout;
        loop {
            if let Some(found) = look(self) {
                return found;
            }
            let child = self.child.as_mut().expect("it has not been ended");
            let ended = child.try_wait().expect("a child of this process can be waited for");
            assert!(ended.is_none(), "the program ended without writing {what}");
            assert!(Instant::now() < deadline, "the program has not written {what} in time");
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    /// Sends SIGTERM and waits for the program to exit. Panics on timeout.
    pub fn terminate(mut self) -> RunOutput {
        let mut child = self.child.take().expect("it is ended once");
        // The standard library can only send SIGKILL, and small images have `kill` only as part of the shell.
        let sent = Command::new("/bin/sh").args(["-c", &format!("kill -TERM {}", child.id())]).status();
        assert!(sent.is_ok_and(|status| status.success()), "the program has ended by itself");
        let code = self.cli.wait(&mut child);
        while !self.pipes.iter().all(|pipe| pipe.reader.is_finished()) {
            std::thread::sleep(Duration::from_millis(2));
        }
        let [stdout, stderr] = &self.pipes;
        RunOutput {
            code,
            stdout: self.cli.normalise(&stdout.text()),
            stderr: self.cli.normalise(&stderr.text()),
        }
    }
}

impl Drop for RunningProcess<'_> {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            drop(child.kill());
            drop(child.wait());
        }
    }
}

fn read_all(pipe: Option<impl Read>) -> Vec<u8> {
    let mut bytes = Vec::new();
    if let Some(mut pipe) = pipe {
        // A read error counts as the end of the output.
        let _ = pipe.read_to_end(&mut bytes);
    }
    bytes
}

impl RunOutput {
    /// Returns the standard output, the standard error and a non-zero exit code as one text.
    pub fn transcript(&self) -> String {
        let mut text = self.stdout.clone();
        if !self.stderr.is_empty() {
            text.push_str("[stderr]\n");
            text.push_str(&self.stderr);
        }
        match self.code {
            Some(0) => {}
            Some(code) => text.push_str(&format!("[exit {code}]\n")),
            None => text.push_str("[ended by a signal]\n"),
        }
        text
    }

    /// Asserts the exit code and returns the standard output.
    #[track_caller]
    pub fn exits(&self, code: i32) -> &str {
        assert_eq!(self.code, Some(code), "the program wrote:\n{}", self.transcript());
        &self.stdout
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    fn shell() -> Cli {
        Cli::new("/bin/sh")
    }

    #[test]
    fn the_program_does_not_inherit_the_environment() {
        let ran = shell()
            .with_env("GIVEN", "yes")
            .run(["-c", "echo $CARGO_MANIFEST_DIR-$GIVEN-$NO_COLOR; pwd; echo $HOME"]);
        assert_eq!(ran.exits(0), "-yes-1\n[FOLDER]\n[HOME]\n");
    }

    #[test]
    fn stdout_stderr_and_exit_code_are_captured_separately() {
        let ran = shell().run(["-c", "echo out; echo err >&2; exit 3"]);
        assert_eq!(ran.transcript(), "out\n[stderr]\nerr\n[exit 3]\n");
    }

    #[test]
    fn the_program_gets_the_input_and_files_of_the_test() {
        let cli = shell().with_input("given\n");
        cli.write("in/a.txt", "file\n");
        let ran = cli.run(["-c", "read line; read file < in/a.txt; echo $line $file > out.txt"]);
        ran.exits(0);
        assert_eq!(cli.read("out.txt"), "given file\n");
    }

    #[test]
    fn large_output_and_unread_input_do_not_block() {
        let ran = shell()
            .with_input(vec![b'x'; 1 << 20])
            .run(["-c", "i=0; while [ $i -lt 20000 ]; do echo 0123456789; i=$((i+1)); done"]);
        assert_eq!(ran.exits(0).len(), 220_000);
    }

    #[test]
    fn a_running_program_can_be_terminated() {
        let cli = shell();
        let script = "trap 'echo bye; exit 7' TERM; echo ready > file; while :; do /bin/sleep 0.01; done";
        let mut running = cli.spawn(["-c", script]);
        assert_eq!(running.wait_for_file("file"), "ready\n");
        assert_eq!(running.terminate().exits(7), "bye\n");
    }

    #[test]
    #[should_panic(expected = "ran longer than 0 s")]
    fn a_hanging_program_is_killed() {
        shell().with_timeout(Duration::from_millis(50)).run(["-c", "while :; do :; done"]);
    }
}
