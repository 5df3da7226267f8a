//! `--logs`: adds the logs of the selected pods to a view.

use crate::failure::Failure;
use crate::stages::Cluster;
use kubeclient::{Client, OpenError};
use object::ObjectExt;
use report::{Draft, Gap, GapKind, plural};
use std::sync::Arc;
use view::View;
use view::logs::LogName;

/// Returns the views of a cluster with logs, and records the logs that they lack.
pub(super) fn views_with_logs(cluster: &Cluster<'_>, draft: &mut Draft) -> Result<Vec<View>, Failure> {
    let all = &cluster.loaded.view;
    let mut wanted = rules::logs_to_read(all, |pod| cluster.scope.has_object(pod));
    let mut gaps = Vec::new();

    let logs = if let Some(access) = cluster.input.live() {
        // The API server asks the kubelet for a log, and waits in vain if the node is down.
        let is_down = |name: &mut LogName| {
            let pod = all.get("pods", &name.namespace, &name.pod);
            pod.and_then(|pod| all.get("nodes", "", pod.node_name())).is_some_and(|node| !node.is_ready())
        };
        let down = wanted.extract_if(.., is_down).count();
        if down > 0 {
            gaps.push(Gap::new(GapKind::Unreadable, plural(down, "container log"), "the node is NotReady"));
        }

        let limit = rules::logs_max(&cluster.pipeline.config.parameters);
        if wanted.len() > limit {
            let subject = plural(wanted.split_off(limit).len(), "container log");
            gaps.push(Gap::new(GapKind::Excluded, subject, format!("log-health.containers is {limit}")));
        }

        let read = cluster.frontend.block_on(async {
            let client = Client::open(&access).await?;
            Ok::<_, OpenError>(source::read_logs(&client, &wanted).await)
        });
        Arc::new(read.map_err(|error| Failure::unchecked(format!("cannot read the logs: {error}")))?)
    } else {
        let logs = all.logs().cloned().unwrap_or_default();
        let missing = wanted.iter().filter(|name| !name.is_previous && !logs.contains_key(name)).count();
        if missing > 0 {
            gaps.push(Gap::new(GapKind::NotInInput, plural(missing, "container log"), "the dump lacks them"));
        }
        logs
    };

    // No simulation uses the logs.
    draft.gaps.extend(gaps.into_iter().map(Gap::affecting_no_claim));

    Ok(cluster.views.iter().map(|view| view.clone().with_logs(logs.clone())).collect())
}
