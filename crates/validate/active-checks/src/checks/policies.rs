//! Whether NetworkPolicies deny what they must, and nothing else.

use super::{Check, Look, answers};
use crate::canary::{OK, PORT};
use crate::pod::Pod;
use crate::resources::{POLICIES, Scratch};
use futures_util::future::join_all;
use object::{Value, value};
use probe::{fails, warns};
use report::ObjectRef;

pub(super) static CHECK: Check = Check {
    name: "policies",
    layer: "networking",
    proves: "NetworkPolicies deny what they must, in both directions, and nothing else",
    makes: "seven pods and two NetworkPolicies",
    rules: &[
        fails(
            "ACTIVE_POLICY_NOT_ENFORCED",
            "a NetworkPolicy denies a connection, and it comes about",
            "policies of this cluster are only written down: every pod reaches every other",
            "the network plugin must know policies: Calico, Cilium and others do; flannel alone does not",
        ),
        warns(
            "ACTIVE_POLICY_UNKNOWN_HERE",
            "NetworkPolicies are not enforced here, and there are none",
            "who adds one will believe to be protected",
            "choose a network plugin that knows policies before you rely on them",
        ),
        fails(
            "ACTIVE_POLICY_BLOCKS_ALLOWED",
            "a NetworkPolicy allows a connection, and it does not come about",
            "applications with policies lose connections that they need",
            "look at the network plugin's agents on the nodes of both pods",
        ),
    ],
    run: |scratch, look| Box::pin(run(scratch, look)),
};

/// Only `friend` may reach `guarded`; `mute` may reach nobody.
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

async fn run(scratch: &Scratch<'_>, look: Look) -> Look {
    match judge(scratch, look).await {
        Ok(look) => look,
        Err((look, reason)) => look.miss(reason),
    }
}

async fn judge(scratch: &Scratch<'_>, mut look: Look) -> Result<Look, (Look, String)> {
    let are_used = match scratch.list(POLICIES, "").await {
        Ok(policies) => !policies.is_empty(),
        Err(reason) => return Err((look, reason)),
    };
    let servers =
        ["guarded", "open"].map(async |name| scratch.serve(&Pod::new(name, &["serve", name])).await);
    let mut urls = Vec::new();
    for started in join_all(servers).await {
        match started {
            Ok(pod) => urls.push(format!("http://{}:{PORT}/", host(&pod))),
            Err(why) => return Err((look, format!("a pod did not start: {why}"))),
        }
    }
    let ask = async |name: &str, role: &str, question: String| {
        let pod = Pod { role, ..Pod::new(name, &["ask", &question]) };
        let text = scratch.answer(&scratch.namespace, &pod).await?;
        let reason = answers(&text).next().map(|(_, reason)| reason.to_owned());
        reason.ok_or_else(|| "a pod said nothing".to_owned())
    };
    let (guarded, open) = (&urls[0], &urls[1]);
    // The control: without a policy all of this works, or its end would prove nothing.
    let before = [("before-stranger", "stranger", guarded), ("before-mute", "mute", open)];
    let before = before.map(async |(name, role, url)| ask(name, role, format!("reach={url}")).await);
    for answer in join_all(before).await {
        match answer.as_deref() {
            Ok(OK) => {}
            Ok(reason) => {
                return Err((look, format!("pods do not reach each other without any policy: {reason}")));
            }
            Err(reason) => return Err((look, reason.to_owned())),
        }
    }
    for policy in policies() {
        if let Err(reason) = scratch.make(POLICIES, policy).await {
            return Err((look, reason));
        }
    }
    let after = [
        ("friend", format!("reach={guarded}")),
        ("stranger", format!("miss={guarded}")),
        ("mute", format!("miss={open}")),
    ];
    let after = join_all(after.map(async |(role, question)| (role, ask(role, role, question).await))).await;
    let object = |name: &str| ObjectRef::new("networking.k8s.io/v1", "NetworkPolicy", "", name);
    let mut passed = Vec::new();
    for (role, answer) in after {
        match (role, answer) {
            (_, Ok(reason)) if reason == OK => {}
            ("friend", Ok(reason)) => {
                let title = format!("who is allowed in is kept out: {reason}");
                look.find("ACTIVE_POLICY_BLOCKS_ALLOWED", object("guarded"), title);
            }
            ("stranger", Ok(_)) => passed.push("ingress"),
            (_, Ok(_)) => passed.push("egress"),
            (_, Err(reason)) => look.errors.push(reason),
        }
    }
    if !passed.is_empty() {
        let code = if are_used { "ACTIVE_POLICY_NOT_ENFORCED" } else { "ACTIVE_POLICY_UNKNOWN_HERE" };
        let title = format!(
            "not enforced here: connections that policies deny come about ({})",
            passed.join(" and ")
        );
        look.find(code, object("*"), title);
    }
    Ok(look)
}

fn host(pod: &Value) -> String {
    let address = pod["status"]["podIP"].str();
    if address.contains(':') { format!("[{address}]") } else { address.to_owned() }
}
