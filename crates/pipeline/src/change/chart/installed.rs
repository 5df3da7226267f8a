//! What a view does not say about an installed release: its values, and its chart if its Secret was not read.

use super::Chart;
use crate::frontend::Frontend;
use crate::input::Input;
use kubeclient::{Client, escape};
use object::{ObjectExt, Value};
use source::{StoredRelease, render};
use std::collections::BTreeMap;
use view::View;
use view::managed_by::{Deployer, deployer};

/// For how many releases the chart is rendered to recognize them.
const CANDIDATES_MAX: usize = 20;

/// Reads the Secret or ConfigMap of a release again. Its values are kept out of views, so no report or copy can have them.
pub(super) fn read(storage: &Value, input: &Input, frontend: &dyn Frontend) -> Option<StoredRelease> {
    if let Some(config) = input.live() {
        // The role may allow `list` without `get`.
        let path = format!(
            "/api/v1/namespaces/{}/{}s?fieldSelector=metadata.name%3D{}",
            escape(storage.namespace()),
            storage.kind().to_lowercase(),
            escape(storage.name())
        );
        let list = frontend.block_on(async { Client::open(&config).await.ok()?.get(&path).await.ok() })?;
        return StoredRelease::of(&list["items"].items().first()?.clone().with(&["kind"], storage.kind()));
    }

    // A pipe cannot be read twice.
    let paths: Vec<_> =
        input.manifests.iter().filter(|path| path.is_file() || path.is_dir()).cloned().collect();
    let given = source::read_objects(&paths, None).ok()?;

    let mut objects = given.objects.iter().map(|placed| &placed.object);
    StoredRelease::of(
        objects.find(|it| it.kind() == storage.kind() && it.full_name() == storage.full_name())?,
    )
}

impl Chart {
    /// Returns the namespace and name of each release of this chart that is known only from the annotations of its objects.
    pub(in crate::change) fn annotated_releases<'a>(
        &self,
        view: &'a View,
        namespaces: &[&str],
    ) -> Vec<(&'a str, &'a str)> {
        let mut members: BTreeMap<(&str, &str), Vec<&Value>> = BTreeMap::new();
        for (_, object) in view.snapshot().iter().filter(|(_, object)| object.owners().next().is_none()) {
            if let Some(Deployer::Helm { namespace: Some(namespace), name }) = deployer(object)
                && (namespaces.is_empty() || namespaces.contains(&namespace))
            {
                members.entry((namespace, name)).or_default().push(object);
            }
        }
        for release in trial::installed_releases(view) {
            members.remove(&(release.namespace, release.name));
        }

        let mut fitting = Vec::new();
        let mut rendered = 0;
        for ((namespace, name), objects) in members {
            let labels: Vec<&str> =
                objects.iter().filter_map(|object| object.label("helm.sh/chart")).collect();
            let mut fits = name == self.name || labels.iter().any(|label| self.has_label(label));

            if !fits && labels.is_empty() && rendered < CANDIDATES_MAX {
                rendered += 1;
                fits = self.renders_most_of(&objects, view, namespace, name);
            }
            fitting.extend(fits.then_some((namespace, name)));
        }
        fitting
    }

    /// By convention, the label is the name and the version of the chart.
    fn has_label(&self, label: &str) -> bool {
        let version = label.strip_prefix(&format!("{}-", self.name)).unwrap_or_default();
        version.trim_start_matches('v').starts_with(|letter: char| letter.is_ascii_digit())
    }

    fn renders_most_of(&self, objects: &[&Value], view: &View, namespace: &str, name: &str) -> bool {
        let rendered = render::chart(&self.input(view, namespace, name)).unwrap_or_default();
        let is_rendered = |live: &Value| {
            rendered.iter().any(|new| new.object.kind() == live.kind() && new.object.name() == live.name())
        };

        objects.iter().filter(|live| is_rendered(live)).count() * 2 > objects.len()
    }
}
