//! The user and groups as which a container accesses its volumes, so that a test pod can be denied what it is denied.

use object::Value;
use std::collections::BTreeSet;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Identity {
    /// `None` for root, as which no test pod runs, and if only the image knows the user.
    pub user: Option<i64>,
    pub group: Option<i64>,
    /// It includes `fsGroup`. In that field, it would make the kubelet change the files.
    pub other_groups: BTreeSet<i64>,
}

impl Identity {
    pub(crate) fn of(pod: &Value, container: &Value) -> Self {
        let of_pod = &pod["spec"]["securityContext"];

        // Newer container runtimes report the IDs that come from the image.
        let mut statuses = pod["status"]["containerStatuses"].items().iter();
        let reported = statuses
            .find(|status| status["name"] == container["name"])
            .map(|status| &status["user"]["linux"]);

        let id = |field: &str, in_status: &str| {
            let declared = container["securityContext"][field].as_i64().or(of_pod[field].as_i64());
            declared.or_else(|| reported?[in_status].as_i64())
        };
        let groups = reported.into_iter().chain([of_pod]).flat_map(|of| of["supplementalGroups"].items());

        // Policies that forbid root usually forbid its group too, which a test pod has by default.
        Self {
            user: id("runAsUser", "uid").filter(|user| *user != 0),
            group: id("runAsGroup", "gid").filter(|group| *group != 0),
            other_groups: groups
                .chain([&of_pod["fsGroup"]])
                .filter_map(Value::as_i64)
                .filter(|group| *group != 0)
                .collect(),
        }
    }

    pub(crate) fn apply_to(&self, pod: &mut Value) {
        let other_groups: Value = self.other_groups.iter().map(|group| Value::from(*group)).collect();

        pod.set_or_omit(&["spec", "securityContext", "runAsUser"], self.user);
        pod.set_or_omit(&["spec", "securityContext", "runAsGroup"], self.group);
        pod.set_or_omit(&["spec", "securityContext", "supplementalGroups"], other_groups);
    }

    /// Returns whether the container can use no file in a directory of this mode, which a test pod could not list.
    pub(crate) fn is_denied_too(&self, mode: u32) -> bool {
        let others_may_enter = mode & 0o001 != 0;
        let group_may_enter = mode & 0o010 != 0;

        self.user.is_some() && !others_may_enter && (self.group.is_some() || !group_may_enter)
    }
}
