//! What a kubelet tells of its machine: where it is, and what it runs (`pkg/kubelet/nodestatus/setters.go`).
//!
//! There is no machine, and the fields that people read say so.

use super::NodeConfig;
use object::{Value, value};

/// The port on which kubelets listen.
const PORT: i64 = 10_250;
/// What `kubectl get nodes -o wide` shows of a simulated machine.
const OS_IMAGE: &str = "Seaworthy simulation";
const KERNEL: &str = "6.12.0-seaworthy";
/// The fields of a Node's status that tell of its machine.
const FIELDS: [&str; 3] = ["addresses", "daemonEndpoints", "nodeInfo"];

/// The part of a Node's status that tells of the machine.
#[derive(Clone, Debug)]
pub(super) struct Machine(Value);

impl Machine {
    /// Gives the machine of a node; `number` is the node's, from which its address follows.
    pub(super) fn new(config: &NodeConfig, number: u32) -> Self {
        if let Some(known) = &config.status {
            return Self(FIELDS.map(|field| (field.into(), known[field].clone())).into_iter().collect());
        }
        let name = &config.name;
        let address = format!("10.0.{}.{}", number / 250, number % 250 + 1);
        let runtime = format!("seaworthy://{}", config.version.trim_start_matches('v'));
        Self(value!({
            "addresses": [{"type": "InternalIP", "address": address}, {"type": "Hostname", "address": name}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": PORT}},
            "nodeInfo": {
                "machineID": digits(name), "systemUUID": uuid(name), "bootID": uuid(&format!("{name}/boot")),
                "kernelVersion": KERNEL, "osImage": OS_IMAGE, "operatingSystem": "linux", "architecture": "amd64",
                "containerRuntimeVersion": runtime, "kubeletVersion": &config.version, "kubeProxyVersion": "",
            },
        }))
    }

    /// Gives the fields as they stand in the status.
    pub(super) fn status(&self) -> Value {
        self.0.clone()
    }

    /// Gives the addresses that pods show as their host's (`GetNodeHostIPs`): the internal ones, else the external ones.
    pub(super) fn host_addresses(&self) -> Vec<&str> {
        let of_type = |kind: &str| -> Vec<&str> {
            let found = self.0["addresses"].items().iter().filter(|address| address["type"] == kind);
            found.map(|address| address["address"].str()).collect()
        };
        let internal = of_type("InternalIP");
        if internal.is_empty() { of_type("ExternalIP") } else { internal }
    }
}

/// Gives 32 hexadecimal digits that are always the same for a text (FNV-1a of 128 bits).
fn digits(text: &str) -> String {
    let mix = |hash: u128, byte: u8| (hash ^ u128::from(byte)).wrapping_mul((1 << 88) + 0x13b);
    format!("{:032x}", text.bytes().fold(0x6c62_272e_07bb_0142_62b8_2175_6295_c58d, mix))
}

/// Gives a UUID of version 4 that is always the same for a text.
fn uuid(text: &str) -> String {
    let digits = digits(text);
    let [a, b, c, d, e] = [0..8, 8..12, 13..16, 17..20, 20..32].map(|range| &digits[range]);
    format!("{a}-{b}-4{c}-8{d}-{e}")
}
