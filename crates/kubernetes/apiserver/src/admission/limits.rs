//! The LimitRanger admission plugin, which applies and enforces LimitRanges.

use crate::call::{AdmissionRequest, Call};
use crate::driver::{Driver, ReadAt};
use crate::edit::each;
use crate::field_error::aggregate;
use crate::quota::pod_amounts;
use crate::resources::LIMIT_RANGES;
use crate::status::StatusError;
use object::{CollectMap, Quantity, Value};
use std::collections::BTreeMap;

const UNITS_MAX: i64 = i64::MAX / 1000;

impl<D: Driver> Call<'_, D> {
    /// Applies the defaults of every LimitRange to the containers of a new pod.
    pub(super) async fn set_limits(
        &self,
        admission: AdmissionRequest<'_>,
        pod: &mut Value,
    ) -> Result<(), StatusError> {
        if !admission.creates() || !self.is_for_resource("", "pods") {
            return Ok(());
        }
        for range in self.limit_ranges().await? {
            set_defaults(&range, pod);
        }
        Ok(())
    }

    /// Checks a pod or PVC against every LimitRange.
    pub(super) async fn validate_limit_ranges(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
    ) -> Result<(), StatusError> {
        let resizes = &*self.request.subresource == "resize" && admission.updates();
        let is_pod = self.is_for_resource("", "pods") && admission.creates() || resizes;
        let is_claim = self.is_for_resource("", "persistentvolumeclaims")
            && (admission.creates() || admission.updates());
        if !(is_pod || is_claim) || !admission.old["metadata"]["deletionTimestamp"].is_null() {
            return Ok(());
        }
        for range in self.limit_ranges().await? {
            let errors = if is_pod { pod_errors(&range, object) } else { claim_errors(&range, object) };
            if !errors.is_empty() {
                return Err(self.forbidden(object, &aggregate(&errors)));
            }
        }
        Ok(())
    }

    async fn limit_ranges(&self) -> Result<Vec<Value>, StatusError> {
        let ranges = &*LIMIT_RANGES;
        let snapshot = self.list_other(ranges, ReadAt::Any).await?;
        Ok(snapshot.list(ranges, Some(&self.request.namespace)).cloned().collect())
    }
}

fn limits_of<'a>(range: &'a Value, kind: &'a str) -> impl Iterator<Item = &'a Value> {
    range["spec"]["limits"].items().iter().filter(move |limit| limit["type"] == kind)
}

fn set_defaults(range: &Value, pod: &mut Value) {
    let merged = |field: &'static str| -> BTreeMap<&str, &Value> {
        let limits = limits_of(range, "Container").flat_map(move |limit| limit[field].entries());
        limits.map(|(name, amount)| (name.as_str(), amount)).collect_map()
    };
    let defaults =
        [("requests", "request", merged("defaultRequest")), ("limits", "limit", merged("default"))];
    let mut notes = Vec::new();
    for (list, called) in [("containers", "container"), ("initContainers", "init container")] {
        each(pod, &["spec", list], |container| {
            for (amounts, noun, defaults) in &defaults {
                let lacks = |name: &&str| container["resources"][*amounts][*name].is_null();
                let set: Vec<&str> = defaults.keys().copied().filter(lacks).collect();
                for name in &set {
                    container.set(&["resources", amounts, name], defaults[name]);
                }
                if !set.is_empty() {
                    notes.push(format!("{} {noun} for {called} {}", set.join(", "), container["name"].str()));
                }
            }
        });
    }
    if !notes.is_empty() {
        let text = format!("LimitRanger plugin set: {}", notes.join("; "));
        pod.set(&["metadata", "annotations", "kubernetes.io/limit-ranger"], text);
    }
}

/// The requests and limits that are checked against a LimitRange item.
struct Amounts<'a> {
    of: &'a str,
    requests: Value,
    limits: Value,
}

impl Amounts<'_> {
    fn errors(&self, limit: &Value) -> Vec<String> {
        let mut errors = Vec::new();
        for (name, least) in limit["min"].entries() {
            errors.extend(self.check_minimum(name.as_str(), least));
        }
        for (name, most) in limit["max"].entries() {
            errors.extend(self.check_maximum(name.as_str(), most));
        }
        for (name, ratio) in limit["maxLimitRequestRatio"].entries() {
            errors.extend(self.check_ratio(name.as_str(), ratio));
        }
        errors
    }

    fn check_minimum(&self, name: &str, least: &Value) -> Option<String> {
        let constraint = format!("minimum {name} usage per {} is {}", self.of, shown(least));
        let request = &self.requests[name];
        let limit = &self.limits[name];
        let [requested, limited, enforced] = comparable([request, limit, least]);
        if request.is_null() {
            Some(format!("{constraint}.  No request is specified"))
        } else if requested < enforced {
            Some(format!("{constraint}, but request is {}", shown(request)))
        } else if !limit.is_null() && limited < enforced {
            Some(format!("{constraint}, but limit is {}", shown(limit)))
        } else {
            None
        }
    }

    fn check_maximum(&self, name: &str, most: &Value) -> Option<String> {
        let constraint = format!("maximum {name} usage per {} is {}", self.of, shown(most));
        let request = &self.requests[name];
        let limit = &self.limits[name];
        let [requested, limited, enforced] = comparable([request, limit, most]);
        let is_claim = self.of == "PersistentVolumeClaim";
        if is_claim && request.is_null() {
            Some(format!("{constraint}.  No request is specified"))
        } else if !is_claim && limit.is_null() {
            Some(format!("{constraint}.  No limit is specified"))
        } else if limited > enforced {
            Some(format!("{constraint}, but limit is {}", shown(limit)))
        } else if requested > enforced {
            Some(format!("{constraint}, but request is {}", shown(request)))
        } else {
            None
        }
    }

    fn check_ratio(&self, name: &str, ratio: &Value) -> Option<String> {
        let constraint = format!("{name} max limit to request ratio per {} is {}", self.of, shown(ratio));
        let [requested, limited, _] = comparable([&self.requests[name], &self.limits[name], ratio]);
        if requested == 0 {
            return Some(format!("{constraint}, but no request is specified or request is 0"));
        }
        if limited == 0 {
            return Some(format!("{constraint}, but no limit is specified or limit is 0"));
        }
        let found = limited as f64 / requested as f64;
        let most = Quantity::of(ratio).unwrap_or_default().milli_value() as f64 / 1000.0;
        (found > most).then(|| format!("{constraint}, but provided ratio is {found:.6}"))
    }
}

fn shown(amount: &Value) -> String {
    amount.as_str().map_or_else(|| Quantity::of(amount).unwrap_or_default().to_string(), str::to_owned)
}

/// Converts quantities to a common unit: milli-units, unless one is too large for that.
fn comparable(amounts: [&Value; 3]) -> [i64; 3] {
    let amounts = amounts.map(|amount| Quantity::of(amount).unwrap_or_default());
    let is_small = amounts.iter().all(|amount| amount.value() <= UNITS_MAX);
    amounts.map(|amount| if is_small { amount.milli_value() } else { amount.value() })
}

fn pod_errors(range: &Value, pod: &Value) -> Vec<String> {
    let mut errors = Vec::new();
    for limit in range["spec"]["limits"].items() {
        match limit["type"].str() {
            "Container" => {
                let lists = [&pod["spec"]["containers"], &pod["spec"]["initContainers"]];
                for container in lists.iter().flat_map(|list| list.items()) {
                    let of = |list: &str| container["resources"][list].clone();
                    let amounts = Amounts { of: "Container", requests: of("requests"), limits: of("limits") };
                    errors.extend(amounts.errors(limit));
                }
            }
            "Pod" => {
                // LimitRanges do not apply to pod overhead.
                let mut pod = pod.clone();
                pod.remove(&["spec", "overhead"]);
                let of = |list: &str| -> Value {
                    let amounts = pod_amounts(&pod, list).into_iter();
                    amounts.map(|(name, amount)| (name.as_str().into(), amount.to_string().into())).collect()
                };
                let amounts = Amounts { of: "Pod", requests: of("requests"), limits: of("limits") };
                errors.extend(amounts.errors(limit));
            }
            _ => {}
        }
    }
    errors
}

fn claim_errors(range: &Value, claim: &Value) -> Vec<String> {
    let requests = claim["spec"]["resources"]["requests"].clone();
    let amounts = Amounts { of: "PersistentVolumeClaim", requests, limits: Value::map() };
    let mut errors = Vec::new();
    for limit in limits_of(range, "PersistentVolumeClaim") {
        let mut limit = limit.clone();
        limit.remove(&["maxLimitRequestRatio"]);
        errors.extend(amounts.errors(&limit));
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn pod(resources: Value) -> Value {
        value!({"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "resources": resources}]}})
    }

    #[test]
    fn defaults_are_set_and_annotated() {
        let range = value!({"spec": {"limits": [{
            "type": "Container", "default": {"cpu": "1", "memory": "1Gi"}, "defaultRequest": {"cpu": "100m"},
        }]}});
        let mut pod = pod(value!({"limits": {"memory": "2Gi"}}));
        set_defaults(&range, &mut pod);
        assert_eq!(
            pod["spec"]["containers"][0]["resources"],
            value!({"limits": {"cpu": "1", "memory": "2Gi"}, "requests": {"cpu": "100m"}})
        );
        assert_eq!(
            pod["metadata"]["annotations"]["kubernetes.io/limit-ranger"],
            "LimitRanger plugin set: cpu request for container c; cpu limit for container c"
        );
    }

    fn check(limit: Value, resources: Value, expected: &[&str]) {
        let range = value!({"spec": {"limits": [limit]}});
        assert_eq!(pod_errors(&range, &pod(resources)), expected);
    }

    #[test]
    fn limit_errors_match_upstream() {
        let max = value!({"type": "Container", "max": {"cpu": "1"}});
        check(max.clone(), value!({}), &["maximum cpu usage per Container is 1.  No limit is specified"]);
        check(
            max.clone(),
            value!({"limits": {"cpu": "2"}}),
            &["maximum cpu usage per Container is 1, but limit is 2"],
        );
        check(max, value!({"limits": {"cpu": "1"}, "requests": {"cpu": "1"}}), &[]);
        let min = value!({"type": "Pod", "min": {"memory": "64Mi"}});
        check(min.clone(), value!({}), &["minimum memory usage per Pod is 64Mi.  No request is specified"]);
        check(
            min,
            value!({"requests": {"memory": "32Mi"}}),
            &["minimum memory usage per Pod is 64Mi, but request is 32Mi"],
        );
        let ratio = value!({"type": "Container", "maxLimitRequestRatio": {"cpu": "2"}});
        check(
            ratio.clone(),
            value!({"limits": {"cpu": "1"}, "requests": {"cpu": "300m"}}),
            &["cpu max limit to request ratio per Container is 2, but provided ratio is 3.333333"],
        );
        check(
            ratio,
            value!({"limits": {"cpu": "1"}}),
            &[
                "cpu max limit to request ratio per Container is 2, but no request is specified or request is 0",
            ],
        );
    }
}
