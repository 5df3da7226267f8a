//! The probes that Services ask for in their annotations.

use crate::chapter::LAYER;
use crate::codes;
use crate::routes::internal::InternalAddresses;
use crate::spec::{ProbeSpec, SecretResolver};
use report::{Chapter, CheckResult, Finding, ObjectRef, plural};
use view::View;

/// The Services with probe annotations. Different teams write them, so an invalid one does not affect the others.
#[derive(Clone, Debug, Default)]
pub struct AnnotatedServices {
    pub specs: Vec<ProbeSpec>,
    /// One finding for each Service that cannot be probed.
    invalid: Vec<Finding>,
    /// The Services whose address exists only inside the cluster, if this process is outside it.
    internal: Vec<ObjectRef>,
}

impl AnnotatedServices {
    /// Reads the annotations, and resolves their references in order to validate them.
    pub fn find(view: &View, is_outside: bool, resolve: SecretResolver<'_>) -> Self {
        let mut found = Self::default();
        let internal = InternalAddresses::of(view);

        for service in view.list("services") {
            let Some(spec) = ProbeSpec::from_service(service) else { continue };
            match spec.and_then(|spec| spec.target(resolve).map(|target| (spec, target))) {
                Ok((_, target))
                    if is_outside && target.hosts.iter().any(|it| internal.contains(&it.host)) =>
                {
                    found.internal.push(ObjectRef::of(service));
                }
                Ok((spec, _)) => found.specs.push(spec),
                Err(error) => {
                    let title = redact::text(&format!("was not probed: {error}"));
                    let rule = codes::PROBE_ANNOTATION_INVALID.rule();
                    found.invalid.push(rule.finding(ObjectRef::of(service), title));
                }
            }
        }
        found
    }

    pub fn is_empty(&self) -> bool {
        self.specs.is_empty() && self.invalid.is_empty() && self.internal.is_empty()
    }

    /// Adds a failed or incomplete check for each Service that cannot be probed.
    pub fn report_invalid(&self, chapter: &mut Chapter) {
        let count = self.invalid.len() + self.internal.len();
        if count == 0 {
            return;
        }

        for service in &self.internal {
            let reason = "its address exists only inside the cluster; add --from NAMESPACE or --connect-to";
            let check = CheckResult::new(&service.to_string(), LAYER, "its server responds");
            chapter.checks.push(check.with_errors([reason.to_owned()]));
        }

        chapter.checks.extend(self.invalid.iter().map(|finding| {
            CheckResult::new(&finding.object.to_string(), LAYER, "its probe annotations can be used")
                .with_findings([finding.clone()])
        }));
        chapter.headline += &format!("; {} not probed", plural(count, "Service"));
        chapter.judge();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{Time, value};

    #[test]
    fn the_name_of_a_service_is_dialed_only_inside_the_cluster() {
        let service = |name: &str, url: &str| {
            let metadata =
                value!({"name": name, "namespace": "shop", "annotations": {"probe.seaworthy.dev/url": url}});
            value!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"ports": [{"port": 5432}]}})
        };
        let services =
            [service("db", "postgres://app@/orders"), service("managed", "tcp://db.example.com:5432")];
        let view = View::from_objects(services, Time::from_unix_seconds(0));
        let find = |is_outside| AnnotatedServices::find(&view, is_outside, &|_| Err("no secrets".into()));

        assert_eq!(find(false).specs.len(), 2);
        assert_eq!(find(true).specs.len(), 1);
        assert_eq!(find(true).internal, [ObjectRef::new("v1", "Service", "shop", "db")]);
    }
}
