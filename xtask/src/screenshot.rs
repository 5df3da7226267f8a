//! `cargo xtask screenshot [BINARY]`: takes the README's picture of the demo's HTML report.

use crate::steps::{self, cargo};
use crate::{Failure, root};
use std::path::PathBuf;
use std::process::Command;

const PICTURE: &str = "docs/report.png";
const BROWSERS: [&str; 3] = ["chromium", "chromium-browser", "google-chrome"];

/// Runs the demo with the given binary, or else with a build of the workspace.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let mut browser = steps::in_workspace(find_browser()?);
    let directory = root().join("target/screenshot");

    let mut demo = match arguments.first() {
        Some(binary) => steps::in_workspace(binary),
        None => cargo(&["run", "--locked", "--package", "seaworthy", "--"]),
    };
    steps::run(demo.args(["demo", "--quiet", "--output"]).arg(&directory), "")?;

    browser.args(["--headless", "--disable-gpu", "--hide-scrollbars", "--window-size=1120,737"]);
    browser.args([
        "--no-first-run",
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-sync",
    ]);
    // The page is self-contained, so the browser needs no host.
    browser.arg("--host-resolver-rules=MAP * ~NOTFOUND");
    // Chromium's sandbox refuses to start as root.
    if steps::capture(Command::new("id").arg("-u"))?.trim() == "0" {
        browser.arg("--no-sandbox");
    }

    browser.arg(format!("--user-data-dir={}", directory.join("profile").display()));
    browser.arg(format!("--screenshot={}", root().join(PICTURE).display()));
    steps::capture(browser.arg(directory.join("report.html")))?;

    println!("Wrote {PICTURE}");
    Ok(())
}

fn find_browser() -> Result<PathBuf, Failure> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut candidates =
        std::env::split_paths(&path).flat_map(|directory| BROWSERS.map(|name| directory.join(name)));

    candidates
        .find(|browser| browser.is_file())
        .ok_or_else(|| Failure::new("Chromium is not on PATH", "install the package chromium"))
}
