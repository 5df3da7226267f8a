//! A load generator: a client that sends requests at a fixed rate, regardless of response times.

use crate::machinery::{Purpose, Transport};
use crate::world::World;
use apiserver::{PatchType, Request, Verb};
use object::{GroupVersionResource, ObjectExt, Value, value};
use sim::{Control, Ctx};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

/// The user agent of load.
pub const LOAD_AGENT: &str = "(load)";
/// The annotation that updates change.
const ANNOTATION: &str = "seaworthy.dev/load";
/// The delay before a retry, as an overloaded server requests it.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Requests at a fixed rate.
#[derive(Clone, Debug, PartialEq)]
pub struct Traffic {
    /// Get, list or update.
    pub verb: Verb,
    /// The resource with its group.
    pub resource: String,
    /// Requests per second.
    pub per_second: u32,
    /// The timeout of a request.
    pub timeout: Duration,
    /// The number of retries.
    pub retries: u32,
}

/// A running load generator.
#[derive(Default)]
pub struct TrafficGenerator {
    /// The number of requests that it has initiated.
    pub wanted: Cell<u64>,
    /// Whether it has stopped initiating requests. Pending ones are still retried.
    pub is_over: Cell<bool>,
}

impl Traffic {
    /// Starts the client as a process.
    pub fn start(&self, control: &Control, process: &str) -> Rc<TrafficGenerator> {
        let sending = Rc::<TrafficGenerator>::default();
        let traffic = self.clone();
        let shared = sending.clone();
        control.spawn_process(process, move |ctx| traffic.clone().run(ctx, shared.clone()));
        sending
    }

    async fn run(self, ctx: Ctx, sending: Rc<TrafficGenerator>) {
        let Some(pause) = Duration::from_secs(1).checked_div(self.per_second) else { return };
        let world = ctx.world::<World>();
        // It represents many clients, which a load balancer spreads evenly.
        let transports: Vec<_> =
            world.servers.borrow().chunks(1).map(|one| Transport::new(&ctx, one)).collect();
        let agent = LOAD_AGENT.into();
        let mut round: Vec<Value> = Vec::new();
        for transport in transports.iter().cycle() {
            ctx.sleep(pause).await;
            if sending.is_over.get() {
                return std::future::pending().await;
            }
            if round.is_empty() {
                round.extend(world.snapshot().list(&*self.resource, None).cloned());
            }
            let Some(object) = round.pop() else { continue };
            sending.wanted.update(|wanted| wanted + 1);
            let request = Rc::new(self.request(&object, ctx.now().elapsed()).by(&agent));
            let limits = (self.timeout, self.retries);
            ctx.spawn("request", send(ctx.clone(), world.clone(), transport.clone(), request, limits));
        }
    }

    fn request(&self, object: &Value, now: Duration) -> Request {
        let (group, version) = schema::split_api_version(object.api_version());
        let resource =
            GroupVersionResource::new(group, version, self.resource.split('.').next().unwrap_or_default());
        match self.verb {
            Verb::Get => Request::get(&resource, object.namespace(), object.name()),
            // The generator ignores the items, and the server charges for all of them whatever the limit. Only
            // custom resources, whose groups contain a dot, may need a webhook for each.
            Verb::List => {
                Request::list(&resource, "").with(|options| options.limit = usize::from(!group.contains('.')))
            }
            _ => {
                let patch = value!({"metadata": {"annotations": {ANNOTATION: now.as_micros().to_string()}}});
                Request::patch(&resource, object.namespace(), object.name(), PatchType::Merge, patch)
            }
        }
    }
}

async fn send(
    ctx: Ctx,
    world: Rc<World>,
    transport: Rc<Transport>,
    request: Rc<Request>,
    (timeout, retries): (Duration, u32),
) {
    world.count(LOAD_AGENT, "load_wanted");
    for _ in 0..=retries {
        world.count(LOAD_AGENT, "load_sent");
        let answer = ctx.timeout(timeout, transport.send(&request, Purpose::Answer)).await;
        if matches!(answer, Ok(Ok((response, _))) if response.code != 429 && response.code < 500) {
            return;
        }
        ctx.sleep(RETRY_AFTER).await;
    }
}
