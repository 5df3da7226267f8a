//! Simulates the charts and manifests of a plan, and then its other steps on the cluster that results.

use super::{AddOns, commands, secret_key};
use crate::failure::Failure;
use crate::stages::Cluster;
use rehearse::{AddOnChange, Forecast, Plan, PlanError, RehearsalResult, StepForecast};
use report::runbook::Runbook;
use report::{Chapter, Gap, GapKind, Headline, plural};
use view::View;

/// The result of the steps that have `with`.
pub(in crate::upgrade) struct SimulatedAddOns {
    /// The input as the other steps find it.
    pub(in crate::upgrade) view: View,
    /// The plan with only the other steps.
    pub(in crate::upgrade) rest: Plan,
    /// The whole plan, with the commands that a runbook shows.
    with_commands: Plan,
    chapters: Vec<Chapter>,
    /// Each with the index of its step.
    forecasts: Vec<(usize, StepForecast)>,
}

impl AddOns {
    pub(in crate::upgrade) fn simulate(
        &self,
        cluster: &Cluster<'_>,
        plan: &Plan,
        seed: u64,
    ) -> Result<SimulatedAddOns, Failure> {
        let mut view = cluster.loaded.view.clone();
        if !self.is_empty() && rules::cluster_version(&view).is_none() {
            view = view.with_kubernetes_version(&plan.from.to_string());
        }

        let mut with_commands = plan.clone();
        let mut chapters = Vec::new();
        let mut forecasts = Vec::new();

        for (count, (at, change)) in self.in_plan(plan).into_iter().enumerate() {
            let fields = plan.steps[at].change.as_ref().expect("the step has `with`");
            let rendered = change.render(&view, &cluster.target_input(), cluster.frontend)?;
            if let Some(unit) = rendered.units.first() {
                add_commands(&mut with_commands, at, fields, unit);
            }

            let name = match rendered.units.first().and_then(|unit| unit.release.as_ref()) {
                Some(release) => release.name.clone(),
                None => fields.name(),
            };
            let mut rehearsed = trial::rehearse_add_on(
                &view,
                &name,
                &crate::change::masked(rendered),
                &plan.parameters,
                seed,
            );

            if at == count {
                view = rehearsed.changed;
            } else {
                let subject = format!("step {} after the steps before it", at + 1);
                let reason =
                    "only the charts and manifests at the start of a plan are simulated with the other steps";
                rehearsed.upgrade.gaps.push(
                    Gap::new(GapKind::NotSimulated, subject, reason)
                        .remedy("move the step to the start of the plan"),
                );
            }

            for mut chapter in [rehearsed.upgrade, rehearsed.rollback] {
                if count > 0 {
                    chapter.id = format!("{}-{}", chapter.id, at + 1);
                }
                chapters.push(chapter);
            }
            forecasts.push((at, rehearsed.forecast));
        }

        let mut rest = plan.clone();
        rest.steps.retain(|step| step.change.is_none());
        if let Some(first) = chapters.first_mut().filter(|_| rest.steps.is_empty() && !plan.tests.is_empty())
        {
            let reason = "without a step that upgrades Kubernetes, they run only with --live";
            let gap = Gap::new(GapKind::NotSimulated, "the tests of the plan", reason);

            // The generated tests are about Kubernetes itself.
            first.gaps.push(if plan.has_own_tests(&cluster.loaded.view) {
                gap
            } else {
                gap.affecting_no_claim()
            });
        }
        Ok(SimulatedAddOns { view, rest, with_commands, chapters, forecasts })
    }
}

impl SimulatedAddOns {
    /// Returns the chapters of all steps and their runbook. `rest` is the result of the other steps, if there are any.
    pub(in crate::upgrade) fn with_runbook(
        mut self,
        rest: Option<RehearsalResult>,
        context: Option<&str>,
    ) -> Result<(Vec<Chapter>, Runbook), PlanError> {
        let mut result =
            rest.unwrap_or(RehearsalResult { chapters: Vec::new(), forecast: Forecast::default() });

        // The forecast ends early if a simulation failed.
        for (at, forecast) in self.forecasts {
            if at <= result.forecast.steps.len() {
                result.forecast.steps.insert(at, forecast);
            }
        }

        let (chapters, runbook) = result.with_runbook(&self.view, &self.with_commands, context)?;
        self.chapters.extend(chapters);
        Ok((self.chapters, runbook))
    }
}

/// Gives a step the commands that perform it by hand, unless it has its own.
fn add_commands(plan: &mut Plan, at: usize, fields: &AddOnChange, change: &trial::ChangeUnit) {
    let timeout = plan.drain_timeout;
    let step = &mut plan.steps[at];
    if step.run.is_some() {
        return;
    }

    match &change.release {
        Some(release) if release.crds.is_some() => {
            let hide = |argument: &String| match secret_key(argument) {
                Some(key) => format!("{key}={}", redact::MASK),
                None => argument.clone(),
            };
            let fields = AddOnChange { set: fields.set.iter().map(hide).collect(), ..fields.clone() };

            let helm = commands::Helm { namespace: &change.namespace, release: &release.name, timeout };
            step.run = Some(helm.upgrade(&fields));
            step.run_back.get_or_insert_with(|| helm.rollback(None));
        }
        // Only the user knows the chart from which these manifests were rendered.
        Some(_) => {}
        None => step.run = Some(commands::apply_by_hand(fields, change)),
    }
}

/// Words the last line of a simulated upgrade.
pub(in crate::upgrade) fn headline(plan: &Plan, chapters: &[Chapter]) -> Headline {
    let to = plan.target();
    let (scope, action) = match plan.upgrades_nodes() {
        _ if plan.upgrades_only_add_ons() => ("Add-on upgrade".to_owned(), "Add-on upgrade".to_owned()),
        true => (format!("Upgrade to {to}"), format!("Upgrade to {to}")),
        false => (format!("Control plane upgrade to {to}"), format!("Upgrade to {to}")),
    };

    let findings = chapters.iter().flat_map(|chapter| &chapter.findings);
    let passed = match findings
        .filter(|finding| finding.code == rehearse::codes::UPGRADE_STEP_NOT_SIMULATED)
        .count()
    {
        0 => format!("{scope} passed in simulation"),
        count => format!("{action} is not verified: {} could not be simulated", plural(count, "step")),
    };
    Headline::default().passed(passed).blocked(action)
}
