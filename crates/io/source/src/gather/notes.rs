//! Notes about input files. Repeated notes are counted, so their number does not grow with the input.

use super::listed;
use report::plural;
use std::mem::discriminant;

/// Up to this many notes of one kind get a line each.
const SEPARATE_MAX: usize = 2;

/// Something that was skipped or adjusted in a file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Note {
    InvalidUtf8 { line: usize },
    SkippedLines { count: usize, first: usize, kubectl_message: Option<String> },
    UnrenderedFlux,
    UnfollowedApplication,
    InferredKind { object: String },
    MissingKind { object: String },
    NoObjects,
    Discovery,
    TalosResources,
    EmptyListOfUnknownKind,
}

impl Note {
    /// Returns whether two notes are counted together. A message of kubectl must not hide behind skipped prose.
    fn is_like(&self, other: &Self) -> bool {
        let quotes_kubectl =
            |note: &Self| matches!(note, Self::SkippedLines { kubectl_message: Some(_), .. });
        discriminant(self) == discriminant(other) && quotes_kubectl(self) == quotes_kubectl(other)
    }

    /// Returns the start of the sentence, for the kinds of notes that share one.
    fn introduction(&self) -> Option<&'static str> {
        match self {
            Self::InferredKind { .. } => Some("inferred the missing kind from the path or the fields of"),
            Self::MissingKind { .. } => Some("skipped objects without a kind:"),
            Self::NoObjects => Some("no Kubernetes objects in"),
            _ => None,
        }
    }

    /// Returns a sentence, or what follows the introduction.
    fn text(&self, file: &str) -> String {
        match self {
            Self::InferredKind { object } => object.clone(),
            Self::MissingKind { object } => format!("{object} in {file}"),
            Self::NoObjects => file.to_owned(),
            Self::UnfollowedApplication => {
                format!("{file}: the sources of Argo CD Applications were not rendered")
            }
            Self::Discovery => format!("{file}: skipped API discovery data"),
            Self::TalosResources => format!("{file}: skipped resources of Talos Linux"),
            Self::EmptyListOfUnknownKind => format!("{file}: ignored an empty List of unknown kind"),
            Self::InvalidUtf8 { line } => {
                format!("{file}: invalid UTF-8 was replaced with \u{fffd}, first on line {line}")
            }
            Self::UnrenderedFlux => format!(
                "{file}: the objects that Flux installs were not checked; pass the directory of the repository"
            ),
            Self::SkippedLines { count, first, kubectl_message } => {
                let lines = match count {
                    1 => format!("line {first}, which is not part of an object"),
                    _ => format!("{count} lines that are not part of an object, starting at line {first}"),
                };
                match kubectl_message {
                    Some(message) => format!("{file}: skipped {lines}; kubectl reported: {message}"),
                    None => format!("{file}: skipped {lines}"),
                }
            }
        }
    }
}

/// Notes with the names of their files, grouped by kind.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    /// No group is empty.
    groups: Vec<Vec<(String, Note)>>,
}

impl Notes {
    pub(crate) fn add(&mut self, file: &str, note: Note) {
        let group = self.groups.iter_mut().find(|group| group[0].1.is_like(&note));
        let entry = (file.to_owned(), note);

        match group {
            Some(group) if group.last() == Some(&entry) => {}
            Some(group) => group.push(entry),
            None => self.groups.push(vec![entry]),
        }
    }

    pub(super) fn sentences(&self) -> Vec<String> {
        let mut sentences = Vec::new();

        for group in &self.groups {
            let texts: Vec<String> = group.iter().map(|(file, note)| note.text(file)).collect();

            if let Some(introduction) = group[0].1.introduction() {
                sentences.extend(listed(&texts).map(|names| format!("{introduction} {names}")));
            } else if texts.len() <= SEPARATE_MAX {
                sentences.extend(texts);
            } else {
                sentences.push(format!(
                    "{} (likewise in {})",
                    texts[0],
                    plural(texts.len() - 1, "more file")
                ));
            }
        }

        sentences
    }
}
