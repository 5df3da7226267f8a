//! Seeded random choices. Each is keyed by a name, so adding one does not change the others.

use sim::{Config, Control, Sim};

pub(crate) struct SeededChoices {
    control: Control,
}

impl SeededChoices {
    pub(crate) fn new(seed: u64) -> Self {
        // The choices are made before the cluster exists, so they use a separate kernel that never runs.
        Self { control: Sim::new(Config::with_seed(seed)).control().clone() }
    }

    /// Returns a number in `least..=most`.
    pub(crate) fn number(&self, what: &str, least: u64, most: u64) -> i64 {
        let drawn = least + self.control.choose("shop-number", what, most - least + 1);
        i64::try_from(drawn).expect("a plan has small numbers")
    }

    /// Returns one of the items.
    pub(crate) fn pick<'a, T: ?Sized>(&self, what: &str, of: &[&'a T]) -> &'a T {
        let at = self.control.choose("shop-pick", what, of.len() as u64);
        of[usize::try_from(at).expect("an index")]
    }

    /// Returns true with a probability of one half.
    pub(crate) fn coin_flip(&self, what: &str) -> bool {
        self.control.choose("shop-chance", what, 2) == 1
    }
}
