//! The notes of a check.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ObjectRef;

/// A remark of a check that is not a finding. A stored report has only its text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
#[non_exhaustive]
pub struct Note {
    pub text: String,
    #[serde(skip)]
    pub kind: NoteKind,
    /// The objects that it is about. They decide whether a report on selected objects has the note.
    #[serde(skip)]
    pub subjects: Vec<ObjectRef>,
}

/// Tells apart the notes that some reports show in a place of their own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum NoteKind {
    #[default]
    General,
    /// Something was not checked, which a report says even without `--verbose`.
    NotChecked,
    /// Nothing uses an API that the target version removes.
    NoRemovedApis,
    /// How old the data on platforms and add-ons is.
    DataAge,
    /// Its objects are not healthy, but the problem is too new to report, or is reported on another object.
    Unsettled,
    /// It replaces a finding that another one explains.
    Symptom,
}

impl Note {
    pub fn new(kind: NoteKind, text: String) -> Self {
        Self { text, kind, subjects: Vec::new() }
    }

    pub fn about(subjects: impl IntoIterator<Item = ObjectRef>, text: String) -> Self {
        Self { text, kind: NoteKind::General, subjects: subjects.into_iter().collect() }
    }

    pub fn symptom(object: ObjectRef, text: String) -> Self {
        Self { text, kind: NoteKind::Symptom, subjects: vec![object] }
    }

    pub fn unsettled(object: ObjectRef, text: String) -> Self {
        Self { text, kind: NoteKind::Unsettled, subjects: vec![object] }
    }
}

impl From<String> for Note {
    fn from(text: String) -> Self {
        Self::new(NoteKind::General, text)
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
