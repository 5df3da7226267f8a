//! Decides whether a server has become slower. Blocks of requests are compared, because concurrent requests
//! are not independent samples.
//!
//! Bootstrap resampling of the blocks gives a confidence interval for the ratio of each quantile. The verdict
//! is inconclusive unless the whole interval lies on one side of the tolerance.

use crate::load::{BLOCKS, Block, QUANTILES, quantile};
use object::OrderBy;

/// The tolerated increase in latency, as a fraction.
pub const TOLERATED: f64 = 0.10;
/// The tolerated increase in the fraction of failed requests.
const FAILED_TOLERATED: f64 = 0.001;
/// The number of bootstrap samples.
const DRAWS: usize = 4000;
/// The joint confidence level of all intervals of a comparison.
const CONFIDENCE: f64 = 0.95;
/// A block's quantile is used only if at least this many requests lie above it.
const ABOVE_MIN: f64 = 10.0;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// Within the tolerance.
    Fine,
    /// The noise is too large to decide.
    Inconclusive,
    /// Worse than the tolerance.
    Regressed,
}

impl Verdict {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Fine => "no regression",
            Self::Inconclusive => "inconclusive",
            Self::Regressed => "regressed",
        }
    }
}

/// The comparison of one metric.
#[derive(Clone, Debug, PartialEq)]
pub struct MetricComparison {
    /// The metric, such as `p95`.
    pub name: String,
    /// Its mean over the blocks, before and now.
    pub means: [f64; 2],
    /// The confidence interval of the change: a ratio for latencies, a difference for failures.
    pub interval: [f64; 2],
    pub change: Verdict,
}

/// Compares two measurements that were taken one after the other, or with interleaved blocks.
pub fn compare(before: &[Block], now: &[Block], interleaved: bool) -> Vec<MetricComparison> {
    let quantiles = QUANTILES.into_iter().enumerate().filter_map(|(nth, (name, share))| {
        let latencies = |blocks: &[Block]| {
            let enough = |block: &&Block| block.answered as f64 * (1.0 - share) >= ABOVE_MIN;
            let found = blocks.iter().filter(enough).filter_map(|block| block.times[nth]);
            // A block without responses has no latency.
            Some(found.collect::<Vec<f64>>()).filter(|found| found.len() * 2 > BLOCKS)
        };
        Some((name.to_owned(), latencies(before)?, latencies(now)?))
    });
    let quantiles: Vec<(String, Vec<f64>, Vec<f64>)> = quantiles.collect();

    // Each interval is widened so that all hold together (Bonferroni correction).
    let confidence = 1.0 - (1.0 - CONFIDENCE) / (quantiles.len() + 1) as f64;
    let mut compared: Vec<MetricComparison> = quantiles
        .into_iter()
        .map(|(name, before, now)| {
            let interval =
                bootstrap_interval(&before, &now, confidence, interleaved, |before, now| now / before);

            // Significant drift within one measurement (an A/A test) can also occur between two, so it widens
            // the interval.
            let drift = |blocks: &[f64]| {
                let (first, second) = blocks.split_at(blocks.len() / 2);
                let [least, most] =
                    bootstrap_interval(first, second, confidence, false, |before, now| now / before);
                least.max(1.0 / most).max(1.0)
            };

            let drift = if interleaved { 1.0 } else { drift(&before).max(drift(&now)) };
            let change = judge([interval[0] / drift, interval[1] * drift], 1.0 + TOLERATED);
            MetricComparison { name, means: [mean(&before), mean(&now)], interval, change }
        })
        .collect();

    let failed = |blocks: &[Block]| -> Vec<f64> {
        let share = |block: &Block| block.failed as f64 / (block.failed + block.answered).max(1) as f64;
        blocks.iter().map(share).collect()
    };
    let before = failed(before);
    let now = failed(now);
    let interval = bootstrap_interval(&before, &now, confidence, interleaved, |before, now| now - before);
    let change = judge(interval, FAILED_TOLERATED);
    compared.push(MetricComparison {
        name: "failed".to_owned(),
        means: [mean(&before), mean(&now)],
        interval,
        change,
    });

    compared
}

fn judge([least, most]: [f64; 2], limit: f64) -> Verdict {
    match () {
        () if least > limit => Verdict::Regressed,
        () if most < limit => Verdict::Fine,
        () => Verdict::Inconclusive,
    }
}

/// Returns the confidence interval for the change of the mean. Interleaved blocks are resampled in pairs, so
/// that noise that affects both cancels out.
fn bootstrap_interval(
    before: &[f64],
    now: &[f64],
    confidence: f64,
    interleaved: bool,
    change: fn(f64, f64) -> f64,
) -> [f64; 2] {
    // A fixed seed makes the result reproducible.
    let mut state = 0x5EA_u64;
    let mut draw = |count: usize| -> Vec<usize> {
        (0..count).map(|_| (random(&mut state) % count.max(1) as u64) as usize).collect()
    };
    let of = |values: &[f64], drawn: &[usize]| {
        drawn.iter().map(|at| values[*at]).sum::<f64>() / drawn.len().max(1) as f64
    };
    let are_pairs = interleaved && before.len() == now.len();
    let draws = (0..DRAWS).map(|_| {
        let drawn = draw(before.len());
        let other = if are_pairs { drawn.clone() } else { draw(now.len()) };
        change(of(before, &drawn), of(now, &other))
    });
    let mut changes: Vec<f64> = draws.collect();
    changes.order_by(f64::total_cmp);
    let beyond = (1.0 - confidence) / 2.0;
    [beyond, 1.0 - beyond].map(|share| quantile(&changes, share).unwrap_or_default())
}

fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len().max(1) as f64
}

/// SplitMix64: <https://doi.org/10.1145/2714064.2660195>.
fn random(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let mixed = (*state ^ *state >> 30).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ mixed >> 31
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Generates blocks of 2,000 requests of about a millisecond, with noise per block.
    fn blocks(seed: u64, slower: f64, noise: f64) -> Vec<Block> {
        let mut state = seed;
        let mut unit = || (random(&mut state) >> 11) as f64 / (1_u64 << 53) as f64;
        let mut block = |_| {
            let whole = slower * (1.0 + noise * (unit() - 0.5));
            // Latencies have a long tail.
            Block::new((0..2000).map(|_| whole * (1.0 - (1.0 - unit()).ln() * 0.3)).collect(), 0, None)
        };
        (0..BLOCKS).map(&mut block).collect()
    }

    fn worst(before: &[Block], now: &[Block]) -> Verdict {
        compare(before, now, false)
            .into_iter()
            .map(|compared| compared.change)
            .max()
            .expect("failures are always compared")
    }

    #[test]
    #[ignore = "slow"]
    fn regression_no_change_and_noise_are_distinguished() {
        let count = |slower: f64, noise: f64, change: Verdict| {
            let is_so =
                |seed: &u64| worst(&blocks(*seed, 1.0, noise), &blocks(seed + 1000, slower, noise)) == change;
            (0..40).filter(is_so).count()
        };
        assert_eq!(count(1.2, 0.02, Verdict::Regressed), 40, "slower by a fifth");
        assert!(count(1.0, 0.02, Verdict::Fine) >= 39, "the same");
        assert_eq!(count(1.0, 0.02, Verdict::Regressed), 0);
        assert!(count(1.0, 1.2, Verdict::Inconclusive) >= 36, "nothing but noise");
        assert!(count(1.0, 1.2, Verdict::Regressed) <= 1);
    }

    #[test]
    fn interleaving_cancels_a_shared_slowdown() {
        let noisy = |slower: f64| -> Vec<Block> {
            let mut all = blocks(3, slower, 0.02);
            for (nth, block) in all.iter_mut().enumerate() {
                let busy = if nth % 3 == 0 { 2.0 } else { 1.0 };
                block.times = block.times.map(|time| time.map(|time| time * busy));
            }
            all
        };
        let worst = |slower: f64, interleaved: bool| {
            compare(&noisy(1.0), &noisy(slower), interleaved)
                .into_iter()
                .map(|compared| compared.change)
                .max()
        };
        assert_eq!([worst(1.0, true), worst(1.2, true)], [Some(Verdict::Fine), Some(Verdict::Regressed)]);
        assert_eq!(worst(1.2, false), Some(Verdict::Inconclusive));
    }

    #[test]
    fn failures_count_regardless_of_latency() {
        let mut failing = blocks(7, 1.0, 0.02);
        for block in &mut failing {
            block.failed = 40;
        }
        assert_eq!(worst(&blocks(1, 1.0, 0.02), &failing), Verdict::Regressed);
        let few = vec![Block::new(vec![1.0; 50], 0, None); BLOCKS];
        let names: Vec<String> =
            compare(&few, &few, true).into_iter().map(|compared| compared.name).collect();
        assert_eq!(names, ["p50", "failed"], "of 50 requests nobody knows the slowest hundredth");
    }
}
