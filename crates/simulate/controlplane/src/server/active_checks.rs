//! Simulates the output of the pods of `seaworthy check --active`, the only real program known to run in
//! simulated containers.
//!
//! Requests go to the listening containers, and Services are resolved from this server's cache, as for
//! webhooks. NetworkPolicies are not enforced.

use super::process::ApiServer;
use crate::command::words;
use crate::dataplane::{Reachability, of_service};
use object::{GroupResource, ObjectExt, Value};
use store::Snapshot;

/// The suffix of a line that reports success.
const OK: &str = "ok";

/// Returns the arguments of the program, if it is ours.
fn arguments(container: &Value) -> Option<Vec<&str>> {
    match &words(container)[..] {
        [program, "canary", words @ ..] if program.ends_with("seaworthy") => Some(words.to_vec()),
        _ => None,
    }
}

impl ApiServer {
    /// Returns the log of an active check's pod; `None` for any other pod.
    pub(super) async fn active_check_log(&self, pod: &Value, container: &Value) -> Option<String> {
        let arguments = arguments(container)?;
        let resources = [("", "services"), ("discovery.k8s.io", "endpointslices"), ("", "pods")];
        let mut states = Vec::new();
        for (group, resource) in resources {
            states.push(self.cached(&GroupResource::new(group, resource), 0).await.ok()?);
        }
        let output = match arguments[..] {
            ["ask", ref questions @ ..] => {
                let line = |question: &&str| format!("{question}\t{}\n", self.check_url(&states, question));
                questions.iter().map(line).collect()
            }
            ["write", ..] => format!("{OK}\n"),
            ["read", folder] => {
                written(&states[2], pod, folder).unwrap_or_else(|| "error: no such file\n".to_owned())
            }
            // A volume of the simulation is never full.
            ["look", ref folders @ ..] => folders.iter().map(|folder| format!("{folder}\t1 1\n")).collect(),
            _ => String::new(),
        };
        Some(output)
    }

    /// Evaluates `reach=URL` or `miss=URL`.
    fn check_url(&self, states: &[Snapshot], question: &str) -> String {
        let (expectation, url) = question.split_once('=').unwrap_or_default();
        let place = url.trim_start_matches("http://").trim_end_matches('/');
        let (host, port) = place.rsplit_once(':').unwrap_or((place, "80"));
        let port = port.parse().unwrap_or_default();
        let plane = self.world.data_plane.borrow();
        let control = self.ctx.control();
        let reach = |address: &str, port| plane.reach(&control, address, port);
        let services = states[0].list("services", None);
        let is_target = |service: &&Value| {
            let name = format!("{}.{}.svc", service.name(), service.namespace());
            service["spec"]["clusterIP"] == host || name == host
        };
        let reachability = match services.into_iter().find(is_target) {
            None => reach(host, port),
            Some(service) => {
                let backends = of_service(&states[1], (service.namespace(), service.name()), port, &reach);
                let first = backends.into_iter().next().map(|backend| backend.reach);
                first.unwrap_or_else(|| Reachability::Refuses("it has no endpoint".to_owned()))
            }
        };
        match (reachability, expectation) {
            (Reachability::Answers, "miss") => "it answers".to_owned(),
            (Reachability::Answers, _) | (_, "miss") => OK.to_owned(),
            (Reachability::Refuses(reason) | Reachability::Silent(reason), _) => format!("connect: {reason}"),
        }
    }
}

/// Returns what a pod with the same PVC wrote to it.
fn written(pods: &Snapshot, reader: &Value, folder: &str) -> Option<String> {
    let claims = |pod: &Value| {
        let volumes = pod["spec"]["volumes"].items().iter();
        volumes
            .map(|volume| volume["persistentVolumeClaim"]["claimName"].str().to_owned())
            .collect::<Vec<_>>()
    };
    let text = |pod: &Value| match arguments(&pod["spec"]["containers"][0])?[..] {
        ["write", into, text] if into == folder && claims(pod) == claims(reader) => Some(text.to_owned()),
        _ => None,
    };
    pods.list("pods", Some(reader.namespace())).into_iter().find_map(text)
}
