//! How a run, or a part of it, ended.

use std::fmt;

use crate::time::Instant;

/// How a run, or a part of it, ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// No events remain.
    Quiescent,
    /// The requested time was reached.
    TimeReached,
    /// The condition of [`crate::Sim::run_while`] no longer holds.
    ConditionMet,
    /// [`crate::Control::stop`] was called.
    Stopped,
    /// One of the [`crate::Limits`] was reached. The run cannot continue.
    LimitReached { which: Limit, at: Instant },
    /// Model code panicked. The run cannot continue.
    Panicked {
        /// The stable path of the task, or `scenario` outside of all tasks.
        task: String,
        seed: u64,
        at: Instant,
        message: String,
    },
    /// No events remain, but the scenario is not finished.
    Deadlock {
        /// Every live task with what it waits for.
        waiting: Vec<WaitingTask>,
        seed: u64,
    },
    /// Events keep occurring without time advancing. The run cannot continue.
    Livelock {
        /// The stable path of the task polled most at this instant.
        task: String,
        /// How many times it was polled at this instant.
        polls: u64,
        at: Instant,
        seed: u64,
    },
}

impl Outcome {
    /// Returns whether the run cannot continue after this outcome.
    pub fn is_final(&self) -> bool {
        matches!(self, Outcome::LimitReached { .. } | Outcome::Panicked { .. } | Outcome::Livelock { .. })
    }

    /// Whether this is a defect of a model or a scenario: a panic, a deadlock or a livelock.
    pub fn is_finding(&self) -> bool {
        matches!(self, Outcome::Panicked { .. } | Outcome::Deadlock { .. } | Outcome::Livelock { .. })
    }
}

/// A bound of [`crate::Limits`] that ended a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// [`crate::Limits::time_max`].
    VirtualTime,
    /// [`crate::Limits::events_max`].
    Events,
    /// [`crate::Limits::ready_max`].
    ReadyQueue,
    /// [`crate::Limits::pending_max`].
    PendingEvents,
    /// [`crate::Limits::tasks_max`].
    Tasks,
    /// [`crate::Limits::connections_max`].
    Connections,
    /// [`crate::Limits::messages_per_connection`].
    MessagesPerConnection,
    /// [`crate::Limits::choice_keys_max`].
    ChoiceKeys,
}

/// A blocked task and what it is waiting for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitingTask {
    /// The task's stable path.
    pub task: String,
    /// Has several entries if the task waits for the first of them, and none if the kernel does not know.
    pub waits_for: Vec<String>,
}

impl fmt::Display for WaitingTask {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let waits_for =
            if self.waits_for.is_empty() { "unknown".into() } else { self.waits_for.join(" or ") };
        write!(out, "{} waits for {waits_for}", self.task)
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Quiescent => write!(out, "nothing left to happen"),
            Outcome::TimeReached => write!(out, "time reached"),
            Outcome::ConditionMet => write!(out, "condition met"),
            Outcome::Stopped => write!(out, "stopped"),
            Outcome::LimitReached { which, at } => write!(out, "limit {which:?} reached at {at}"),
            Outcome::Panicked { task, seed, at, message } => {
                write!(out, "task {task} panicked at {at} under seed {seed}: {message}")
            }
            Outcome::Deadlock { waiting, seed } => {
                write!(out, "deadlock under seed {seed}")?;
                waiting.iter().try_for_each(|task| write!(out, "; {task}"))
            }
            Outcome::Livelock { task, polls, at, seed } => {
                write!(out, "livelock at {at} under seed {seed}: task {task} was polled {polls} times")
            }
        }
    }
}
