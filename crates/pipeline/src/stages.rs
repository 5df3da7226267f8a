//! The order of the stages.

use crate::clusters::{FleetSettings, Part};
use crate::config::{Config, ConfigSources};
use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::input::Input;
use crate::load::LoadedCluster;
use crate::publish::Destinations;
use crate::select::{Scope, Selection, SelectionOptions};
use crate::waivers::{Accepted, WaiverSources};
use crate::{accepted_gaps, baseline, clusters, environments, files, listed_objects, rbac, unknown};
use api::rbac::{PolicyRule, Role};
use object::{CollectMap, Time};
use report::{Chapter, CheckResult, Code, Draft, Finding, Report};
use rules::baseline::{Baseline, FindingChange};
use source::Loaded;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Instant;
use view::View;

/// One finding with such a code covers all affected objects, so a baseline must not accept further objects.
pub(crate) static COLLECTIVE: [Code; 5] = [
    rehearse::codes::UPGRADE_SERVICE_SILENT,
    rehearse::codes::UPGRADE_WORKLOAD_DOWN,
    rehearse::codes::UPGRADE_DATA_LOST,
    report::codes::LOSS_NOT_SURVIVED,
    trial::codes::LOSS_CAUSES_OUTAGE,
];

/// The options that do not depend on the job.
#[derive(Clone, Debug, Default)]
pub struct Options {
    pub input: Input,
    pub selection: SelectionOptions,
    pub config: ConfigSources,
    pub waivers: WaiverSources,
    pub baseline: Option<PathBuf>,
    /// Whether warnings fail the run.
    pub strict: bool,
    /// Whether the decision Undecided makes the run incomplete.
    pub require_go: bool,
    /// How many contexts are examined at once.
    pub parallel: Option<NonZeroUsize>,
    pub destinations: Destinations,
}

impl Options {
    /// Returns the flags that make another run check and accept the same findings, as they would be typed in a shell.
    pub(crate) fn command_line(&self) -> Vec<String> {
        let Self { config, waivers, selection, .. } = self;
        let mut words = Vec::new();

        let paths = [
            ("rules", &config.rules[..]),
            ("config-file", config.config_file.as_slice()),
            ("waivers", waivers.waivers.as_slice()),
        ];
        for (flag, paths) in paths {
            words.extend(paths.iter().map(|path| format!("--{flag} {}", files::quoted(path))));
        }

        let texts = [
            ("param", &config.param),
            ("severity", &config.severity),
            ("waive", &waivers.waive),
            ("exclude-namespace", &selection.exclude_namespace),
        ];
        for (flag, texts) in texts {
            words.extend(texts.iter().map(|text| format!("--{flag} {}", redact::shell_word(text))));
        }

        words.extend(config.no_config_file.then(|| "--no-config-file".to_owned()));
        words.extend(self.strict.then(|| "--strict".to_owned()));
        words
    }
}

/// What a job needs from the cluster.
#[derive(Default)]
pub struct Needs {
    /// Entries of [`source::Options::resources`].
    pub(crate) resources: BTreeSet<String>,
    /// Whether Secrets may be among them.
    pub(crate) secrets: bool,
    /// Whether Secrets are read only if RBAC allows it.
    pub(crate) optional_secrets: bool,
    /// The entries that the user's rules read.
    pub(crate) of_user_rules: BTreeSet<String>,
    /// The entries that the command line asks for by name.
    pub(crate) selected: BTreeSet<String>,
    /// Whether it compares ConfigMaps with their last applied configuration.
    pub(crate) finds_edits: bool,
    /// Whether it reads Helm releases and the requests to deprecated APIs.
    pub(crate) releases: bool,
    /// Whether it reads the logs of containers.
    pub(crate) logs: bool,
    /// Whether it explains the problems of pods, which takes [`rules::DIAGNOSIS_READS`] if RBAC allows them.
    pub(crate) diagnoses_pods: bool,
    /// Whether it finds the calls between workloads, which takes [`rules::CALL_READS`] if RBAC allows them.
    pub(crate) calls: bool,
    /// Whether it builds a simulated copy, which has all built-in resources.
    pub(crate) copy: bool,
    /// Whether it reads all namespaces even with `--namespace`, as far as RBAC allows.
    pub(crate) all_namespaces: bool,
    /// Whether it checks the custom resources of well-known operators.
    pub(crate) operators: bool,
    pub(crate) writes: Vec<PolicyRule>,
}

impl Needs {
    pub(crate) fn of_simulation(config: &Config) -> Self {
        let of_checks = rules::ALL.iter().flat_map(|check| check.reads).map(ToString::to_string);
        let resources = of_checks.chain(config.rules().reads()).collect();
        Self {
            resources,
            secrets: true,
            releases: true,
            calls: true,
            copy: true,
            operators: true,
            ..Self::default()
        }
    }

    pub(crate) fn reads(&self) -> Vec<&str> {
        self.resources.iter().map(String::as_str).collect()
    }
}

/// What a command does with a loaded cluster.
pub trait Job: Sync {
    /// Returns the name of the command.
    fn command(&self) -> &'static str;

    fn needs(&self, config: &Config) -> Needs;

    /// Returns the objects that take the place of the user's source.
    fn own_input(&self) -> Option<&Loaded> {
        None
    }

    /// Runs once before any cluster is read.
    fn prepare(&self) -> Result<(), Failure> {
        Ok(())
    }

    /// Returns the checks whose failures a second read of a live cluster must confirm, as [`rules::run_all`] takes them.
    fn checks(&self) -> Option<&[&str]> {
        None
    }

    /// Returns whether it runs once for each environment of a repository. Otherwise the user must select one.
    fn takes_several_environments(&self) -> bool {
        false
    }

    /// Returns how it runs on several contexts, if it can.
    fn fleet_settings(&self) -> Option<FleetSettings> {
        None
    }

    /// Adds the chapters.
    fn run(&self, cluster: &Cluster<'_>, draft: &mut Draft) -> Result<(), Failure>;

    /// Returns the time at which waivers must be valid.
    fn today(&self, _view: &View) -> Time {
        host::clock::now()
    }

    /// Completes the draft after the selection and the waivers were applied.
    fn finish(&self, _cluster: &Cluster<'_>, _draft: &mut Draft) {}

    /// Marks the findings that the baseline has, and adds the changes to the draft.
    fn compare(&self, baseline: &Baseline, view: &View, draft: &mut Draft) -> Vec<FindingChange> {
        let chapter = baseline.compare_all(&mut draft.chapters, view);
        draft.chapters.push(chapter);
        Vec::new()
    }

    /// Adds what depends on the final standing of the findings.
    fn follow_up(&self, _cluster: &Cluster<'_>, _draft: &mut Draft) -> Result<(), Failure> {
        Ok(())
    }

    /// Returns whether this run would have reported a finding of the baseline again.
    fn could_find(&self, _chapters: &[Chapter], _earlier: &Finding) -> bool {
        true
    }
}

/// One loaded cluster, with the settings of the run.
pub struct Cluster<'a> {
    pub(crate) pipeline: &'a Pipeline,
    pub(crate) input: &'a Input,
    pub(crate) loaded: &'a Loaded,
    /// One view for each selected namespace, or one of the whole cluster.
    pub(crate) views: &'a [View],
    /// What [`Job::checks`] have observed on `views`, if the cluster is live.
    pub(crate) confirmed: Option<Vec<CheckResult>>,
    pub(crate) scope: Scope<'a>,
    pub(crate) waivers: &'a Accepted,
    pub(crate) frontend: &'a dyn Frontend,
}

impl Cluster<'_> {
    /// Runs a job, and records the unread objects on which its results depend.
    fn run(&self, job: &dyn Job, draft: &mut Draft) -> Result<(), Failure> {
        // What the selection has looked at is not part of the result. The record of `views` is that of the confirmed checks.
        self.loaded.view.take_unknown();

        // The admission, the scheduler and the controllers of a copy may read any object.
        if job.needs(&self.pipeline.config).copy {
            self.loaded.view.record_whole_cluster();
        }
        job.run(self, draft)?;
        self.input.target_commands(self.loaded, draft);

        let views = self.views.iter().chain([&self.loaded.view]);
        unknown::record(&views.flat_map(View::take_unknown).collect(), self.loaded, draft);
        Ok(())
    }

    /// Applies the selection, the severities and the waivers to a chapter. Returns the hidden findings, and notes about
    /// invalid annotations.
    pub(crate) fn review(
        &self,
        chapter: &mut Chapter,
        view: &View,
        today: Time,
    ) -> (Vec<Finding>, Vec<String>) {
        let config = &self.pipeline.config;

        let hidden = self.scope.filter(chapter);
        crate::provider::mark(chapter, view, config);
        config.set_severities(chapter);
        let notes = listed_objects::waive_each(chapter, |chapter| {
            let notes = config.waive_annotated(chapter, view);
            self.waivers.mark(chapter, today);
            notes
        });

        (hidden, notes)
    }
}

/// Validated options, with the configuration file.
pub struct Pipeline {
    pub options: Options,
    pub config: Config,
    pub(crate) selection: Selection,
}

impl Pipeline {
    pub fn new(options: Options) -> Result<Self, Failure> {
        let mut config = options.config.load()?;
        // Naming a namespace on the command line overrides its exclusion in the file.
        config.excluded_namespaces.retain(|name| !options.input.namespaces().contains(&name.as_str()));

        let selection = options.selection.parse(&config.excluded_namespaces)?;
        options.waivers.codes(&|code| config.has_code(code))?;
        Ok(Self { options, config, selection })
    }

    /// Validates the options of a run that starts later, in another directory. Returns `None` if they name files whose
    /// finding codes are known only there.
    pub fn for_another_directory(mut options: Options) -> Result<Option<Self>, Failure> {
        let config = &mut options.config;
        config.no_config_file = true;
        if config.config_file.is_none() && config.rules.iter().all(|path| path.is_absolute()) {
            return Self::new(options).map(Some);
        }

        let config =
            ConfigSources { param: options.config.param, no_config_file: true, ..ConfigSources::default() };
        Self::new(Options { config, selection: options.selection, ..Options::default() })?;
        Ok(None)
    }

    pub(crate) fn needs(&self, job: &dyn Job) -> Needs {
        let mut needs = job.needs(&self.config);
        needs.resources.extend(self.selection.reads());
        needs.selected.extend(self.selection.types());
        needs.resources.retain(|resource| needs.secrets || resource != "secrets");
        needs
    }

    /// Returns the least roles for a job, and the YAML of a ClusterRole with all their rules. With `installed`, they name the
    /// cluster's CRDs.
    pub fn role(
        &self,
        job: &dyn Job,
        installed: bool,
        frontend: &dyn Frontend,
    ) -> Result<(Vec<Role>, String), Failure> {
        let mut needs = self.needs(job);
        if needs.copy {
            needs.resources.extend(rbac::built_in_resources());
        }

        if needs.diagnoses_pods {
            needs.resources.extend(rules::DIAGNOSIS_READS.map(str::to_owned));
        }
        if needs.calls {
            needs.resources.extend(rules::CALL_READS.concat().into_iter().map(str::to_owned));
        }

        if !needs.secrets || needs.optional_secrets && !needs.of_user_rules.contains("secrets") {
            needs.resources.remove("secrets");
        }

        let reads = needs.reads().into_iter().collect();
        let mut role =
            rbac::check_role(needs.operators, &reads, installed.then_some(&self.options.input), frontend)?;
        role.name = format!("seaworthy-{}", job.command());
        let only_lists =
            !needs.copy && needs.writes.is_empty() && self.options.destinations.reports.is_none();
        role.rules.extend(needs.logs.then(|| PolicyRule::new("", &["pods/log"], &["get"])));
        role.rules.extend(needs.writes);
        role.rules.extend(
            self.options.destinations.reports.iter().flat_map(|name| daemon::publish::rbac_rules(name)),
        );

        let yaml = rbac::to_yaml(&role, needs.releases);
        let roles = match &self.options.input.namespaces()[..] {
            namespaces @ [_, ..] if only_lists => {
                namespaces.iter().map(|namespace| rbac::in_namespace(&role, namespace)).collect()
            }
            _ => vec![role],
        };
        Ok((roles, yaml))
    }

    /// Runs all stages.
    pub fn run(&self, job: &dyn Job, frontend: &dyn Frontend) -> Result<Report, Failure> {
        let baseline =
            self.options.baseline.as_deref().map(|path| baseline::read(path, job.command())).transpose()?;
        Ok(self.run_against(job, baseline.as_ref(), frontend)?.0)
    }

    /// Runs all stages with another baseline than that of the options, and also returns what has changed.
    pub fn run_against(
        &self,
        job: &dyn Job,
        baseline: Option<&Baseline>,
        frontend: &dyn Frontend,
    ) -> Result<(Report, Vec<FindingChange>), Failure> {
        let began = Instant::now();
        let Options { input, destinations, .. } = &self.options;
        let waivers = self.options.waivers.read(&self.config.waivers, &|code| self.config.has_code(code))?;
        job.prepare()?;

        if let Some(settings) = job.fleet_settings()
            && let Some(contexts) = input.fleet()?
        {
            let quiet = frontend.without_progress();
            let examine = |context: &str| -> Result<Draft, Failure> {
                let part = settings.keeps_chapters.then_some(Part::Context(context));
                Ok(self.examine(job, &input.in_context(context), part, &waivers, baseline, &*quiet)?.0)
            };

            let report =
                clusters::examine_all(job.command(), &contexts, settings, &self.options, &examine, frontend);
            return Ok((report, Vec::new()));
        }

        let (mut draft, changes) = match &input.contexts()[..] {
            [] if job.takes_several_environments() && !input.manifests.is_empty() && !input.has_pipe() => {
                let examine = |input: &Input, part: Option<Part<'_>>| {
                    self.examine(job, input, part, &waivers, baseline, frontend)
                };
                environments::examine_all(self, &waivers, &examine)?
            }
            [] | [_] => self.examine(job, input, None, &waivers, baseline, frontend)?,
            _ => return Err(clusters::needs_one_cluster(job.command())),
        };

        // The earlier stages conclude copies of the draft, which must not fail for lack of a Go.
        draft.requires_go = self.options.require_go;
        Ok((destinations.conclude(draft, input, began.elapsed(), frontend), changes))
    }

    /// Runs the stages before publishing on one cluster. `part` is set if it is one of several.
    pub(crate) fn examine(
        &self,
        job: &dyn Job,
        input: &Input,
        part: Option<Part<'_>>,
        waivers: &Accepted,
        baseline: Option<&Baseline>,
        frontend: &dyn Frontend,
    ) -> Result<(Draft, Vec<FindingChange>), Failure> {
        let mut cluster = self.load(job, input, frontend)?;
        let confirmed = job.checks().and_then(|checks| self.confirm(checks, &mut cluster, frontend));

        let LoadedCluster { input, loaded, views, mut draft } = cluster;
        if loaded.objects == 0 && (!loaded.problems.is_empty() || !loaded.caveats.unrendered.is_empty()) {
            // None of the input was usable, so the errors are the whole report.
            draft.unread.clear();
            return Ok((draft, Vec::new()));
        }

        let mut scope = self.selection.resolve(&loaded.view, &mut draft)?;
        scope.covers_blockers = job.needs(&self.config).copy;

        let cluster = Cluster {
            pipeline: self,
            input: &input,
            loaded: &loaded,
            views: &views,
            confirmed,
            scope,
            waivers,
            frontend,
        };

        cluster.run(job, &mut draft)?;
        let hidden = self.waive(&cluster, &mut draft, job.today(&loaded.view))?;
        job.finish(&cluster, &mut draft);

        // The waivers come first, so that a waived finding is neither new nor unchanged.
        let baseline =
            baseline.map(|baseline| comparable(baseline, job, &cluster, part, &draft.chapters, &hidden));
        if let Some(part) = part {
            draft.chapters.iter_mut().for_each(|chapter| clusters::qualify(chapter, part));
        }
        let changes = baseline.map(|baseline| job.compare(&baseline, &loaded.view, &mut draft));

        accepted_gaps::apply(&self.config.accepted_gaps, &mut draft);
        loaded.origins.locate(&mut draft.chapters);
        job.follow_up(&cluster, &mut draft)?;

        // Freeing a large cluster takes noticeable time, for which the report need not wait.
        drop(cluster);
        std::thread::spawn(move || drop((loaded, views)));
        Ok((draft, changes.unwrap_or_default()))
    }

    /// Reviews every chapter, and returns the findings that the selection hides.
    fn waive(&self, cluster: &Cluster<'_>, draft: &mut Draft, today: Time) -> Result<Vec<Finding>, Failure> {
        let view = &cluster.loaded.view;
        let mut hidden = Vec::new();
        let mut notes = BTreeSet::new();

        for (at, chapter) in draft.chapters.iter_mut().enumerate() {
            let (findings, annotations) = cluster.review(chapter, view, today);
            hidden.extend(findings);
            notes.extend(annotations);

            // The checks of later chapters count simulated objects or test objects.
            if at == 0 {
                cluster.scope.recount(&mut chapter.checks)?;
            }
            notes.extend(rules::not_checked(&chapter.checks));
        }

        draft.notes.extend(notes);
        draft.notes.extend(cluster.waivers.unmatched(&draft.chapters));
        draft.gaps.extend(self.selection.exclusions(view, &hidden));

        // The failure of a server may be shown as a warning, which alone would let its caller be proven.
        let of_health = draft.chapters.first().map(Chapter::unranked_findings);
        let shows_others = of_health.into_iter().flatten().any(|finding| !cluster.scope.covers(finding));
        if !hidden.is_empty() || shows_others {
            unknown::record_hidden_causes(draft);
        }
        Ok(hidden)
    }
}

/// Returns the part of a baseline that this run can be compared with. A run says nothing about the findings of other
/// clusters, namespaces and objects.
fn comparable(
    baseline: &Baseline,
    job: &dyn Job,
    cluster: &Cluster<'_>,
    part: Option<Part<'_>>,
    chapters: &[Chapter],
    hidden: &[Finding],
) -> Baseline {
    let found = chapters.iter().flat_map(Chapter::unranked_findings);
    let found: BTreeMap<(&str, &str), &Finding> =
        found.map(|finding| ((&*finding.code, &*finding.subject), finding)).collect_map();
    let hidden: BTreeSet<(&str, &str)> =
        hidden.iter().map(|finding| (&*finding.code, &*finding.subject)).collect();
    let namespaces = cluster.input.namespaces();

    baseline.filtered(|earlier| {
        let Some(subject) = clusters::local_subject(earlier, part) else { return false };
        let key = (earlier.code.as_str(), subject);

        match found.get(&key) {
            Some(now) if COLLECTIVE.iter().any(|code| now.code == *code) => {
                now.affected.iter().all(|object| earlier.affected.contains(object))
            }
            Some(_) => true,
            None => {
                let is_read =
                    namespaces.is_empty() || namespaces.contains(&earlier.object.namespace.as_str());
                is_read
                    && cluster.scope.covers(earlier)
                    && !hidden.contains(&key)
                    && job.could_find(chapters, earlier)
            }
        }
    })
}
