//! `--base` without a cluster: the objects of the revision stand in for the cluster of each environment.

use super::Base;
use super::environment::Environment;
use crate::clusters::Part;
use crate::config::Config;
use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::stages::{Cluster, Job, Needs, Pipeline};
use object::{ObjectExt, Time, Value, json, value};
use report::{Draft, GapKind, Headline, Report, Source};
use schema::{KubernetesVersion, Schema};
use source::repository::Unit;
use source::{Loaded, Origins, SharedCrds};
use std::time::Instant;

impl Base {
    /// Tests each environment that has changed, on the Kubernetes version `from` or else the latest.
    pub fn test(
        &self,
        pipeline: &Pipeline,
        from: Option<&str>,
        seed: u64,
        frontend: &dyn Frontend,
    ) -> Result<Report, Failure> {
        let began = Instant::now();
        let Pipeline { options, config, .. } = pipeline;
        let waivers = options.waivers.read(&config.waivers, &|code| config.has_code(code))?;

        let version = from.map_or(Ok(KubernetesVersion::LATEST), KubernetesVersion::parse);
        let version = version.map_err(|error| Failure::usage(format!("--from: {error}")))?;
        let version = Schema::for_version(version).patch_version();

        let mut all =
            Draft::new("trial", Source::new("revision", &self.revision).kubernetes_version(version));
        all.headline = Headline::default().about_change();
        all.strict = options.strict;
        all.requires_go = options.require_go;
        all.records_coverage = true;
        config.note(&mut all);

        let bar = frontend.progress("testing the change");
        let namespace = options.input.namespace().unwrap_or("default");
        let now = options.input.at.unwrap_or_else(host::clock::now);
        let rendering = self.render_options(namespace, &cluster_of(Vec::new(), version, now)?.view);

        let environments = self.read(&rendering)?;
        let units = environments.values().flatten().flat_map(|pair| &pair.new);
        let crds = SharedCrds::among(units.flat_map(Unit::objects).map(|it| &it.object));

        let changed = self.compare(&environments, namespace, &mut all);
        let count = changed.len();
        bar.set_length(count as u64);

        sim::quiet_panics();
        for Environment { name, change, origins, old_crds } in changed {
            let change = crate::change::masked(change);
            let installed = cluster_of(installed_objects(&change, &old_crds, &crds), version, now)?;

            let job = OnBase { installed, change, seed };
            let part = (count > 1).then_some(Part::Environment(&name));
            let mut draft = pipeline.examine(&job, &options.input, part, &waivers, None, frontend)?.0;
            origins.locate(&mut draft.chapters);
            if count > 1 {
                draft.chapters.iter_mut().for_each(|chapter| chapter.move_to_environment(&name));
            }
            absorb(&mut all, draft);
            bar.inc(1);
        }
        bar.finish_and_clear();

        all.chapters.extend((count == 0).then(|| self.unchanged()));
        all.notes.extend(waivers.unmatched(&all.chapters));
        crate::accepted_gaps::apply(&config.accepted_gaps, &mut all);
        Ok(options.destinations.conclude(all, &options.input, began.elapsed(), frontend))
    }
}

/// The test of one environment.
struct OnBase {
    installed: Loaded,
    change: trial::Change,
    seed: u64,
}

impl Job for OnBase {
    fn command(&self) -> &'static str {
        "trial"
    }

    fn needs(&self, config: &Config) -> Needs {
        Needs::of_simulation(config)
    }

    fn own_input(&self) -> Option<&Loaded> {
        Some(&self.installed)
    }

    fn run(&self, cluster: &Cluster<'_>, draft: &mut Draft) -> Result<(), Failure> {
        let parameters = &cluster.pipeline.config.parameters;

        draft.chapters.push(if self.change.units.is_empty() {
            super::without_units(&self.change)
        } else {
            trial::try_change(&cluster.loaded.view, &self.change, parameters, self.seed).chapter
        });
        Ok(())
    }
}

/// Returns the objects that exist before a change, with the CRDs that the repository has for them.
fn installed_objects(change: &trial::Change, old_crds: &[Value], shared: &SharedCrds) -> Vec<Value> {
    let is_same = |one: &Value, other: &Value| one.kind() == other.kind() && one.name() == other.name();

    let mut objects = change.installed_objects();
    for object in &mut objects {
        if let Some(old) = old_crds.iter().find(|old| is_same(old, object)) {
            *object = old.clone();
        }
    }

    for crd in shared.used_by(change.manifests()) {
        if !objects.iter().chain(change.manifests()).any(|own| is_same(own, &crd)) {
            objects.push(crd);
        }
    }
    objects
}

/// Reads objects as `-f` reads manifests.
fn cluster_of(mut objects: Vec<Value>, version: &str, now: Time) -> Result<Loaded, Failure> {
    // A source must not be empty, but the base of a new application is.
    if !objects.iter().any(|object| object.kind() == "Namespace" && object.name() == "default") {
        objects.push(value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default"}}));
    }
    let stream: String = objects.iter().map(|object| json::to_string(object) + "\n").collect();

    let options = source::Options {
        at: Some(now),
        reduce_secrets: Some(rules::calls::addresses_only),
        ..source::Options::default()
    };
    let loaded = source::read_stream(stream.as_bytes(), &options)?;

    // An invalid object of the base is not in its cluster either, and is no fault of the change.
    Ok(Loaded {
        view: loaded.view.with_kubernetes_version(version),
        problems: Vec::new(),
        origins: Origins::default(),
        ..loaded
    })
}

/// Leaves out the notes, because a waiver that matches nothing in one environment may be meant for another.
fn absorb(all: &mut Draft, draft: Draft) {
    all.chapters.extend(draft.chapters);
    all.problems.extend(draft.problems);
    all.is_partial |= draft.is_partial;

    // One gap stands for all the resources that manifests lack.
    all.gaps.extend(draft.gaps.into_iter().filter(|gap| gap.kind != GapKind::NotInInput));
    all.gaps.push(crate::dumps::beyond_the_repository());
}
