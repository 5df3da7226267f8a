//! Finds the commit that `seaworthy version` prints.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=SEAWORTHY_BUILD_COMMIT");

    let given = std::env::var("SEAWORTHY_BUILD_COMMIT").ok().filter(|commit| !commit.is_empty());
    let commit = given.or_else(checked_out_commit);
    println!("cargo::rustc-env=SEAWORTHY_COMMIT={}", commit.as_deref().unwrap_or("unknown"));
}

fn checked_out_commit() -> Option<String> {
    // Unpacked sources may lie inside another project's repository.
    if !Path::new("../../.git").exists() {
        return None;
    }

    // A worktree has its own HEAD, and shares the branches.
    let own = git(&["rev-parse", "--git-dir"])?;
    let shared = git(&["rev-parse", "--git-common-dir"])?;
    watch(&Path::new(&own).join("HEAD"));
    watch(&Path::new(&own).join("reftable"));
    watch(&Path::new(&shared).join("reftable"));

    if let Some(branch) = git(&["symbolic-ref", "--quiet", "HEAD"]) {
        // A packed branch has no file until its next commit, which changes the directory.
        let file = Path::new(&shared).join(branch);
        watch(file.ancestors().find(|path| path.exists())?);
    }

    git(&["rev-parse", "HEAD"])
}

fn watch(path: &Path) {
    // For a missing path, Cargo would rerun this script in every build.
    if path.exists() {
        println!("cargo::rerun-if-changed={}", path.display());
    }
}

fn git(arguments: &[&str]) -> Option<String> {
    // The relative path keeps the location of the clone out of git's answers.
    let output = Command::new("git").arg("--git-dir=../../.git").args(arguments).output().ok()?;

    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
