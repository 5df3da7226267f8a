//! Installs the tools that `cargo xtask test` runs and the servers that the tests start.

use crate::Failure;
use crate::steps::{self, cargo};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Toolchain components, each with its cargo subcommand.
const COMPONENTS: &[(&str, &str)] = &[("rustfmt", "fmt"), ("clippy", "clippy")];

/// Servers and tools that tests run: an installed path, and the Debian package that contains it.
const SERVERS: &[(&str, &str)] = &[
    ("/usr/lib/postgresql", "postgresql"),
    ("/usr/sbin/pgbouncer", "pgbouncer"),
    ("/usr/sbin/mariadbd", "mariadb-server"),
    ("/usr/bin/redis-server", "redis-server"),
    ("/usr/sbin/rabbitmq-server", "rabbitmq-server"),
    ("/usr/sbin/nats-server", "nats-server"),
    ("/usr/sbin/nginx", "nginx-light"),
    ("/usr/bin/tinyproxy", "tinyproxy-bin"),
    ("/usr/sbin/dnsmasq", "dnsmasq-base"),
    ("/usr/bin/java", "default-jre-headless"),
    ("/usr/bin/kcat", "kcat"),
    ("/usr/bin/mvn", "maven"),
    ("/usr/bin/podman", "podman"),
    ("/usr/sbin/runc", "runc"),
    ("/bin/busybox", "busybox-static"),
    ("/usr/bin/curl", "curl"),
    ("/usr/bin/ssh", "openssh-client"),
    ("/usr/sbin/sshd", "openssh-server"),
    ("/usr/share/doc/libnss-wrapper/copyright", "libnss-wrapper"),
    ("/usr/bin/prometheus", "prometheus"),
    ("/usr/bin/prometheus-alertmanager", "prometheus-alertmanager"),
    ("/usr/bin/prometheus-pushgateway", "prometheus-pushgateway"),
    ("/usr/bin/chromedriver", "chromium-driver"),
];

pub(super) fn install_components() -> Result<(), Failure> {
    for (component, subcommand) in COMPONENTS {
        if !succeeds(&mut cargo(&[subcommand, "--version"])) {
            let help = format!("install the {component} component of your Rust toolchain");
            steps::run(Command::new("rustup").args(["component", "add", component]), &help)?;
        }
    }
    Ok(())
}

/// Installs the missing [`SERVERS`], as root on Debian. A failure shows later, in the tests that need them.
pub(super) fn install_servers() {
    let missing = SERVERS.iter().filter(|(path, _)| !Path::new(path).exists());
    let missing: Vec<&str> = missing.map(|(_, package)| *package).collect();
    if missing.is_empty() {
        return;
    }
    let is_root = steps::capture(Command::new("id").arg("-u")).is_ok_and(|uid| uid.trim() == "0");
    if !is_root || !Path::new("/etc/debian_version").exists() {
        println!("    not root on Debian: tests that need these packages are skipped: {}", missing.join(" "));
        return;
    }
    let apt = |arguments: &[&str]| {
        let mut command = Command::new("apt-get");
        // At run level 1, packages do not start their services.
        command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive").env("RUNLEVEL", "1");
        steps::run(command.stdout(Stdio::null()), "")
    };
    let install = [&["install", "--yes", "--no-install-recommends"], &missing[..]].concat();
    if let Err(failure) = apt(&["update"]).and_then(|()| apt(&install)) {
        println!("    {}", failure.message);
    }
}

/// Returns the program of a cargo plugin such as `cargo-nextest`.
///
/// Uses the one on `PATH`, or installs it into the cache directory: from conda-forge if micromamba is installed,
/// otherwise with `cargo install`.
pub(crate) fn cargo_plugin(name: &str) -> Result<PathBuf, Failure> {
    let runs = |program: &Path| succeeds(Command::new(program).arg("--version"));
    let prefix = cache_directory().join("tools").join(name);
    let cached = prefix.join("bin").join(name);
    if let Some(program) = [PathBuf::from(name), cached.clone()].into_iter().find(|program| runs(program)) {
        return Ok(program);
    }
    let help = format!("install {name} and put it on PATH");
    let mut micromamba = Command::new("micromamba");
    micromamba
        .args(["create", "--yes", "--quiet", "--channel", "conda-forge", name, "--prefix"])
        .arg(&prefix);
    if !runs(Path::new("micromamba")) || steps::run(&mut micromamba, &help).is_err() {
        steps::run(cargo(&["install", "--locked", name, "--root"]).arg(&prefix), &help)?;
    }
    Ok(cached)
}

/// Returns the directory for downloads and builds. The tests use the same one (`testkit::cache_directory`).
pub(crate) fn cache_directory() -> PathBuf {
    let home = || std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    let cache = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from).or_else(home);
    cache.unwrap_or_else(std::env::temp_dir).join("seaworthy")
}

fn succeeds(command: &mut Command) -> bool {
    command.stdout(Stdio::null()).stderr(Stdio::null()).status().is_ok_and(|status| status.success())
}
