//! The chapter about the loaded copy: what was tested, and what was not.

use super::workloads::restarted_workloads;
use super::{CHAPTER_ID, examples};
use crate::api::{Kind, Listing, Response};
use crate::dry_run::{DryRuns, Operation};
use crate::flags::{Component, Flags, RefusedFlag};
use crate::load::Loader;
use crate::prepare::CRDS;
use crate::version::Version;
use object::ObjectExt;
use report::{Chapter, Examined, Table, plural};
use std::collections::BTreeMap;
use view::View;

/// How many rejected objects are reported with the API server's message.
const REJECTIONS_MAX: usize = 20;

/// What was observed under the old version, before any swap.
pub(crate) struct Baseline<'a> {
    pub version: Version,
    /// The objects before the controllers ran.
    pub loaded: &'a Listing,
    pub settled: &'a Listing,
    pub dry_runs: &'a DryRuns,
    pub refused_flags: &'a [RefusedFlag],
}

impl Baseline<'_> {
    pub(crate) fn chapter(&self, view: &View, mut loader: Loader<'_>) -> Chapter {
        let version = self.version;
        let mut chapter = Chapter::new(
            CHAPTER_ID,
            &format!("Real control plane: Kubernetes {version}"),
            Examined::count(loader.loaded.len(), "object"),
        );
        chapter.headline = format!("{} loaded", plural(loader.loaded.len(), "object"));
        chapter.prose.push(
            "Seaworthy ran etcd, kube-apiserver and the workload controllers on this machine, without kubelets, a scheduler, \
             webhooks or operators."
                .to_owned(),
        );
        let restarted = restarted_workloads(self.loaded, self.settled);
        if !restarted.is_empty() {
            chapter.prose.push(format!(
                "The controllers of {version} already replaced pods of {} in the copy. The upgrade is not blamed for that.",
                examples(restarted)
            ));
        }
        chapter.errors = self.errors(view, &mut loader);

        let mut skip =
            |reason: String, what: String| loader.not_tested.entry(reason).or_default().insert(what);
        for ((key, operation), response) in self.dry_runs {
            let Response::Rejected { message, .. } = response else { continue };
            let reason = match operation {
                Operation::Update => format!("{version} already rejects an update: {message}"),
                Operation::CreatePod => {
                    format!("{version} already rejects a pod from the template: {message}")
                }
                Operation::RecreatePod => {
                    format!("{version} already rejects a replacement of the pod: {message}")
                }
            };
            skip(reason, key.to_string());
        }
        for RefusedFlag { component, flag, .. } in self.refused_flags {
            skip(format!("{} {version} already refuses the flag", component.name()), flag.text());
        }
        for component in Component::ALL.into_iter().filter(|it| Flags::of(view, *it).is_empty()) {
            let reason = "the input has no pod of the component, so it ran with default settings";
            skip(reason.to_owned(), format!("flags of {}", component.name()));
        }
        let mut table = Table::new("Not tested", ["What", "Count", "Reason"]);
        for (reason, names) in &loader.not_tested {
            table.row([examples(names), names.len().to_string(), reason.clone()]);
        }
        chapter.tables.extend(Some(table).filter(|table| !table.rows.is_empty()));
        chapter
    }

    /// Returns an error for everything that should have been tested and was not. Expected gaps are recorded in `loader`.
    fn errors(&self, view: &View, loader: &mut Loader<'_>) -> Vec<String> {
        let version = self.version;
        let mut errors = Vec::new();

        let mut unserved: BTreeMap<String, usize> = BTreeMap::new();
        for object in std::mem::take(&mut loader.unserved) {
            let kind = Kind::of(&object);
            let mut services =
                view.list("apiservices.apiregistration.k8s.io").map(|service| &service["spec"]);
            let is_aggregated =
                services.any(|it| it["group"] == kind.group.as_str() && !it["service"].is_empty());
            let has_crd = view.list(CRDS).any(|crd| {
                crd["spec"]["group"] == kind.group.as_str() && crd["spec"]["names"]["kind"] == object.kind()
            });
            let is_built_in =
                !kind.group.contains('.') || self.settled.versions.keys().any(|it| it.group == kind.group);

            if is_aggregated {
                loader.skip("aggregated API servers are not called", &object);
            } else if has_crd || is_built_in {
                *unserved.entry(format!("{} {}", object.api_version(), object.kind())).or_default() += 1;
            } else {
                loader.skip("the API is not served by default, and the input has no CRD for it", &object);
            }
        }
        errors.extend(unserved.into_iter().map(|(kind, count)| {
            format!(
                "not tested: {} of {kind}, which the local API servers do not serve",
                plural(count, "object")
            )
        }));

        errors.extend(
            loader
                .rejected
                .iter()
                .take(REJECTIONS_MAX)
                .map(|(key, message)| format!("not tested: {key} could not be loaded: {message}")),
        );
        if loader.rejected.len() > REJECTIONS_MAX {
            let others = examples(loader.rejected.keys().skip(REJECTIONS_MAX));
            errors.push(format!("not tested: {others} could not be loaded"));
        }

        errors.extend(self.settled.unreadable.iter().map(|(kind, message)| {
            format!("not tested: Kubernetes {version} cannot list the kind {}: {message}", kind.name)
        }));

        if loader.loaded.is_empty() {
            errors.push(
                "no object of the input was loaded, so the upgrade was tested on an empty cluster".to_owned(),
            );
        }

        errors
    }
}
