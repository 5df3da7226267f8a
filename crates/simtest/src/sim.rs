//! The handle through which a test inspects the cluster and injects faults.

use crate::driver::Driver;
use crate::process::{Incarnation, Program};
use crate::setup::{Ending, ended};
use crate::typed::View;
use apiserver::User;
use controlplane::{Armed, Fault, FaultId, Hold, Holding, Target, Trigger};
use kube::Client;
use object::value;
use serde::Serialize;
use std::fmt;
use std::future::Future;
use std::rc::Rc;
use std::time::Duration;

/// How long a CRD may take to be served.
const CRD_TIMEOUT: Duration = Duration::from_secs(60);

/// One run: a simulated cluster, its time and its faults.
///
/// tokio's clock is virtual, so a one-hour `tokio::time::sleep` takes only as long as the events in that
/// hour.
#[derive(Clone)]
pub struct Sim {
    pub(crate) driver: Rc<Driver>,
}

impl fmt::Debug for Sim {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Sim(seed {}, at {:?})", self.seed(), self.now())
    }
}

impl Sim {
    /// Returns the seed of this run.
    pub fn seed(&self) -> u64 {
        self.driver.control().seed()
    }

    /// Returns the time since the run began.
    pub fn now(&self) -> Duration {
        self.driver.now()
    }

    /// Creates a client with cluster-admin permissions for the test's own requests. Faults target it by
    /// `name`.
    pub fn client(&self, name: &str) -> Client {
        self.driver.checker().borrow_mut().expect_writes_of(name);
        self.driver.commands().client(name, admin(), Incarnation::begin())
    }

    /// Creates a client that authenticates as a ServiceAccount and is subject to RBAC.
    pub fn client_of(&self, name: &str, namespace: &str, service_account: &str) -> Client {
        self.driver.commands().client(name, account(namespace, service_account), Incarnation::begin())
    }

    /// Starts a program, such as an operator, with cluster-admin permissions. `run` is called at every start.
    pub fn start<F, Fut>(&self, name: &str, run: F) -> Program
    where
        F: Fn(Client) -> Fut + Send + 'static,
        Fut: Future<Output: Ending + Send> + Send + 'static,
    {
        Program::start(&self.driver, name, admin(), Box::new(move |client| Box::pin(ended(run(client)))))
    }

    /// Starts a program that authenticates as a ServiceAccount and is subject to RBAC.
    pub fn start_as<F, Fut>(&self, name: &str, (namespace, service_account): (&str, &str), run: F) -> Program
    where
        F: Fn(Client) -> Fut + Send + 'static,
        Fut: Future<Output: Ending + Send> + Send + 'static,
    {
        Program::start(
            &self.driver,
            name,
            account(namespace, service_account),
            Box::new(move |client| Box::pin(ended(run(client)))),
        )
    }

    /// Applies a CRD, such as `Ship::crd()`, and waits until it is served.
    ///
    /// # Panics
    /// If the API server rejects it, or does not serve it within a minute.
    pub async fn define(&self, definition: impl Serialize) {
        let definition = object::to_value(&definition).expect("a definition is an object");
        let name = definition["metadata"]["name"].str().to_owned();
        let path = format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{name}");
        let request = http::Request::patch(format!("{path}?fieldManager=simtest&force=true"))
            .header("content-type", "application/apply-patch+yaml")
            .body(object::json::to_vec(&definition))
            .expect("the path has only a name in it");
        let answer = self.client("simtest").request_text(request).await;
        answer.unwrap_or_else(|error| panic!("the API server rejected CRD {name}: {error}"));
        self.eventually(&format!("CRD {name} is established"), CRD_TIMEOUT, |view| {
            let definition = view.objects().get("customresourcedefinitions.apiextensions.k8s.io", "", &name);
            let conditions = definition.map(|definition| definition["status"]["conditions"].clone());
            let is_established = value!({"type": "Established", "status": "True"});
            conditions.unwrap_or_default().items().iter().any(|condition| {
                ["type", "status"].iter().all(|field| condition[*field] == is_established[*field])
            })
        })
        .await;
    }

    /// Returns the current state of the cluster.
    pub fn view(&self) -> View {
        View::new(self.driver.view())
    }

    /// Waits until a condition holds, checking it after every change.
    ///
    /// # Panics
    /// If it does not hold in time. The run fails with the message `what`.
    pub async fn eventually(&self, what: &str, within: Duration, holds: impl Fn(&View) -> bool) {
        let wait = async {
            while !holds(&self.view()) {
                self.driver.committed().await;
            }
        };
        let held = tokio::time::timeout(within, wait).await;
        assert!(held.is_ok(), "timed out after {within:?} waiting until {what}");
    }

    /// Injects an API fault until [`Sim::end_fault`] or the end of the scenario.
    pub fn fault(&self, fault: Fault) -> FaultId {
        self.driver.fault(fault)
    }

    /// Ends a fault, and returns how many times it fired.
    pub fn end_fault(&self, fault: FaultId) -> u64 {
        self.driver.end_fault(fault)
    }

    /// Holds back an object, requests, responses or a cache until the hold or the scenario ends.
    pub fn hold(&self, target: Target, hold: Hold) -> Rc<Holding> {
        self.driver.hold(target, hold)
    }

    /// Calls a function at the instant of an event, before any client can react to it. Dropping the returned
    /// guard cancels the call.
    pub fn when(&self, event: &Trigger, then: impl FnOnce() + 'static) -> Armed {
        event.arm(self.driver.world(), self.driver.control(), Box::new(|_| then()))
    }

    /// Returns whether this is the fault-free run of [`crate::Setup::same_as_faultless`]. In that run, the
    /// test itself must skip the faults that it injects through [`Self::control`].
    pub fn is_faultless(&self) -> bool {
        self.driver.is_faultless
    }

    /// Draws a number below `n` from the seed. `what` names the choice, so that removing one choice does not
    /// affect the others.
    ///
    /// # Panics
    /// If `n` is zero.
    pub fn choose(&self, what: &str, n: u64) -> u64 {
        self.driver.control().choose("test", what, n)
    }

    /// Returns the underlying simulation, for faults that have no method here: node crashes, clock drift and
    /// slow links.
    ///
    /// [`sim::Control::find`] finds a process by name, such as `kube-apiserver-0` or a program's name.
    pub fn control(&self) -> &sim::Control {
        self.driver.control()
    }
}

fn admin() -> User {
    User::new("admin", &["system:masters"])
}

fn account(namespace: &str, name: &str) -> User {
    let groups =
        ["system:serviceaccounts", &format!("system:serviceaccounts:{namespace}"), "system:authenticated"];
    User::new(&format!("system:serviceaccount:{namespace}:{name}"), &groups)
}
