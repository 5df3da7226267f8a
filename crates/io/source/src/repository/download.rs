//! Downloads charts with `helm pull`.

use super::staging::{Staging, unwritable};
use super::unit::UnitError;
use crate::render;
use std::collections::HashMap;
use std::fs;
use std::process::Command;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct RemoteChart {
    repository: String,
    pub name: String,
    /// A version or a range. Empty for the latest.
    pub version: String,
}

impl RemoteChart {
    pub(super) fn new(repository: &str, name: &str, version: &str) -> Self {
        // Reports would otherwise mask them, as parts of a URL and as fields of a custom resource.
        redact::add_name(name);
        redact::add_name(version);

        let repository = repository.trim_end_matches('/').to_owned();
        Self { repository, name: name.to_owned(), version: version.to_owned() }
    }

    /// Takes a URL whose last segment is the name of the chart.
    pub(super) fn at(url: &str, version: &str) -> Self {
        let (repository, name) = url.trim_end_matches('/').rsplit_once('/').unwrap_or_default();
        Self::new(repository, name, version)
    }

    pub(super) fn not_downloaded(&self) -> UnitError {
        not_downloaded(format!("chart {} {}", self.name, self.version).trim_end())
    }

    fn pull(&self) -> Download {
        let Self { repository, name, version } = self;
        let failed = |reason: &str| UnitError::Unknown(format!("cannot download chart {name}: {reason}"));

        let staging = Staging::new()?;
        let mut helm = Command::new("helm");
        helm.arg("pull").arg("--destination").arg(&staging.root).arg(format!("--version={version}"));

        // Any other scheme would start a downloader plugin.
        let alias = repository.strip_prefix('@').or(repository.strip_prefix("alias:"));
        match (repository.split_once("://"), alias) {
            (Some(("http" | "https", _)), _) => helm.arg(format!("--repo={repository}")).arg("--").arg(name),
            (Some(("oci", _)), _) => helm.arg("--").arg(format!("{repository}/{name}")),
            (None, Some(alias)) if !alias.contains(':') => helm.arg("--").arg(format!("{alias}/{name}")),
            _ => return Err(failed("the URL of its repository must start with https://, http:// or oci://")),
        };
        render::run(&mut helm, &[]).map_err(|error| failed(&error.to_string()))?;

        let archive = fs::read_dir(&staging.root).map_err(unwritable)?.flatten().next();
        let archive = archive.ok_or_else(|| failed("helm pull wrote no file"))?;
        fs::read(archive.path()).map(Arc::from).map_err(|error| failed(&error.to_string()))
    }
}

type Download = Result<Arc<[u8]>, UnitError>;

/// The archives downloaded so far. Many releases may use one chart.
#[derive(Default)]
pub(super) struct Downloads(Mutex<HashMap<RemoteChart, Arc<OnceLock<Download>>>>);

impl Downloads {
    pub(super) fn get(&self, chart: &RemoteChart) -> Download {
        let slot = Arc::clone(
            self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(chart.clone()).or_default(),
        );
        slot.get_or_init(|| chart.pull()).clone()
    }
}

pub(super) fn not_downloaded(what: &str) -> UnitError {
    UnitError::Unknown(format!("{} is not in the repository; pass --download to fetch it", shown_url(what)))
}

/// Returns a URL without its scheme, user and query, of which the last two may be credentials.
pub(super) fn shown_url(url: &str) -> &str {
    let Some((_, rest)) = url.split_once("://") else { return url };
    let rest = rest.rsplit('@').next().unwrap_or(rest);
    rest.split('?').next().unwrap_or(rest)
}
