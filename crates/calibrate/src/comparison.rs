//! Compares the saturation point and the rejections of the real API server with those of the simulated one.

use crate::cluster::Cluster;
use crate::workloads::{self, Counts, PODS, STEP_TIME, Step, WORKLOADS, Workload};
use crate::{Profile, Result, Subject};
use report::{Chapter, Chart, ChartKind, Figure, Goal, Table, quantity};

/// The rates of each workload, as multiples of the rate that the profile says uses all cores.
const MULTIPLES: [f64; 5] = [0.6, 0.9, 1.2, 1.6, 2.2];
/// The rate at which that is estimated, and the highest rate that is ever sent, in requests per second.
const PROBE_RATE: f64 = 10.0;
const RATE_MAX: f64 = 20_000.0;
/// A server is saturated when it serves less than this share of the requests.
const SERVED_MIN: f64 = 0.9;
/// The goal for each error, in percent.
const ERROR_GOAL: f64 = 30.0;
/// Below this percentage, a relative error would mostly measure noise.
const SHARE_MIN: f64 = 10.0;

/// The rates of one workload, with the counts of its parts at each.
struct Curve(Vec<(f64, Vec<Counts>)>);

impl Curve {
    fn served_shares(&self) -> impl Iterator<Item = (f64, f64)> {
        let sum = |parts: &[Counts], of: fn(&Counts) -> u64| parts.iter().map(of).sum::<u64>() as f64;
        self.0
            .iter()
            .map(move |(rate, parts)| (*rate, sum(parts, |it| it.served) / sum(parts, |it| it.sent).max(1.0)))
    }

    /// Returns the interpolated rate at which the server saturates; `None` if that is outside the tested rates.
    fn saturation(&self) -> Option<f64> {
        let shares: Vec<_> = self.served_shares().collect();
        let first = shares.iter().position(|(_, share)| *share < SERVED_MIN)?;
        let (low, above) = shares[first.checked_sub(1)?];
        let (high, below) = shares[first];
        Some(low + (high - low) * (above - SERVED_MIN) / (above - below))
    }

    /// Returns the percentage of a part's requests that got status 429, at each rate.
    fn rejected(&self, part: usize) -> impl Iterator<Item = (f64, f64)> {
        self.0.iter().map(move |(rate, parts)| {
            (*rate, 100.0 * parts[part].rejected as f64 / parts[part].sent.max(1) as f64)
        })
    }
}

/// Overloads a new control plane and its simulation with each workload, and returns the chapter that compares them.
pub async fn compare(subject: &Subject<'_>, profile: &Profile) -> Result<Chapter> {
    let mut cluster = Cluster::start(subject).await?;
    cluster.fill(PODS.0, PODS.1).await?;
    let pod_bytes = cluster.pod_bytes;
    let mut steps = Vec::new();
    for workload in &WORKLOADS {
        let load = workloads::simulate(subject, profile, pod_bytes, &[Step { workload, rate: PROBE_RATE }])?;
        let cpu: f64 = load
            .requests
            .iter()
            .filter(|it| it.verb != "watch" || it.requests == 0)
            .map(|it| it.cpu_seconds)
            .sum();
        let full = PROBE_RATE * f64::from(subject.cores) * STEP_TIME.as_secs_f64() / cpu;
        steps.extend(
            MULTIPLES.map(|multiple| Step { workload, rate: (multiple * full).round().clamp(1.0, RATE_MAX) }),
        );
    }
    let mut real = Vec::new();
    for step in &steps {
        (subject.progress)(&format!("sending {} at {} requests per second", step.workload.name, step.rate));
        real.push((step.rate, workloads::send(&cluster, *step).await?));
    }
    drop(cluster);
    (subject.progress)("simulating the same workloads");
    let load = workloads::simulate(subject, profile, pod_bytes, &steps)?;
    let simulated =
        steps.iter().enumerate().map(|(at, step)| (step.rate, workloads::simulated_counts(&load, at, step)));
    let curves =
        |all: Vec<_>| all.chunks(MULTIPLES.len()).map(|steps| Curve(steps.to_vec())).collect::<Vec<_>>();
    Ok(chapter(WORKLOADS.iter().zip(curves(real)).zip(curves(simulated.collect()))))
}

fn chapter<'a>(results: impl Iterator<Item = ((&'a Workload, Curve), Curve)>) -> Chapter {
    let mut chapter = Chapter::new("comparison", "The real and the simulated API server");
    let mut table = Table::new("Results", ["workload", "measurement", "real", "simulated", "error"]);
    let mut saturation_errors = Vec::new();
    let mut rejection_errors = Vec::new();
    for ((workload, real), simulated) in results {
        let name = workload.name;
        let both = [("real", &real), ("simulated", &simulated)];
        chapter.prose.push(format!("Workload {name}: {}.", workload.description));
        let mut row = |what: String, unit: &str, values: [Option<f64>; 2], floor: f64| {
            let error = values[0]
                .zip(values[1])
                .map(|(real, simulated)| (100.0 * (simulated - real) / real.max(floor)).round());
            let text = |value: Option<f64>, unit| {
                value.map_or("unknown".to_owned(), |value| quantity(value.round(), unit))
            };
            table.row([
                name.to_owned(),
                what,
                text(values[0], unit),
                text(values[1], unit),
                text(error, "%"),
            ]);
            error.map(f64::abs)
        };
        saturation_errors.push(row(
            "saturation, requests per second".to_owned(),
            "",
            both.map(|it| it.1.saturation()),
            1.0,
        ));
        let chart = |title: &str, unit: &str| {
            Chart::new(format!("{title}: {name}"), ChartKind::Line, "requests per second", unit)
        };
        let mut served = chart("Served requests", "served per second");
        let mut rejected = chart("Status 429", "percent");
        for (server, curve) in both {
            served = served
                .series(server, curve.served_shares().map(|(rate, share)| (rate, (rate * share).round())));
        }
        for (at, level) in workload.parts.iter().map(|part| part.priority_level).enumerate() {
            let shares = both.map(|(_, curve)| curve.rejected(at).last().map(|(_, share)| share));
            rejection_errors.push(row(
                format!("429s of {level} at the highest rate"),
                "%",
                shares,
                SHARE_MIN,
            ));
            for (server, curve) in both {
                rejected = rejected.series(format!("{level}, {server}"), curve.rejected(at));
            }
        }
        chapter.charts.extend([served, rejected]);
    }
    let all = || saturation_errors.iter().chain(&rejection_errors);
    let within = all().flatten().filter(|error| **error <= ERROR_GOAL).count();
    chapter.headline =
        format!("{within} of {} simulated values are within {ERROR_GOAL}% of the real ones", all().count());
    if all().any(Option::is_none) {
        chapter
            .errors
            .push("a saturation point is outside the tested rates, so its error is unknown".to_owned());
    }
    for (name, errors) in
        [("largestSaturationError", &saturation_errors), ("largestRejectionError", &rejection_errors)]
    {
        let largest = errors.iter().try_fold(0.0, |largest, error| error.map(|error| error.max(largest)));
        chapter
            .figures
            .extend(largest.map(|error| Figure::new(name, error, "%").goal(Goal::AtMost(ERROR_GOAL))));
    }
    chapter.tables.push(table);
    chapter.judge();
    chapter
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn saturation_is_interpolated_and_unknown_outside_the_tested_rates() {
        let saturation = |points: &[(f64, u64)]| {
            let counts = |(rate, served): &(f64, u64)| {
                (*rate, vec![Counts { sent: 100, served: *served, rejected: 0 }])
            };
            Curve(points.iter().map(counts).collect()).saturation().map(f64::round)
        };
        assert_eq!(saturation(&[(100.0, 100), (200.0, 100), (300.0, 60)]), Some(225.0));
        assert_eq!(saturation(&[(100.0, 100), (200.0, 95)]), None);
        assert_eq!(saturation(&[(100.0, 80), (200.0, 40)]), None);
    }
}
