//! The way in from outside the simulation: clients that are no part of it ask its API servers.
//!
//! Each program outside is a process inside, named after it, so that faults can hold up, refuse and cut it as any other
//! client. Its requests and what it hears travel over the simulated network.
//!
//! This module must never know how a request came in, nor what time it is there.

use crate::http_client::{HttpClient, Listener};
use crate::webhooks::{Question, Replied, SERVING};
use crate::world::World;
use apiserver::HttpRequest;
use sim::sync::{Notify, oneshot};
use sim::{Control, Ctx, ProcessId};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// The most programs that are told apart; those beyond share one process.
const PROGRAMS_MAX: usize = 256;
/// The longest name of a process, in bytes.
const NAME_BYTES_MAX: usize = 63;
/// What programs are called that do not say what they are.
const NAMELESS: &str = "outside";

/// Answers a webhook's question, now or later. It must not wait.
pub type Answerer = Rc<dyn Fn(Question, oneshot::Sender<Replied>)>;

/// What is known of a program.
#[derive(Clone)]
struct Known {
    client: Rc<HttpClient>,
    process: ProcessId,
    answerer: Rc<RefCell<Option<Answerer>>>,
    /// Told when it begins to answer.
    answers: Rc<Notify>,
}

/// The way in. It may be used between runs of the kernel, and from calls at an instant.
pub struct Gateway {
    control: Control,
    servers: Rc<[String]>,
    programs: RefCell<BTreeMap<String, Known>>,
    /// Who asked what, by the number that the caller gave it.
    asked: Rc<RefCell<BTreeMap<u64, Rc<HttpClient>>>>,
}

impl Gateway {
    /// Makes a way in to API servers.
    pub(crate) fn new(control: Control, servers: Rc<[String]>) -> Self {
        Self { control, servers, programs: RefCell::default(), asked: Rc::default() }
    }

    /// Sends a request of a program; `id` names it until the listener has heard the last.
    ///
    /// # Panics
    /// If the number is in use.
    pub fn ask(&self, id: u64, program: &str, request: HttpRequest, mut listener: Listener) {
        let client = self.known(program).client;
        self.asked.borrow_mut().insert(id, client.clone());
        let asked = self.asked.clone();
        let listen = move |heard: crate::Heard| {
            if heard.is_last() {
                asked.borrow_mut().remove(&id);
            }
            listener(heard);
        };
        client.ask(id, request, Box::new(listen));
    }

    /// Says that whoever watches has taken events; see [`crate::EVENTS_UNREAD_MAX`].
    pub fn grant(&self, id: u64, events: u64) {
        if let Some(client) = self.asked.borrow().get(&id) {
            client.grant(id, events);
        }
    }

    /// Says that nobody waits any more; the listener hears nothing from now on.
    pub fn cancel(&self, id: u64) {
        let client = self.asked.borrow_mut().remove(&id);
        if let Some(client) = client {
            client.cancel(id);
        }
    }

    /// Has a program answer the webhooks of a Service, by its namespace and name, for as long as its process runs.
    pub fn serve(&self, world: &World, program: &str, service: (&str, &str), answerer: Answerer) {
        let known = self.known(program);
        let process = self.control.name(known.process).to_string();
        world.serving.borrow_mut().insert(process, Some((service.0.to_owned(), service.1.to_owned())));
        *known.answerer.borrow_mut() = Some(answerer);
        known.answers.notify_one();
    }

    /// Gives the process that stands for a program inside, for what befalls the program as a whole.
    pub fn process(&self, program: &str) -> ProcessId {
        self.known(program).process
    }

    fn known(&self, program: &str) -> Known {
        let mut programs = self.programs.borrow_mut();
        let name = name_of(program);
        let is_known = programs.len() < PROGRAMS_MAX || programs.contains_key(&name);
        let name = if is_known { name } else { NAMELESS.to_owned() };
        if let Some(known) = programs.get(&name) {
            return known.clone();
        }
        let client = HttpClient::new(self.servers.clone());
        let (answerer, answers) =
            (Rc::<RefCell<Option<Answerer>>>::default(), Rc::new(Notify::named("webhooks")));
        // A program may be called like a process of the simulation.
        let taken = self.control.find(&name).is_some();
        let process = if taken { format!("{NAMELESS}-{name}") } else { name.clone() };
        let (inner, answering, told) = (client.clone(), answerer.clone(), answers.clone());
        let process = self.control.spawn_process(&process, move |ctx| {
            if ctx.incarnation() > 1 {
                // What an earlier incarnation waited for is gone with it.
                inner.lose_all();
            }
            ctx.spawn("serving", take_questions(ctx.clone(), answering.clone(), told.clone()));
            inner.clone().keep_connected(ctx)
        });
        let known = Known { client, process, answerer, answers };
        programs.insert(name, known.clone());
        known
    }
}

/// Takes the questions of webhooks to a program, once it answers any.
async fn take_questions(ctx: Ctx, answerer: Rc<RefCell<Option<Answerer>>>, answers: Rc<Notify>) {
    let answer = loop {
        if let Some(answer) = answerer.borrow().clone() {
            break answer;
        }
        answers.notified().await;
    };
    let listener = ctx.listen(SERVING);
    loop {
        let (connection, answer) = (listener.accept().await, answer.clone());
        ctx.spawn("question", async move {
            let Ok(question) = connection.recv().await else { return };
            let (sender, replied) = oneshot::channel();
            answer(question.take(), sender);
            if let Ok(replied) = replied.await {
                // Whoever asked may have given up.
                let _ = connection.send::<Replied>(replied, "webhook");
            }
        });
    }
}

/// Gives the name of a program from its `User-Agent`: what stands before the first slash, as far as names may.
fn name_of(user_agent: &str) -> String {
    let program = user_agent.split(['/', ' ']).next().unwrap_or_default();
    let allowed = |c: &char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    let name: String = program.chars().filter(allowed).take(NAME_BYTES_MAX).collect();
    if name.is_empty() { NAMELESS.to_owned() } else { name }
}

#[cfg(test)]
mod tests {
    use super::name_of;

    #[test]
    fn programs_are_named_by_what_they_call_themselves() {
        let names = [
            ("kubectl/v1.36.3 (linux/amd64) kubernetes/0123456", "kubectl"),
            ("Python-urllib/3.13", "Python-urllib"),
            ("Mozilla/5.0 (X11)", "Mozilla"),
            ("curl", "curl"),
            ("", "outside"),
            ("/v1", "outside"),
            ("über programm", "ber"),
        ];
        for (user_agent, name) in names {
            assert_eq!(name_of(user_agent), name, "{user_agent:?}");
        }
        assert_eq!(name_of(&"x".repeat(100)).len(), 63);
    }
}
