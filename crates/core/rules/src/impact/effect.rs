//! What a finding with each code does to the cluster.

use report::{Code, Finding, Impact, Outcome};

use super::calls::is_broken_call;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// The code alone determines the impact.
    Fixed(Impact),
    /// The problem can keep pods from being created or from becoming Ready. The impact follows from the
    /// state of their workloads, and is at least the given one.
    StopsPods(Impact),
}

/// Returns the effect of a finding. A warning breaks only what the state of its pods shows.
pub(super) fn of(code: Code, outcome: Outcome) -> Effect {
    match of_failure(code) {
        effect if outcome == Outcome::Fail => effect,
        // These are warnings only because they are recent.
        effect
            if [Code::CONTROLLER_SILENT, Code::SERVICE_NO_ENDPOINTS, Code::SERVICE_UNAVAILABLE]
                .contains(&code) =>
        {
            effect
        }
        // These are warnings only because they are not certain.
        _ if [Code::POD_LOGS_ERRORS, Code::SERVICE_PORT_UNDECLARED, Code::SERVICE_SELECTS_TOO_MUCH]
            .contains(&code)
            || is_broken_call(code) =>
        {
            Effect::Fixed(Impact::Degraded)
        }
        Effect::StopsPods(_) => Effect::StopsPods(Impact::AtRisk),
        Effect::Fixed(_) => Effect::Fixed(Impact::AtRisk),
    }
}

/// A code that is not listed puts something at risk.
fn of_failure(code: Code) -> Effect {
    use Code as C;
    match code {
        C::API_CERTIFICATE_EXPIRED
        | C::API_UNAVAILABLE
        | C::CLUSTER_DNS_UNAVAILABLE
        | C::CONTROLLER_SILENT
        | C::GATEWAY_CLASS_MISSING
        | C::GATEWAY_CLASS_REFUSED
        | C::GATEWAY_GRANT_MISSING
        | C::GATEWAY_LISTENER_BROKEN
        | C::GATEWAY_NOT_PROGRAMMED
        | C::GATEWAY_PARENT_MISSING
        | C::GATEWAY_PORT_MISSING
        | C::GATEWAY_ROUTE_REFUSED
        | C::GATEWAY_SERVICE_MISSING
        | C::ROUTE_CLASS_MISSING
        | C::ROUTE_NO_ADDRESS
        | C::ROUTE_NO_ENDPOINTS
        | C::ROUTE_PORT_MISSING
        | C::ROUTE_PORT_UNSERVED
        | C::ROUTE_RESOURCE_MISSING
        | C::ROUTE_SERVICE_MISSING
        | C::ROUTE_TLS_EXPIRED
        | C::ROUTE_TLS_HOST_MISMATCH
        | C::ROUTE_TLS_INVALID
        | C::ROUTE_TLS_NOT_YET_VALID
        | C::ROUTE_TLS_SECRET_MISSING
        | C::SERVICE_NO_ADDRESS
        | C::SERVICE_NO_ENDPOINTS
        | C::SERVICE_PORT_UNSERVED
        | C::SERVICE_UNAVAILABLE
        | C::WEBHOOK_DOWN => Effect::Fixed(Impact::Outage),

        _ if is_broken_call(code) => Effect::Fixed(Impact::Outage),

        C::DATABASE_NOT_READY | C::DEFINITION_REFUSED | C::INFERENCE_NOT_READY => {
            Effect::Fixed(Impact::Unavailable)
        }

        C::ALERTING_NOT_READY
        | C::APPLICATION_DEGRADED
        | C::CRONJOB_FAILS
        | C::DEVICES_LOST
        | C::DEVICES_NOT_ADVERTISED
        | C::DEVICE_LAYOUT_FAILED
        | C::DEVICE_OPERATOR_NOT_READY
        | C::DEVICE_UNHEALTHY
        | C::JOB_FAILED
        | C::JOB_HELD_BY_SIDECAR
        | C::OPERATOR_DEGRADED
        | C::POD_FAILED
        | C::POD_IP_DUPLICATE
        | C::POD_JOB_FAILED
        | C::POD_TERMINATING_STUCK
        | C::RELEASE_NOT_READY
        | C::SERVICE_ENDPOINT_GONE
        | C::SERVICE_ENDPOINTS_STALE => Effect::Fixed(Impact::Degraded),

        C::DEVICES_SCATTERED
        | C::NODE_NETWORK_UNAVAILABLE
        | C::NODE_NOT_READY
        | C::NODE_SILENT
        | C::POD_CRASH_LOOP
        | C::POD_IMAGE_PULL
        | C::POD_INIT_STUCK
        | C::POD_NODE_GONE
        | C::POD_NODE_LOST
        | C::POD_NOT_READY
        | C::POD_NOT_SCHEDULED
        | C::POD_OOM_KILLED
        | C::POD_READINESS_GATE
        | C::POD_REJECTED
        | C::POD_RESTARTS
        | C::POD_START_ERROR
        | C::POD_STUCK_CREATING
        | C::POD_UNSCHEDULABLE
        | C::POD_WAITING
        | C::RESOURCE_CLAIM_WAITING
        | C::WORKLOAD_ACCOUNT_MISSING
        | C::WORKLOAD_MISCOUNTED
        | C::WORKLOAD_OUTSIDE_LIMITS
        | C::WORKLOAD_OVER_QUOTA
        | C::WORKLOAD_PODS_REFUSED
        | C::WORKLOAD_REFUSED_BY_POLICY
        | C::WORKLOAD_REFUSED_BY_SECURITY
        | C::WORKLOAD_ROLLOUT_STUCK
        | C::WORKLOAD_UNAVAILABLE
        | C::WORKLOAD_WEBHOOK_DOWN => Effect::StopsPods(Impact::Degraded),

        C::CLAIM_CLASS_MISSING
        | C::CLAIM_DRIVER_MISSING
        | C::CLAIM_LOST
        | C::CLAIM_MISSING
        | C::CLAIM_NO_CLASS
        | C::CLAIM_NO_VOLUME
        | C::CLAIM_PENDING
        | C::CLAIM_VOLUME_MISSING
        | C::CLAIM_VOLUME_TAKEN
        | C::POD_CONFIG_MISSING
        | C::PROBE_PORT_MISSING
        | C::VOLUME_ATTACH_FAILED
        | C::VOLUME_MULTI_ATTACH
        | C::VOLUME_NODE_GONE
        | C::VOLUME_ON_LOST_NODE => Effect::StopsPods(Impact::AtRisk),

        _ => Effect::Fixed(Impact::AtRisk),
    }
}

/// Returns whether a finding can keep pods from being created or from becoming Ready.
pub(crate) fn stops_pods(finding: &Finding) -> bool {
    Code::parse(&finding.code).is_some_and(|code| matches!(of_failure(code), Effect::StopsPods(_)))
}
