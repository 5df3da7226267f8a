//! Compares the saturation point and the rejections of the real API server with those of the simulated one.

use crate::cluster::Cluster;
use crate::workloads::{self, Counts, PODS, STEP_TIME, Step, WORKLOADS, Workload};
use crate::{Profile, Result, Subject};
use report::{Chapter, Chart, ChartKind, Examined, Figure, Goal, Table, quantity};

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

    // A light simulated load shows what a request costs, and so which rate would use all cores.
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

fn chapter<'a>(results: impl ExactSizeIterator<Item = ((&'a Workload, Curve), Curve)>) -> Chapter {
    let mut chapter = Chapter::new(
        "comparison",
        "The real and the simulated API server",
        Examined::count(results.len(), "workload"),
    );
    let mut table = Table::new("Results", ["workload", "measurement", "real", "simulated", "error"]);
    let mut saturation_errors = Vec::new();
    let mut rejection_errors = Vec::new();

    for ((workload, real), simulated) in results {
        let name = workload.name;
        let curves = [("real", &real), ("simulated", &simulated)];
        chapter.prose.push(format!("Workload {name}: {}.", workload.description));

        let measurement = "saturation, requests per second".to_owned();
        let rates = curves.map(|(_, curve)| curve.saturation());
        saturation_errors.push(add_row(&mut table, name, measurement, "", rates, 1.0));

        for (index, part) in workload.parts.iter().enumerate() {
            let measurement = format!("429s of {} at the highest rate", part.priority_level);
            let shares = curves.map(|(_, curve)| curve.rejected(index).last().map(|(_, share)| share));
            rejection_errors.push(add_row(&mut table, name, measurement, "%", shares, SHARE_MIN));
        }

        chapter.charts.extend(charts(workload, curves));
    }

    summarize(&mut chapter, &saturation_errors, &rejection_errors);
    chapter.tables.push(table);
    chapter.judge();
    chapter
}

/// Adds a row with a real and a simulated value, and returns the size of the error in percent. The error is
/// relative to the real value, or to `floor` if that is larger.
fn add_row(
    table: &mut Table,
    workload: &str,
    measurement: String,
    unit: &str,
    [real, simulated]: [Option<f64>; 2],
    floor: f64,
) -> Option<f64> {
    let error =
        real.zip(simulated).map(|(real, simulated)| (100.0 * (simulated - real) / real.max(floor)).round());

    let text =
        |value: Option<f64>, unit| value.map_or("unknown".to_owned(), |value| quantity(value.round(), unit));
    table.row([workload.to_owned(), measurement, text(real, unit), text(simulated, unit), text(error, "%")]);

    error.map(f64::abs)
}

/// Returns the charts of the served and the rejected requests of a workload.
fn charts(workload: &Workload, curves: [(&str, &Curve); 2]) -> [Chart; 2] {
    let chart = |title: &str, unit: &str| {
        Chart::new(format!("{title}: {}", workload.name), ChartKind::Line, "requests per second", unit)
    };

    let mut served = chart("Served requests", "served per second");
    for (server, curve) in curves {
        let points = curve.served_shares().map(|(rate, share)| (rate, (rate * share).round()));
        served = served.series(server, points);
    }

    let mut rejected = chart("Status 429", "percent");
    for (index, part) in workload.parts.iter().enumerate() {
        for (server, curve) in curves {
            rejected = rejected.series(format!("{}, {server}", part.priority_level), curve.rejected(index));
        }
    }

    [served, rejected]
}

/// Sets the headline and the figures from the errors of all rows.
fn summarize(chapter: &mut Chapter, saturation_errors: &[Option<f64>], rejection_errors: &[Option<f64>]) {
    let all = || saturation_errors.iter().chain(rejection_errors);
    let within = all().flatten().filter(|error| **error <= ERROR_GOAL).count();
    chapter.headline =
        format!("{within} of {} simulated values are within {ERROR_GOAL}% of the real ones", all().count());

    if all().any(Option::is_none) {
        let message = "a saturation point is outside the tested rates, so its error is unknown";
        chapter.errors.push(message.to_owned());
    }

    for (name, errors) in
        [("largestSaturationError", saturation_errors), ("largestRejectionError", rejection_errors)]
    {
        // One unknown error makes the largest unknown.
        let largest = errors.iter().try_fold(0.0, |largest, error| error.map(|error| error.max(largest)));
        let figure = largest.map(|error| Figure::new(name, error, "%").goal(Goal::AtMost(ERROR_GOAL)));
        chapter.figures.extend(figure);
    }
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
