//! Image pulls, with backoff for missing images and validation of image names (`pkg/kubelet/images`,
//! `pkg/util/parsers`, and `github.com/distribution/reference`).

use super::container::Container;
use super::worker::PodWorker;
use crate::machinery::EventType;
use object::GoDuration;
use std::time::Duration;

/// How long the pull of an image that the node does not have takes.
const PULL_MIN: Duration = Duration::from_millis(800);
pub(crate) const PULL_MAX: Duration = Duration::from_secs(4);
/// First and longest delay of ImagePullBackOff.
const PULL_PAUSE_MIN: Duration = Duration::from_secs(10);
const PULL_PAUSE_MAX: Duration = Duration::from_secs(300);

impl PodWorker {
    /// Keeps a container waiting until its pod is deleted.
    async fn fail_for_good(&self, at: usize, container: &Container, reason: &'static str) {
        self.record_event(container, EventType::Warning, "Failed", format_args!("Error: {reason}"));
        self.set_waiting(at, reason);

        while !self.is_ending() {
            self.report().await;
            self.wait(None).await;
        }
    }

    /// Waits for an image; false when the pod was deleted in the meantime.
    pub(super) async fn pull(&self, at: usize, container: &Container) -> bool {
        let mut pause = PULL_PAUSE_MIN;

        // A support bundle may have redacted the registry in the name of a working image.
        let has_started =
            || self.kubelet.world.stand_ins().is_some_and(|copy| copy.has_started_image(&container.image));
        if let Some(invalid_name) = name_error(&container.image).filter(|_| !has_started()) {
            self.record_event(container, EventType::Warning, "InspectFailed", &invalid_name);
            self.fail_for_good(at, container, "InvalidImageName").await;
            return false;
        }

        if container.spec["imagePullPolicy"] == "Never"
            && let Some(copy) = self.kubelet.world.stand_ins()
            && copy.node_images().is_on(&container.image, &self.kubelet.config.name) == Some(false)
        {
            let message =
                format!("Container image {:?} is not present with pull policy of Never", container.image);
            self.record_event(container, EventType::Warning, "ErrImageNeverPull", &message);
            self.fail_for_good(at, container, "ErrImageNeverPull").await;
            return false;
        }

        loop {
            let image = &container.image;
            let has_it = self.kubelet.images.borrow().contains(image);
            let pod = self.pod();
            let behaviour =
                self.kubelet.world.behaviours.borrow().of(&pod, &container.spec, container.is_init);
            let is_missing = behaviour.image_missing;
            if has_it && !is_missing && container.spec["imagePullPolicy"] != "Always" {
                let message = format_args!(
                    "Container image {image:?} already present on machine and can be accessed by the pod"
                );
                self.record_event(container, EventType::Normal, "Pulled", message);
                return !self.is_ending();
            }
            self.record_event(
                container,
                EventType::Normal,
                "Pulling",
                format_args!("Pulling image {image:?}"),
            );
            let taken = self.draw("image-pull", PULL_MIN, PULL_MAX);
            self.kubelet.ctx.sleep(taken).await;
            if !is_missing {
                self.kubelet.images.borrow_mut().insert(image.clone());
                let taken = GoDuration::from_nanos(i64::try_from(taken.as_millis()).unwrap_or(0) * 1_000_000);
                let message = format_args!(
                    "Successfully pulled image {image:?} in {taken} ({taken} including waiting). Image size: 0 bytes."
                );
                self.record_event(container, EventType::Normal, "Pulled", message);
                return !self.is_ending();
            }
            let message = format!("Failed to pull image {image:?}: not found");
            self.record_event(container, EventType::Warning, "Failed", &message);
            self.set_waiting(at, "ErrImagePull");
            self.report().await;
            self.set_waiting(at, "ImagePullBackOff");
            let until = self.kubelet.ctx.now() + pause;
            while self.kubelet.ctx.now() < until {
                self.report().await;
                let left = until.since(self.kubelet.ctx.now());
                let left = self.time_left().map_or(left, |most| left.min(most));
                let _ = self.kubelet.ctx.timeout(left, self.changed.notified()).await;
                if self.is_ending() {
                    return false;
                }
            }
            pause = (pause * 2).min(PULL_PAUSE_MAX);
        }
    }
}

/// Validates an image name and returns the kubelet's error message, if any.
pub(crate) fn name_error(image: &str) -> Option<String> {
    let error = reference_error(image)?;
    Some(format!("Failed to apply default image tag {image:?}: couldn't parse image name {image:?}: {error}"))
}

fn reference_error(image: &str) -> Option<String> {
    let is_host = |first: &str| first.contains(['.', ':']) || first == "localhost";
    let (host, rest) = image.split_once('/').filter(|(first, _)| is_host(first)).unwrap_or(("", image));
    let (name, digest) = rest.split_once('@').map_or((rest, None), |(name, digest)| (name, Some(digest)));
    let (path, tag) = name.split_once(':').map_or((name, None), |(path, tag)| (path, Some(tag)));
    if path.contains(char::is_uppercase) {
        let library = if host.is_empty() && !path.contains('/') { "library/" } else { "" };
        return Some(format!(
            "invalid reference format: repository name ({library}{path}) must be lowercase"
        ));
    }
    let is_word =
        |part: &str, others: &str| part.chars().all(|c| c.is_ascii_alphanumeric() || others.contains(c));
    let is_part = |part: &str| {
        let is_end = |end: Option<char>| end.is_some_and(|end| end.is_ascii_alphanumeric());
        is_word(part, "._-") && is_end(part.chars().next()) && is_end(part.chars().last())
    };
    let is_well_formed = is_word(host, ".-:[]")
        && path.split('/').all(is_part)
        && tag.is_none_or(|tag| is_word(tag, "._-") && (1..=128).contains(&tag.len()))
        && digest.is_none_or(|digest| digest.split_once(':').is_some_and(|(_, hash)| is_word(hash, "")));
    (!is_well_formed).then(|| "invalid reference format".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_image_names_are_reported() {
        for image in [
            "nginx",
            "nginx:1.27",
            "registry.example:5000/team/web@sha256:0123",
            "localhost/a_b:V1",
            "a/b/c-d",
            "registry.example/web:1@sha256:0123",
        ] {
            assert_eq!(name_error(image), None, "{image}");
        }
        for (image, expected) in [
            ("Nginx", "invalid reference format: repository name (library/Nginx) must be lowercase"),
            ("team/Web:1", "invalid reference format: repository name (team/Web) must be lowercase"),
            ("nginx: 1.27", "invalid reference format"),
            ("nginx:", "invalid reference format"),
            ("https://registry.example/web", "invalid reference format"),
            ("${IMAGE}", "invalid reference format: repository name (library/${IMAGE}) must be lowercase"),
            ("registry.example/<tag>", "invalid reference format"),
        ] {
            assert!(
                name_error(image).is_some_and(|message| message.ends_with(expected)),
                "{image}: {:?}",
                name_error(image)
            );
        }
    }
}
