//! The files of a chart, in a directory or an archive.

use flate2::read::GzDecoder;
use host::files::{Readers, TempDir, read_text, temporary_directory};
use object::{Value, yaml};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// Helm has the same limit for a decompressed chart.
const CHART_BYTES_MAX: u64 = 100 << 20;
const SUBCHART_DEPTH_MAX: usize = 5;
/// Helm executes the templates with the deepest paths first (`sortTemplates` in `pkg/engine/engine.go`).
const FIRST_TEMPLATE: &str = "templates/seaworthy-revision/a/a/a/a/a/a/a/a/a/a/a/a";

/// What two versions of a chart are compared by.
#[derive(Default)]
pub struct ChartContents {
    /// Its `Chart.yaml`.
    pub metadata: Value,
    /// Its default values, with those of its subcharts.
    pub defaults: Value,
    /// The text of all templates.
    pub templates: String,
}

impl ChartContents {
    /// Reads a chart. Invalid files are left to Helm to report.
    pub fn read(chart: &Path) -> io::Result<Self> {
        Self::read_to_depth(chart, SUBCHART_DEPTH_MAX)
    }

    fn read_to_depth(chart: &Path, depth: usize) -> io::Result<Self> {
        let directory = ChartDirectory::open(chart)?;
        let parse = |name: &str| yaml::parse(&text_of(&directory.path.join(name))).unwrap_or_default();
        let mut contents =
            Self { metadata: parse("Chart.yaml"), defaults: parse("values.yaml"), ..Self::default() };

        let mut pending = entries(&directory.path.join("templates"));
        while let Some(path) = pending.pop() {
            contents.templates += &text_of(&path);
            if !path.is_symlink() {
                pending.extend(entries(&path));
            }
        }

        for path in entries(&directory.path.join("charts")) {
            if depth > 0
                && let Ok(subchart) = Self::read_to_depth(&path, depth - 1)
            {
                contents.add(&subchart);
            }
        }
        Ok(contents)
    }

    fn add(&mut self, subchart: &Self) {
        let name = subchart.metadata["name"].str();
        let declared = self.metadata["dependencies"].items().iter().filter(|entry| entry["name"] == name);

        let mut defaults = Value::map();
        defaults.set_or_omit(&["global"], &subchart.defaults["global"]);
        for key in declared.filter_map(|entry| entry["alias"].as_str()).chain([name]) {
            defaults.set(&[key], &subchart.defaults);
        }

        self.defaults = merged(&defaults, &self.defaults);
        self.templates += &subchart.templates;
    }
}

/// Merges two trees of values, of which the second wins.
pub(super) fn merged(base: &Value, over: &Value) -> Value {
    if base.as_map().is_none() || over.as_map().is_none() {
        return over.clone();
    }

    let mut result = base.clone();
    for (key, value) in over.entries() {
        result.set(&[key.as_str()], merged(&base[key.as_str()], value));
    }
    result
}

/// A chart as a directory.
pub(super) struct ChartDirectory {
    pub(super) path: PathBuf,
    _temporary: Option<TempDir>,
}

impl ChartDirectory {
    fn open(chart: &Path) -> io::Result<Self> {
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
        let mut archive = tar::Archive::new(GzDecoder::new(File::open(chart)?).take(CHART_BYTES_MAX));

        for entry in archive.entries()? {
            let mut entry = entry?;
            if entry.header().entry_type().is_file() {
                entry.unpack_in(temporary.path())?;
            }
        }

        let path = entries(temporary.path()).into_iter().find(|path| path.join("Chart.yaml").is_file());
        let path = path.ok_or_else(|| io::Error::other("the archive has no Chart.yaml"))?;
        Ok(Self { path, _temporary: Some(temporary) })
    }
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> =
        directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

fn text_of(path: &Path) -> String {
    if path.is_file() { read_text(path, CHART_BYTES_MAX).unwrap_or_default() } else { String::new() }
}
