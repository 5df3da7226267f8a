//! `--base` without a cluster: the objects of the revision stand in for the cluster of each environment.

use super::environment::Environment;
use super::{Base, Environments};
use crate::clusters::Part;
use crate::config::Config;
use crate::failure::Failure;
use crate::fixes::{FixRequest, Found, Offline};
use crate::frontend::Frontend;
use crate::stages::{Cluster, Job, Needs, Pipeline};
use object::{ObjectExt, Time, Value, json, value};
use report::{Draft, GapKind, Headline, Report, Source};
use schema::{KubernetesVersion, Schema};
use source::repository::Unit;
use source::{Loaded, Origins, SharedCrds};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Instant;

impl Base {
    /// Tests each environment that has changed, on the Kubernetes version `from` or else the latest.
    pub fn test(
        &self,
        pipeline: &Pipeline,
        from: Option<&str>,
        seed: u64,
        fixes: Option<&FixRequest>,
        frontend: &dyn Frontend,
    ) -> Result<Report, Failure> {
        let began = Instant::now();
        let Pipeline { options, config, .. } = pipeline;
        let waivers = options.waivers.read(&config.waivers, &|code| config.has_code(code))?;
        fixes.map_or(Ok(()), FixRequest::prepare)?;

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
        let mut found = BTreeMap::new();
        for Environment { name, change, origins, old_crds } in changed {
            let change = crate::change::masked(change);
            let install = |change: &trial::Change| {
                cluster_of(installed_objects(change, &old_crds, &crds), version, now)
            };
            let installed = install(&change)?;

            let part = (count > 1).then_some(Part::Environment(&name));
            let offline = Offline { part, install: &install };
            let job =
                OnBase { installed, change, origins: &origins, offline, seed, fixes, found: OnceLock::new() };
            let mut draft = pipeline.examine(&job, &options.input, part, &waivers, None, frontend)?.0;
            origins.locate(&mut draft.chapters);
            if count > 1 {
                draft.chapters.iter_mut().for_each(|chapter| chapter.move_to_environment(&name));
            }
            absorb(&mut all, draft);
            found.extend(job.found.into_inner().map(|patches| (name.clone(), patches)));
            bar.inc(1);
        }
        bar.finish_and_clear();

        if let Some(request) = fixes {
            request.write_one_of(&found, &self.inputs(&environments), &mut all);
        }

        all.chapters.extend((count == 0).then(|| self.unchanged()));
        all.notes.extend(waivers.unmatched(&all.chapters));
        crate::accepted_gaps::apply(&config.accepted_gaps, &mut all);
        Ok(options.destinations.conclude(all, &options.input, began.elapsed(), frontend))
    }

    /// Returns the files of the working tree that each environment reads.
    fn inputs<'a>(&self, environments: &'a Environments) -> BTreeMap<&'a String, Vec<PathBuf>> {
        let mut inputs = BTreeMap::new();
        for (name, pairs) in environments {
            let files = pairs.iter().flat_map(|pair| &pair.new).flat_map(|unit| &unit.inputs);
            inputs.insert(name, files.map(|file| self.snapshot.work_tree.join(file)).collect());
        }
        inputs
    }
}

/// The test of one environment.
struct OnBase<'a> {
    installed: Loaded,
    change: trial::Change,
    origins: &'a Origins,
    offline: Offline<'a>,
    seed: u64,
    fixes: Option<&'a FixRequest>,
    found: OnceLock<Found>,
}

impl Job for OnBase<'_> {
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
            let tested = trial::try_change(&cluster.loaded.view, &self.change, parameters, self.seed);
            if let Some(request) = self.fixes {
                request.follow(&self.change, &tested, self.origins);
            }
            tested.chapter
        });
        Ok(())
    }

    fn follow_up(&self, cluster: &Cluster<'_>, draft: &mut Draft) -> Result<(), Failure> {
        if let Some(request) = self.fixes {
            let found = request.search_in_change(
                request.take_change(),
                cluster,
                Some(self.offline),
                self.seed,
                draft,
            )?;
            self.found.get_or_init(|| found);
        }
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
