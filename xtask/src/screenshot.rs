//! `cargo xtask screenshot [BINARY]`: takes the README's picture, an excerpt of the tutorial's HTML report.

use crate::steps::{self, cargo};
use crate::{Failure, root};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const PICTURE: &str = "docs/report.png";
const TUTORIAL: &str = "docs/getting-started/tutorial.md";
const BROWSERS: [&str; 3] = ["chromium", "chromium-browser", "google-chrome"];
const WIDTH_PIXELS: u32 = 1120;
const STARTUP_SECONDS_MAX: u32 = 120;

/// Leaves the decision, the workloads and the fixes, and records their height so that the picture cuts no line.
const EXCERPT_HEAD: &str = "<head>
<style>main > :not(#workloads, #fixes), #workloads > p, .reasons, .filter, footer { display: none !important; }</style>
<script>onload = () => { document.body.dataset.height = document.body.offsetHeight; };</script>";

/// A running `seaworthy up`, which is stopped on drop.
struct Cluster(Child);

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs the trial with the given binary, or else with a build of the workspace.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let directory = root().join("target/screenshot");
    let mut measure = browser(&directory)?;
    let binary = match arguments.first() {
        Some(binary) => root().join(binary),
        None => build()?,
    };

    let page = directory.join("excerpt.html");
    let report = tutorial_report(&binary, &directory)?;
    fs::write(&page, report.replacen("<head>", EXCERPT_HEAD, 1)).map_err(failed_on(&page))?;

    measure.arg(format!("--window-size={WIDTH_PIXELS},600")).arg("--dump-dom");
    let dom = steps::capture(measure.arg(&page))?;
    let height = between(&dom, "data-height=\"", "\"")
        .ok_or_else(|| Failure::new("the browser did not measure the page", ""))?;

    let mut capture = browser(&directory)?;
    capture.arg(format!("--window-size={WIDTH_PIXELS},{height}"));
    capture.arg(format!("--screenshot={}", root().join(PICTURE).display()));
    steps::capture(capture.arg(&page))?;

    println!("Wrote {PICTURE}");
    Ok(())
}

fn build() -> Result<PathBuf, Failure> {
    let target = root().join("target");
    steps::run(cargo(&["build", "--locked", "--package", "seaworthy", "--target-dir"]).arg(&target), "")?;
    Ok(target.join("debug/seaworthy"))
}

/// Runs `trial --fixes` on the tutorial's cluster, and returns the HTML report.
fn tutorial_report(binary: &Path, directory: &Path) -> Result<String, Failure> {
    if directory.exists() {
        fs::remove_dir_all(directory).map_err(failed_on(directory))?;
    }
    fs::create_dir_all(directory).map_err(failed_on(directory))?;

    let tutorial = fs::read_to_string(root().join(TUTORIAL)).map_err(failed_on(Path::new(TUTORIAL)))?;
    let manifests = between(&tutorial, "<!-- file: shop.yaml -->\n```yaml\n", "```")
        .ok_or_else(|| Failure::new(format!("{TUTORIAL} has no file shop.yaml"), ""))?;
    fs::write(directory.join("shop.yaml"), manifests).map_err(failed_on(directory))?;
    let _cluster = start_cluster(binary, directory)?;

    let mut trial = Command::new(binary);
    trial.args(["trial", "--kubeconfig", "sim.yaml", "--context", "seaworthy", "--controllers", "model"]);
    trial.args(["--fixes", "fixes", "--output", "report.html"]);
    let output = steps::output(trial.current_dir(directory))?;
    if output.status.code() != Some(1) {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(Failure::new(format!("the trial did not end with No-go: {stderr}"), ""));
    }

    fs::read_to_string(directory.join("report.html")).map_err(failed_on(directory))
}

fn start_cluster(binary: &Path, directory: &Path) -> Result<Cluster, Failure> {
    let mut up = Command::new(binary);
    up.args([
        "up",
        "-f",
        "shop.yaml",
        "--after",
        "10m",
        "--listen",
        "127.0.0.1:0",
        "--kubeconfig",
        "sim.yaml",
    ]);
    let cluster =
        Cluster(up.current_dir(directory).stdout(Stdio::null()).spawn().map_err(failed_on(binary))?);

    for _ in 0..STARTUP_SECONDS_MAX {
        if directory.join("sim.yaml").exists() {
            return Ok(cluster);
        }
        std::thread::sleep(Duration::from_secs(1));
    }
    Err(Failure::new("`seaworthy up` wrote no kubeconfig", ""))
}

fn browser(directory: &Path) -> Result<Command, Failure> {
    let mut browser = steps::in_workspace(find_browser()?);
    browser.args(["--headless", "--disable-gpu", "--hide-scrollbars", "--no-first-run"]);
    browser.args(["--disable-background-networking", "--disable-component-update", "--disable-sync"]);
    browser.arg(format!("--user-data-dir={}", directory.join("profile").display()));

    // The page is self-contained, so the browser needs no host.
    browser.arg("--host-resolver-rules=MAP * ~NOTFOUND");
    // Chromium's sandbox refuses to start as root.
    if steps::capture(Command::new("id").arg("-u"))?.trim() == "0" {
        browser.arg("--no-sandbox");
    }
    Ok(browser)
}

fn find_browser() -> Result<PathBuf, Failure> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut candidates =
        std::env::split_paths(&path).flat_map(|directory| BROWSERS.map(|name| directory.join(name)));

    candidates
        .find(|browser| browser.is_file())
        .ok_or_else(|| Failure::new("Chromium is not on PATH", "install the package chromium"))
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(start)?;
    Some(rest.split_once(end)?.0)
}

fn failed_on(path: &Path) -> impl FnOnce(std::io::Error) -> Failure {
    move |error| Failure::new(format!("{}: {error}", path.display()), "")
}
