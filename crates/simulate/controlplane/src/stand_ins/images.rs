//! What the pod statuses of a copy show about its images.

use crate::behaviour::is_obviously_missing;
use crate::hashed::{Map, Set};
use crate::observed_behaviour::PULL_FAILURES;
use object::{ObjectExt, Text, Value};

/// The lists of containers in a pod's spec, each with the list of their statuses.
const CONTAINER_LISTS: [(&str, &str); 2] =
    [("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")];

/// The images of a copy.
#[derive(Debug, Default)]
pub(crate) struct ObservedImages {
    /// Whether images that the copy does not use are judged by their names, as users of `seaworthy up` expect.
    guesses_new_images: bool,
    /// The images of all pods and pod templates.
    used: Map<Text, Observation>,
}

#[derive(Debug, Default)]
struct Observation {
    has_started: bool,
    failed_pulls: Set<PullSettings>,
}

/// What decides, apart from the image, whether a pull succeeds. A new manifest may repair a pull by changing it.
#[derive(Debug, PartialEq, Eq, Hash)]
struct PullSettings {
    namespace: Text,
    secrets: Vec<Text>,
    policy: Text,
}

impl PullSettings {
    fn of(pod: &Value, container: &Value) -> Self {
        let secrets = pod["spec"]["imagePullSecrets"].items().iter();
        Self {
            namespace: pod.namespace().into(),
            secrets: secrets.map(|secret| secret["name"].str().into()).collect(),
            policy: container["imagePullPolicy"].str().into(),
        }
    }
}

impl ObservedImages {
    pub(super) fn learn(objects: &[Value], guesses_new_images: bool) -> Self {
        let mut images = Self { guesses_new_images, ..Self::default() };

        for object in objects {
            let pod = match object.kind() {
                "Pod" => object,
                "CronJob" => &object["spec"]["jobTemplate"]["spec"]["template"],
                _ => &object["spec"]["template"],
            };
            for (containers, statuses) in CONTAINER_LISTS {
                for container in pod["spec"][containers].items() {
                    images.observe(pod, container, pod["status"][statuses].items());
                }
            }
        }

        images
    }

    fn observe(&mut self, pod: &Value, container: &Value, statuses: &[Value]) {
        let Some(image) = container["image"].as_text() else { return };
        let observation = self.used.entry(image.clone()).or_default();
        let Some(status) = statuses.iter().find(|status| status["name"] == container["name"]) else { return };

        let state = &status["state"];
        if PULL_FAILURES.contains(&state["waiting"]["reason"].str()) {
            observation.failed_pulls.insert(PullSettings::of(pod, container));
        } else {
            // The containers of an evicted pod are terminated even if they never started.
            observation.has_started |= !state["running"].is_null()
                || state["terminated"]["exitCode"].as_i64() == Some(0)
                || !status["imageID"].is_empty();
        }
    }

    /// Returns whether the simulator may draw conclusions from the words in an image's name.
    pub(crate) fn allows_guess(&self, image: &str) -> bool {
        self.guesses_new_images && !self.used.contains_key(image)
    }

    pub(super) fn with_misleading_names(&self) -> impl Iterator<Item = &str> {
        let pullable = self.used.iter().filter(|(_, observation)| observation.failed_pulls.is_empty());
        pullable.map(|(image, _)| &**image).filter(|image| is_obviously_missing(image))
    }

    pub(crate) fn has_started(&self, image: &str) -> bool {
        self.used.get(image).is_some_and(|observation| observation.has_started)
    }

    /// Returns whether the same pull fails in the real cluster, where no container has started from the image.
    pub(crate) fn fails_to_pull(&self, pod: &Value, container: &Value) -> bool {
        self.used.get(container["image"].str()).is_some_and(|observation| {
            !observation.has_started && observation.failed_pulls.contains(&PullSettings::of(pod, container))
        })
    }
}
