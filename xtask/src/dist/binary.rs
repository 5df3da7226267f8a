//! Builds, strips and identifies the binary of a release.

use super::{Failure, Release};
use crate::{root, steps};
use object::Time;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Builds the binary with source paths remapped to `cargo/` and `seaworthy/`. It has its own target
/// directory, because these flags would invalidate other builds.
pub(super) fn build(directory: &Path) -> Result<PathBuf, Failure> {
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

/// Copies a binary without its symbols and line tables. On Linux it saves those as `debug`, where backtraces find them
/// if that file is put next to the binary.
pub(super) fn strip(binary: &Path, stripped: &Path, debug: &Path) -> Result<(), Failure> {
    if cfg!(target_os = "macos") {
        return steps::run(
            Command::new("strip").arg("-o").args([stripped, binary]),
            "xcode-select --install",
        );
    }

    let help = "install binutils";
    let keep = ["--only-keep-debug", "--compress-debug-sections=zlib"];
    steps::run(Command::new("objcopy").args(keep).args([binary, debug]), help)?;

    // A binary from an earlier tarball already has a link.
    let remove = ["--strip-all", "--remove-section=.gnu_debuglink"];
    let link = format!("--add-gnu-debuglink={}", debug.display());
    steps::run(Command::new("objcopy").args(remove).arg(link).args([binary, stripped]), help)
}

/// Reads the version and the image from the binary, the target from rustc and the commit from git.
pub(super) fn describe(binary: &Path) -> Result<Release, Failure> {
    let version = word_after("seaworthy ", &steps::capture(Command::new(binary).arg("--version"))?)?;
    let image = word_after("image:", &steps::capture(Command::new(binary).arg("version"))?)?;
    let Some(image_repository) = image.strip_suffix(&format!(":{version}")) else {
        return Err(Failure::new(format!("the binary's image {image} does not have the tag {version}"), ""));
    };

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

    Ok(Release {
        version,
        image_repository: image_repository.to_owned(),
        target: word_after("host: ", &rustc)?,
        revision: revision.trim().to_owned(),
        time: Time::from_unix_seconds(seconds),
    })
}

/// Returns the next word of the line that starts with `prefix`.
fn word_after(prefix: &str, text: &str) -> Result<String, Failure> {
    let word = text.lines().find_map(|line| line.strip_prefix(prefix)?.split_whitespace().next());
    word.map(str::to_owned).ok_or_else(|| Failure::new(format!("{prefix:?} was not found in {text:?}"), ""))
}
