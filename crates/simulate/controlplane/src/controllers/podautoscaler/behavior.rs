//! Limits on how fast an HPA scales (`normalizeDesiredReplicas`, with and without `spec.behavior`).

use crate::constants::{HPA_DOWNSCALE_STABILIZATION, HPA_SCALE_UP_FACTOR, HPA_SCALE_UP_MIN};
use object::{Time, Value};
use std::time::Duration;

/// The maximum number of history entries per HPA: one per sync period within the longest window of an hour.
const MOMENTS_MAX: usize = 1_000;

/// The recent recommendations and scale events of one target.
#[derive(Clone, Debug, Default)]
pub(super) struct ScaleHistory {
    recommendations: Vec<(Time, i64)>,
    ups: Vec<(Time, i64)>,
    downs: Vec<(Time, i64)>,
}

/// A recommendation after all limits.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct LimitedReplicas {
    pub replicas: i64,
    /// The conditions that explain it: type, status, reason and message.
    pub conditions: [(&'static str, bool, &'static str, &'static str); 2],
}

const READY: (&str, &str) = ("ReadyForNewScale", "recommended size matches current size");
const WITHIN: (&str, &str) = ("DesiredWithinRange", "the desired count is within the acceptable range");
const TOO_MANY: (&str, &str) =
    ("TooManyReplicas", "the desired replica count is more than the maximum replica count");
const TOO_FEW: (&str, &str) =
    ("TooFewReplicas", "the desired replica count is less than the minimum replica count");
const TOO_FAST_UP: (&str, &str) =
    ("ScaleUpLimit", "the desired replica count is increasing faster than the maximum scale rate");
const TOO_FAST_DOWN: (&str, &str) =
    ("ScaleDownLimit", "the desired replica count is decreasing faster than the maximum scale rate");

impl ScaleHistory {
    /// Starts the history with the current replica count.
    pub fn new(current: i64, now: Time) -> Self {
        Self { recommendations: vec![(now, current)], ..Self::default() }
    }

    /// Applies the limits of an autoscaler's spec to a recommendation.
    pub fn limit(
        &mut self,
        spec: &Value,
        now: Time,
        current: i64,
        wanted: i64,
        range: (i64, i64),
    ) -> LimitedReplicas {
        let behavior = &spec["behavior"];
        let (stable, stable_cause) = if behavior.is_null() {
            let within = self.within(now, HPA_DOWNSCALE_STABILIZATION);
            let highest = within.max().unwrap_or(wanted).max(wanted);
            let message = "recent recommendations were higher than current one, applying the highest recent recommendation";
            (highest, ("ScaleDownStabilized", message))
        } else {
            self.stabilized(behavior, now, current, wanted)
        };
        self.recommendations.push((now, wanted));
        forget(&mut self.recommendations, now);
        let (replicas, limit_cause) = if behavior.is_null() {
            by_rule(current, stable, range)
        } else {
            self.by_policies(behavior, now, current, stable, range)
        };
        let (stable_reason, stable_message) = if stable == wanted { READY } else { stable_cause };
        LimitedReplicas {
            replicas,
            conditions: [
                ("AbleToScale", true, stable_reason, stable_message),
                ("ScalingLimited", replicas != stable, limit_cause.0, limit_cause.1),
            ],
        }
    }

    fn within(&self, now: Time, window: Duration) -> impl Iterator<Item = i64> {
        let recent = self.recommendations.iter().filter(move |(at, _)| now.since(*at) < window);
        recent.map(|(_, replicas)| *replicas)
    }

    fn stabilized(
        &self,
        behavior: &Value,
        now: Time,
        current: i64,
        wanted: i64,
    ) -> (i64, (&'static str, &'static str)) {
        let window = |rules: &Value, default: Duration| {
            let seconds = rules["stabilizationWindowSeconds"].as_i64();
            seconds.map_or(default, |seconds| Duration::from_secs(seconds.unsigned_abs()))
        };
        let up = window(&behavior["scaleUp"], Duration::ZERO);
        let down = window(&behavior["scaleDown"], HPA_DOWNSCALE_STABILIZATION);
        let lowest = self.within(now, up).min().unwrap_or(wanted).min(wanted);
        let highest = self.within(now, down).max().unwrap_or(wanted).max(wanted);
        let cause = if wanted >= current {
            let message = "recent recommendations were lower than current one, applying the lowest recent recommendation";
            ("ScaleUpStabilized", message)
        } else {
            let message = "recent recommendations were higher than current one, applying the highest recent recommendation";
            ("ScaleDownStabilized", message)
        };
        (current.max(lowest).min(highest), cause)
    }

    fn by_policies(
        &self,
        behavior: &Value,
        now: Time,
        current: i64,
        wanted: i64,
        (least, most): (i64, i64),
    ) -> (i64, (&'static str, &'static str)) {
        if wanted > current {
            let limit = self.limit_of(&behavior["scaleUp"], now, current, true).max(current);
            let (allowed, cause) = if most > limit { (limit, TOO_FAST_UP) } else { (most, TOO_MANY) };
            if wanted > allowed {
                return (allowed, cause);
            }
        } else if wanted < current {
            let limit = self.limit_of(&behavior["scaleDown"], now, current, false).min(current);
            let (allowed, cause) = if least < limit { (limit, TOO_FAST_DOWN) } else { (least, TOO_FEW) };
            if wanted < allowed {
                return (allowed, cause);
            }
        }
        (wanted, WITHIN)
    }

    /// Returns the most replicas that the policies allow, or the fewest when scaling down.
    fn limit_of(&self, rules: &Value, now: Time, current: i64, up: bool) -> i64 {
        let select = rules["selectPolicy"].str();
        if select == "Disabled" {
            return current;
        }
        let changed = |moments: &[(Time, i64)], period: Duration| -> i64 {
            moments.iter().filter(|(at, _)| now.since(*at) < period).map(|(_, change)| change).sum()
        };
        let proposals = rules["policies"].items().iter().map(|policy| {
            let period = Duration::from_secs(policy["periodSeconds"].int().unsigned_abs());
            let start = current - changed(&self.ups, period) + changed(&self.downs, period);
            let amount = policy["value"].int();
            match (policy["type"].str(), up) {
                ("Pods", true) => start + amount,
                ("Pods", false) => start - amount,
                (_, true) => (start as f64 * (1.0 + amount as f64 / 100.0)).ceil() as i64,
                (_, false) => (start as f64 * (1.0 - amount as f64 / 100.0)) as i64,
            }
        });
        // The smallest change is the lowest number upwards and the highest downwards.
        let lowest = (select == "Min") == up;
        let chosen = if lowest { proposals.min() } else { proposals.max() };
        chosen.unwrap_or(current)
    }

    /// Remembers that the target was scaled.
    pub fn scaled(&mut self, spec: &Value, now: Time, from: i64, to: i64) {
        if spec["behavior"].is_null() {
            return;
        }
        let moments = if to > from { &mut self.ups } else { &mut self.downs };
        moments.push((now, (to - from).abs()));
        forget(moments, now);
    }
}

/// Drops entries older than the longest window that the API allows, one hour.
fn forget(moments: &mut Vec<(Time, i64)>, now: Time) {
    moments.retain(|(at, _)| now.since(*at) <= Duration::from_secs(3600));
    let surplus = moments.len().saturating_sub(MOMENTS_MAX);
    moments.drain(..surplus);
}

fn by_rule(current: i64, wanted: i64, (least, most): (i64, i64)) -> (i64, (&'static str, &'static str)) {
    let fastest = (current * HPA_SCALE_UP_FACTOR).max(HPA_SCALE_UP_MIN);
    let (allowed, cause) = if most > fastest { (fastest, TOO_FAST_UP) } else { (most, TOO_MANY) };
    if wanted < least {
        (least, TOO_FEW)
    } else if wanted > allowed {
        (allowed, cause)
    } else {
        (wanted, WITHIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn at(seconds: i64) -> Time {
        Time::from_unix_seconds(1_790_000_000 + seconds)
    }

    #[test]
    fn default_behavior_at_most_doubles_replicas_and_scales_down_after_five_minutes() {
        let spec = value!({});
        let mut memory = ScaleHistory::new(5, at(0));
        let mut step =
            |seconds, current, wanted| memory.limit(&spec, at(seconds), current, wanted, (1, 50)).replicas;
        assert_eq!([step(15, 5, 40), step(30, 10, 40), step(45, 20, 40)], [10, 20, 40]);
        assert_eq!([step(60, 40, 2), step(344, 40, 2), step(346, 40, 2)], [40, 40, 2]);
    }

    #[test]
    fn policies_limit_the_change_within_their_period() {
        let rules =
            value!({"policies": [{"type": "Pods", "value": 2, "periodSeconds": 60}], "selectPolicy": "Max"});
        let spec = value!({"behavior": {"scaleUp": &rules, "scaleDown": &rules}});
        let mut memory = ScaleHistory::new(4, at(0));
        let first = memory.limit(&spec, at(15), 4, 20, (1, 50));
        assert_eq!((first.replicas, first.conditions[1].2), (6, "ScaleUpLimit"));
        memory.scaled(&spec, at(15), 4, 6);
        assert_eq!(memory.limit(&spec, at(30), 6, 20, (1, 50)).replicas, 6);
        assert_eq!(memory.limit(&spec, at(80), 6, 20, (1, 50)).replicas, 8);
    }
}
