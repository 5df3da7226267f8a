//! `cargo xtask reference`: compares `seaworthy up` with the real control plane.
//!
//! It runs request scripts and controller histories against both, and prints the differences.

mod history;
mod https;
mod normal;
pub(crate) mod peer;
mod plane;
mod script;

use crate::Failure;
use crate::cluster::build;
use normal::Comparison;
use plane::ControlPlane;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

const USAGE: &str = "\
usage: cargo xtask reference [OPTION]... [FILE]...

Plays each file on a fresh real control plane and on a fresh seaworthy up, and prints the differences. FILE.jsonl is a
script of requests (xtask/src/reference/script.rs); FILE.json is a history, a scenario for the controllers
(xtask/src/reference/history.rs). Without a file it only builds the real one.

  --record PATH    write what the real one did as tests/fixtures hold it, plays on nothing else: answers to the file
                   PATH, histories into the folder PATH
  --recorded       take what the files hold for the real one's: needs no Go
  --times N        how often the real one plays a history, to learn what varies (3)
  --show N         how many differing answers are printed (10)
  --seaworthy FILE the program, instead of building it";

#[derive(Default)]
struct Options {
    scripts: Vec<PathBuf>,
    record: Option<PathBuf>,
    recorded: bool,
    times: Option<usize>,
    show: Option<usize>,
    program: Option<PathBuf>,
}

impl Options {
    fn times(&self) -> usize {
        self.times.unwrap_or(3)
    }

    fn parse(arguments: &[String]) -> Result<Self, Failure> {
        let usage = || Failure::new(USAGE, "");
        let mut options = Self::default();
        let mut rest = arguments.iter();
        while let Some(argument) = rest.next() {
            let mut value = || rest.next().ok_or_else(usage);
            match argument.as_str() {
                "--record" => options.record = Some(value()?.into()),
                "--recorded" => options.recorded = true,
                "--times" => options.times = Some(value()?.parse().map_err(|_| usage())?),
                "--show" => options.show = Some(value()?.parse().map_err(|_| usage())?),
                "--seaworthy" => options.program = Some(value()?.into()),
                option if option.starts_with('-') => return Err(usage()),
                script => options.scripts.push(script.into()),
            }
        }
        Ok(options)
    }
}

pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let options = Options::parse(arguments)?;
    if let Some(file) = &options.record {
        return record(&options, file);
    }
    if options.scripts.is_empty() {
        println!("the programs are in {}", build::programs()?.display());
        return Ok(());
    }
    let program = options.program.clone().map_or_else(build_seaworthy, Ok)?;
    let mut differing = 0;
    for path in &options.scripts {
        differing += if is_history(path) {
            let mut recorded = history::read(path)?;
            if !options.recorded {
                let bin = build::programs()?;
                recorded =
                    history::record(&recorded["scenario"], options.times(), || ControlPlane::real(&bin))?;
            }
            usize::from(!history::compare(&recorded, 1, || ControlPlane::ours(&program))?)
        } else {
            let script = script::read(path)?;
            let real = if options.recorded {
                script.clone()
            } else {
                script::play(&ControlPlane::real(&build::programs()?)?.endpoint, &script)
            };
            let ours = script::play(&ControlPlane::ours(&program)?.endpoint, &script);
            println!("{}", path.display());
            compare(&real, &ours, options.show.unwrap_or(10))
        };
    }
    if differing == 0 {
        Ok(())
    } else {
        Err(Failure::new(format!("{differing} answers or histories differ"), ""))
    }
}

/// Distinguishes a history (`.json`) from a request script (`.jsonl`).
fn is_history(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "json")
}

/// Measures the real control plane and `seaworthy up` under the same load: `cargo xtask bench-load`.
pub(crate) fn bench_load(_arguments: &[String]) -> Result<(), Failure> {
    let bench = |arguments: &[&str]| {
        let mut command =
            crate::steps::cargo(&["bench", "--package", "seaworthy-sim-server", "--bench", "load"]);
        command.args(arguments);
        crate::steps::run(&mut command, "")
    };
    let bin = build::programs()?;
    let program = build_seaworthy()?;
    // Build first, so that the compiler does not disturb the measurement.
    bench(&["--no-run"])?;
    let real = ControlPlane::real(&bin)?;
    let ours = ControlPlane::ours(&program)?;
    bench(&["--", &real.for_bench(), &ours.for_bench()])
}

fn record(options: &Options, place: &Path) -> Result<(), Failure> {
    let bin = build::programs()?;
    let write = |file: &Path, text: &str| {
        std::fs::write(file, text).map_err(|error| Failure::new(format!("{}: {error}", file.display()), ""))
    };
    let mut answers = String::new();
    for path in &options.scripts {
        if is_history(path) {
            let scenario = &history::read(path)?["scenario"];
            let recorded = history::record(scenario, options.times(), || ControlPlane::real(&bin))?;
            let file = place.join(format!("{}.json", scenario["name"].str()));
            write(&file, &object::json::to_string(&recorded))?;
            println!("{}", file.display());
        } else {
            for row in script::play(&ControlPlane::real(&bin)?.endpoint, &script::read(path)?) {
                answers.push_str(&format!("{row}\n"));
            }
        }
    }
    if answers.is_empty() {
        return Ok(());
    }
    write(place, &answers)?;
    println!("{} rows written to {}", answers.lines().count(), place.display());
    Ok(())
}

fn build_seaworthy() -> Result<PathBuf, Failure> {
    let broken = |reason: String| Failure::new(reason, "cargo build --release -p seaworthy says more");
    let output = crate::steps::cargo(&[
        "build",
        "--release",
        "-p",
        "seaworthy",
        "--message-format=json-render-diagnostics",
    ])
    .stderr(std::process::Stdio::inherit())
    .output()
    .map_err(|error| broken(error.to_string()))?;
    let messages = String::from_utf8_lossy(&output.stdout);
    let made = messages.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let program = made.filter_map(|message| message["executable"].as_str().map(PathBuf::from)).next_back();
    program
        .filter(|_| output.status.success())
        .ok_or_else(|| broken("seaworthy could not be built".to_owned()))
}

/// Prints the differences and a summary by category. Returns the number of responses that differ.
fn compare(real: &[Value], ours: &[Value], show: usize) -> usize {
    let mut comparison = Comparison::default();
    let mut categories: BTreeMap<&str, [usize; 3]> = BTreeMap::new();
    let mut differing = 0;
    for (real, ours) in real.iter().zip(ours).filter(|(real, _)| real["name"] != "setup") {
        let name = real["name"].as_str().unwrap_or_default();
        let count = categories.entry(name.split('/').next().unwrap_or_default()).or_default();
        let differences = comparison.differences(real, ours);
        count[0] += 1;
        count[1] += usize::from(real["status"] == ours["status"]);
        count[2] += usize::from(differences.is_empty());
        if differences.is_empty() {
            continue;
        }
        differing += 1;
        if differing <= show {
            println!("  {name}");
            for (path, real, ours) in differences.iter().take(6) {
                println!("    {path}\n      real {}\n      ours {}", shortened(real), shortened(ours));
            }
        }
    }
    for (category, [all, status, whole]) in &categories {
        println!(
            "  {category:<18} {all:>4} answers, status equal {status:>4}, whole answer equal {whole:>4}"
        );
    }
    let [all, whole] = [0, 2].map(|at| categories.values().map(|count| count[at]).sum::<usize>());
    println!("  {whole} of {all} answers are equal");
    differing
}

fn shortened(value: &Value) -> String {
    const LENGTH: usize = 300;
    value.to_string().chars().take(LENGTH).collect()
}
