//! The first stage: reads what a job needs, and records what is missing.

mod bodies;
mod follow;
mod forbidden;
pub(crate) mod namespaces;

use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::input::{self, Input};
use crate::stages::{Job, Needs, Pipeline};
use object::Value;
use report::{Draft, Gap, GapKind};
use source::{Loaded, OnDemand};
use std::collections::BTreeSet;
use view::{Unread, View};

/// A cluster as it was read, and the start of its report.
pub(crate) struct LoadedCluster {
    /// The input with the namespace that was read, if that is the context's.
    pub input: Input,
    pub loaded: Loaded,
    /// One view for each selected namespace, or one of the whole cluster.
    pub views: Vec<View>,
    pub draft: Draft,
}

impl Pipeline {
    /// Reads the cluster, and starts its report.
    pub(crate) fn load(
        &self,
        job: &dyn Job,
        input: &Input,
        frontend: &dyn Frontend,
    ) -> Result<LoadedCluster, Failure> {
        if let Some(own) = job.own_input() {
            let loaded = Loaded { view: own.view.recording(), ..own.clone() };
            let draft = input::draft(job.command(), &loaded, input, &[]);
            return Ok(LoadedCluster {
                input: input.clone(),
                views: vec![loaded.view.clone()],
                loaded,
                draft,
            });
        }

        let mut needs = self.needs(job);
        if needs.all_namespaces && !input.namespaces().is_empty() {
            let whole = self.load(job, &input.in_namespace(None), frontend);

            // The user's role may cover only the selected namespace.
            let has_all_pods = whole.as_ref().is_ok_and(|whole| whole.loaded.view.listed("pods").is_ok());
            if has_all_pods || input.live().is_none() || input.namespace().is_none() {
                return whole;
            }
        }

        let unrelated =
            if input.live().is_some() { self.selection.unrelated(&mut needs) } else { BTreeSet::new() };
        let reads = needs.reads();
        let optional = optional_reads(&needs);

        let (mut loaded, mut views) = self.read(&needs, !unrelated.is_empty(), input, frontend)?;
        let own_namespace = forbidden::fallback(&loaded, input).map(str::to_owned);

        // Metrics and Reports must show that each check is blind, so they get the whole report instead.
        if self.options.destinations.flag().is_none() {
            forbidden::require_access(&loaded, input, &needs, job.command())?;
        }

        for view in views.iter_mut().chain([&mut loaded.view]) {
            let related = view.clone().map_unread(|unread| {
                let resource = unread.resource.to_string();
                let is_not_given = unread.is_not_given || optional.contains(&resource.as_str());

                // No finding about the selected objects depends on unrelated ones, so they do not make the result partial.
                (!unrelated.contains(&resource)).then_some(Unread { is_not_given, ..unread })
            });
            *view = forbidden::tolerate(related, &needs, loaded.is_namespaced_user).recording();
        }
        if needs.copy {
            input::note_lost_custom_resources(&mut loaded, &reads);
        }

        let is_fallback = own_namespace.is_some();
        let input =
            own_namespace.map_or_else(|| input.clone(), |namespace| input.in_namespace(Some(&namespace)));
        let mut draft = input::draft(job.command(), &loaded, &input, &reads);
        draft.strict = self.options.strict;
        draft.records_coverage = true;
        self.config.note(&mut draft);

        forbidden::record(&loaded.view, &optional, &mut draft);
        if is_fallback {
            forbidden::record_fallback(&input, &mut draft);
        } else if let Some(gap) = input.other_namespaces() {
            draft.gaps.push(gap);
        } else if let Some(namespace) = loaded.view.namespace() {
            let subject = format!("all namespaces but {namespace}");
            draft.gaps.push(Gap::new(GapKind::NotInInput, subject, "the archive was taken with --namespace"));
        }

        let is_custom = |unread: &Unread| unread.is_not_given && source::is_read_as_custom(&unread.resource);
        if unrelated.contains(source::CUSTOM) && loaded.view.unread().iter().any(is_custom) {
            let reason =
                "they are not read for built-in objects, even if those own some; check the namespace instead";
            draft.gaps.push(Gap::new(GapKind::Excluded, "custom resources", reason));
        }

        if let Some(reason) = views[0].requested_deprecated_apis().err().filter(|_| needs.releases) {
            let kind = if input.live().is_some() { GapKind::Unreadable } else { GapKind::NotInInput };
            let reason = format!("could not check whether clients still call removed APIs: {reason}");

            // Claims are about pods and objects, and not about the clients of the API.
            draft.gaps.push(Gap::new(kind, "requests to removed APIs", reason).affecting_no_claim());
        }
        Ok(LoadedCluster { input, loaded, views, draft })
    }

    /// With `is_narrow`, only the selected objects get the data of their Secrets and ConfigMaps.
    fn read(
        &self,
        needs: &Needs,
        is_narrow: bool,
        input: &Input,
        frontend: &dyn Frontend,
    ) -> Result<(Loaded, Vec<View>), Failure> {
        let mut requested = [needs.reads(), optional_reads(needs)].concat();
        let built_in;
        if needs.copy && needs.secrets {
            requested.push(source::BUILT_IN);
        } else if needs.copy {
            built_in = crate::rbac::built_in_resources();
            requested.extend(built_in.iter().map(String::as_str).filter(|resource| *resource != "secrets"));
        }

        let select: &dyn Fn(&[Value]) -> Vec<&Value> =
            &|objects| bodies::used(objects, needs, is_narrow.then_some(&self.selection));
        let resources = bodies::on_demand(needs);
        let on_demand =
            OnDemand { resources: &resources, select, omits_releases: is_narrow, repeats: is_narrow };

        let options = source::Options {
            resources: Some(&requested),
            releases: needs.releases,
            deprecated_apis: needs.releases,
            // A simulated copy has the keys of all Secrets and ConfigMaps.
            on_demand: (!needs.copy).then_some(on_demand),
            reduce_secrets: Some(rules::calls::addresses_only),
            logs: needs.logs,
            falls_back: true,
            ..source::Options::default()
        };
        if needs.copy || !needs.calls || input.namespaces().is_empty() || !self.selection.names_objects() {
            return namespaces::read(input, &options, frontend);
        }

        // Of several namespaces, some may have only dependencies of the selected objects.
        let all: &dyn Fn(&[Value]) -> Vec<&Value> = &|objects| bodies::used(objects, needs, None);
        let select = if input.namespace().is_some() { select } else { all };
        let options = &source::Options { on_demand: Some(OnDemand { select, ..on_demand }), ..options };

        // A call between two namespaces can be checked only in a view that has both.
        let (mut loaded, _) = namespaces::read(input, options, frontend)?;
        follow::Follower { selection: &self.selection, needs, input, options, frontend }.follow(&mut loaded);

        let view = loaded.view.clone();
        Ok((loaded, vec![view]))
    }
}

/// Returns the resources that no selected check needs, but that are read if RBAC allows it.
fn optional_reads(needs: &Needs) -> Vec<&'static str> {
    // Namespaces may have annotations that waive findings.
    let mut optional = vec!["namespaces"];

    optional.extend(rules::DIAGNOSIS_READS.iter().filter(|_| needs.diagnoses_pods));

    optional.extend(rules::CALL_READS.iter().copied().flatten().filter(|_| needs.calls));

    // Rule files can quote any message and a log can have anything, so the values that they could repeat must be known.
    if needs.operators || needs.logs || !needs.of_user_rules.is_empty() {
        optional.push("configmaps");
        optional.extend(needs.secrets.then_some("secrets"));
    }
    optional.extend((!needs.of_user_rules.is_empty()).then_some("pods"));

    optional.retain(|resource| !needs.resources.contains(*resource));
    optional
}
