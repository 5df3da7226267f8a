//! The engine as a program of the simulation, with its real database. Only commands and receivers are played by the test.

mod defects;
mod events;
mod history;
mod log;
mod schedules;
mod testkube;
mod world;
