//! `cargo xtask dist`: builds the release tarball, the container image and the krew manifest.
//!
//! The output is reproducible: files are sorted by name, owned by root and dated with the commit time, and
//! the binary contains no build paths. docs/project/releasing.md describes the release process.

mod image;
mod krew;
mod notices;
mod system;
mod tree;

use crate::{Failure, root, steps};
use object::Time;
use std::path::{Path, PathBuf};
use std::process::Command;
use tree::{Tree, digest, zipped};

const USAGE: &str = "\
usage: cargo xtask dist [OPTION]...

Builds seaworthy for this machine's target, and writes a tarball with completions and man pages, its checksum and a
krew manifest. On Linux it also writes a container image and the list of the image's source packages.

  --binary PATH    package this binary instead of building one
  --out DIRECTORY  write to this directory [default: target/dist]
  --url URL        the directory from which krew downloads the tarballs
  --krew-only      only write the krew manifest, for the tarballs that are already in the directory";

struct Release {
    version: String,
    /// The Rust target triple.
    target: String,
    /// The commit, with `-dirty` if there are uncommitted changes.
    revision: String,
    /// The commit time, or `SOURCE_DATE_EPOCH`: <https://reproducible-builds.org/specs/source-date-epoch/>.
    time: Time,
}

impl Release {
    /// Returns the common prefix of the release's file names.
    fn name(&self) -> String {
        format!("seaworthy-{}-{}", self.version, self.target)
    }
}

pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let mut binary = None;
    let mut url = None;
    let mut out = root().join("target/dist");
    let mut is_krew_only = false;

    let usage = || Failure::new(USAGE, "");
    let mut arguments = arguments.iter().map(String::as_str);
    while let Some(argument) = arguments.next() {
        match argument {
            "--binary" => binary = Some(Path::new(arguments.next().ok_or_else(usage)?)),
            "--out" => out = arguments.next().ok_or_else(usage)?.into(),
            "--url" => url = Some(arguments.next().ok_or_else(usage)?),
            "--krew-only" => is_krew_only = true,
            _ => return Err(usage()),
        }
    }
    if is_krew_only && binary.is_some() {
        return Err(Failure::new("--krew-only packages no binary", "remove --binary"));
    }

    // xtask has the version of the workspace.
    let version =
        if is_krew_only { env!("CARGO_PKG_VERSION").to_owned() } else { package(binary, &out)?.version };
    write(&out.join("seaworthy.krew.yaml"), krew::manifest(&version, &out, url)?.as_bytes())
}

/// Writes the files of this machine's target to `out`. Without a `binary`, it builds one.
fn package(binary: Option<&Path>, out: &Path) -> Result<Release, Failure> {
    std::fs::create_dir_all(out).map_err(|error| unwritable(out, &error))?;
    let binary = match binary {
        Some(path) => path.canonicalize().map_err(|error| unreadable(path, &error))?,
        None => split_debug_info(&build(&out.join("build"))?, out)?,
    };

    let release = describe(&binary)?;
    let name = release.name();
    let documents = [
        ("LICENSE", read(&root().join("LICENSE"))?),
        ("README.md", read(&root().join("README.md"))?),
        ("THIRD-PARTY.txt", notices::of(&release)?.into_bytes()),
    ];
    write_with_checksum(out, &format!("{name}.tar.gz"), &tarball(&release, &binary, &documents, out)?)?;

    if release.target.contains("-linux-") {
        let system = system::collect(&binary)?;
        let sources: String = system.sources.iter().map(|source| format!("{source}\n")).collect();
        write(&out.join(format!("{name}.sources.txt")), sources.as_bytes())?;

        let image = image::archive(&release, read(&binary)?, &documents, system.files)?;
        write_with_checksum(out, &format!("{name}.oci.tar"), &image)?;
    }
    Ok(release)
}

/// Builds the binary with source paths remapped to `cargo/` and `seaworthy/`. It has its own target
/// directory, because these flags would invalidate other builds.
fn build(directory: &Path) -> Result<PathBuf, Failure> {
    let home = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(std::env::home_dir()?.join(".cargo")));
    let home = home.ok_or_else(|| Failure::new("cannot find cargo's home directory", "set CARGO_HOME"))?;

    let renamed = [(home, "cargo"), (root(), "seaworthy")]
        .map(|(directory, name)| format!("--remap-path-prefix={}={name}", directory.display()));

    let mut command = steps::cargo(&["build", "--profile", "dist", "--locked", "--package", "seaworthy"]);
    // Flags from `--config` are added to those in .cargo/config.toml. The environment variables would
    // override both.
    command.env_remove("RUSTFLAGS").env_remove("CARGO_ENCODED_RUSTFLAGS");
    command.arg("--config").arg(format!("build.rustflags={renamed:?}")).arg("--target-dir").arg(directory);
    steps::run(&mut command, "fix the errors above")?;
    Ok(directory.join("dist/seaworthy"))
}

/// Moves the line tables of the `dist` profile to `seaworthy.debug` in `out`, and returns the binary without them.
///
/// The binary keeps its symbols. Backtraces have line numbers again if `seaworthy.debug` is put next to it.
fn split_debug_info(binary: &Path, out: &Path) -> Result<PathBuf, Failure> {
    let stripped = binary.with_file_name("seaworthy-stripped");
    if cfg!(target_os = "macos") {
        // Apple's linker leaves the line tables in the object files, so only the paths of those files are removed.
        let mut strip = Command::new("strip");
        steps::run(strip.args(["-S", "-o"]).args([&stripped, binary]), "xcode-select --install")?;
        return Ok(stripped);
    }

    let debug = out.join("seaworthy.debug");
    let help = "install binutils";
    steps::run(Command::new("objcopy").arg("--only-keep-debug").args([binary, &debug]), help)?;
    let link = format!("--add-gnu-debuglink={}", debug.display());
    steps::run(Command::new("objcopy").args(["--strip-debug", &link]).args([binary, &stripped]), help)?;
    Ok(stripped)
}

/// Reads the version from the binary, the target from rustc and the commit from git.
fn describe(binary: &Path) -> Result<Release, Failure> {
    let version = steps::capture(Command::new(binary).arg("--version"))?;
    let rustc = steps::capture(Command::new("rustc").current_dir(root()).arg("-vV"))?;

    let git = |arguments: &[&str]| {
        steps::capture(
            Command::new("git").current_dir(root()).args(["-c", "safe.directory=*"]).args(arguments),
        )
    };
    let revision = git(&["describe", "--always", "--abbrev=40", "--exclude=*", "--dirty"])?;
    if revision.trim().ends_with("-dirty") {
        println!("    warning: the working tree has uncommitted changes");
    }

    let seconds = match std::env::var("SOURCE_DATE_EPOCH") {
        Ok(seconds) => seconds,
        Err(_) => git(&["log", "-1", "--format=%ct"])?,
    };
    let seconds = seconds.trim().parse().map_err(|_| {
        Failure::new(format!("{seconds:?} is not a number of seconds since 1970"), "unset SOURCE_DATE_EPOCH")
    })?;

    let word = |text: &str, before: &str| {
        let found =
            text.lines().find_map(|line| line.strip_prefix(before)).map(|rest| rest.trim().to_owned());
        found.ok_or_else(|| Failure::new(format!("{before:?} was not found in {text:?}"), ""))
    };
    Ok(Release {
        version: word(&version, "seaworthy ")?,
        target: word(&rustc, "host: ")?,
        revision: revision.trim().to_owned(),
        time: Time::from_unix_seconds(seconds),
    })
}

/// Each shell, and the file name of its completion script.
const COMPLETIONS: [(&str, &str); 4] = [
    ("bash", "seaworthy.bash"),
    ("zsh", "_seaworthy"),
    ("fish", "seaworthy.fish"),
    ("powershell", "seaworthy.ps1"),
];

/// File names and contents of the documents that ship with the binary.
type Documents = [(&'static str, Vec<u8>)];

/// Packs the binary with the completions and man pages that it generates.
fn tarball(release: &Release, binary: &Path, documents: &Documents, out: &Path) -> Result<Vec<u8>, Failure> {
    let name = release.name();
    let mut tree = Tree::default();
    tree.file(&format!("{name}/seaworthy"), 0o755, read(binary)?);
    for (document, text) in documents {
        tree.file(&format!("{name}/{document}"), 0o644, text.as_slice());
    }

    for (shell, file) in COMPLETIONS {
        let script = steps::capture(Command::new(binary).args(["completions", shell]))?;
        tree.file(&format!("{name}/completions/{file}"), 0o644, script);
    }

    let pages = out.join("man1");
    // Pages of an earlier version may be left over.
    drop(std::fs::remove_dir_all(&pages));
    steps::capture(Command::new(binary).arg("man").arg(&pages))?;
    for page in std::fs::read_dir(&pages).map_err(|error| unreadable(&pages, &error))? {
        let page = page.map_err(|error| unreadable(&pages, &error))?;
        let file = page.file_name().to_string_lossy().into_owned();
        tree.file(&format!("{name}/man/man1/{file}"), 0o644, read(&page.path())?);
    }
    drop(std::fs::remove_dir_all(&pages));

    zipped(&tree.tar(release.time))
}

fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    std::fs::read(path).map_err(|error| unreadable(path, &error))
}

fn write(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    std::fs::write(path, bytes).map_err(|error| unwritable(path, &error))?;
    println!("    {}", path.display());
    Ok(())
}

/// Writes a file, and next to it a file for `sha256sum --check`.
fn write_with_checksum(directory: &Path, name: &str, bytes: &[u8]) -> Result<(), Failure> {
    write(&directory.join(name), bytes)?;
    write(&directory.join(format!("{name}.sha256")), format!("{}  {name}\n", digest(bytes)?).as_bytes())
}

fn unreadable(path: &Path, error: &std::io::Error) -> Failure {
    Failure::new(format!("{} could not be read: {error}", path.display()), "")
}

fn unwritable(path: &Path, error: &std::io::Error) -> Failure {
    Failure::new(
        format!("{} could not be written: {error}", path.display()),
        "choose another directory with --out",
    )
}
