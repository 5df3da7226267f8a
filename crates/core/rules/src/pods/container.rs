//! The containers of a pod, each with its status and its role.

use object::{ObjectExt, Time, Value};
use report::{Code, ObjectRef, Outcome};

use super::symptom::Symptom;
use crate::age::{Age, created_at};
use crate::context::CheckContext;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ContainerRole {
    /// Runs once before the others.
    Init,
    /// An init container that keeps running: `restartPolicy: Always` (KEP-753).
    Sidecar,
    /// Runs as long as the pod.
    Main,
}

/// A container with its pod and the pod's workload.
#[derive(Clone, Copy)]
pub(super) struct ContainerRef<'p, 'a> {
    pub(super) pod: &'a Value,
    pub(super) owner: &'p ObjectRef,
    pub(super) container: &'p Container<'a>,
}

impl<'a> ContainerRef<'_, 'a> {
    /// Creates a symptom for this container. Its subject is part of the finding's identity, and must not change.
    pub(super) fn symptom(&self, code: Code, outcome: Outcome, title: String) -> Symptom<'a> {
        let subject = format!("{} {}", self.container.noun(), self.container.name);
        let mut symptom = Symptom::new(self.pod, code, outcome, self.owner, title).subject(subject);
        symptom.is_of_container = true;
        symptom
    }

    /// Names the container in a message: `init container "migrate"`.
    pub(super) fn named(&self) -> String {
        format!("{} {:?}", self.container.noun(), self.container.name)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Container<'a> {
    pub(super) name: &'a str,
    pub(super) role: ContainerRole,
    pub(super) spec: &'a Value,
    pub(super) status: &'a Value,
    /// `initContainerStatuses` or `containerStatuses`.
    list: &'static str,
    index: usize,
    /// `initContainers` or `containers`.
    spec_list: &'static str,
    spec_index: usize,
}

impl<'a> Container<'a> {
    /// Returns the JSON pointer of a status field.
    pub(super) fn pointer(&self, field: &str) -> String {
        format!("/status/{}/{}/{field}", self.list, self.index)
    }

    /// Returns the JSON pointer of a spec field.
    pub(super) fn spec_pointer(&self, field: &str) -> String {
        format!("/spec/{}/{}/{field}", self.spec_list, self.spec_index)
    }

    fn noun(&self) -> &'static str {
        match self.role {
            ContainerRole::Init => "init container",
            ContainerRole::Sidecar => "sidecar",
            ContainerRole::Main => "container",
        }
    }

    pub(super) fn waiting(&self) -> &'a Value {
        &self.status["state"]["waiting"]
    }

    pub(super) fn waiting_reason(&self) -> &'a str {
        self.waiting()["reason"].str()
    }

    pub(super) fn running_since(&self) -> Option<Time> {
        self.status["state"]["running"]["startedAt"].as_time()
    }

    pub(super) fn is_running(&self) -> bool {
        !self.status["state"]["running"].is_null()
    }

    pub(super) fn restarts(&self) -> u64 {
        u64::try_from(self.status["restartCount"].int()).unwrap_or(0)
    }

    pub(super) fn is_ready(&self) -> bool {
        self.status["ready"].bool()
    }

    /// Returns the most recent termination, from `state` or `lastState`, with its JSON pointer.
    pub(super) fn last_end(&self) -> Option<(&'a Value, String)> {
        let ends = ["state", "lastState"].map(|field| (field, &self.status[field]["terminated"]));
        let (field, end) = ends.into_iter().find(|(_, end)| !end.is_null())?;
        Some((end, self.pointer(&format!("{field}/terminated"))))
    }

    /// Returns the container's own restart policy, or else the pod's (KEP-5307, on by default since 1.35).
    pub(super) fn restart_policy(&self, pod: &'a Value) -> &'a str {
        self.spec["restartPolicy"].as_str().or(pod["spec"]["restartPolicy"].as_str()).unwrap_or("Always")
    }

    /// Returns whether the container completed and will not restart.
    pub(super) fn is_done(&self, pod: &Value) -> bool {
        let ended = &self.status["state"]["terminated"];
        let succeeded = !ended.is_null() && ended["exitCode"].int() == 0;
        match self.role {
            ContainerRole::Sidecar => false,
            ContainerRole::Init => succeeded,
            ContainerRole::Main => succeeded && matches!(self.restart_policy(pod), "Never" | "OnFailure"),
        }
    }
}

/// Returns a pod's containers in start order, without ephemeral containers.
pub(super) fn containers(pod: &Value) -> Vec<Container<'_>> {
    let lists = [("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")];
    let mut all = Vec::new();
    for (specs, list) in lists {
        let statuses = pod["status"][list].items();
        for (spec_index, spec) in pod["spec"][specs].items().iter().enumerate() {
            let name = spec["name"].str();
            let Some(index) = statuses.iter().position(|status| status["name"] == name) else { continue };
            let role = match (specs, spec["restartPolicy"].str()) {
                ("containers", _) => ContainerRole::Main,
                (_, "Always") => ContainerRole::Sidecar,
                _ => ContainerRole::Init,
            };
            let status = &statuses[index];
            all.push(Container { name, role, spec, status, list, index, spec_list: specs, spec_index });
        }
    }
    all
}

/// Returns since when the pod is not Ready, if it is not and a timestamp says so.
pub(super) fn unready_since(pod: &Value) -> Option<Time> {
    let ready = pod.condition("Ready");
    if ready["status"] == "True" {
        return None;
    }
    ready["lastTransitionTime"].as_time().or_else(|| created_at(pod))
}

/// Returns how long the pod has not been Ready, or `None` if it is Ready.
pub(super) fn unready(context: &CheckContext<'_>, pod: &Value) -> Option<Age> {
    (!pod.is_ready()).then(|| context.since(unready_since(pod)))
}

/// Formats the exit code and the reason of a `terminated` state: `code 1 (Error)`.
pub(super) fn exit_status(terminated: &Value) -> String {
    format!("code {} ({})", terminated["exitCode"].int(), terminated["reason"].as_str().unwrap_or("Error"))
}
