//! Random calls between two pods, with NetworkPolicies that use every field of the API.

use object::{Value, value};

const NAMESPACES: [&str; 3] = ["shop", "data", "other"];
const POD_LABELS: [(&str, [&str; 2]); 3] =
    [("app", ["a", "b"]), ("tier", ["front", "back"]), ("canary", ["true", "1"])];
const NAMESPACE_LABELS: [(&str, [&str; 2]); 3] = [
    ("team", ["red", "blue"]),
    ("stage", ["test", "live"]),
    ("kubernetes.io/metadata.name", ["shop", "data"]),
];
const PORTS: [i64; 3] = [80, 8080, 8081];
const PORT_NAMES: [&str; 2] = ["main", "admin"];

/// Blocks with an exception that lies inside them. The pods' addresses are on both sides of their limits.
const BLOCKS: [(&str, &str); 6] = [
    ("0.0.0.0/0", "10.1.0.0/16"),
    ("10.0.0.0/8", "10.1.1.128/25"),
    ("10.1.0.0/16", "10.1.1.127/32"),
    ("10.1.1.0/24", "10.1.1.0/25"),
    ("::/0", "fd00:1::/32"),
    ("fd00::/16", "fd00:2::/64"),
];
const CLIENT_IPS: [&str; 4] = ["10.1.1.127", "10.1.1.128", "10.2.0.1", "fd00:1::1"];
const SERVER_IPS: [&str; 4] = ["10.1.1.255", "10.1.2.0", "192.168.0.1", "fd00:2::2"];

/// SplitMix64 (Steele, Lea and Flood, 2014).
pub struct Generator(pub u64);

impl Generator {
    /// Returns `{namespaces, client, server, policies, port, protocol}`.
    pub fn case(&mut self) -> Value {
        let namespaces = NAMESPACES.map(|name| {
            let labels = self.labels(&NAMESPACE_LABELS).with(&["kubernetes.io/metadata.name"], name);
            value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}})
        });

        let port = self.pick(&PORTS);
        let protocol = self.pick(&["TCP", "TCP", "TCP", "UDP"]);
        let address = self.below(CLIENT_IPS.len());
        let client = self.pod("client", CLIENT_IPS[address], protocol);
        let server = self.pod("server", SERVER_IPS[address], protocol);

        let count = 2 + self.below(4);
        let policies: Value = (0..count).map(|index| self.policy(index)).collect();

        value!({
            "namespaces": namespaces.to_vec(), "client": client, "server": server, "policies": policies,
            "port": port, "protocol": protocol,
        })
    }

    /// Both pods have the same port names, which may stand for different numbers.
    fn pod(&mut self, name: &str, ip: &str, protocol: &str) -> Value {
        let namespace = self.pick(&NAMESPACES[..2]);
        let labels = self.labels(&POD_LABELS).with(&["role"], name);

        let first = self.below(PORTS.len());
        let ports = PORT_NAMES.iter().enumerate().map(|(index, name)| {
            value!({"name": *name, "containerPort": PORTS[(first + index) % PORTS.len()], "protocol": protocol})
        });

        value!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"namespace": namespace, "name": name, "labels": labels},
            "spec": {"containers": [{"name": "app", "ports": ports.collect::<Value>()}]},
            "status": {"phase": "Running", "podIP": ip, "conditions": [{"type": "Ready", "status": "True"}]},
        })
    }

    fn policy(&mut self, index: usize) -> Value {
        let namespace = self.pick(&["shop", "shop", "shop", "data", "data", "data", "other"]);
        let mut spec = value!({"podSelector": self.selector(&POD_LABELS)});

        let types = self.pick(&[&[][..], &["Ingress"], &["Egress"], &["Ingress", "Egress"]]);
        if !types.is_empty() {
            spec.set(&["policyTypes"], types.to_vec());
        }
        self.add_list(&mut spec, "ingress", |this| this.rule("from"));
        self.add_list(&mut spec, "egress", |this| this.rule("to"));

        value!({
            "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
            "metadata": {"namespace": namespace, "name": format!("policy-{index}")}, "spec": spec,
        })
    }

    fn rule(&mut self, peers_field: &str) -> Value {
        let mut rule = Value::map();
        self.add_list(&mut rule, peers_field, Self::peer);
        self.add_list(&mut rule, "ports", Self::port);
        rule
    }

    fn peer(&mut self) -> Value {
        let (cidr, except) = self.pick(&BLOCKS);
        let pods = self.selector(&POD_LABELS);
        let namespaces = self.selector(&NAMESPACE_LABELS);

        match self.below(5) {
            0 => value!({"podSelector": pods}),
            1 => value!({"namespaceSelector": namespaces}),
            2 => value!({"namespaceSelector": namespaces, "podSelector": pods}),
            3 => value!({"ipBlock": {"cidr": cidr}}),
            _ => value!({"ipBlock": {"cidr": cidr, "except": [except]}}),
        }
    }

    fn port(&mut self) -> Value {
        let (first, last) = self.pick(&[(80, 8080), (81, 8079), (8080, 8080), (8081, 9000)]);
        let port = match self.below(4) {
            0 => Value::map(),
            1 => value!({"port": self.pick(&PORTS)}),
            2 => value!({"port": self.pick(&PORT_NAMES)}),
            _ => value!({"port": first, "endPort": last}),
        };

        match self.pick(&["", "", "TCP", "TCP", "UDP", "SCTP"]) {
            "" => port,
            protocol => port.with(&["protocol"], protocol),
        }
    }

    fn selector(&mut self, labels: &[(&str, [&str; 2])]) -> Value {
        let mut selector = Value::map();
        for _ in 0..self.pick(&[0, 0, 1, 1, 2]) {
            let (key, values) = self.pick(labels);
            let values = &values[self.below(2)..];

            match self.pick(&["=", "=", "In", "NotIn", "Exists", "DoesNotExist"]) {
                "=" => selector.set(&["matchLabels", key], values[0]),
                operator => {
                    let mut term = value!({"key": key, "operator": operator});
                    if operator.ends_with("In") {
                        term.set(&["values"], values.to_vec());
                    }
                    selector.push(&["matchExpressions"], term);
                }
            }
        }
        selector
    }

    fn labels(&mut self, choices: &[(&str, [&str; 2])]) -> Value {
        let mut labels = Value::map();
        for (key, values) in choices {
            if let Some(value) = values.get(self.below(3)) {
                labels.set(&[*key], *value);
            }
        }
        labels
    }

    /// Omits a field, or sets it to a list of up to two items.
    fn add_list(&mut self, object: &mut Value, field: &str, item: impl Fn(&mut Self) -> Value) {
        if let Some(count) = self.pick(&[None, Some(0), Some(1), Some(1), Some(1), Some(2), Some(2), Some(2)])
        {
            object.set(&[field], (0..count).map(|_| item(self)).collect::<Value>());
        }
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);

        ((mixed ^ (mixed >> 31)) % limit as u64) as usize
    }
}
