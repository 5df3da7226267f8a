//! Finds or installs the external programs that tests run.
//!
//! `cargo xtask test` offers to install the Debian packages. Pinned packages from PyPI, npm, Maven Central and conda-forge are
//! installed into the cache directory by the first test that needs them. Go, Python and Node.js are never installed.

use std::path::{Path, PathBuf};
use std::process::Command;
use testkit::{Cli, Unavailable, cache_directory, find_tool, lock_cache_entry};

/// The versions of the conda-forge packages that [`conda_program`] installs.
const CONDA_VERSIONS: &[(&str, &str)] = &[
    ("actionlint", "1.7.12"),
    ("jq", "1.8.2"),
    ("kubernetes-client", "1.34.3"),
    ("kubernetes-helm", "4.2.0"),
    ("mdbook", "0.5.2"),
    ("minio-server", "2025.01.20.14.49.07"),
    ("oauth2-proxy", "7.15.1"),
    ("rclone", "1.73.3"),
    ("seaweedfs", "4.18"),
    ("shellcheck", "0.11.0"),
    ("traefik", "3.7.1"),
];

pub fn is_root() -> bool {
    Command::new("id").arg("-u").output().is_ok_and(|id| id.stdout == b"0\n")
}

/// Finds a program that the test suite does not install.
pub fn system_program(name: &str) -> Result<PathBuf, Unavailable> {
    find_tool(name).ok_or_else(|| Unavailable::Optional(format!("{name} is not installed")))
}

/// Finds a program, under any of its names, that `cargo xtask test` installs from a Debian package.
pub fn debian_program(names: &[&str]) -> Result<PathBuf, Unavailable> {
    names.iter().find_map(|name| find_tool(name)).ok_or_else(|| missing_debian_package(names[0]))
}

pub fn missing_debian_package(name: &str) -> Unavailable {
    if Path::new("/etc/debian_version").exists() {
        Unavailable::Required(format!("{name} is not installed; `cargo xtask test` offers to install it"))
    } else {
        Unavailable::Optional(format!(
            "{name} is not installed, and is installed automatically only on Debian"
        ))
    }
}

/// Finds a program on `PATH`, or installs it from conda-forge.
pub fn conda_program(name: &str, package: &str) -> Result<PathBuf, Unavailable> {
    if let Some(program) = find_tool(name) {
        return Ok(program);
    }

    let pinned = CONDA_VERSIONS.iter().find(|(known, _)| *known == package);
    let (_, version) = pinned.unwrap_or_else(|| panic!("add {package} to CONDA_VERSIONS"));
    Ok(conda_environment(&[&format!("{package}={version}")])?.join("bin").join(name))
}

/// Returns the prefix of an environment with these conda-forge packages, each written `NAME=VERSION`.
pub fn conda_environment(packages: &[&str]) -> Result<PathBuf, Unavailable> {
    assert!(packages.iter().all(|package| package.contains('=')), "{packages:?} need versions");
    if find_tool("micromamba").is_none() {
        return Err(Unavailable::Required(format!("installing {} needs micromamba", packages[0])));
    }

    let create = ["micromamba", "create", "--yes", "--prefix", "./own"];
    let install = [&create[..], &["--override-channels", "--channel", "conda-forge"], packages].concat();
    Ok(install_once(packages[0], |directory| run_tool(directory, &install))?.join("own"))
}

/// Returns the interpreter of a virtual environment that has these packages.
pub fn python_with(name: &str, packages: &[&str]) -> Result<PathBuf, Unavailable> {
    run_tool(Path::new("/"), &["python3", "-c", "import ensurepip, venv"])
        .map_err(|_| Unavailable::Optional("python3 with the venv module is not installed".to_owned()))?;
    let directory = install_once(name, |directory| {
        run_tool(directory, &["python3", "-m", "venv", "."])?;
        let install = ["bin/python", "-m", "pip", "install", "-q", "--disable-pip-version-check"];
        run_tool(directory, &[&install[..], packages].concat())
    })?;
    Ok(directory.join("bin/python"))
}

/// Runs a command. The error is the last line of its standard error.
pub fn run_tool(directory: &Path, command: &[&str]) -> Result<(), String> {
    let output = Command::new(command[0]).args(&command[1..]).current_dir(directory).output();
    let output = output.map_err(|error| format!("{}: {error}", command[0]))?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    let last = stderr.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("no error message");
    if output.status.success() { Ok(()) } else { Err(format!("{}: {last}", command.join(" "))) }
}

/// Returns a directory in the cache, and fills it with `install` the first time.
pub fn install_once(
    name: &str,
    install: impl FnOnce(&Path) -> Result<(), String>,
) -> Result<PathBuf, Unavailable> {
    let name = name.replace(['/', '@', '='], "-");
    let _lock = lock_cache_entry(&name);
    let directory = cache_directory().join("clients").join(&name);
    if !directory.is_dir() {
        // The rename keeps an interrupted installation from looking complete.
        let partial = directory.with_file_name(format!("{name}.partial"));
        drop(std::fs::remove_dir_all(&partial));
        std::fs::create_dir_all(&partial).expect("the cache is writable");
        install(&partial).map_err(Unavailable::Required)?;
        std::fs::rename(&partial, &directory).expect("the cache is writable");
    }
    Ok(directory)
}

pub struct Kubectl {
    pub path: PathBuf,
    /// The minor version: 33 for kubectl 1.33.
    pub minor: u32,
}

/// Returns at least one kubectl, oldest first: those that `cargo xtask reference` has built, and the one on `PATH` or
/// from conda-forge.
///
/// The kubectl of the Google Cloud SDK only dispatches to siblings such as `kubectl.1.33`, which are returned instead.
pub fn kubectls() -> Result<Vec<Kubectl>, Unavailable> {
    let entries = |directory: &Path| directory.read_dir().into_iter().flatten().flatten().map(|it| it.path());
    let built = entries(&cache_directory()).map(|entry| entry.join("bin/kubectl"));
    let mut paths: Vec<PathBuf> = built.filter(|path| path.is_file()).collect();
    match conda_program("kubectl", "kubernetes-client") {
        Ok(installed) => {
            let installed = installed.canonicalize().expect("kubectl exists");
            let is_versioned = |path: &PathBuf| {
                path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("kubectl.1."))
            };
            let siblings: Vec<PathBuf> =
                entries(installed.parent().expect("a directory")).filter(is_versioned).collect();
            paths.extend(if siblings.is_empty() { vec![installed] } else { siblings });
        }
        Err(missing) if paths.is_empty() => return Err(missing),
        Err(_) => {}
    }
    let mut found: Vec<Kubectl> =
        paths.into_iter().map(|path| Kubectl { minor: minor_version(&path), path }).collect();
    found.sort_by_key(|kubectl| kubectl.minor);
    Ok(found)
}

fn minor_version(kubectl: &Path) -> u32 {
    let output = Cli::new(kubectl).run(["version", "--client", "--output=json"]);
    let version = output.stdout.split('"').skip_while(|word| *word != "gitVersion").nth(2);
    let minor = version.and_then(|version| version.split('.').nth(1)?.parse().ok());
    minor.unwrap_or_else(|| panic!("{}: {}", kubectl.display(), output.transcript()))
}
