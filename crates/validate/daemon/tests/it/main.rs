//! Runs the engine in a simulated cluster, with its real database. Commands and receivers are faked.

mod defects;
mod events;
mod history;
mod incidents;
mod log;
mod schedules;
mod testkube;
mod world;
