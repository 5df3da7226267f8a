//! When a property must hold.

use serde::Serialize;
use std::fmt;
use std::time::Duration;

/// When a property must hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// After every commit.
    Always,
    /// Within a time after the faults have stopped.
    Eventually { within: Duration },
    /// At least once.
    Sometimes,
    /// After no commit.
    Never,
}

/// [`Kind`] without its time limit, as scenario files name it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum KindName {
    Always,
    Eventually,
    Sometimes,
    Never,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown property kind {0:?}; expected always, eventually, sometimes or never")]
pub struct UnknownKind(pub String);

impl KindName {
    pub fn parse(text: &str) -> Result<Self, UnknownKind> {
        match text {
            "always" => Ok(Self::Always),
            "eventually" => Ok(Self::Eventually),
            "sometimes" => Ok(Self::Sometimes),
            "never" => Ok(Self::Never),
            other => Err(UnknownKind(other.to_owned())),
        }
    }

    /// `within` is used only by [`KindName::Eventually`].
    pub fn with(self, within: Duration) -> Kind {
        match self {
            Self::Always => Kind::Always,
            Self::Eventually => Kind::Eventually { within },
            Self::Sometimes => Kind::Sometimes,
            Self::Never => Kind::Never,
        }
    }
}

impl Kind {
    pub fn name(self) -> KindName {
        match self {
            Self::Always => KindName::Always,
            Self::Eventually { .. } => KindName::Eventually,
            Self::Sometimes => KindName::Sometimes,
            Self::Never => KindName::Never,
        }
    }
}

impl fmt::Display for KindName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Always => "always",
            Self::Eventually => "eventually",
            Self::Sometimes => "sometimes",
            Self::Never => "never",
        })
    }
}
