//! Runs a server as a child process.

use std::net::TcpStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// Waits until a port accepts connections. `check` runs before each attempt and may panic to give up early.
pub fn wait_for(port: u16, mut check: impl FnMut()) {
    let connect = || {
        check();
        (port, TcpStream::connect(("127.0.0.1", port)).map(drop))
    };
    drop(testkit::poll(connect, |(_, result)| result.is_ok()));
}

/// A server that runs until this is dropped.
pub struct Server {
    pub port: u16,
    child: Child,
    /// A cleanup command that runs after the server is killed.
    pub last: Option<Command>,
}

impl Server {
    /// Starts a program, and waits until it accepts connections.
    pub fn start(command: &mut Command, directory: &Path, port: u16) -> Self {
        let log = directory.join(format!("{port}.log"));
        let file = std::fs::File::create(&log).expect("the folder can be written");
        command
            .current_dir(directory)
            .stdin(Stdio::null())
            .stderr(file.try_clone().expect("a file"))
            .stdout(file);
        // A process group lets the test kill the server's children too.
        let mut child =
            command.process_group(0).spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));
        let read_log = || std::fs::read_to_string(&log).unwrap_or_default();
        wait_for(port, || {
            let ended = child.try_wait().expect("a child can be waited for");
            assert!(ended.is_none(), "{command:?} ended:\n{}", read_log());
        });
        Self { port, child, last: None }
    }

    /// Kills the server without a graceful shutdown.
    pub fn kill(mut self) {
        self.terminate();
    }

    fn terminate(&mut self) {
        let group = format!("-{}", self.child.id());
        drop(Command::new("kill").args(["-KILL", "--", &group]).stderr(Stdio::null()).status());
        drop(self.child.wait());
        if let Some(mut last) = self.last.take() {
            drop(last.stdout(Stdio::null()).stderr(Stdio::null()).status());
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.terminate();
    }
}
