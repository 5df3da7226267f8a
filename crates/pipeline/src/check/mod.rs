//! The job of `check`: the health checks, and optionally the probes and the active checks.

mod in_trial;
mod logins;
mod logs;
mod only;
mod own_pod;
mod previous;
mod probes;
mod required;
mod usage;
pub mod wait;

use crate::clusters::FleetSettings;
use crate::config::Config;
use crate::failure::Failure;
use crate::input;
use crate::load::namespaces;
use crate::stages::{Cluster, Job, Needs, Pipeline};
use active_checks::dependencies::{self, Reach};
use object::Time;
use previous::Previous;
use report::{Chapter, CheckResult, Draft, Gap, GapKind, Table};
use rules::baseline::{Baseline, FindingChange};
use rules::calls::CallGraph;
use rules::manifests::CHECK as MANIFESTS;
use rules::{Check, FileRule, Layer, Rule, Stage};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
pub use usage::UsageScope;
use view::View;
use view::logs::Logs;

const CALL_HEALTH: &str = "call-health";
/// The resources on which the active checks report. Their annotations can waive the findings.
const ACTIVE_SUBJECTS: [&str; 3] = ["nodes", "persistentvolumeclaims", "storageclasses.storage.k8s.io"];

/// Which checks run. The fields are the flags of the same names.
#[derive(Clone, Default)]
pub struct CheckOptions {
    pub only: Vec<String>,
    pub layer: Vec<Layer>,
    pub stage: Vec<Stage>,
    pub advice: bool,
    pub logs: bool,
    pub usage: Option<UsageScope>,
    pub prometheus: Option<String>,
    pub prometheus_token: Option<String>,
    /// Whether the checks are only listed, which includes those that must otherwise be named.
    pub list: bool,
    pub previous: Option<PathBuf>,
    /// The report that `serve` passes. Unlike `previous`, it may be missing or damaged.
    pub previous_report: Option<PathBuf>,
    pub without_secrets: bool,
    pub require_secrets: Option<bool>,
    pub active: Vec<&'static active_checks::Check>,
    pub probe: Option<Reach>,
    pub probe_namespaces: Vec<String>,
    /// Whether only the workloads with new pods since the previous report are probed.
    pub probe_changed: bool,
    pub dry_run: bool,
    pub image: String,
    pub pull_secrets: Vec<String>,
    pub step_timeout: Duration,
}

impl CheckOptions {
    fn for_pods(&self) -> active_checks::Options<'_> {
        active_checks::Options {
            image: &self.image,
            pull_secrets: &self.pull_secrets,
            step_timeout: self.step_timeout,
        }
    }
}

/// The selected checks.
#[derive(Clone)]
pub struct Checks<'a> {
    options: CheckOptions,
    pub built_in: Vec<&'static Check>,
    pub user_rules: Vec<&'a FileRule>,
    /// The checks that run completely, and the selected codes of the others.
    pub names: Vec<&'a str>,
    /// The codes of the user's rules that are not selected.
    other_user_codes: Vec<&'a str>,
}

impl<'a> Checks<'a> {
    pub fn select(options: CheckOptions, pipeline: &'a Pipeline) -> Result<Self, Failure> {
        let rules = pipeline.config.rules();
        if only::is_only_active(&options)? {
            return Ok(Self {
                options,
                built_in: Vec::new(),
                user_rules: Vec::new(),
                names: vec![only::ACTIVE],
                other_user_codes: rules.codes(),
            });
        }

        let validates_files = options.only.is_empty() && pipeline.options.input.live().is_none();
        let is_due = |check: &Check| {
            options.list
                || options.advice && check.is_advice()
                || options.logs && check.reads_logs()
                || check.reads_usage() && (options.has_usage_flag() || options.selects_all_checks())
                || validates_files && check.name == MANIFESTS.name
        };
        let selected = only::select(&options.only, &options.layer, rules, is_due)?;

        let mut names = names(&options, &selected.only, &selected.checks);
        names.extend(&selected.user_codes);
        if names.is_empty() {
            return Err(Failure::usage(
                "nothing to check: none of the selected checks matches the --stage filter",
            )
            .hint(
                "to see the --stage values that each check matches, run `seaworthy check --list -o json`",
            ));
        }

        let user_rules: Vec<_> =
            rules.rules().filter(|rule| selected.user_codes.contains(&&*rule.code)).collect();
        if options.without_secrets
            && user_rules.iter().flat_map(|rule| rule.reads()).any(|name| name == "secrets")
        {
            return Err(Failure::usage(
                "one of your rules reads Secrets, so it cannot be checked with --without-secrets",
            )
            .hint("remove --without-secrets, or select other rules with --only"));
        }

        let mut other_user_codes = rules.codes();
        other_user_codes.retain(|code| !selected.user_codes.contains(code));

        let checks = Self { options, built_in: selected.checks, user_rules, names, other_user_codes };
        checks.validate_usage(pipeline.options.input.live().is_some())?;
        Ok(checks)
    }

    fn is_only_active(&self) -> bool {
        self.names == [only::ACTIVE]
    }

    /// `--only log-health` needs no `--logs`, and with `--layer compute` the logs still explain the findings of pods.
    fn reads_logs(&self) -> bool {
        self.options.logs || self.built_in.iter().any(|check| check.reads_logs())
    }

    /// Returns a gap for each flag that selects checks.
    fn filter_gaps(&self, kind: GapKind) -> Vec<Gap> {
        let CheckOptions { only, layer, stage, .. } = &self.options;

        let filters: [(&str, Vec<&str>); 3] = [
            ("--only", only.iter().map(String::as_str).collect()),
            ("--layer", layer.iter().map(|layer| layer.as_str()).collect()),
            ("--stage", stage.iter().map(|stage| stage.as_str()).collect()),
        ];

        let mut gaps = Vec::new();
        for (flag, values) in filters.iter().filter(|(_, values)| !values.is_empty()) {
            gaps.push(Gap::new(kind, Gap::OTHER_CHECKS, format!("set by {flag} {}", values.join(","))));
        }
        gaps
    }

    /// Returns the logs, if they were read and the findings of pods may quote them.
    fn add_chapters(&self, cluster: &Cluster<'_>, draft: &mut Draft) -> Result<Option<Arc<Logs>>, Failure> {
        draft.gaps.extend(self.filter_gaps(GapKind::Excluded));
        if !self.options.stage.is_empty()
            || self.options.only.iter().any(|name| report::Code::parse(name).is_some())
        {
            draft.source.narrow();
        }

        if self.is_only_active() {
            draft.chapters.push(self.run_active(cluster)?);
            return Ok(None);
        }

        let views = self.views(cluster, draft)?;
        let may_quote = self.built_in.iter().any(|check| check.name == "pod-health" || check.reads_logs());
        let logs = views.first().and_then(View::logs).filter(|_| may_quote).cloned();

        let results = self.results(cluster, views, draft)?;
        let mut chapter = Chapter::of_checks("check", "Health checks", results);
        chapter.tables.extend(self.calls_table(cluster));
        draft.chapters.push(chapter);
        draft.chapters.extend(probes::dry_run(cluster, &self.options));

        if !self.options.active.is_empty() {
            draft.chapters.push(self.run_active(cluster)?);
        }
        Ok(logs)
    }

    fn views(&self, cluster: &Cluster<'_>, draft: &mut Draft) -> Result<Vec<View>, Failure> {
        if self.reads_logs() { logs::views_with_logs(cluster, draft) } else { Ok(cluster.views.to_vec()) }
    }

    /// Runs the checks and the probes.
    fn results(
        &self,
        cluster: &Cluster<'_>,
        mut views: Vec<View>,
        draft: &mut Draft,
    ) -> Result<Vec<CheckResult>, Failure> {
        if self.options.without_secrets {
            draft.omission.get_or_insert_with(|| "Secrets were not read".to_owned());
            draft.gaps.push(Gap::new(GapKind::Excluded, "secrets", "set by --without-secrets"));
        }

        let secrets = cluster.loaded.view.listed("secrets").err().filter(|unread| !unread.is_not_given);
        if let Some(unread) = secrets.filter(|_| self.options.require_secrets == Some(true)) {
            draft
                .problems
                .push(Failure::unchecked(format!("--require-secrets is set, but {unread}")).problem());
        }

        let previous = Previous::read(cluster, &self.options, draft)?;
        let earlier = previous.objects.as_ref().map(|loaded| &loaded.view);
        let parameters = &cluster.pipeline.config.parameters;
        let observe = |views: &[View]| {
            let results = views.iter().map(|view| rules::observe(view, earlier, parameters, &self.names));
            namespaces::merge(results, &cluster.loaded.view)
        };

        let mut results = match &cluster.confirmed {
            Some(confirmed) if earlier.is_none() && !self.reads_logs() => confirmed.clone(),
            _ => observe(&views),
        };

        // The symptoms decide whose usage is read, and the usage may then explain them.
        let measured = self.measure(cluster, &results)?;
        if let Some(usage) = &measured.usage {
            views = views.iter().map(|view| view.clone().with_usage(usage.clone())).collect();
            results = observe(&views);
        }

        // The probes are the last evidence. A cause may be in any of the namespaces that were read.
        probes::run(cluster, &self.options, previous.report.as_ref(), &mut results, draft)?;
        logins::compare(cluster, &mut results);

        let logs = views.first().and_then(View::logs).cloned();
        let all = logs.into_iter().fold(cluster.loaded.view.clone(), View::with_logs);
        let all = measured.usage.iter().cloned().fold(all, View::with_usage);

        rules::conclude(&all, &mut results);
        own_pod::omit_start(&cluster.loaded.origin, &mut results);
        measured.record(&mut results, draft);

        let has_pods = cluster.loaded.view.recording().list("pods").any(usage::is_active);
        if has_pods && !self.reads_logs() && self.options.selects_all_checks() {
            draft.unread_sources.insert(report::UnreadSource::new("logs", "add --logs"));
        }
        if !self.reads_logs() {
            rules::suggest_logs(&mut results);
        }

        if let Some(at) = results.iter().position(|result| result.name == MANIFESTS.name) {
            match input::manifests(cluster.loaded, cluster.input) {
                Some(mut validated) => {
                    let is_selected = |name: &str| self.names.contains(&name);
                    validated
                        .findings
                        .retain(|finding| is_selected(MANIFESTS.name) || is_selected(&finding.code));
                    validated.judge();
                    results[at] = validated;
                }
                // A dump has no manifests, which is worth a line only if the check was requested by name.
                None if self.options.only.is_empty() => _ = results.remove(at),
                None => {}
            }
        }

        self.note_unchecked_codes(&cluster.loaded.view, &mut results, draft);
        Ok(results)
    }

    /// Lists the calls of the selected workloads, if `--only` asks for them.
    fn calls_table(&self, cluster: &Cluster<'_>) -> Option<Table> {
        if !self.options.only.iter().any(|name| name == CALL_HEALTH) {
            return None;
        }

        let graph = CallGraph::of(&cluster.loaded.view);
        let selected = graph.callers().iter().filter(|caller| cluster.scope.has_object(caller.object));
        let selected: BTreeSet<_> = selected.map(|caller| &caller.workload).collect();

        Some(graph.table(|workload| selected.contains(workload)))
    }

    fn run_active(&self, cluster: &Cluster<'_>) -> Result<Chapter, Failure> {
        let progress = |line: &str| cluster.frontend.log(line);

        let chapter = cluster.frontend.block_on(active_checks::run(
            &cluster.input.access(),
            &self.options.active,
            self.options.for_pods(),
            &progress,
        ));
        chapter.map_err(|error| Failure::unchecked(format!("cannot start the active checks: {error}")))
    }
}

impl Job for Checks<'_> {
    fn command(&self) -> &'static str {
        "check"
    }

    fn needs(&self, _config: &Config) -> Needs {
        let of_checks = self.built_in.iter().flat_map(|check| check.reads).copied();
        let of_probes = dependencies::reads().filter(|_| self.options.probe.is_some());
        let of_active = ACTIVE_SUBJECTS.into_iter().filter(|_| self.is_only_active());
        let built_in = of_checks.chain(of_probes).chain(of_active).map(str::to_owned);
        let of_user_rules: BTreeSet<String> = self.user_rules.iter().flat_map(|rule| rule.reads()).collect();

        let mut writes =
            if self.options.active.is_empty() { Vec::new() } else { active_checks::rbac_rules() };
        if self.options.probe.is_some() && !self.options.dry_run {
            writes.extend(dependencies::rbac_rules());
        }

        Needs {
            resources: built_in.chain(of_user_rules.iter().cloned()).collect(),
            of_user_rules,
            selected: self.named_resources(),
            secrets: !self.options.without_secrets,
            optional_secrets: self.options.require_secrets == Some(false),
            finds_edits: self
                .names
                .iter()
                .any(|name| ["setting-health", rules::codes::CONFIG_EDITED.as_str()].contains(name)),
            releases: self.names.iter().any(|name| rules::needs_releases(name)),
            logs: self.reads_logs(),
            diagnoses_pods: self.built_in.iter().any(|check| check.name == "pod-health"),
            calls: self.options.probe.is_some()
                || self.built_in.iter().any(|check| check.name == CALL_HEALTH),
            copy: false,
            all_namespaces: false,
            operators: self.built_in.iter().any(|check| check.name == "operator-health"),
            writes,
        }
    }

    fn takes_several_environments(&self) -> bool {
        true
    }

    fn fleet_settings(&self) -> Option<FleetSettings> {
        Some(FleetSettings { clusters_at_once: 8, keeps_chapters: true })
    }

    fn checks(&self) -> Option<&[&str]> {
        (!self.is_only_active()).then_some(self.names.as_slice())
    }

    fn run(&self, cluster: &Cluster<'_>, draft: &mut Draft) -> Result<(), Failure> {
        self.add_chapters(cluster, draft).map(drop)
    }

    fn today(&self, view: &View) -> Time {
        view.latest()
    }

    fn finish(&self, cluster: &Cluster<'_>, draft: &mut Draft) {
        if cluster.pipeline.selection.names_objects() {
            draft.headline = draft.headline.clone().about_selection();
        }
    }

    fn could_find(&self, chapters: &[Chapter], earlier: &report::Finding) -> bool {
        let needs_usage = rules::find_rule(&earlier.code).is_some_and(|(check, _)| check.reads_usage());
        !needs_usage || chapters.iter().flat_map(|chapter| &chapter.checks).any(usage::is_usage_result)
    }

    fn compare(&self, baseline: &Baseline, view: &View, draft: &mut Draft) -> Vec<FindingChange> {
        baseline.compare(&mut draft.chapters[0], &self.names, view)
    }
}

/// Returns the names of the checks that run completely, and the selected codes of the others.
fn names<'a>(options: &CheckOptions, only: &[&str], wanted: &[&'static Check]) -> Vec<&'a str> {
    let is_named = |name: &str| only.contains(&name);
    let is_whole = |check: &Check| {
        options.only.is_empty()
            || check.is_advice() && options.advice
            || check.reads_logs() && options.logs
            || check.reads_usage()
                && options.has_usage_flag()
                && !only.iter().any(|code| check.rule(code).is_some())
            || is_named(check.name)
    };
    let is_due = |check: &Check, rule: &Rule| {
        options.stage.is_empty() || options.stage.iter().any(|stage| check.stages_of(rule).contains(stage))
    };
    let of_check = |check: &&'static Check| -> Vec<&'static str> {
        if is_whole(check) && options.stage.is_empty() {
            return vec![check.name];
        }
        let rules = check.rules.iter().filter(|rule| is_whole(check) || is_named(rule.code.as_str()));
        rules.filter(|rule| is_due(check, rule)).map(|rule| rule.code.as_str()).collect()
    };
    wanted.iter().flat_map(of_check).collect()
}
