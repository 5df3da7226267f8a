//! The handle of a run, by which a test looks at the cluster and does things to it.

use crate::process::{Life, Program};
use crate::setup::{Ending, ended};
use crate::stage::Stage;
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

/// How long a definition may take to be served.
const DEFINITION_PATIENCE: Duration = Duration::from_secs(60);

/// One run: a simulated cluster, its time and its faults.
///
/// Time is tokio's, and virtual: `tokio::time::sleep` of an hour takes as long as what happens in it.
#[derive(Clone)]
pub struct Sim {
    pub(crate) stage: Rc<Stage>,
}

impl fmt::Debug for Sim {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Sim(seed {}, at {:?})", self.seed(), self.now())
    }
}

impl Sim {
    /// Gives the seed of this run.
    pub fn seed(&self) -> u64 {
        self.stage.control().seed()
    }

    /// Gives the time since the run began.
    pub fn now(&self) -> Duration {
        self.stage.now()
    }

    /// Makes a client that may do everything, for the test's own requests. Faults know it by the name given here.
    pub fn client(&self, name: &str) -> Client {
        self.stage.judge().borrow_mut().expect_writes_of(name);
        self.stage.way().client(name, admin(), Life::begin())
    }

    /// Makes a client of a service account, which may do what its roles allow.
    pub fn client_of(&self, name: &str, namespace: &str, service_account: &str) -> Client {
        self.stage.way().client(name, account(namespace, service_account), Life::begin())
    }

    /// Starts a program, such as an operator, that may do everything; `run` is called anew whenever it starts again.
    pub fn start<F, Fut>(&self, name: &str, run: F) -> Program
    where
        F: Fn(Client) -> Fut + Send + 'static,
        Fut: Future<Output: Ending + Send> + Send + 'static,
    {
        Program::start(&self.stage, name, admin(), Box::new(move |client| Box::pin(ended(run(client)))))
    }

    /// Starts a program as a service account, which may do what its roles allow.
    pub fn start_as<F, Fut>(&self, name: &str, (namespace, service_account): (&str, &str), run: F) -> Program
    where
        F: Fn(Client) -> Fut + Send + 'static,
        Fut: Future<Output: Ending + Send> + Send + 'static,
    {
        Program::start(
            &self.stage,
            name,
            account(namespace, service_account),
            Box::new(move |client| Box::pin(ended(run(client)))),
        )
    }

    /// Applies the definition of a custom resource, such as `Ship::crd()`, and waits until it is served.
    ///
    /// # Panics
    /// If the server refuses it, or does not serve it within a minute.
    pub async fn define(&self, definition: impl Serialize) {
        let definition = object::to_value(&definition).expect("a definition is an object");
        let name = definition["metadata"]["name"].str().to_owned();
        let path = format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{name}");
        let request = http::Request::patch(format!("{path}?fieldManager=simtest&force=true"))
            .header("content-type", "application/apply-patch+yaml")
            .body(object::json::to_vec(&definition))
            .expect("the path has only a name in it");
        let answer = self.client("simtest").request_text(request).await;
        answer.unwrap_or_else(|error| panic!("the definition {name} is refused: {error}"));
        self.eventually(&format!("the definition {name} is served"), DEFINITION_PATIENCE, |view| {
            let definition = view.objects().get("customresourcedefinitions.apiextensions.k8s.io", "", &name);
            let conditions = definition.map(|definition| definition["status"]["conditions"].clone());
            let is_established = value!({"type": "Established", "status": "True"});
            conditions.unwrap_or_default().items().iter().any(|condition| {
                ["type", "status"].iter().all(|field| condition[*field] == is_established[*field])
            })
        })
        .await;
    }

    /// Looks at the cluster as it is now.
    pub fn view(&self) -> View {
        View::new(self.stage.view())
    }

    /// Waits until something holds, looked at after each change.
    ///
    /// # Panics
    /// If it does not hold in time: the run fails with `what`.
    pub async fn eventually(&self, what: &str, within: Duration, holds: impl Fn(&View) -> bool) {
        let wait = async {
            while !holds(&self.view()) {
                self.stage.committed().await;
            }
        };
        let held = tokio::time::timeout(within, wait).await;
        assert!(held.is_ok(), "after {within:?} it does not hold that {what}");
    }

    /// Puts a fault at the API in force, until [`Sim::end_fault`] or the end of the scenario.
    pub fn fault(&self, fault: Fault) -> FaultId {
        self.stage.fault(fault)
    }

    /// Ends a fault; gives how many times it mattered.
    pub fn end_fault(&self, fault: FaultId) -> u64 {
        self.stage.end_fault(fault)
    }

    /// Holds an object, requests, answers or a cache back, until that is ended or the scenario is.
    pub fn hold(&self, target: Target, hold: Hold) -> Rc<Holding> {
        self.stage.hold(target, hold)
    }

    /// Calls a function in the instant of an event, before anybody can act on it, unless what is given was dropped before.
    pub fn when(&self, event: &Trigger, then: impl FnOnce() + 'static) -> Armed {
        event.arm(self.stage.world(), self.stage.control(), Box::new(|_| then()))
    }

    /// Tells whether this is the run in which faults do nothing, see [`crate::Setup::same_as_faultless`]. What a test does by
    /// [`Self::control`] it has to leave out itself.
    pub fn is_faultless(&self) -> bool {
        self.stage.is_faultless
    }

    /// Draws a number below `n` from the seed. `what` names the choice, so that others stay when one is taken out.
    ///
    /// # Panics
    /// If `n` is zero.
    pub fn choose(&self, what: &str, n: u64) -> u64 {
        self.stage.control().choose("test", what, n)
    }

    /// Gives the simulation below, for what has no method here: nodes that die, clocks that drift, slow links.
    ///
    /// [`sim::Control::find`] finds a process by its name, such as `kube-apiserver-0` or that of a program.
    pub fn control(&self) -> &sim::Control {
        self.stage.control()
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
