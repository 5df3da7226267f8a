//! Evaluates the status of a Redis server, a cluster node or a Sentinel: <https://redis.io/docs/latest/commands/info/>.

use super::{Node, is_unavailable, text};
use crate::codes;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::format::bytes;
use crate::result::ProbeResult;
use report::{Outcome, count_of};

const HASH_SLOTS: u64 = 16384;

/// Text with `NAME:VALUE` lines, or with `NAME=VALUE` items in one value.
#[derive(Clone, Copy)]
struct Fields<'a>(&'a str);

impl<'a> Fields<'a> {
    fn text(self, name: &str) -> &'a str {
        let mut fields = self.0.split(['\r', '\n', ',']).filter_map(|field| field.split_once([':', '=']));
        fields.find(|(own, _)| *own == name).map_or("", |(_, value)| value)
    }

    fn number(self, name: &str) -> u64 {
        self.text(name).parse().unwrap_or_default()
    }
}

/// Runs a command for a health check. Returns `None`, and records `what` as not checked, if the user may not run it.
async fn read(
    node: &mut Node,
    context: &mut ProbeContext,
    words: &[&str],
    what: &str,
) -> Result<Option<String>, ProbeError> {
    let error = match node.run(words).await {
        Err(error) if is_unavailable(&error) => error,
        reply => return reply.map(|reply| Some(text(&reply))),
    };
    let user = if context.target.user.is_empty() { "default" } else { &context.target.user };
    let command = &words[..words.len().min(2)];
    let grant = match error.code() {
        Some(codes::SERVER_LOGIN) => format!("ACL SETUSER {user} +{}", command.join("|").to_lowercase()),
        _ => format!("the command {}, which this server has renamed or disabled", command.join(" ")),
    };
    context.result.add_not_checked(what, grant);
    Ok(None)
}

pub(super) async fn examine(node: &mut Node, context: &mut ProbeContext) -> Result<(), ProbeError> {
    read(node, context, &["PING"], "the response to PING").await?;
    let what = "memory, connections, persistence and replication";
    let Some(info) = read(node, context, &["INFO"], what).await? else { return Ok(()) };
    let info = Fields(&info);

    let result = &mut context.result;
    let role = if info.text("sentinel_masters").is_empty() { info.text("role") } else { "Sentinel" };
    result.add_fact(match info.text("valkey_version") {
        "" => format!("Redis {}, {role}", info.text("redis_version")),
        version => format!("Valkey {version}, {role}"),
    });
    if info.number("maxclients") > 0 {
        result.check_connections(info.number("connected_clients"), info.number("maxclients"), "");
    }

    if role == "Sentinel" {
        return examine_sentinel(node, context, info).await;
    }

    examine_data(info, result);
    check_replicas(context, "the master", info.number("connected_slaves"));

    // This field exists only if min-replicas-to-write is at least 1.
    if let (Ok(good), "master") = (info.text("min_slaves_good_slaves").parse::<u64>(), role) {
        let name = "min-replicas-to-write";
        let setting = read(node, context, &["CONFIG", "GET", name], name).await?;
        if good < setting.and_then(|setting| setting.lines().nth(1)?.parse().ok()).unwrap_or(1) {
            let good = count_of(good, "good replica");
            let title = format!("the master rejects writes, because it has {good}, fewer than {name}");
            context.result.add_finding(codes::SERVER_REPLICATION, title);
        }
    }

    if info.text("cluster_enabled") == "1"
        && let Some(cluster) = read(node, context, &["CLUSTER", "INFO"], "the cluster's hash slots").await?
    {
        let cluster = Fields(&cluster);
        let served = cluster.number("cluster_slots_ok");
        let state = cluster.text("cluster_state");
        if state != "ok" || served < HASH_SLOTS {
            let assigned = cluster.number("cluster_slots_assigned");
            let slots = format!("{assigned} assigned, {served} on working nodes, cluster_state is {state}");
            let title = format!("the Redis cluster does not serve all {HASH_SLOTS} hash slots ({slots})");
            context.result.add_finding(codes::SERVER_MEMBERS, title);
        }
    }

    Ok(())
}

async fn examine_sentinel(
    node: &mut Node,
    context: &mut ProbeContext,
    info: Fields<'_>,
) -> Result<(), ProbeError> {
    if info.number("sentinel_masters") == 0 {
        context.result.add_finding(codes::SERVER_MEMBERS, "the Sentinel monitors no master");
    }
    // master0:name=main,status=ok,address=10.0.0.7:6379,slaves=2,sentinels=3
    for line in info.0.lines() {
        let Some((_, fields)) = line.strip_prefix("master").and_then(|rest| rest.split_once(':')) else {
            continue;
        };
        let [name, status, address] = ["name", "status", "address"].map(|field| Fields(fields).text(field));
        let master = format!("master {name} at {address}");
        if status == "ok" {
            context.result.add_fact(&master);
        } else {
            context.result.add_finding(codes::SERVER_REPLICATION, format!("{master} is down ({status})"));
        }
        if let Err(error) = read(node, context, &["SENTINEL", "CKQUORUM", name], "the quorum").await {
            let Some(code) = error.code() else { return Err(error) };
            context.result.add_finding(code, format!("{master} cannot fail over: {error}"));
        }
        if context.target.option("replicas").is_some()
            && let Some(replicas) =
                read(node, context, &["SENTINEL", "REPLICAS", name], "the replicas").await?
        {
            check_replicas(context, &master, replicas.matches("\nflags\nslave\n").count() as u64);
        }
    }
    Ok(())
}

fn check_replicas(context: &mut ProbeContext, master: &str, connected: u64) {
    if let Some(wanted) = context.target.number::<u64>("replicas").filter(|wanted| connected < *wanted) {
        let title = format!("{master} has {}, expected {wanted}", count_of(connected, "connected replica"));
        context.result.add_finding(codes::SERVER_REPLICATION, title);
    }
}

/// Checks the memory, the link to the master and persistence.
fn examine_data(info: Fields<'_>, result: &mut ProbeResult) {
    let used = info.number("used_memory").saturating_sub(info.number("mem_not_counted_for_evict"));
    let limit = info.number("maxmemory");
    let policy = info.text("maxmemory_policy");
    // At its limit, Redis rejects writes unless it can evict a key. Each database has a line `db0:keys=7,expires=2`.
    let evictable = if policy.starts_with("volatile") { "expires" } else { "keys" };
    let mut databases = info.0.lines().filter_map(|line| line.strip_prefix("db")?.split_once(':'));
    let can_evict = policy != "noeviction" && databases.any(|(_, keys)| Fields(keys).number(evictable) > 0);
    let usage = |share| format!("memory usage is {share}% of maxmemory ({}, policy {policy})", bytes(limit));
    match used.saturating_mul(100).checked_div(limit) {
        Some(share @ 100..) if !can_evict => result.add_finding(codes::SERVER_MEMORY, usage(share)),
        Some(share @ 90..) if !can_evict => {
            result.add_finding_as(codes::SERVER_MEMORY, Outcome::Warn, usage(share))
        }
        Some(share) => result.add_fact(usage(share)),
        None => result.add_fact(format!("{} of memory used (no maxmemory)", bytes(used))),
    }
    if info.text("role") == "slave" && info.text("master_link_status") != "up" {
        let title = format!(
            "the replica is not connected to its master {} (master_link_status is down)",
            info.text("master_host")
        );
        result.add_finding(codes::SERVER_REPLICATION, title);
    }
    let written = ["rdb_last_bgsave_status", "aof_last_write_status", "aof_last_bgrewrite_status"];
    for name in written.into_iter().filter(|name| info.text(name) == "err") {
        result.add_finding(codes::SERVER_DISK, format!("the last write to disk failed ({name} is err)"));
    }
}
