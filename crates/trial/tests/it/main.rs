//! Integration tests of the chapters of a trial.

mod arrivals;
mod losses;
mod shakedown;
