//! Checks that NetworkPolicies deny the right connections and no others.

use super::{Check, CheckResults, parse_lines};
use crate::canary::{OK, PORT};
use crate::codes;
use crate::error::ActiveCheckError;
use crate::pod::CanaryPod;
use crate::resources::{POLICIES, TestResources};
use futures_util::future::join_all;
use object::{Value, value};
use report::ObjectRef;

pub(super) static CHECK: Check = Check {
    name: "policies",
    layer: "networking",
    proves: "NetworkPolicies block denied ingress and egress traffic, and let allowed traffic through",
    makes: "7 pods and 2 NetworkPolicies",
    rules: codes::policies::RULES,
    run: |resources, results| Box::pin(run(resources, results)),
};

/// Only `friend` may connect to `guarded`, and `mute` may not connect to anything.
fn policies() -> [Value; 2] {
    let of = |role: &str| value!({"matchLabels": {"role": role}});
    let friends = value!([{"from": [{"podSelector": of("friend")}]}]);
    let policy = |name: &str, spec: Value| value!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": name}, "spec": spec});
    [
        policy(
            "guarded",
            value!({"podSelector": of("guarded"), "policyTypes": ["Ingress"], "ingress": friends}),
        ),
        policy("mute", value!({"podSelector": of("mute"), "policyTypes": ["Egress"], "egress": []})),
    ]
}

async fn run(resources: &TestResources<'_>, mut results: CheckResults) -> CheckResults {
    match evaluate(resources, &mut results).await {
        Ok(()) => results,
        Err(error) => results.fail(&error),
    }
}

async fn evaluate(resources: &TestResources<'_>, results: &mut CheckResults) -> Result<(), ActiveCheckError> {
    let has_policies = !resources.list(POLICIES, "").await?.is_empty();

    let servers = ["guarded", "open"]
        .map(async |name| resources.start_server(&CanaryPod::new(name, &["serve", name])).await);
    let mut urls = Vec::new();
    for started in join_all(servers).await {
        let pod = started.map_err(|error| ActiveCheckError::ServerPod(error.into()))?;
        urls.push(format!("http://{}:{PORT}/", host(&pod)));
    }

    let run_client = async |name: &str, role: &str, request: String| {
        let pod = CanaryPod { role, ..CanaryPod::new(name, &["ask", &request]) };
        let text = resources.run_pod(&resources.namespace, &pod).await?;
        let reason = parse_lines(&text).next().map(|(_, reason)| reason.to_owned());
        reason.ok_or(ActiveCheckError::EmptyLog)
    };
    let guarded = &urls[0];
    let open = &urls[1];

    // These connections must work without a policy, or their later failure would prove nothing.
    let before = [("before-stranger", "stranger", guarded), ("before-mute", "mute", open)];
    let before = before.map(async |(name, role, url)| run_client(name, role, format!("reach={url}")).await);
    for outcome in join_all(before).await {
        let reason = outcome?;
        if reason != OK {
            return Err(ActiveCheckError::NoConnectivity { reason });
        }
    }

    for policy in policies() {
        resources.create_in_namespace(POLICIES, policy).await?;
    }

    let after = [
        ("friend", format!("reach={guarded}")),
        ("stranger", format!("miss={guarded}")),
        ("mute", format!("miss={open}")),
    ];
    let after =
        join_all(after.map(async |(role, request)| (role, run_client(role, role, request).await))).await;

    let object = |name: &str| ObjectRef::new("networking.k8s.io/v1", "NetworkPolicy", "", name);
    let mut unenforced = Vec::new();
    for (role, outcome) in after {
        match (role, outcome) {
            (_, Ok(reason)) if reason == OK => {}
            ("friend", Ok(reason)) => {
                let title = format!("a connection that the test NetworkPolicy allows was blocked: {reason}");
                results.add_finding(codes::ACTIVE_POLICY_BLOCKS_ALLOWED, object("guarded"), title);
            }
            ("stranger", Ok(_)) => unenforced.push("ingress"),
            (_, Ok(_)) => unenforced.push("egress"),
            (_, Err(error)) => results.errors.push(error.to_string()),
        }
    }

    if !unenforced.is_empty() {
        let code =
            if has_policies { codes::ACTIVE_POLICY_NOT_ENFORCED } else { codes::ACTIVE_POLICY_UNKNOWN_HERE };
        let title = format!(
            "NetworkPolicies are not enforced: denied {} connections succeeded",
            unenforced.join(" and ")
        );
        results.add_finding(code, object("*"), title);
    }
    Ok(())
}

fn host(pod: &Value) -> String {
    let address = pod["status"]["podIP"].str();
    if address.contains(':') { format!("[{address}]") } else { address.to_owned() }
}
