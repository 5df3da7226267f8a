//! Checks Seaworthy's properties and the test's own rules during a run.

use crate::typed;
use controlplane::{HotLoops, World};
use object::{GroupResource, Time};
use rules::property::{Commit, Fact, Monitor, Outcome, Property, Verdict};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use view::View;

/// A user-defined rule over the cluster's state. The error describes the violation.
pub(crate) type Rule = Arc<dyn Fn(&typed::View) -> Result<(), String> + Send + Sync>;

/// A user-defined rule, which is evaluated again whenever a resource that it read changes.
pub(crate) struct CustomRule {
    name: Arc<str>,
    rule: Rule,
    /// The resources that it read last time. `None` means all of them, as before the first evaluation.
    read: Option<BTreeSet<GroupResource>>,
}

/// Evaluates properties and rules after every commit.
pub(crate) struct Checker {
    monitor: Monitor,
    always: Vec<CustomRule>,
    hot_loops: HotLoops,
    /// The test's own clients, which are exempt from hot loop detection.
    testers: BTreeSet<Box<str>>,
    violation: Option<String>,
}

impl Checker {
    pub(crate) fn new(properties: Vec<Property>, always: impl IntoIterator<Item = (Arc<str>, Rule)>) -> Self {
        let always = always.into_iter().map(|(name, rule)| CustomRule { name, rule, read: None }).collect();
        let hot_loops = HotLoops::default();
        let testers = BTreeSet::new();
        Self { monitor: Monitor::new(properties), always, hot_loops, testers, violation: None }
    }

    /// Exempts a client of the test from hot loop detection.
    pub(crate) fn expect_writes_of(&mut self, tester: &str) {
        self.testers.insert(tester.into());
    }

    /// Subscribes the checker to every commit of a cluster.
    pub(crate) fn follow(checker: &Rc<RefCell<Self>>, world: &World) {
        let observer = checker.clone();
        world.observe(Box::new(move |commit| {
            let mut checker = observer.borrow_mut();
            checker.monitor.commit(&Commit {
                at: commit.at.elapsed(),
                now: commit.wall,
                writer: &commit.user_agent,
                events: &commit.events,
                after: &commit.after,
            });
            let touched = commit.events.iter().map(|event| &event.resource);
            checker.check_rules(&View::new(commit.after.clone(), commit.wall), touched);
            let hot_loop = checker.hot_loops.observe(commit);
            if let Some(found) = hot_loop.filter(|found| !checker.testers.contains(&*found.component)) {
                checker.violation.get_or_insert(found.to_string());
            }
        }));
        let observer = checker.clone();
        world.observe_unknown_creates(Box::new(move |at, resource, object| {
            let resource = resource.group_resource();
            let fact = Fact::CreateOutcomeUnknown { resource: &resource, object };
            observer.borrow_mut().monitor.learn(at.elapsed(), &fact);
        }));
    }

    /// Initializes the properties with the run's initial state.
    pub(crate) fn begin(&mut self, view: &View) {
        self.monitor.begin(view);
    }

    fn check_rules<'a>(&mut self, view: &View, touched: impl Iterator<Item = &'a GroupResource> + Clone) {
        for always in &mut self.always {
            let is_touched =
                |read: &BTreeSet<GroupResource>| touched.clone().any(|resource| read.contains(resource));
            if self.violation.is_some() || !always.read.as_ref().is_none_or(is_touched) {
                continue;
            }
            let seen = typed::View::new(view.clone());
            if let Err(wrong) = (always.rule)(&seen) {
                self.violation = Some(format!("{}: {wrong}", always.name));
            }
            always.read = seen.read();
        }
    }

    /// Returns the first violation, if any.
    pub(crate) fn violation(&self) -> Option<String> {
        self.violation
            .clone()
            .or_else(|| self.monitor.is_violated().then(|| "a property is violated".to_owned()))
    }

    /// Records that all faults have ended, which starts the deadline of every `eventually` property.
    pub(crate) fn faults_stopped(&mut self, at: Duration) {
        self.monitor.faults_stopped(at);
    }

    /// Returns when [`Self::pass_time`] must be called next.
    pub(crate) fn next_deadline(&self) -> Option<Duration> {
        self.monitor.next_deadline()
    }

    pub(crate) fn pass_time(&mut self, at: Duration, view: &View) {
        self.monitor.pass_time(at, view);
    }

    /// Evaluates the rules of rule files on the final state, and returns the first evaluation error of the run.
    pub(crate) fn catch_up(&mut self, at: Duration, view: &View) -> Option<String> {
        self.monitor.catch_up(at, view).into_iter().next().map(|(_, error)| error)
    }

    /// Ends the run; returns the verdicts on Seaworthy's properties.
    pub(crate) fn finish(&mut self, at: Duration, view: &View) -> Vec<Verdict> {
        std::mem::replace(&mut self.monitor, Monitor::new([])).finish(at, view)
    }
}

/// Describes the violation of a property, if there is one.
pub(crate) fn describe(verdict: &Verdict, epoch: Time) -> Option<String> {
    let violation = verdict.violation.as_ref().filter(|_| verdict.outcome == Outcome::Violated)?;
    let mut text = format!(
        "property {} was violated at {:.3} s ({}) by {}: {} (allowed: {})",
        verdict.property,
        violation.at.as_secs_f64(),
        epoch + violation.at,
        violation.object,
        violation.observed,
        violation.allowed,
    );
    for evidence in &violation.evidence {
        text.push_str("\n    ");
        text.push_str(evidence);
    }
    Some(text)
}
