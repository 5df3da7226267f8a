//! `--probe` without access to Secrets: reads the callers' logs, to see whether a login that works for a probe fails for them.

use crate::stages::Cluster;
use kubeclient::Client;
use object::Time;
use report::{CheckResult, Gap, GapKind, ObjectRef, ProbeRecord, ProbeStatus, plural};
use rules::SecretReader;
use rules::causes::Graph;
use std::collections::{BTreeMap, BTreeSet};
use view::logs::{LogName, Logs};

/// Adds a finding to the check of the calls for each caller that runs with old credentials.
pub(super) fn compare(cluster: &Cluster<'_>, results: &mut [CheckResult]) {
    let Some(check) = results.iter_mut().find(|check| check.probes.iter().any(is_login)) else { return };
    let view = cluster.loaded.view.recording();

    let mut readers = SecretReader::all(&view, &logged_in(&check.probes));
    if readers.is_empty() {
        return;
    }

    // A server logs the rejected logins of its clients in the same words.
    let logins = check.probes.iter().filter(|call| is_login(call));
    let services: BTreeSet<ObjectRef> = logins.filter_map(|call| call.server.clone()).collect();
    let servers = Graph::of(&view).dependencies(services);
    readers.retain(|reader| {
        !servers.contains(&ObjectRef::new("v1", "Pod", &reader.log.namespace, &reader.log.pod))
    });

    let logs = read(cluster, readers.iter().map(|reader| reader.log.clone()).collect());
    for mut finding in readers.iter().filter_map(|reader| reader.judge(&logs, view.now())) {
        if check.findings.iter().all(|known| known.identity != finding.identity) {
            finding.stages.clone_from(&check.stages);
            check.findings.push(finding);
        }
    }

    let errors: Vec<&String> = logs.values().filter_map(|log| log.as_ref().err()).collect();
    if let Some(error) = errors.first() {
        let subject = format!("the credentials in {}", plural(errors.len(), "running container"));
        check.gaps.push(Gap::new(GapKind::NotVerified, subject, format!("no log was read: {error}")));
    }
    check.judge();
}

fn is_login(call: &ProbeRecord) -> bool {
    call.url.split_once("://").is_some_and(|(scheme, _)| probe::caller::has_login(scheme))
}

/// Returns the callers whose logins have all passed, each with the time of its oldest result.
fn logged_in(calls: &[ProbeRecord]) -> BTreeMap<ObjectRef, Time> {
    let mut passed: BTreeMap<ObjectRef, Time> = BTreeMap::new();
    let mut others = BTreeSet::new();

    for call in calls.iter().filter(|call| is_login(call)) {
        let time = call.probed_at.as_deref().and_then(|time| Time::parse(time).ok());

        if let Some(time) = time.filter(|_| call.status == ProbeStatus::Passed) {
            let oldest = passed.entry(call.object.clone()).or_insert(time);
            *oldest = time.min(*oldest);
        } else {
            others.insert(&call.object);
        }
    }

    passed.retain(|caller, _| !others.contains(caller));
    passed
}

fn read(cluster: &Cluster<'_>, mut names: Vec<LogName>) -> Logs {
    let limit = rules::logs_max(&cluster.pipeline.config.parameters);
    let left_out = names.split_off(limit.min(names.len()));

    let mut logs: Logs = cluster.frontend.block_on(async {
        match Client::open(&cluster.input.access()).await {
            Ok(client) => source::read_logs(&client, &names).await,
            Err(error) => names.iter().map(|name| (name.clone(), Err(error.to_string()))).collect(),
        }
    });

    logs.extend(left_out.into_iter().map(|name| (name, Err(format!("log-health.containers is {limit}")))));
    logs
}
