//! `trial --base` for a change of one application among many. Plain manifests need no tool, so the figures have no rendering.

use crate::cases::Bench;
use std::fs;
use std::path::Path;
use std::process::Command;

const APPLICATION: &str = include_str!("application.yaml");
const COMMIT: &str =
    "git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm base";

pub(crate) fn changes(bench: &mut Bench) {
    for (layout, separator) in [("a unit each", '/'), ("one unit", '-')] {
        for count in [100, 1_000] {
            let root = bench.runner.directory.join("repository");
            write(&root, count, separator).expect("the build directory is writable");

            let measured =
                bench.runner.measure(&bench.binary, &["trial", "--base", "HEAD", "--with", "repository"]);
            if let Some(run) = bench.table.run(&format!("{count} applications, {layout}"), measured) {
                assert!(run.report.to_string().contains("2 restarted"), "the rollout is simulated");
            }
            fs::remove_dir_all(root).expect("the build directory is writable");
        }
    }
}

/// Commits the applications, and gives the first a new image.
fn write(root: &Path, count: usize, separator: char) -> std::io::Result<()> {
    let write_one = |number: usize, template: &str| {
        let file = root.join(format!("apps/app-{number}{separator}all.yaml"));
        fs::create_dir_all(file.parent().unwrap_or(root))?;
        fs::write(file, template.replace("NAME", &format!("app-{number}")))
    };

    for number in 0..count {
        write_one(number, APPLICATION)?;
    }
    assert!(
        Command::new("sh").args(["-c", COMMIT]).current_dir(root).status()?.success(),
        "git commits the files"
    );

    write_one(0, &APPLICATION.replace(":1.0", ":2.0"))
}
