//! Chapter 5: new manifests. They are applied to a copy of the cluster, and the result is compared with a control run without
//! them.

mod limitations;
mod requests;

use crate::losses::count;
use object::{GroupVersionResource, ObjectExt, Value, value};
use report::{Chapter, Code, Finding, Gap, GapKind, ObjectRef, Outcome, Table, plural};
use requests::{CRD, Disposition, Kinds};
use rules::Parameters;
use scenario::simulation::{self, RuleComparison, SimulationError, abbreviate, affected_objects, version_of};
use scenario::{InitialState, RecordOptions, ScenarioBuilder, Settings};
use schema::Schema;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steps::{Action, Step};
use view::View;

const ID: &str = "arrive";
const TITLE: &str = "New manifests";
/// When the first manifest is applied; the copy's controllers have started by then.
const BEGIN: Duration = Duration::from_secs(60);
/// How long new CRDs get to become established.
const ESTABLISH: Duration = Duration::from_secs(5);
/// How long the copy runs after the last manifest; the grace periods of the checks are shorter.
const OBSERVE: Duration = Duration::from_secs(20 * 60);
/// The kinds that must have Ready pods.
const WITH_PODS: [&str; 5] = ["DaemonSet", "Deployment", "Pod", "ReplicaSet", "StatefulSet"];

/// The manifests, by what happens to them.
#[derive(Default)]
struct Installation {
    /// The objects to send, in order.
    sent: Vec<(GroupVersionResource, Value)>,
    /// The objects that are rejected, by the message and the remedy.
    rejected: BTreeMap<(String, String), Vec<ObjectRef>>,
    /// The objects that could not be verified, by the reason.
    unverified: BTreeMap<String, BTreeSet<ObjectRef>>,
    findings: Vec<Finding>,
}

/// Applies manifests to a copy of a cluster, and reports whether they would be admitted, scheduled, bound and Ready.
pub fn try_manifests(view: &View, new_manifests: &[Value], parameters: &Parameters, seed: u64) -> Chapter {
    let mut chapter = Chapter::new(ID, TITLE);
    chapter.errors.extend(simulation::read_errors(view));
    let (version, substitution) = version_of(view);
    chapter.prose.extend(substitution);
    let mut installation = Installation::plan(view, Schema::for_version(version), new_manifests);
    let not_tried: usize = installation.unverified.values().map(BTreeSet::len).sum();
    if !installation.sent.is_empty()
        && let Err(error) = installation.simulate(&mut chapter, view, parameters, seed)
    {
        chapter.errors.push(error.to_string());
    }
    let tried = new_manifests.len().saturating_sub(not_tried);
    installation.report(&mut chapter);
    let count = |outcome| chapter.findings.iter().filter(|finding| finding.outcome == outcome).count();
    let result = match (count(Outcome::Fail), count(Outcome::Warn)) {
        _ if !chapter.errors.is_empty() => "the simulation is incomplete".to_owned(),
        (0, 0) => "no problem found".to_owned(),
        (0, warnings) => plural(warnings, "warning"),
        (failures, _) => plural(failures, "failure"),
    };
    match (tried, not_tried) {
        (0, _) => {
            chapter.skipped =
                Some(format!("none of the manifests could be tested ({})", plural(not_tried, "object")))
        }
        (_, 0) => chapter.headline = format!("{} tested: {result}", plural(tried, "object")),
        _ => {
            chapter.headline = format!("{} tested: {result}; {not_tried} not tested", plural(tried, "object"))
        }
    }
    chapter.judge();
    chapter
}

impl Installation {
    fn plan(view: &View, schema: &'static Schema, new_manifests: &[Value]) -> Self {
        let kinds = Kinds::new(view, schema, new_manifests);
        let mut installation = Self::default();
        for mut object in new_manifests.iter().cloned() {
            match kinds.place(&mut object) {
                Disposition::Send(resource) => installation.sent.push((resource, object)),
                Disposition::Unserved { message, remedy } => {
                    installation.rejected.entry((message, remedy)).or_default().push(ObjectRef::of(&object));
                }
                Disposition::NotTried(reason) => {
                    installation.unverified.entry(reason).or_default().insert(ObjectRef::of(&object));
                }
            }
        }
        installation.add_namespaces(view);
        installation.sent.sort_by_key(|(_, object)| requests::rank(object, schema));
        installation
    }

    /// Creates the namespaces that the manifests need, so that their objects can still be tried. Each is one finding if the
    /// input shows that it does not exist.
    fn add_namespaces(&mut self, view: &View) {
        let mut users: BTreeMap<String, Vec<&Value>> = BTreeMap::new();
        for (_, object) in &self.sent {
            users.entry(object.namespace().to_owned()).or_default().push(object);
        }
        let mut existing: BTreeSet<&str> =
            view.snapshot().iter().map(|(_, object)| object.namespace()).collect();
        let namespaces = view.list("namespaces").chain(self.sent.iter().map(|(_, object)| object));
        existing.extend(namespaces.filter(|object| object.kind() == "Namespace").map(ObjectExt::name));
        existing.extend(controlplane::SYSTEM_NAMESPACES.iter().chain(&[""]));
        let mut created = Vec::new();
        for (name, users) in users.into_iter().filter(|(name, _)| !existing.contains(name.as_str())) {
            let namespace =
                value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name.as_str()}});
            if view.readable("namespaces").is_ok() && view.namespace().is_none() {
                self.findings.push(missing_namespace(&namespace, &users));
            }
            created.push((GroupVersionResource::new("", "v1", "namespaces"), namespace));
        }
        self.sent.extend(created);
    }

    fn simulate(
        &mut self,
        chapter: &mut Chapter,
        view: &View,
        parameters: &Parameters,
        seed: u64,
    ) -> Result<(), SimulationError> {
        let manifests: Vec<Value> = self.sent.iter().map(|(_, object)| object.clone()).collect();
        let state = simulation::initial_state(view, seed)?.prepared_for(&manifests);
        let changed = self.apply(&state, seed)?;
        // The same time passes without the manifests, so that findings that appear anyway are not blamed on
        // them.
        let control = simulation::run_idle(&state, changed.now().since(state.now()), seed)?.view();

        let known: BTreeSet<String> =
            simulation::findings(&control, parameters).into_iter().map(|finding| finding.identity).collect();
        let after = changed.view();
        let names: BTreeSet<ObjectRef> = manifests.iter().map(ObjectRef::of).collect();

        // The workloads whose missing pods already have an explanation.
        let mut explained: BTreeSet<ObjectRef> = self.rejected.values().flatten().cloned().collect();
        for mut finding in simulation::findings(&after, parameters) {
            let objects = affected_objects(&after, &finding);
            let is_about_manifests = !objects.is_disjoint(&names);
            if is_about_manifests && finding.outcome == Outcome::Fail {
                explained.extend(objects.iter().cloned());
            }

            // A warning about another object may only have become visible.
            if known.contains(&finding.identity)
                || !is_about_manifests && finding.outcome != Outcome::Fail
                || simulation::is_about_assumed(&changed, &finding)
                || self.follows_from_rejection(&finding)
            {
                continue;
            }
            if let Some(reason) = limitations::limitation(&finding, &manifests, changed.made_nodes() == 0) {
                let subject = finding.owner.unwrap_or(finding.object);
                self.unverified.entry(reason).or_default().insert(subject);
                continue;
            }

            adjust_outcome(&mut finding, &manifests);
            match self.findings.iter_mut().find(|known| limitations::miss_the_same_object(known, &finding)) {
                Some(known) => known.affected.push(finding.owner.unwrap_or(finding.object)),
                None => self.findings.push(finding),
            }
        }

        let mut comparison = RuleComparison::new(parameters, [control]);
        for finding in comparison.caused(|| after.clone(), "new-manifests", "with the new manifests") {
            if limitations::needs_operator(&finding) {
                self.unverified
                    .entry(limitations::NO_CONTROLLER.to_owned())
                    .or_default()
                    .insert(finding.object);
            } else if !simulation::is_about_assumed(&changed, &finding) {
                self.findings.push(finding);
            }
        }
        chapter.errors.extend(comparison.take_errors());

        self.count_pods(chapter, &after, &explained);
        simulation::describe_stand_ins(chapter, &state);
        Ok(())
    }

    /// Sends the manifests to a copy, and returns the copy a while later.
    fn apply(&mut self, state: &InitialState, seed: u64) -> Result<InitialState, SimulationError> {
        let key = |object: &Value| (object.kind().to_owned(), object.full_name());
        let existing: BTreeSet<_> = state.objects().map(key).collect();
        let send = |(resource, object): &(GroupVersionResource, Value)| {
            let exists = existing.contains(&key(object))
                || object.kind() == "Namespace" && controlplane::SYSTEM_NAMESPACES.contains(&object.name());
            let request = requests::request(resource, object, exists);
            Step::new(ObjectRef::of(object).to_string(), Action::Send(Box::new(request))).at(BEGIN)
        };
        let mut steps: Vec<Step> = self.sent.iter().map(send).collect();
        let first =
            self.sent.iter().take_while(|(_, object)| matches!(object.kind(), "Namespace" | CRD)).count();
        steps.insert(first, Step::new("wait for CRDs", Action::Sleep(ESTABLISH)).at(BEGIN));

        // Each request is retried while a webhook is unavailable.
        let length = BEGIN + OBSERVE + 2 * Step::PATIENCE * steps.len().min(10_000) as u32;
        let scenario =
            ScenarioBuilder::new("arrival", "New manifests are applied").run_length(length).steps(steps);
        let record = RecordOptions { after_steps: Some(OBSERVE), ..RecordOptions::default() };
        let mut run = simulation::run_scenario(state, scenario, &Settings::default(), seed, &record)?;
        run.steps.remove(first);

        let mut rejected_groups = BTreeSet::new();
        for ((resource, object), step) in self.sent.iter().zip(&run.steps) {
            let Some(message) =
                step.failure.clone().or_else(|| step.at.is_none().then(|| "timed out".to_owned()))
            else {
                continue;
            };

            if object.kind() == CRD {
                rejected_groups.insert(object.name());
            }
            if rejected_groups.contains(resource.group_resource().to_string().as_str()) {
                self.unverified
                    .entry("its CRD was rejected".to_owned())
                    .or_default()
                    .insert(ObjectRef::of(object));
            } else {
                let remedy = "correct the manifest, or first create the object that the error message names"
                    .to_owned();
                self.rejected.entry((message, remedy)).or_default().push(ObjectRef::of(object));
            }
        }

        Ok(state.after(&run))
    }

    /// Returns whether a finding is about a reference to a rejected object, or about the pods of one.
    fn follows_from_rejection(&self, finding: &Finding) -> bool {
        // Evidence points to the missing object, or quotes a reference or an Event that names it.
        let is_separator = |c: char| !c.is_alphanumeric() && !"-.".contains(c);
        let is_named = |rejected: &ObjectRef| {
            finding.evidence.iter().any(|evidence| {
                evidence
                    .object
                    .as_ref()
                    .is_some_and(|it| it.kind == rejected.kind && it.name == rejected.name)
                    || evidence.observed.split(is_separator).any(|word| word == rejected.name)
            })
        };
        let lacks_pods = limitations::PODS_MISSING.iter().any(|code| finding.code == *code)
            || finding.code == Code::WEBHOOK_DOWN;
        self.rejected.values().flatten().any(|rejected| {
            let places = [rejected.namespace.as_str(), finding.object.namespace.as_str()];
            (places[0] == places[1] || places.contains(&""))
                && (is_named(rejected) || lacks_pods && WITH_PODS.contains(&rejected.kind.as_str()))
        })
    }

    /// Reports how many pods of each new workload are Ready.
    fn count_pods(&mut self, chapter: &mut Chapter, after: &View, explained: &BTreeSet<ObjectRef>) {
        let pods = count(after, &[]);
        let mut table = Table::new(
            format!("Workloads after {} simulated minutes", OBSERVE.as_secs() / 60),
            ["workload", "state"],
        );

        for (resource, object) in self.sent.iter().filter(|(_, object)| WITH_PODS.contains(&object.kind())) {
            let name = ObjectRef::of(object);
            let Some(stored) = after.get(&resource.group_resource(), &name.namespace, &name.name) else {
                continue;
            };

            let (ready, all) = pods.get(&name).copied().unwrap_or_default();
            let desired = match object.kind() {
                "DaemonSet" => stored["status"]["desiredNumberScheduled"].int(),
                "Pod" => i64::from(stored.phase() != "Succeeded"),
                _ => stored["spec"]["replicas"].int(),
            };
            let desired = all.max(desired.unsigned_abs() as usize);

            let state = format!("{ready} of {} ready", plural(desired, "pod"));
            if ready < desired && !explained.contains(&name) {
                self.findings.push(
                    Finding::new(
                        Code::ARRIVAL_NOT_READY,
                        Outcome::Fail,
                        name.clone(),
                        format!("would have {state}"),
                    )
                    .because(
                        "the workload did not become ready in a simulated copy of this cluster, so its \
                         rollout would not complete",
                    )
                    .remedy(
                        "to inspect the pods with kubectl, serve a dump of the cluster with `seaworthy up \
                         -f DUMP` and apply the manifests there",
                    ),
                );
            }
            table.row([name.to_string(), state]);
        }

        if !table.rows.is_empty() {
            chapter.tables.push(table);
        }
    }

    fn report(self, chapter: &mut Chapter) {
        chapter.findings = self.findings;
        for ((message, remedy), objects) in self.rejected {
            let mut finding = Finding::new(
                Code::ARRIVAL_REFUSED,
                Outcome::Fail,
                objects[0].clone(),
                format!("would be rejected: {message}"),
            )
            .because(
                "kubectl apply or helm install would fail at this object and leave the installation \
                 incomplete",
            )
            .remedy(remedy);
            if objects.len() > 1 {
                finding = finding.affecting(objects);
            }
            chapter.findings.push(finding);
        }
        let mut table = Table::new("Not tested or not verified", ["objects", "reason"]);
        for (reason, objects) in self.unverified {
            chapter.gaps.extend(
                objects.iter().map(|object| Gap::new(GapKind::NotSimulated, object.to_string(), &reason)),
            );
            table.row([abbreviate(objects.iter()), reason]);
        }
        if !table.rows.is_empty() {
            chapter.tables.push(table);
        }
    }
}

/// Corrects the outcome of a finding where a real cluster may behave differently from the simulated one.
fn adjust_outcome(finding: &mut Finding, manifests: &[Value]) {
    if let Some(role) = limitations::role_that_may_create(finding, manifests) {
        finding.outcome = Outcome::Warn;
        let role = ObjectRef::of(role);
        finding.remedy.insert(
            0,
            format!("no action is needed if a controller or Job creates the Secret, which {role} allows"),
        );
    } else if finding.code == Code::ACCOUNT_MISSING {
        // Unless the input lists all ServiceAccounts, the simulated API server admits the pods; a real one
        // does not.
        finding.outcome = Outcome::Fail;
    }
}

/// `helm install --create-namespace` creates a namespace that a rendered chart does not contain, so a chart gets a warning.
fn missing_namespace(namespace: &Value, users: &[&Value]) -> Finding {
    let is_chart = users.iter().any(|object| object.label("app.kubernetes.io/managed-by") == Some("Helm"));
    let name = namespace.name();
    let title = format!(
        "the namespace does not exist, but the manifests create {} in it",
        plural(users.len(), "object")
    );
    let outcome = if is_chart { Outcome::Warn } else { Outcome::Fail };
    let finding = Finding::new(Code::ARRIVAL_REFUSED, outcome, ObjectRef::of(namespace), title)
        .because(
            "the API server rejects objects in a namespace that does not exist; the simulation created the \
             namespace to test them",
        )
        .remedy(format!("kubectl create namespace {}", redact::name_argument(name)));
    if is_chart { finding.remedy("or install the chart with helm --create-namespace") } else { finding }
}
