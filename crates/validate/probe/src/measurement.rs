//! Writes a load measurement as a report chapter, and reads it back from an earlier report.

use crate::chapter::finding;
use crate::codes;
use crate::compare::{MetricComparison, Verdict, compare};
use crate::load::{BLOCKS, Block, LoadOptions, QUANTILES};
use crate::result::ProbeFinding;
use crate::target::Target;
use report::{Chapter, Chart, ChartKind, Examined, Figure, Outcome, Report, Table, count_of};

/// The chapter id by which measurements are found in an earlier report.
const LOAD: &str = "load";
/// The name of the figure that stores the request rate.
const RATE: &str = "requests a second";
const ANSWERED: &str = "answered";
const FAILED: &str = "failed";

/// The result of a load test of one server.
#[derive(Clone, Debug)]
pub struct Measurement {
    rate: f64,
    blocks: Vec<Block>,
}

impl Measurement {
    pub fn new(load: &LoadOptions, blocks: Vec<Block>) -> Self {
        Self { rate: load.rate, blocks }
    }

    /// Reads the measurements of a report, in order.
    pub fn read_all(report: &Report) -> Vec<Self> {
        report.chapters.iter().filter(|chapter| chapter.id == LOAD).map(Self::read).collect()
    }

    /// Reads the measurement of a chapter that [`Self::chapter`] has built.
    pub fn read(chapter: &Chapter) -> Self {
        let value = |series: &str, block: usize| {
            let mut all = chapter.charts.iter().flat_map(|chart| &chart.series);
            let points = &all.find(|known| known.name == series)?.points;
            points.iter().find(|[at, _]| *at == block as f64).map(|[_, value]| *value)
        };
        let block = |nth: usize| Block {
            answered: value(ANSWERED, nth).unwrap_or_default() as usize,
            failed: value(FAILED, nth).unwrap_or_default() as usize,
            times: QUANTILES.map(|(name, _)| value(name, nth)),
            reason: None,
        };
        let rate =
            chapter.figures.iter().find(|figure| figure.name == RATE).map_or(0.0, |figure| figure.value);
        Self { rate, blocks: (1..=BLOCKS).map(block).collect() }
    }

    /// Builds the chapter, with a comparison if there is an earlier or interleaved measurement.
    pub fn chapter(&self, target: &Target, before: Option<&Self>, interleaved: bool) -> Chapter {
        let sum = |count: fn(&Block) -> usize| self.blocks.iter().map(count).sum::<usize>();
        let answered = sum(|block| block.answered);
        let failed = sum(|block| block.failed);

        let mut chapter = Chapter::new(
            LOAD,
            &format!("Load test of {target}"),
            Examined::count(answered + failed, "request"),
        );
        let requests = count_of((answered + failed) as u64, "request");
        chapter.headline = format!("{requests}; latency is measured from each request's scheduled start");
        chapter.figures.push(Figure::new(RATE, self.rate, ""));
        let mut times = Chart::new("Latency", ChartKind::Line, "block", "milliseconds");
        for (nth, (name, _)) in QUANTILES.into_iter().enumerate() {
            let of_blocks =
                (1..).zip(&self.blocks).filter_map(|(at, block)| Some((f64::from(at), block.times[nth]?)));
            let points: Vec<(f64, f64)> = of_blocks.collect();
            let mean = points.iter().map(|(_, time)| time).sum::<f64>() / points.len().max(1) as f64;
            chapter.figures.push(Figure::new(name, mean, "ms"));
            times = times.series(name, points);
        }
        chapter.figures.push(Figure::new(FAILED, failed as f64, ""));
        let counts = Chart::new("Requests", ChartKind::Bar, "block", "requests");
        let series = |count: fn(&Block) -> usize| {
            (1..).zip(&self.blocks).map(move |(at, block)| (f64::from(at), count(block) as f64))
        };
        let counts = counts
            .series(ANSWERED, series(|block| block.answered))
            .series(FAILED, series(|block| block.failed));
        chapter.charts.extend([times, counts]);
        if let Some(reason) = self.blocks.iter().find_map(|block| block.reason.as_ref()) {
            let title = format!("{failed} of {requests} failed; first error: {reason}");
            chapter.findings.push(finding(
                target,
                &ProbeFinding { code: codes::SERVER_ANSWER, outcome: Outcome::Fail, title },
            ));
        }
        if let Some(before) = before {
            self.compare(target, before, interleaved, &mut chapter);
        }
        chapter
    }

    fn compare(&self, target: &Target, before: &Self, interleaved: bool, chapter: &mut Chapter) {
        if before.rate != self.rate {
            chapter.errors.push(format!(
                "cannot compare load tests with different rates: the baseline used --load {}, and this run used --load {}",
                before.rate, self.rate
            ));
            return;
        }

        let compared = compare(&before.blocks, &self.blocks, interleaved);
        let columns = ["metric", "baseline", "now", "change", "lower bound", "upper bound", "result"];
        let mut table = Table::new("Comparison with the baseline", columns);
        for metric in &compared {
            let MetricComparison { means: [before, now], interval: [lower, upper], change, .. } = metric;
            let is_share = metric.name == FAILED;
            let format_value = |value: &f64| {
                if is_share { format!("{:.2}%", value * 100.0) } else { format!("{value:.2} ms") }
            };
            let format_change = |value: f64| {
                let percent = if is_share { value * 100.0 } else { (value - 1.0) * 100.0 };
                format!("{percent:+.1}%")
            };
            let mean = if is_share { now - before } else { now / before };

            table.row([
                metric.name.clone(),
                format_value(before),
                format_value(now),
                format_change(mean),
                format_change(*lower),
                format_change(*upper),
                change.as_str().to_owned(),
            ]);
        }

        let named = |wanted: Verdict| {
            let names =
                compared.iter().filter(|metric| metric.change == wanted).map(|metric| metric.name.as_str());
            names.collect::<Vec<_>>().join(", ")
        };
        let worst = compared.iter().map(|metric| metric.change).max().unwrap_or(Verdict::Inconclusive);
        chapter.headline = format!("{}: {}", worst.as_str(), chapter.headline);

        match worst {
            Verdict::Fine => {}
            Verdict::Regressed => {
                let title = format!("latency or error rate is higher than in the baseline ({})", named(worst));
                chapter.findings.push(finding(target, &ProbeFinding { code: codes::SERVER_SLOWER, outcome: Outcome::Fail, title }));
            }
            Verdict::Inconclusive => chapter.errors.push(format!(
                "the measurements ({}) vary too much to compare them with the baseline; increase --for, or stop other load on the client and the server",
                named(worst)
            )),
        }

        chapter.tables.push(table);
    }
}
