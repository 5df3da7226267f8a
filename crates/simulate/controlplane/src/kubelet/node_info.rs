//! The addresses and system information in a Node's status (`pkg/kubelet/nodestatus/setters.go`).
//!
//! There is no real machine, and the human-readable fields say so.

use super::NodeConfig;
use object::{Value, value};
use std::cell::OnceCell;

/// The port on which kubelets listen.
const PORT: i64 = 10_250;
/// What `kubectl get nodes -o wide` shows of a simulated machine.
const OS_IMAGE: &str = "Seaworthy simulation";
const KERNEL: &str = "6.12.0-seaworthy";
/// The Node status fields that describe the machine.
const FIELDS: [&str; 3] = ["addresses", "daemonEndpoints", "nodeInfo"];

/// The part of a Node's status that describes the machine.
#[derive(Clone, Debug)]
pub(super) struct MachineInfo {
    status: Value,
    /// The `hostIPs` of the node's pods.
    host_ips: OnceCell<Value>,
}

impl MachineInfo {
    /// Returns the information for a node. `number` is its index, which determines its address.
    pub(super) fn new(config: &NodeConfig, number: u32) -> Self {
        Self { status: Self::describe(config, number), host_ips: OnceCell::new() }
    }

    fn describe(config: &NodeConfig, number: u32) -> Value {
        if let Some(known) = &config.status {
            return FIELDS.map(|field| (field.into(), known[field].clone())).into_iter().collect();
        }
        let name = &config.name;
        let address = format!("10.0.{}.{}", number / 250, number % 250 + 1);
        let runtime = format!("seaworthy://{}", config.version.trim_start_matches('v'));
        value!({
            "addresses": [{"type": "InternalIP", "address": address}, {"type": "Hostname", "address": name}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": PORT}},
            "nodeInfo": {
                "machineID": digits(name), "systemUUID": uuid(name), "bootID": uuid(&format!("{name}/boot")),
                "kernelVersion": KERNEL, "osImage": OS_IMAGE, "operatingSystem": "linux", "architecture": "amd64",
                "containerRuntimeVersion": runtime, "kubeletVersion": &config.version, "kubeProxyVersion": "",
            },
        })
    }

    /// Returns the fields as they stand in the status.
    pub(super) fn status(&self) -> Value {
        self.status.clone()
    }

    /// Returns the addresses that pods show as their host's (`GetNodeHostIPs`): the internal ones, else the
    /// external ones.
    pub(super) fn host_ips(&self) -> &Value {
        self.host_ips.get_or_init(|| self.host_addresses().into_iter().map(|ip| value!({"ip": ip})).collect())
    }

    fn host_addresses(&self) -> Vec<&str> {
        let of_type = |kind: &str| -> Vec<&str> {
            let found = self.status["addresses"].items().iter().filter(|address| address["type"] == kind);
            found.map(|address| address["address"].str()).collect()
        };
        let internal = of_type("InternalIP");
        if internal.is_empty() { of_type("ExternalIP") } else { internal }
    }
}

/// Derives 32 hexadecimal digits from a text (128-bit FNV-1a).
fn digits(text: &str) -> String {
    let mix = |hash: u128, byte: u8| (hash ^ u128::from(byte)).wrapping_mul((1 << 88) + 0x13b);
    format!("{:032x}", text.bytes().fold(0x6c62_272e_07bb_0142_62b8_2175_6295_c58d, mix))
}

/// Derives a version 4 UUID from a text.
fn uuid(text: &str) -> String {
    let digits = digits(text);
    let [a, b, c, d, e] = [0..8, 8..12, 13..16, 17..20, 20..32].map(|range| &digits[range]);
    format!("{a}-{b}-4{c}-8{d}-{e}")
}
