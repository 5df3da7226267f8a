//! Finds the units of a repository, and renders them with the user's `kubectl` and `helm`.
//!
//! `layout` lists what the files contain, and `discovery` decides where each environment starts. From there, `deployment`
//! follows the objects of Flux and Argo CD, each of which becomes a `Recipe` for one [`Unit`].
//!
//! # Invariants
//!
//! - The repository is not trusted. Its files are read through `Tree`, which refuses whatever lies outside the root, and tools
//!   run on a temporary copy of those files.
//! - The result depends only on the files, and not on Git, so that two revisions can be compared.

mod application_set;
mod argo;
mod artifacts;
mod catalog;
mod chart;
mod chart_files;
mod declaration;
mod deployment;
mod discovery;
mod download;
mod flux;
mod helm_release;
mod kustomization;
mod layout;
mod manifests;
mod overlay;
mod placeholders;
mod plain;
mod recipe;
mod rendered_chart;
mod root;
mod source_ignore;
mod staging;
mod tree;
mod unit;
mod variables;

pub use kustomization::{KUSTOMIZATIONS, is_kustomization};
pub use placeholders::{UNKNOWN_VALUE, has_unknown_value, replace_encrypted};
pub use rendered_chart::{OpenChart, RenderedChart};
pub(crate) use root::{configures_tool, root_with_bases};
pub use root::{needs_rendering, root_of};
pub use unit::{CrdPolicy, RenderOptions, Rendered, RenderedObject, Rendering, Tool, Unit};

use crate::SourceError;
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// What all steps of one call of [`read`] share.
struct Repository<'a> {
    tree: tree::Tree,
    layout: layout::Layout,
    /// `None` unless the user allows downloads.
    downloads: Option<Arc<download::Downloads>>,
    options: &'a RenderOptions,
    is_wanted: &'a (dyn Fn(&BTreeSet<PathBuf>) -> bool + Sync),
}

/// Returns the units that have files at or below `paths`, and the units that those deploy.
///
/// `is_wanted` gets the input files of a unit. If it returns false, a tool renders the unit only if other units depend on it.
pub fn read(
    root: &Path,
    paths: &[PathBuf],
    options: &RenderOptions,
    is_wanted: &(dyn Fn(&BTreeSet<PathBuf>) -> bool + Sync),
) -> Result<Vec<Unit>, SourceError> {
    let root = canonical(root)?;

    let mut relative_paths = Vec::new();
    for path in paths {
        let absolute = canonical(path)?;
        let Ok(relative) = absolute.strip_prefix(&root) else {
            let reason = io::Error::other(format!("it is outside the repository {}", root.display()));
            return Err(SourceError::Unreadable { path: path.clone(), reason });
        };
        relative_paths.push(relative.to_owned());
    }

    let configures_chart = options.release.is_some() || !options.values.is_empty() || !options.set.is_empty();
    let tree = tree::Tree::new(root);
    let layout = layout::Layout::scan(&tree, relative_paths, options.paths_only || configures_chart)?;

    let units = discovery::units(&Repository {
        tree,
        layout,
        downloads: options.download.then(Arc::default),
        options,
        is_wanted,
    })?;

    // A directory often has the same name as a hidden value, such as a region.
    for name in units.iter().flat_map(|unit| unit.directory.iter()) {
        redact::add_name(&name.to_string_lossy());
    }
    Ok(units)
}

fn canonical(path: &Path) -> Result<PathBuf, SourceError> {
    Path::new(".").join(path).canonicalize().map_err(|reason| match reason.kind() {
        io::ErrorKind::NotFound => SourceError::NoSuchPath { path: path.to_owned() },
        _ => SourceError::Unreadable { path: path.to_owned(), reason },
    })
}

/// Returns the text of a field, unless it is absent or empty.
fn non_empty(field: &object::Value) -> Option<&str> {
    field.as_str().filter(|text| !text.is_empty())
}

/// Returns a string as it is, null as an empty string, and anything else as JSON.
fn scalar_text(value: &object::Value) -> String {
    if value.is_null() || value.as_str().is_some() { value.str().to_owned() } else { value.to_string() }
}
