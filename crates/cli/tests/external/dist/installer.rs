//! Runs the generated installer against a server on loopback. A script takes the place of the binary.

use super::{VERSION, succeed, tool, xtask};
use crate::external::tools::conda_program;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use testkit::{Cli, HttpReply, HttpServer, with_tools};

const PROGRAM: &str = "#!/bin/sh\necho seaworthy 1.2.3\n";
const INSTALLED: &str = ".local/bin/seaworthy";

/// A machine with an old installation, and a release for Linux on x86-64.
struct Machine {
    shell: Cli,
    server: HttpServer,
    tarball: PathBuf,
}

impl Machine {
    fn new(uname: &str, program: &str) -> Option<Self> {
        let mut xtask = xtask()?;
        let shell = Cli::new("/bin/sh");
        let home = shell.directory();
        let shell = shell
            .with_env("HOME", &home.display().to_string())
            .with_env("PATH", &format!("{}/tools:/usr/bin:/bin", home.display()));
        write_program(&shell, "tools/uname", &format!("#!/bin/sh\necho {uname}\n"));
        shell.write(INSTALLED, "old");

        let name = format!("seaworthy-{VERSION}-x86_64-unknown-linux-gnu");
        let tarball = format!("{name}.tar.gz");
        write_program(&shell, &format!("{name}/seaworthy"), program);
        tool(&home, &["tar", "-czf", &tarball, &name]);

        let server = serve(home.clone());
        succeed(xtask.args(["dist", "--assemble", "--url"]).arg(server.url()).arg("--out").arg(&home));
        Some(Self { shell, server, tarball: home.join(tarball) })
    }

    #[track_caller]
    fn assert_fails_and_changes_nothing(&self, message: &str) {
        let output = self.shell.run(["install.sh"]);
        output.exits(1);
        assert!(output.transcript().contains(message), "{}", output.transcript());

        assert_eq!(self.shell.read(INSTALLED), "old");
        assert_eq!(tool(&self.shell.directory(), &["ls", "-A", ".local/bin"]), "seaworthy\n");
    }
}

fn write_program(shell: &Cli, path: &str, text: &str) {
    std::fs::set_permissions(shell.write(path, text), PermissionsExt::from_mode(0o755)).unwrap();
}

fn serve(directory: PathBuf) -> HttpServer {
    HttpServer::start(move |request| {
        match std::fs::read(directory.join(request.path().trim_start_matches('/'))) {
            Ok(body) => HttpReply { status: 200, body, ..HttpReply::default() },
            Err(_) => HttpReply { status: 404, ..HttpReply::default() },
        }
    })
}

#[test]
#[ignore = "needs packaging tools"]
fn replaces_the_binary_in_the_home_directory() {
    let Some(machine) = Machine::new("Linux x86_64", PROGRAM) else { return };

    let output = machine.shell.run(["-c", "cat install.sh | sh"]);
    assert!(output.exits(0).contains("Installed seaworthy 1.2.3"));
    assert!(output.exits(0).contains("export PATH="));
    assert_eq!(machine.shell.read(INSTALLED), PROGRAM);
}

#[test]
#[ignore = "needs packaging tools"]
fn accepts_a_mirror_and_another_directory() {
    let Some(machine) = Machine::new("Linux x86_64", PROGRAM) else { return };
    let mirror = serve(machine.shell.directory());

    machine.shell.run(["install.sh", "--url", mirror.url().as_str(), "--to", "my programs"]).exits(0);
    assert_eq!(machine.shell.read("my programs/seaworthy"), PROGRAM);
    assert!(machine.server.requests().is_empty());
}

#[test]
#[ignore = "needs packaging tools"]
fn rejects_a_corrupt_archive() {
    let Some(machine) = Machine::new("Linux x86_64", PROGRAM) else { return };
    std::fs::write(&machine.tarball, "a damaged download").unwrap();
    machine.assert_fails_and_changes_nothing("has the checksum");
}

#[test]
#[ignore = "needs packaging tools"]
fn reports_a_missing_archive() {
    let Some(machine) = Machine::new("Linux x86_64", PROGRAM) else { return };
    std::fs::remove_file(&machine.tarball).unwrap();
    machine.assert_fails_and_changes_nothing("cannot download");
}

#[test]
#[ignore = "needs packaging tools"]
fn rejects_a_platform_that_was_not_built() {
    let Some(machine) = Machine::new("Darwin arm64", PROGRAM) else { return };
    machine.assert_fails_and_changes_nothing("no binary for Darwin arm64, only for Linux x86_64");
    assert!(machine.server.requests().is_empty());
}

#[test]
#[ignore = "needs packaging tools"]
fn keeps_the_old_binary_if_the_new_one_does_not_run() {
    let Some(machine) = Machine::new("Linux x86_64", "#!/bin/sh\nexit 127\n") else { return };
    machine.assert_fails_and_changes_nothing("does not run on this machine");
}

#[test]
#[ignore = "needs packaging tools"]
fn passes_shellcheck() {
    let Some(machine) = Machine::new("Linux x86_64", PROGRAM) else { return };
    with_tools(|| {
        let shellcheck = Cli::new(conda_program("shellcheck", "shellcheck")?);
        shellcheck.run([machine.shell.directory().join("install.sh")]).exits(0);
        Ok(())
    });
}
