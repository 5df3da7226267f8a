//! The TCP connections and DNS lookups of a guest, and the calls to a guest that plays a container.
//!
//! The guest asks for them with requests to the host `seaworthy` (`guests/go/seaworthy/sockets.go`). A connection has the
//! ID of its request, and what the peer sends is the body of the response.

use crate::frames::HostMessage;
use crate::process::Mailbox;
use apiserver::HttpRequest;
use controlplane::{
    ContainerReply, DialError, POD_PORT, PlayedContainer, ProgramContext, RequestEvent, Segment, World,
};
use object::ObjectExt;
use sim::sync::oneshot;
use sim::{Closed, Connection, Ctx};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

/// The host that stands for the simulation itself.
pub(crate) const HOST: &str = "seaworthy";

const OK: u16 = 200;
const REFUSED: u16 = 502;
const TIMED_OUT: u16 = 504;

#[derive(Default)]
pub(crate) struct Sockets {
    /// By the ID of the guest's request.
    open: RefCell<BTreeMap<u32, Socket>>,
    /// The connections that the guest has yet to accept, and the kubelet's calls that it has yet to answer, by their IDs.
    offered: RefCell<BTreeMap<u32, Connection>>,
    calls: RefCell<BTreeMap<u32, oneshot::Sender<ContainerReply>>>,
    last_call: Cell<u32>,
}

#[derive(Default)]
struct Socket {
    /// `None` until it is established.
    connection: Option<Rc<Connection>>,
    /// How many of the two directions have ended.
    ended: u8,
}

impl Sockets {
    /// Sends bytes to the peer of a connection. No bytes end this direction.
    pub(crate) fn send(&self, id: u32, bytes: Vec<u8>) {
        let connection = self.open.borrow().get(&id).and_then(|socket| socket.connection.clone());
        let is_end = bytes.is_empty();

        // The task that receives reports a broken connection.
        let _ = connection.map(|it| it.send(if is_end { Segment::End } else { Segment::Data(bytes) }, "tcp"));
        if is_end {
            self.end_direction(id);
        }
    }

    fn end_direction(&self, id: u32) {
        let ended = self.open.borrow_mut().get_mut(&id).map(|socket| {
            socket.ended += 1;
            socket.ended
        });
        if ended == Some(2) {
            self.close(id);
        }
    }

    pub(crate) fn close(&self, id: u32) {
        let socket = self.open.borrow_mut().remove(&id);
        if let Some(connection) = socket.and_then(|socket| socket.connection) {
            connection.close();
        }
    }

    /// Takes the guest's reply to a call. To an offered connection, it replies only if nothing listens on the port.
    pub(crate) fn replied(&self, id: u32, reply: ContainerReply) {
        self.offered.borrow_mut().remove(&id);

        let caller = self.calls.borrow_mut().remove(&id);
        // The caller may have timed out.
        let _ = caller.map(|caller| caller.send(reply));
    }

    fn next_id(&self) -> u32 {
        self.last_call.set(self.last_call.get().wrapping_add(1));
        self.last_call.get()
    }
}

/// Handles a request to [`HOST`].
pub(crate) fn handle(
    ctx: &Ctx,
    id: u32,
    request: &HttpRequest,
    place: &ProgramContext,
    mailbox: &Rc<Mailbox>,
) {
    let argument = String::from_utf8_lossy(&request.body);
    let own = place.container.as_deref().filter(|container| is_own_name(container, &argument));

    match &*request.target {
        "/lookup" => {
            let own = own.map(|container| vec![container.address.clone()]);
            let addresses = own.unwrap_or_else(|| place.world.lookup(&argument, &mailbox.namespace));
            respond(mailbox, id, OK, &addresses.join(" "));
        }
        "/played" => {
            let is_played = own.is_some() || place.world.is_played(&argument, &mailbox.namespace);
            respond(mailbox, id, OK, &is_played.to_string());
        }
        "/connect" => {
            let Ok(address) = argument.parse() else { return respond(mailbox, id, REFUSED, "") };
            mailbox.sockets.open.borrow_mut().insert(id, Socket::default());

            let client = place.container.clone();
            ctx.spawn(
                "tcp",
                connect(ctx.clone(), place.world.clone(), (id, address), client, mailbox.clone()),
            );
        }
        "/accept" => {
            let offered =
                argument.parse().ok().and_then(|call| mailbox.sockets.offered.borrow_mut().remove(&call));
            let Some(connection) = offered else { return respond(mailbox, id, REFUSED, "") };
            mailbox.sockets.open.borrow_mut().insert(id, Socket::default());

            let _ = connection.send(Segment::Accepted, "accepted");
            ctx.spawn("tcp", receive(ctx.clone(), place.world.clone(), id, connection, mailbox.clone()));
        }
        _ => respond(mailbox, id, REFUSED, ""),
    }
}

/// Returns whether a name is in the pod's `/etc/hosts`, which does not wait for the pod to be ready.
fn is_own_name(container: &PlayedContainer, name: &str) -> bool {
    let pod = &container.pod;
    let hostname = pod["spec"]["hostname"].as_str().unwrap_or(pod.name());
    let full = format!("{hostname}.{}.{}.svc.cluster.local", pod["spec"]["subdomain"].str(), pod.namespace());
    name == hostname || name == full
}

fn respond(mailbox: &Mailbox, id: u32, code: u16, body: &str) {
    mailbox.put(&HostMessage::Head { id, code, headers: &[] });
    mailbox.put(&HostMessage::Body { id, bytes: body.as_bytes() });
    mailbox.put(&HostMessage::End { id });
}

async fn connect(
    ctx: Ctx,
    world: Rc<World>,
    (id, address): (u32, std::net::SocketAddr),
    client: Option<Rc<PlayedContainer>>,
    mailbox: Rc<Mailbox>,
) {
    // The guest may have cancelled the request before this task started.
    let is_recorded = client.is_none() && mailbox.sockets.open.borrow().contains_key(&id);
    let _open =
        is_recorded.then(|| world.open_request(&ctx, id, &address.ip().to_string(), address.port().into()));

    match world.dial(&ctx, address, client.as_deref()).await {
        Ok(connection) => receive(ctx.clone(), world.clone(), id, connection, mailbox).await,
        Err(error) => {
            let is_timeout = matches!(error, DialError::TimedOut { .. });
            let event = if is_timeout { RequestEvent::Abandoned } else { RequestEvent::Ended };
            world.record_request_event(&ctx, id, event);

            mailbox.sockets.close(id);
            respond(&mailbox, id, if is_timeout { TIMED_OUT } else { REFUSED }, "");
        }
    }
}

/// Tells the guest that a connection is established, and passes on what arrives until it is closed.
async fn receive(ctx: Ctx, world: Rc<World>, id: u32, connection: Connection, mailbox: Rc<Mailbox>) {
    let sockets = &mailbox.sockets;
    let connection = Rc::new(connection);
    match sockets.open.borrow_mut().get_mut(&id) {
        Some(socket) => socket.connection = Some(connection.clone()),
        // The guest has given up.
        None => return,
    }
    world.record_request_event(&ctx, id, RequestEvent::Connected);
    mailbox.put(&HostMessage::Head { id, code: OK, headers: &[] });

    let closed = loop {
        match connection.recv().await.map(sim::Message::take) {
            Ok(Segment::Data(bytes)) => {
                world.record_request_event(&ctx, id, RequestEvent::Received(&bytes));
                mailbox.put(&HostMessage::Body { id, bytes: &bytes });
            }
            Ok(Segment::End) => {
                world.record_request_event(&ctx, id, RequestEvent::Ended);
                mailbox.put(&HostMessage::End { id });
                sockets.end_direction(id);
            }
            Ok(Segment::Open { .. } | Segment::Accepted) => {}
            Err(closed) => break closed,
        }
    };

    sockets.close(id);
    match closed {
        Closed::ByPeer => mailbox.put(&HostMessage::End { id }),
        Closed::Reset => mailbox.put(&HostMessage::Lost { id }),
        _ => {}
    }
}

/// Offers each connection to the container's ports to the guest.
pub(crate) async fn listen(ctx: Ctx, mailbox: Rc<Mailbox>) {
    let listener = ctx.listen(POD_PORT);
    loop {
        let connection = listener.accept().await;
        let mailbox = mailbox.clone();
        ctx.spawn("tcp-open", async move {
            let Ok(Segment::Open { port, from }) = connection.recv().await.map(sim::Message::take) else {
                return;
            };
            let id = mailbox.sockets.next_id();
            mailbox.sockets.offered.borrow_mut().insert(id, connection);
            mailbox.put(&HostMessage::Offer { id, port, from: &from });
        });
    }
}

/// Passes the kubelet's probes and commands to the guest.
pub(crate) async fn forward_calls(container: Rc<PlayedContainer>, mailbox: Rc<Mailbox>) {
    loop {
        let (call, caller) = container.next_call().await;
        let id = mailbox.sockets.next_id();
        mailbox.sockets.calls.borrow_mut().insert(id, caller);
        mailbox.put(&HostMessage::Call { id, call: &call });
    }
}
