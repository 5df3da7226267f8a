//! A chart as a directory, to which a template can be added.

use super::ChartArchive;
use host::files::{Readers, TempDir, temporary_directory};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// Helm executes the templates with the deepest paths first (`sortTemplates` in `pkg/engine/engine.go`).
const FIRST_TEMPLATE: &str = "templates/seaworthy-revision/a/a/a/a/a/a/a/a/a/a/a/a";

pub(super) struct ChartDirectory {
    pub(super) path: PathBuf,
    _temporary: Option<TempDir>,
}

impl ChartDirectory {
    pub(super) fn open(chart: &Path) -> io::Result<Self> {
        if chart.is_dir() {
            Ok(Self { path: chart.to_owned(), _temporary: None })
        } else {
            Self::unpack(chart)
        }
    }

    /// Returns the chart with one more template, which sets `.Release.Revision`. `helm template` has no flag for that.
    pub(super) fn with_revision(chart: &Path, revision: i64) -> io::Result<Self> {
        let directory = if chart.is_dir() { Self::link(chart)? } else { Self::unpack(chart)? };

        // The first directory must be new, because an existing one may be a link into the user's chart.
        let own: PathBuf = Path::new(FIRST_TEMPLATE).iter().take(2).collect();
        fs::create_dir_all(directory.path.join("templates"))?;
        fs::create_dir(directory.path.join(own))?;

        let parent = directory.path.join(FIRST_TEMPLATE);
        let template = format!(r#"{{{{- $_ := set .Release "Revision" {revision} -}}}}"#);
        fs::create_dir_all(&parent)?;
        host::files::write(&parent.join("revision.yaml"), template.as_bytes(), Readers::Owner)?;
        Ok(directory)
    }

    /// Nothing is copied, because users keep their values files in the chart's directory.
    fn link(chart: &Path) -> io::Result<Self> {
        let chart = chart.canonicalize()?;
        let templates = chart.join("templates");

        let temporary = temporary_directory("chart")?;
        let path = temporary.path().to_owned();
        fs::create_dir(path.join("templates"))?;

        for original in entries(&chart).into_iter().chain(entries(&templates)).filter(|it| *it != templates) {
            let relative = original.strip_prefix(&chart).map_err(io::Error::other)?;
            std::os::unix::fs::symlink(&original, path.join(relative))?;
        }
        Ok(Self { path, _temporary: Some(temporary) })
    }

    fn unpack(chart: &Path) -> io::Result<Self> {
        let temporary = temporary_directory("chart")?;
        let path = temporary.path().to_owned();

        for (name, content) in ChartArchive::unpack(File::open(chart)?)?.files {
            let file = path.join(name);
            fs::create_dir_all(file.parent().unwrap_or(&path))?;
            fs::write(file, content)?;
        }
        Ok(Self { path, _temporary: Some(temporary) })
    }
}

pub(super) fn entries(directory: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> =
        directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    paths.sort();
    paths
}
