//! The command that runs in a probe pod. It reads the configuration of each caller, finds the addresses in Secrets, and probes all calls.
//!
//! The pod has the variables of each container under a prefix and its files in a directory, so that none of them configures this program.

mod request;
mod wire;

pub(super) use request::{Part, Request, Response, prefix, root};

use super::Reach;
use super::plan::{PROBES_MAX, probe_of};
use object::{CollectMap, Time, Value, json, value};
use probe::caller::Callee;
use report::ObjectRef;
use rules::calls::{Call, CallGraph, Caller, Configuration, Server};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::time::Duration;
use view::View;

/// Runs a request with the environment and the files of this process, and returns the response.
pub(crate) async fn respond(request: &Value) -> String {
    let view = View::from_objects(
        request["services"].items().iter().map(wire::read_service),
        Time::from_unix_seconds(0),
    );
    let graph = CallGraph::of(&view);
    let mut agent = Agent { request, view: &view, graph, batch: probe::caller::Batch::default() };

    let parts: Vec<Value> = request["parts"].items().iter().map(|part| agent.add_part(part)).collect();
    let results = agent.batch.run(Duration::from_secs(request["patience"].int().unsigned_abs())).await;

    // A password such as `postgres` would otherwise be masked in the address too.
    let found = parts.iter().flat_map(|part| part["found"].items());
    redact::keep_visible(found.flat_map(|found| found.entries().map(|(_, text)| text.str())));

    let results: Value = results.iter().map(wire::write_result).collect();
    json::to_string(&value!({"parts": parts, "results": results})) + "\n"
}

struct Agent<'a> {
    request: &'a Value,
    /// The Services of the request.
    view: &'a View,
    graph: CallGraph<'a>,
    batch: probe::caller::Batch,
}

impl<'a> Agent<'a> {
    /// Adds the probes of one caller to the batch. Returns its part of the response, which refers to the results by their positions.
    fn add_part(&mut self, part: &'a Value) -> Value {
        let caller = Caller {
            workload: ObjectRef::of(part),
            object: part,
            metadata: &part["metadata"],
            spec: &part["spec"],
        };
        let calls = part["calls"].items();

        let mut known: BTreeSet<String> =
            part["known"].items().iter().map(|name| name.str().to_owned()).collect();
        let mut positions = vec![Value::Null; calls.len()];
        let mut all_found = Vec::new();

        for container in caller.spec["containers"].items() {
            let configuration = read_configuration(container);
            for (call, position) in calls.iter().zip(&mut positions) {
                if call["container"] == container["name"] {
                    *position = self.batch.add(wire::read_callee(call), &configuration).into();
                }
            }

            let addresses = if container["search"].bool() { configuration.addresses() } else { Vec::new() };
            for (source, found) in addresses {
                let Some(call) = self.graph.found_later(&caller, container, &source, &found) else {
                    continue;
                };
                if !known.insert(request::endpoint(self.view, &call)) {
                    continue;
                }

                let mut entry = wire::write_found(&source, &found).with(&["container"], &container["name"]);
                if let Some(callee) = self.callee(part, call).filter(|_| all_found.len() < PROBES_MAX) {
                    entry.set(&["result"], self.batch.add(callee, &configuration));
                }
                all_found.push(entry);
            }
        }

        value!({"calls": positions, "found": all_found})
    }

    /// Decides about a call as the plan would have, had it been able to read the Secret.
    fn callee(&self, part: &Value, call: Call<'a>) -> Option<Callee> {
        let origin = call.origin.to_string();
        let skips_login = part["withoutLogin"].items().iter().any(|listed| listed.str() == origin);
        let endpoints =
            if let Server::Service(service) = call.server { wire::count(&service["endpoints"]) } else { 0 };

        let reach = if self.request["external"].bool() { Reach::External } else { Reach::Cluster };
        let probe = probe_of(self.view, call, reach, self.request["partial"].bool()).ok()?;
        Some(Callee { skips_login, endpoints, ..probe.callee })
    }
}

fn read_configuration(container: &Value) -> Configuration {
    let variables = std::env::vars_os().filter_map(|(name, value)| {
        let name = name.to_str()?.strip_prefix(container["prefix"].as_str()?)?;
        Some((name.to_owned(), value.into_string().ok()?))
    });

    let mut files = BTreeMap::new();
    read_files(Path::new(container["root"].str()), "", &mut files);
    Configuration::new(container, variables.collect_map(), files)
}

/// Adds the text files below a directory, which the caller has at `path`.
fn read_files(directory: &Path, path: &str, files: &mut BTreeMap<String, String>) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let path = format!("{path}/{name}");

        // The files of a volume are links into the kubelet's directory `..data`.
        if name.starts_with("..") {
            continue;
        }

        if entry.path().is_dir() {
            read_files(&entry.path(), &path, files);
        } else if let Ok(text) = fs::read_to_string(entry.path()) {
            files.insert(path, text);
        }
    }
}

#[cfg(test)]
mod tests;
