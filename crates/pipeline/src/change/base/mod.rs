//! The change of `--base`: what the working tree deploys, and a Git revision does not.

mod charts;
mod dependents;
mod environment;
mod git;
mod offline;
mod pairs;
mod snapshot;
mod unused_edits;

use super::{Change, ChangeOptions, chart};
use crate::failure::Failure;
use crate::input::sample;
use crate::stages::Cluster;
use environment::{Environment, Units};
use git::Git;
use pairs::Pair;
use report::claims::{Claims, Event};
use report::{Chapter, Draft, Gap, GapKind};
use snapshot::Snapshot;
use source::repository::{self, RenderOptions, RenderedChart, Rendering, Tool, Unit};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use trial::codes;
use view::View;

/// The revision with which the working tree is compared.
pub struct Base {
    revision: String,
    options: ChangeOptions,
    snapshot: Snapshot,
    /// Whether it has commits that the checked-out branch lacks.
    is_ahead: bool,
}

/// The units of both revisions, by environment.
type Environments = BTreeMap<String, Vec<Pair>>;

impl Base {
    /// Reads the files of a revision. The paths of `options` narrow the repository.
    pub fn open(revision: &str, mut options: ChangeOptions) -> Result<Self, Failure> {
        if options.paths.is_empty() {
            options.paths.push(".".into());
        }
        if let Some(path) = options.paths.iter().chain(&options.values).find(|path| !path.exists()) {
            return Err(source::SourceError::NoSuchPath { path: path.clone() }.into());
        }
        if let Some(path) =
            options.values.iter().find(|path| !path.is_file() && *path != Path::new("/dev/null"))
        {
            return Err(Failure::usage(format!("--values: {} is not a regular file", path.display()))
                .hint("--base reads the values once for each revision, so they cannot come from a pipe"));
        }

        let root = repository::root_of(&options.paths[0]);
        let git = Git { work_tree: &root, download: options.repository.download };
        let commit = git.resolve(revision)?;
        let snapshot = Snapshot::take(&git, &commit)?;

        if let Some(path) = options.paths.iter().find(|path| snapshot.relative(path).is_none()) {
            return Err(Failure::usage(format!(
                "{} is outside the repository {}",
                path.display(),
                root.display()
            )));
        }
        redact::add_name(revision);
        Ok(Self { revision: revision.to_owned(), options, snapshot, is_ahead: git.is_behind(&commit) })
    }

    /// Returns the change for a cluster, which runs one environment. It is `None` if no manifest has changed.
    pub(crate) fn for_cluster(
        &self,
        cluster: &Cluster<'_>,
        draft: &mut Draft,
    ) -> Result<Option<Environment>, Failure> {
        let view = &cluster.loaded.view;
        let input = cluster.target_input();
        let namespace = input.namespace().or(view.namespace()).map(str::to_owned);
        let namespace = namespace.unwrap_or_else(|| super::default_namespace(&input, cluster.frontend));

        let environments = self.read(&self.render_options(&namespace, view))?;
        let mut changed = self.compare(&environments, &namespace, draft);

        if changed.len() > 1 {
            let names: Vec<&str> = changed.iter().map(|environment| environment.name.as_str()).collect();
            return Err(Failure::usage(format!(
                "the change affects several environments: {}",
                sample(&names)
            ))
            .hint("select the one that this cluster runs with --environment NAME"));
        }
        let Some(mut environment) = changed.pop() else { return Ok(None) };
        draft
            .notes
            .push(format!("the change is that of environment {} since {}", environment.name, self.revision));

        // Only the cluster knows the release and the values of a chart that stands alone.
        let units = Units {
            pairs: &environments[&environment.name],
            snapshot: &self.snapshot,
            namespace: &namespace,
        };
        if let Some(chart) = units.chart().filter(|_| !environment.change.units.is_empty()) {
            // The chart is compared again, with that release.
            let compared = [codes::ARRIVAL_IMAGE_PINNED, codes::ARRIVAL_VALUES_OUTDATED];
            let mut findings = std::mem::take(&mut environment.change.findings);
            findings.retain(|finding| !compared.into_iter().any(|code| finding.code == code));

            environment.change = self.next_revision(chart, cluster)?;
            environment.change.findings.extend(findings);
        } else if self.options.server_dry_run {
            super::dry_run::send(&mut environment.change, view, &input, cluster.frontend)?;
        }
        Ok(Some(environment))
    }

    /// Renders a chart for the release in a cluster. Helm gets a copy, which has the dependencies and refers to nothing else.
    fn next_revision(&self, chart: &RenderedChart, cluster: &Cluster<'_>) -> Result<trial::Change, Failure> {
        let copy = chart.open_for_other_values();
        let copy = copy.ok_or_else(|| Failure::unchecked("cannot make a temporary copy of the chart"))?;
        let options = ChangeOptions { paths: vec![copy.input.chart.clone()], ..self.options.clone() };

        let chart = Change::read(&options)?.expect("there is a path");
        let mut change = chart.render(&cluster.loaded.view, &cluster.target_input(), cluster.frontend)?;

        if copy.lacks_schema {
            let reason = "it is invalid or refers to other files, so the values were not validated";
            change.gaps.push(Gap::new(GapKind::NotVerified, "values.schema.json", reason));
        }
        Ok(change)
    }

    /// Returns the chapter for a working tree that deploys the same as the revision.
    pub(crate) fn unchanged(&self) -> Chapter {
        without_simulation(format!("the manifests are the same as in {}", self.revision))
    }

    fn render_options(&self, namespace: &str, cluster: &View) -> RenderOptions {
        RenderOptions {
            download: self.options.repository.download,
            namespace: Some(namespace.to_owned()),
            release: self.options.release.clone(),
            values: self.options.values.clone(),
            set: self.options.set.clone(),
            kube_version: Some(chart::kube_version(cluster)),
            api_versions: chart::api_versions(cluster).into_iter().collect(),
            ..RenderOptions::default()
        }
    }

    /// Renders the units whose files have changed in both revisions, and the rest of their environments in the working tree.
    fn read(&self, options: &RenderOptions) -> Result<Environments, Failure> {
        let snapshot = &self.snapshot;
        let paths = &self.options.paths;

        let old_paths: Vec<PathBuf> = paths.iter().filter_map(|path| snapshot.counterpart(path)).collect();
        let values =
            options.values.iter().map(|file| snapshot.counterpart(file).unwrap_or_else(|| file.clone()));
        let old_options = RenderOptions { values: values.collect(), ..options.clone() };

        let read_old = |also: &BTreeSet<PathBuf>| self.render(&snapshot.root, &old_paths, &old_options, also);
        let read_new = |also: &BTreeSet<PathBuf>| self.render(&snapshot.work_tree, paths, options, also);

        let mut old = read_old(&BTreeSet::new())?;
        let edited = old.iter().filter(|unit| unit.inputs.iter().any(|file| snapshot.has_changed(file)));
        let mut new = read_new(&inputs_of(neighbors(edited, &old)))?;

        // The base does not show which units have gained a file.
        let mut touched = Pair::all(&old, &new);
        touched.retain(|pair| is_touched(pair, snapshot));

        let needed: Vec<&Unit> = touched.iter().flat_map(|pair| &pair.old).collect();
        if needed.iter().copied().any(is_skipped) {
            old = read_old(&inputs_of(needed))?;
        }
        let needed = neighbors(touched.iter().map(Pair::unit), &new);
        if needed.iter().copied().any(is_skipped) {
            new = read_new(&inputs_of(needed))?;
        }

        let mut environments = Environments::new();
        for pair in Pair::all(&old, &new) {
            environments.entry(pair.environment().to_owned()).or_default().push(pair);
        }
        self.check_options(&environments)?;
        Ok(environments)
    }

    /// Renders the units that read a changed file, or one of `also`.
    fn render(
        &self,
        root: &Path,
        paths: &[PathBuf],
        options: &RenderOptions,
        also: &BTreeSet<PathBuf>,
    ) -> Result<Vec<Unit>, Failure> {
        if paths.is_empty() {
            return Ok(Vec::new());
        }

        let is_wanted = |inputs: &BTreeSet<PathBuf>| {
            inputs.iter().any(|file| also.contains(file) || self.snapshot.has_changed(file))
        };
        Ok(repository::read(root, paths, options, &is_wanted)?)
    }

    /// Returns whether only a part of the repository is compared.
    fn is_narrowed(&self) -> bool {
        let mut paths = self.options.paths.iter().filter_map(|path| self.snapshot.relative(path));
        self.options.repository.environment.is_some() || paths.all(|path| !path.as_os_str().is_empty())
    }

    /// Refuses options that match nothing, because the result would look like that of a harmless change.
    fn check_options(&self, environments: &Environments) -> Result<(), Failure> {
        let ChangeOptions { paths, release, values, set, repository, .. } = &self.options;
        if environments.is_empty() {
            return Err(Failure::usage(format!(
                "no manifests, overlays or charts found in {}",
                paths[0].display()
            )));
        }

        if let Some(name) = repository.environment.as_ref().filter(|name| !environments.contains_key(*name)) {
            let known: Vec<&str> = environments.keys().map(String::as_str).collect();
            return Err(Failure::usage(format!("the repository has no environment {name:?}"))
                .hint(format!("pass --environment with one of: {}", sample(&known))));
        }

        let has_chart = environments.values().flatten().map(Pair::unit).any(is_lone_chart);
        if !has_chart && (release.is_some() || !values.is_empty() || !set.is_empty()) {
            return Err(Failure::usage(
                "--release, --values and --set need a chart that neither Flux nor Argo CD deploys",
            ));
        }
        Ok(())
    }

    /// A pipeline without `helm` or `kubectl` must not pass every change.
    fn missing_tool(&self, pairs: &[Pair]) -> Option<Failure> {
        let pair = pairs.iter().find(|pair| pair.unit().lacks_tool && is_touched(pair, &self.snapshot))?;
        let gap = source::repository_gaps(pair.unit()).pop()?;

        Some(Failure::unchecked(format!("cannot render {}: {}", gap.subject, gap.reason)))
    }

    /// Returns the selected environments that have changed, and records in `draft` what the comparison leaves open.
    fn compare(&self, environments: &Environments, namespace: &str, draft: &mut Draft) -> Vec<Environment> {
        let mut changed = Vec::new();
        for (name, pairs) in environments {
            let Some(mut environment) = (Units { pairs, snapshot: &self.snapshot, namespace }).compare(name)
            else {
                continue;
            };

            if self.options.repository.environment.as_ref().is_none_or(|selected| selected == name) {
                draft.problems.extend(self.missing_tool(pairs).map(|failure| failure.problem()));
                environment.change.gaps.extend(dependents::unverified_split(
                    name,
                    environments,
                    &self.snapshot.work_tree,
                ));
                changed.push(environment);
            } else {
                draft.gaps.push(Gap::new(
                    GapKind::Excluded,
                    format!("environment {name}"),
                    "set by --environment",
                ));
            }
        }

        if changed.is_empty() && self.is_narrowed() {
            let reason = "nothing was tested, because the selected manifests have not changed";
            draft.gaps.push(Gap::new(GapKind::NotVerified, "the rest of the repository", reason));
        }

        draft.gaps.extend(unused_edits::gaps(environments, &self.snapshot, &self.options.paths));

        // A summary may have no room for the gaps of these units, which explain all their other results.
        let pairs = changed.iter().flat_map(|environment| &environments[&environment.name]);
        let repaired: Vec<&str> =
            pairs.filter(|pair| pair.is_repaired()).map(|pair| pair.unit().shown_name()).collect();
        if !repaired.is_empty() {
            draft.next.push(format!(
                "{} cannot be rendered in the base, so a first installation was tested; pass the deployed revision to --base",
                sample(&repaired)
            ));
        }
        if self.is_ahead {
            draft.next.push(format!(
                "{} has commits that your branch lacks, which were tested as if you reverted them; merge it, or pass the \
                 commit that git merge-base prints",
                self.revision
            ));
        }
        changed
    }
}

/// Returns the chapter for a change that consists only of findings and gaps.
pub(crate) fn without_units(change: &trial::Change) -> Chapter {
    let mut chapter = without_simulation("nothing was simulated".to_owned());
    chapter.findings = change.findings.clone();
    chapter.gaps = change.gaps.clone();
    chapter
}

fn without_simulation(remark: String) -> Chapter {
    let mut claims = Claims::new(Event::Change, []);
    claims.remarks.push(remark);

    Chapter::of_claims(report::change::CHAPTER, "Your change", claims)
}

/// Returns whether the files or the objects of a unit have changed.
fn is_touched(pair: &Pair, snapshot: &Snapshot) -> bool {
    let mut inputs = pair.versions().flat_map(|unit| &unit.inputs);
    pair.deploys_the_same() == Some(false) || inputs.any(|file| snapshot.has_changed(file))
}

fn is_lone_chart(unit: &Unit) -> bool {
    unit.tool == Tool::Helm && unit.declared_by.is_none()
}

fn is_skipped(unit: &Unit) -> bool {
    matches!(unit.rendering, Rendering::Skipped)
}

/// Returns those of `all` that share an environment with one of `units`.
fn neighbors<'a>(units: impl Iterator<Item = &'a Unit>, all: &'a [Unit]) -> Vec<&'a Unit> {
    let environments: BTreeSet<&String> = units.map(|unit| &unit.environment).collect();
    all.iter().filter(|unit| environments.contains(&unit.environment)).collect()
}

fn inputs_of(units: Vec<&Unit>) -> BTreeSet<PathBuf> {
    units.into_iter().flat_map(|unit| &unit.inputs).cloned().collect()
}
