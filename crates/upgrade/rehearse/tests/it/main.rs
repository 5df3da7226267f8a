//! Integration tests of upgrade plans and rehearsals.

mod live;
mod platforms;
mod simulated;
