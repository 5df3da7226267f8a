//! Renews the Leases of a copy that real clients read.

use super::StandIns;
use crate::constants::{NODE_BURST, NODE_QPS};
use crate::kinds::LEASES;
use crate::machinery::{Client, Transport};
use object::{Time, value};
use sim::Ctx;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

pub(super) const PROCESS: &str = "lease-holders";
/// Much longer than the usual lease duration of 15 s, so that a real controller can still win the leader election.
const PERIOD: Duration = Duration::from_secs(120);

/// Renews each Lease for as long as it has the holder that it has in the dump.
pub(super) async fn renew(ctx: Ctx, transport: Rc<Transport>, stand_ins: Arc<StandIns>) {
    let client = Client::new(&ctx, &transport, PROCESS, NODE_QPS, NODE_BURST);
    loop {
        ctx.sleep(PERIOD).await;
        for (key, holder) in &stand_ins.leases {
            let Ok(lease) = client.get(&LEASES, &key.namespace, &key.name).await else { continue };
            if lease["spec"]["holderIdentity"].str() == &**holder {
                let patch = value!({
                    "metadata": {"resourceVersion": &lease["metadata"]["resourceVersion"]},
                    "spec": {"renewTime": Time::from_nanos(ctx.wall()).rfc3339_micros()},
                });
                // After a conflict or an error, the next period retries.
                drop(client.merge_patch(&LEASES, &key.namespace, &key.name, "", patch).await);
            }
        }
    }
}
