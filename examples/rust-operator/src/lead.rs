//! Leader election by a Lease, as client-go does it: of several instances one acts.

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::Client;
use kube::api::{Api, ObjectMeta, PostParams};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const NAME: &str = "backup-operator";
/// How long a leader may be silent until another takes over, how long it tries, and how often.
const LEASE: Duration = Duration::from_secs(15);
const DEADLINE: Duration = Duration::from_secs(10);
const RETRY: Duration = Duration::from_secs(2);

/// Waits until this instance leads, then does the work until that is over or the lease is lost.
pub async fn lead(client: Client, identity: &str, work: impl Future<Output = ()>) {
    let leases = Api::<Lease>::default_namespaced(client);
    // A lease that somebody else holds is theirs until it has not changed for as long as it lasts, by the clock here.
    let mut seen: (Option<LeaseSpec>, Instant) = (None, Instant::now());
    while !hold(&leases, identity, &mut seen).await {
        sleep(RETRY).await;
    }
    let renew = async {
        let mut renewed = Instant::now();
        while renewed.elapsed() < DEADLINE {
            sleep(RETRY).await;
            if hold(&leases, identity, &mut seen).await {
                renewed = Instant::now();
            }
        }
    };
    tokio::select! {
        () = renew => {}
        () = work => {}
    }
}

/// Takes the lease or renews it, and tells whether that worked.
async fn hold(leases: &Api<Lease>, identity: &str, seen: &mut (Option<LeaseSpec>, Instant)) -> bool {
    let Ok(Ok(found)) = timeout(DEADLINE, leases.get_opt(NAME)).await else { return false };
    let now = MicroTime(Timestamp::now());
    let mut spec = LeaseSpec {
        holder_identity: Some(identity.to_owned()),
        lease_duration_seconds: Some(LEASE.as_secs() as i32),
        acquire_time: Some(now.clone()),
        renew_time: Some(now),
        ..LeaseSpec::default()
    };
    let Some(mut lease) = found else {
        let metadata = ObjectMeta { name: Some(NAME.to_owned()), ..ObjectMeta::default() };
        let lease = Lease { metadata, spec: Some(spec) };
        return matches!(timeout(DEADLINE, leases.create(&PostParams::default(), &lease)).await, Ok(Ok(_)));
    };
    if seen.0 != lease.spec {
        *seen = (lease.spec.clone(), Instant::now());
    }
    let before = lease.spec.take().unwrap_or_default();
    if before.holder_identity.as_deref() == Some(identity) {
        spec.acquire_time = before.acquire_time;
    } else if seen.1.elapsed() < LEASE {
        return false;
    }
    lease.spec = Some(spec);
    // The revision that was read goes along: of two who take it at once, one is refused.
    matches!(timeout(DEADLINE, leases.replace(NAME, &PostParams::default(), &lease)).await, Ok(Ok(_)))
}
