//! Integration tests of upgrade plans and rehearsals.

mod claims;
mod conditions;
mod crash_loops;
mod live;
mod new_nodes;
mod platforms;
mod pools;
mod restarts_and_rollbacks;
mod simulated;
