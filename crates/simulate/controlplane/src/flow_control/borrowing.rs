//! Divides the seats of an API server among its priority levels by their recent demand (KEP-1040, "Dispatching").

use sim::Instant;

/// How much of the smoothed demand remains after one period.
const SMOOTHING: f64 = 0.977;

/// The seats that a level's running and waiting requests need, over time.
#[derive(Default)]
pub(super) struct Demand {
    seats: u32,
    peak: u32,
    since: Instant,
    /// The integrals of 1, of the seats and of their square.
    moments: [f64; 3],
    smoothed: f64,
}

impl Demand {
    pub(super) fn new(now: Instant) -> Self {
        Self { since: now, ..Self::default() }
    }

    pub(super) fn set(&mut self, now: Instant, seats: u32) {
        let time = now.since(self.since).as_secs_f64();
        let before = f64::from(self.seats);
        let [all, sum, squares] = self.moments;
        self.moments = [all + time, sum + time * before, squares + time * before * before];
        (self.seats, self.peak, self.since) = (seats, self.peak.max(seats), now);
    }

    /// Ends a period. Returns its peak, and the smoothed sum of mean and standard deviation.
    pub(super) fn take(&mut self, now: Instant) -> (u32, f64) {
        self.set(now, self.seats);
        let [time, sum, squares] = std::mem::take(&mut self.moments);
        if time > 0.0 {
            let mean = sum / time;
            let envelope = mean + (squares / time - mean * mean).max(0.0).sqrt();
            self.smoothed = envelope.max(SMOOTHING * self.smoothed + (1.0 - SMOOTHING) * envelope);
        }
        (std::mem::replace(&mut self.peak, self.seats), self.smoothed)
    }
}

/// What one level is entitled to, and what it wants.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim {
    pub nominal: f64,
    /// What it never lends.
    pub kept: f64,
    /// What it gets whatever the others want.
    pub least: f64,
    pub most: f64,
    pub wanted: f64,
    pub is_exempt: bool,
}

/// Returns the seats of each level.
pub(super) fn allocate(claims: &[Claim]) -> Vec<u32> {
    let limited = |of: &dyn Fn(&Claim) -> f64| claims.iter().filter(|it| !it.is_exempt).map(of).sum::<f64>();
    let total: f64 = claims.iter().map(|it| it.nominal).sum();
    let left = total - claims.iter().filter(|it| it.is_exempt).map(|it| it.least).sum::<f64>();
    let kept = limited(&|it| it.kept);
    let least = limited(&|it| it.least);
    let scaled = |claim: &Claim, factor: f64| (factor * claim.wanted).min(claim.most).max(claim.least);
    // All levels get the same multiple of what they want, within their bounds.
    let mut low = 0.0;
    let mut high = total;
    for _ in 0..50 {
        let factor = f64::midpoint(low, high);
        *(if limited(&|it| scaled(it, factor)) > total { &mut high } else { &mut low }) = factor;
    }
    let seats = |claim: &Claim| match left {
        _ if left <= kept => claim.kept,
        _ if left <= least => claim.kept + (claim.least - claim.kept) * (left - kept) / (least - kept),
        _ => scaled(claim, low),
    };
    claims.iter().map(|claim| seats(claim).round() as u32).collect()
}
