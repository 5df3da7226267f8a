//! Finds a line in the values of a Helm release.

use super::documents::{Document, Files, is_scalar, node_at, printed, visit};
use object::{ObjectExt, OrderBy, Value};
use report::Location;
use std::cmp::Reverse;
use std::path::PathBuf;

/// A shorter text, such as `http`, may be in the values and in an object by coincidence.
const DISTINCTIVE_LENGTH_MIN: usize = 8;

/// The documents with values. The first has the highest precedence.
#[derive(Default)]
pub(super) struct Values(Vec<Document>);

impl Values {
    /// Collects the values in a HelmRelease or an Argo CD Application, and then those in files.
    pub(super) fn new(declaration: Option<&Document>, paths: &[PathBuf], files: &Files) -> Self {
        let mut documents = Vec::new();

        if let Some(declaration) = declaration {
            documents.extend(declaration.part("/spec/values"));
            for source in
                declaration.part("/spec/source").into_iter().chain(declaration.items("/spec/sources"))
            {
                documents.extend(source.part("/helm/valuesObject"));
                documents.extend(source.part("/helm").iter().flat_map(|helm| files.embedded_in(helm)));
            }
        }

        // A file with objects may also have the values of other releases.
        let is_object =
            |document: &Document| !document.value.kind().is_empty() && !document.value.name().is_empty();
        for path in paths {
            documents.extend(files.get(path).documents.iter().filter(|it| !is_object(it)).cloned());
        }
        Self(documents)
    }

    pub(super) fn first(&self) -> Option<&Document> {
        self.0.first()
    }

    /// Returns the line that takes effect for a value.
    pub(super) fn by_path(&self, path: &[String]) -> Option<Location> {
        self.0.iter().find(|document| node_at(&document.value, path).is_some())?.location(path)
    }

    /// Like [`Values::by_path`], if a field has exactly this value. Otherwise `--set` or the template has a part in it.
    pub(super) fn by_path_and_content(&self, path: &[String], rendered: &Value) -> Option<Location> {
        let written = self.0.iter().find_map(|document| node_at(&document.value, path))?;
        self.by_path(path).filter(|_| printed(written) == printed(rendered))
    }

    /// Finds the value that a chart has copied into a field: it has the same content, and its path ends most like the field's.
    pub(super) fn by_content(&self, field: &[String], rendered: &Value) -> Option<Location> {
        let is_distinctive =
            rendered.str().len() >= DISTINCTIVE_LENGTH_MIN || !is_scalar(rendered) && !rendered.is_empty();

        let mut found = Vec::new();
        for (precedence, document) in self.0.iter().enumerate() {
            visit(&document.value, &mut |path, node| {
                let shared =
                    keys(path).rev().zip(keys(field).rev()).take_while(|(one, other)| one == other).count();
                if (shared > 0 || is_distinctive) && node == rendered {
                    found.push(((Reverse(shared), precedence), document.location(path)));
                }
            });
        }
        found.order_by_key(|(rank, _)| *rank);

        match &found[..] {
            [(best, _), (next, _), ..] if best == next => None,
            _ => found.first()?.1.clone(),
        }
    }
}

/// Returns the steps of a path without the indexes of lists.
pub(super) fn keys(path: &[String]) -> impl DoubleEndedIterator<Item = &String> {
    path.iter().filter(|step| step.parse::<usize>().is_err())
}
