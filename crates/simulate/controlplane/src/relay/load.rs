//! Applies the settings of the capacity model to real servers, and records what they do under load.

use super::http;
use super::session::Call;
use crate::capacity::{Account, Stopwatch};
use crate::costs::QueueKind;
use crate::world::World;
use apiserver::{HttpRequest, Verb};
use object::{ObjectExt, Value, json, value};
use sim::{Ctx, Instant};
use std::cell::Cell;

/// The label of background objects, which simulated components do not see.
pub const BACKGROUND_LABEL: &str = "seaworthy.dev/background";
/// The group that authorizes clients. Unlike `system:masters`, it does not exempt them from flow control.
pub const CLIENT_GROUP: &str = "seaworthy:clients";
/// The bytes of JSON that an environment variable adds to a pod, and to its managed fields.
const VARIABLE_BYTES: u64 = 66;
const MANAGED_VARIABLE_BYTES: u64 = 62;

/// Records the course of one request, if the run has a capacity.
pub(super) struct Meter {
    account: Option<Account>,
    stopwatch: Cell<Option<Stopwatch>>,
    sent: Instant,
    discards: bool,
}

/// Gives a request the user, the timeout and the object size that the capacity model assumes.
pub(super) fn prepare(call: &Call, http: &mut HttpRequest) -> Meter {
    let now = call.session.ctx.now();
    let Some(model) = call.world().capacity.get() else {
        return Meter { account: None, stopwatch: Cell::new(None), sent: now, discards: false };
    };
    let identity = model.identity(&call.session.client);
    let verb = call.request.verb;

    http.certificate_user.get_or_insert_with(|| {
        let mut user = identity.user.clone();
        user.groups.push(CLIENT_GROUP.into());
        user
    });
    if let Some(timeout) = identity.timeout.filter(|_| verb != Verb::Watch) {
        http::set_parameter(http, "timeout", &format!("{}ms", timeout.as_millis()));
    }

    let is_simulated_component = !call.is_http && !identity.discards;
    if is_simulated_component
        && matches!(verb, Verb::List | Verb::Watch)
        && model.background(&call.resource) > 0
    {
        let selector = format!("!{BACKGROUND_LABEL},{}", call.request.options.label_selector);
        http::set_parameter(http, "labelSelector", selector.trim_end_matches(','));
    }

    let size = model.capacity.objects.get(&*call.resource).and_then(|population| population.size);
    if let Some(size) = size.filter(|_| verb == Verb::Create && call.request.subresource.is_empty())
        && let Ok(object) = json::parse(&http.body)
    {
        http.body = json::to_vec(&padded(object, size, true));
    }

    let account = Account::new(model, &identity.label, verb, &call.resource);
    account.requested(now);
    let stopwatch = Cell::new(Some(account.stopwatch(&call.session.ctx)));
    Meter { account: Some(account), stopwatch, sent: now, discards: identity.discards }
}

impl Meter {
    /// Returns whether the client ignores the objects that it reads.
    pub(super) fn discards(&self) -> bool {
        self.discards
    }

    /// The time until the headers arrive stands for the wait in the server's queues, which cannot be seen from outside.
    pub(super) fn began_to_respond(&self, ctx: &Ctx, world: &World, code: u16) {
        let Some(account) = &self.account else { return };
        let now = ctx.now();

        world.work.measure(QueueKind::Server, now, 0, now.since(self.sent));
        if matches!(code, 429 | 504) {
            world.work.refuse(now);
        }
        if code == 429 {
            account.rejected(now);
            self.stopwatch.take().into_iter().for_each(Stopwatch::discard);
        }
    }

    pub(super) fn responded(&self, code: u16) {
        let Some(account) = &self.account else { return };
        account.stats.borrow_mut().served += u64::from(code < 500 && code != 429);
        drop(self.stopwatch.take());
    }
}

/// Returns an object that has grown to about `bytes` of JSON.
///
/// A pod gets environment variables, because many small fields cost more to decode than one long text.
pub fn padded(mut object: Value, bytes: u64, gets_managed_fields: bool) -> Value {
    let missing = bytes.saturating_sub(json::to_vec(&object).len() as u64);
    let mut containers = object["spec"]["containers"].items().to_vec();

    if let Some(first) = containers.first_mut() {
        let each = VARIABLE_BYTES + if gets_managed_fields { MANAGED_VARIABLE_BYTES } else { 0 };
        let added = (0..missing / each).map(|number| {
            value!({"name": format!("SETTING_{number:03}"), "value": format!("https://service-{number:03}.example/v1")})
        });
        let variables: Value = first["env"].items().iter().cloned().chain(added).collect();
        first.set(&["env"], variables);
        object.set(&["spec", "containers"], containers.into_iter().collect::<Value>());
    } else if missing > 0 && !object.kind().is_empty() {
        object.set(&["metadata", "annotations", "seaworthy.dev/padding"], "x".repeat(missing as usize));
    }
    object
}
