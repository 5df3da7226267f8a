//! Installs the tools that `cargo xtask test` runs and the servers that the tests start.

use super::packages::{self, Package};
use crate::Failure;
use crate::steps::{self, cargo};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Toolchain components, each with its cargo subcommand.
const COMPONENTS: &[(&str, &str)] = &[("rustfmt", "fmt"), ("clippy", "clippy")];

/// The servers and tools that the tests run.
pub(super) const SERVERS: &[Package] = &[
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

/// A cargo plugin, with the version to install if it is not on `PATH`.
pub(super) struct Plugin {
    name: &'static str,
    version: &'static str,
}

pub(super) const NEXTEST: Plugin = Plugin { name: "cargo-nextest", version: "0.9.132" };
pub(super) const DENY: Plugin = Plugin { name: "cargo-deny", version: "0.19.0" };

impl Plugin {
    /// Returns the plugin's program.
    ///
    /// Uses the one on `PATH`, or installs it into the cache directory: from conda-forge if micromamba is installed,
    /// otherwise with `cargo install`.
    pub(super) fn find_or_install(&self) -> Result<PathBuf, Failure> {
        let Self { name, version } = self;
        let runs = |program: &Path| succeeds(Command::new(program).arg("--version"));

        let prefix = cache_directory().join("tools").join(format!("{name}-{version}"));
        let cached = prefix.join("bin").join(name);
        if let Some(program) = [PathBuf::from(name), cached.clone()].into_iter().find(|program| runs(program))
        {
            return Ok(program);
        }

        let help = format!("install {name} {version} and put it on PATH");
        let mut micromamba = Command::new("micromamba");
        micromamba.args(["create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge"]);
        micromamba.arg(format!("{name}=={version}")).arg("--prefix").arg(&prefix);

        if !runs(Path::new("micromamba")) || steps::run(&mut micromamba, &help).is_err() {
            let mut install = cargo(&["install", "--locked", name, "--version", version, "--root"]);
            steps::run(install.arg(&prefix), &help)?;
        }
        Ok(cached)
    }
}

/// Adds the missing [`COMPONENTS`] to the toolchain, if the user agrees.
pub(super) fn install_components() -> Result<(), Failure> {
    for (component, subcommand) in COMPONENTS {
        if succeeds(&mut cargo(&[subcommand, "--version"])) {
            continue;
        }

        let help = format!("run `rustup component add {component}`");
        if !packages::confirm(&format!("Add {component} to your Rust toolchain?")) {
            return Err(Failure::new(format!("{component} is not installed"), help));
        }
        steps::run(Command::new("rustup").args(["component", "add", component]), &help)?;
    }
    Ok(())
}

/// Offers to install the missing [`SERVERS`]. The tests that need one of the others are skipped, or fail in CI.
pub(crate) fn install_servers() -> Result<(), Failure> {
    let missing = packages::offer(SERVERS)?;
    if !missing.is_empty() {
        println!("Continuing without {} packages. The summary lists the skipped tests.", missing.len());
    }
    Ok(())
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
