//! Times `seaworthy check` on generated clusters, beside kube-score if that is installed.
//!
//! Install it with `go install github.com/zegl/kube-score/cmd/kube-score@v1.20.0`, or set `KUBE_SCORE` to its
//! path. An argument selects another seaworthy binary.

#![expect(clippy::print_stdout, reason = "a bench prints what it measured")]

mod cluster;

use object::json;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

/// Pods and nodes. kube-score runs only on the first size.
const SIZES: [(usize, usize); 2] = [(5_000, 500), (150_000, 5_000)];

fn main() {
    let binary = std::env::args().skip(1).find(|argument| !argument.starts_with('-'));
    let binary = binary.unwrap_or_else(|| env!("CARGO_BIN_EXE_seaworthy").to_owned());
    let score = std::env::var("KUBE_SCORE").unwrap_or_else(|_| "kube-score".to_owned());
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("cluster.json");
    for (at, (pods, nodes)) in SIZES.into_iter().enumerate() {
        let text = list(pods, nodes);
        std::fs::write(&file, &text).expect("the build's folder is writable");
        println!("{pods} pods on {nodes} nodes, {} MB", text.len() >> 20);
        drop(text);
        time(&binary, &["check", "--format", "json", "--manifests"], &file);
        rules_alone(&file);
        if at == 0 {
            time(&score, &["score"], &file);
        }
    }
    let _ = std::fs::remove_file(file);
}

/// Prints the time of all rules on one core, without parsing. Takes the best of three runs.
fn rules_alone(file: &Path) {
    let loaded = source::read_path(file, &source::Options::default()).expect("the file was just written");
    let run = || {
        let start = Instant::now();
        let results = rules::run_all(&loaded.view, None, &rules::Parameters::default(), &[]);
        assert!(results.iter().all(|result| result.findings.is_empty()), "all is well");
        start.elapsed().as_secs_f64()
    };
    println!("  {:<12} {:>7.2} s", "its rules", (0..3).map(|_| run()).fold(f64::INFINITY, f64::min));
}

/// Prints the run time of a program on a file. Both programs exit 1 if they have findings.
fn time(program: &str, arguments: &[&str], file: &Path) {
    let mut command = Command::new(program);
    command.args(arguments).arg(file).stdout(Stdio::null()).stderr(Stdio::null());
    let start = Instant::now();
    let name = Path::new(program).file_name().unwrap_or_default().to_string_lossy().into_owned();
    match command.status().map(|status| status.code()) {
        Ok(Some(0 | 1)) => println!("  {name:<12} {:>7.2} s", start.elapsed().as_secs_f64()),
        Ok(code) => println!("  {name:<12} failed: {code:?}"),
        Err(_) => println!("  {name:<12} skipped: it is not installed"),
    }
}

/// Returns a healthy cluster as one List.
fn list(pods: usize, nodes: usize) -> String {
    let objects: Vec<String> = cluster::cluster(pods, nodes).map(|object| json::to_string(&object)).collect();
    format!("{{\"apiVersion\": \"v1\", \"kind\": \"List\", \"items\": [\n{}\n]}}\n", objects.join(",\n"))
}
