//! The entry point for clients outside the simulation.
//!
//! Each external program is represented by a simulated process of the same name, so that faults can delay,
//! reject and disconnect it like any other client. Its requests and responses travel over the simulated
//! network.
//!
//! This module must never know how a request arrived, nor the real time.

use crate::http_client::{HttpClient, HttpListener};
use crate::webhooks::{SERVING, WebhookRequest, WebhookResponse};
use crate::world::World;
use apiserver::HttpRequest;
use sim::sync::{Notify, oneshot};
use sim::{Control, Ctx, ProcessId};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// The maximum number of programs that get their own process; further ones share one.
const PROGRAMS_MAX: usize = 256;
/// The longest name of a process, in bytes.
const NAME_BYTES_MAX: usize = 63;
/// The name of programs without a `User-Agent`.
const NAMELESS: &str = "outside";

/// Handles a webhook request, responding now or later. It must not block.
pub type WebhookHandler = Rc<dyn Fn(WebhookRequest, oneshot::Sender<WebhookResponse>)>;

/// The state of an external program.
#[derive(Clone)]
struct ExternalProgram {
    client: Rc<HttpClient>,
    process: ProcessId,
    answerer: Rc<RefCell<Option<WebhookHandler>>>,
    /// Notified when the program starts to serve webhooks.
    answers: Rc<Notify>,
}

/// Sends external requests into the simulation. It may be used between runs of the kernel and from scheduled
/// callbacks.
pub struct Gateway {
    control: Control,
    servers: Rc<[String]>,
    programs: RefCell<BTreeMap<String, ExternalProgram>>,
    /// The client of each open request, by request ID.
    open_requests: Rc<RefCell<BTreeMap<u64, Rc<HttpClient>>>>,
}

impl Gateway {
    pub(crate) fn new(control: Control, servers: Rc<[String]>) -> Self {
        Self { control, servers, programs: RefCell::default(), open_requests: Rc::default() }
    }

    /// Sends a request on behalf of a program. `id` identifies it until the listener has received its last
    /// event.
    ///
    /// # Panics
    /// If the ID is in use.
    pub fn send_request(&self, id: u64, program: &str, request: HttpRequest, mut listener: HttpListener) {
        let client = self.known(program).client;
        self.open_requests.borrow_mut().insert(id, client.clone());
        let open_requests = self.open_requests.clone();
        let listen = move |event: crate::HttpEvent| {
            if event.is_last() {
                open_requests.borrow_mut().remove(&id);
            }
            listener(event);
        };
        client.send_request(id, request, Box::new(listen));
    }

    /// Acknowledges that the client has consumed watch events; see [`crate::EVENTS_UNREAD_MAX`].
    pub fn grant(&self, id: u64, events: u64) {
        if let Some(client) = self.open_requests.borrow().get(&id) {
            client.grant(id, events);
        }
    }

    /// Cancels a request. Its listener is not called again.
    pub fn cancel(&self, id: u64) {
        let client = self.open_requests.borrow_mut().remove(&id);
        if let Some(client) = client {
            client.cancel(id);
        }
    }

    /// Registers a program as the webhook server behind a Service, given by namespace and name, while its
    /// process runs.
    pub fn serve(&self, world: &World, program: &str, service: (&str, &str), answerer: WebhookHandler) {
        let known = self.known(program);
        let process = self.control.name(known.process).to_string();
        world.serving.borrow_mut().insert(process, Some((service.0.to_owned(), service.1.to_owned())));
        *known.answerer.borrow_mut() = Some(answerer);
        known.answers.notify_one();
    }

    /// Returns the process that represents a program, for faults that affect the whole program.
    pub fn process(&self, program: &str) -> ProcessId {
        self.known(program).process
    }

    fn known(&self, program: &str) -> ExternalProgram {
        let mut programs = self.programs.borrow_mut();
        let name = name_of(program);
        let is_known = programs.len() < PROGRAMS_MAX || programs.contains_key(&name);
        let name = if is_known { name } else { NAMELESS.to_owned() };
        if let Some(known) = programs.get(&name) {
            return known.clone();
        }
        let client = HttpClient::new(self.servers.clone());
        let answerer = Rc::<RefCell<Option<WebhookHandler>>>::default();
        let answers = Rc::new(Notify::named("webhooks"));
        // A program may have the same name as a simulated process.
        let taken = self.control.find(&name).is_some();
        let process = if taken { format!("{NAMELESS}-{name}") } else { name.clone() };
        let inner = client.clone();
        let answering = answerer.clone();
        let answers_of_process = answers.clone();
        let process = self.control.spawn_process(&process, move |ctx| {
            if ctx.incarnation() > 1 {
                // The open requests of an earlier incarnation are lost.
                inner.fail_all();
            }
            ctx.spawn("serving", serve_webhooks(ctx.clone(), answering.clone(), answers_of_process.clone()));
            inner.clone().keep_connected(ctx)
        });
        let known = ExternalProgram { client, process, answerer, answers };
        programs.insert(name, known.clone());
        known
    }
}

/// Forwards webhook requests to a program, once it serves any.
async fn serve_webhooks(ctx: Ctx, answerer: Rc<RefCell<Option<WebhookHandler>>>, answers: Rc<Notify>) {
    let answer = loop {
        if let Some(answer) = answerer.borrow().clone() {
            break answer;
        }
        answers.notified().await;
    };
    let listener = ctx.listen(SERVING);
    loop {
        let connection = listener.accept().await;
        let answer = answer.clone();
        ctx.spawn("question", async move {
            let Ok(question) = connection.recv().await else { return };
            let (sender, replied) = oneshot::channel();
            answer(question.take(), sender);
            if let Ok(replied) = replied.await {
                // The caller may have given up.
                let _ = connection.send::<WebhookResponse>(replied, "webhook");
            }
        });
    }
}

/// Derives a process name from a `User-Agent`: the part before the first slash, reduced to a valid name.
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
    fn programs_are_named_after_their_user_agent() {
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
