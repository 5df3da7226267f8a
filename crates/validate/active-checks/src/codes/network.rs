//! The finding codes of the check `network`.

report::define_codes! {
    family: ActiveCheck;

    ACTIVE_POD_NOT_STARTED {
        outcome: Fail,
        meaning: "a test pod does not start or complete on a node that is Ready",
        example: "Node worker-2: the test pod did not become Ready on this node: ContainerCreating",
        causes: &[
            "The container runtime or the CNI plugin on the node is failing.",
            "The node has no free capacity or pod IP addresses.",
            "The node cannot pull the image.",
        ],
        why: "the node is Ready, but pods that are scheduled to it may not start",
        remedy: &["check the node's events and the kubelet log", "kubectl describe node {name}"],
        advice: &["If the node is only slow, raise `--step-timeout`."],
    }

    ACTIVE_POD_UNREACHABLE {
        outcome: Fail,
        meaning: "pods on one node cannot reach pods on another node",
        example: "Node worker-2: pods on this node are unreachable from any other node: TCP connection failed: timed out after 3s",
        causes: &[
            "The CNI plugin's agent on one of the nodes is failing.",
            "A firewall, a security group or a missing route blocks pod traffic between the nodes.",
        ],
        why: "some requests to a Service fail, depending on where both pods run",
        remedy: &["check the CNI plugin on both nodes, and the firewalls and routes between them"],
        advice: &["Find the CNI pods of both nodes with `kubectl get pods -A -o wide --field-selector spec.nodeName=NODE`, and read their logs."],
    }

    ACTIVE_SERVICE_UNREACHABLE {
        outcome: Fail,
        meaning: "pods on a node cannot reach the ClusterIP of a Service",
        example: "Node worker-2: pods on this node cannot reach the ClusterIP of the test Service: TCP connection failed: timed out after 3s",
        causes: &[
            "kube-proxy, or the CNI plugin that replaces it, is not running on the node or cannot reach the API server.",
            "The node cannot reach the pods behind the Service.",
        ],
        why: "requests to Services fail, although the pods behind them are healthy",
        remedy: &["check kube-proxy, or the CNI plugin that replaces it, on the affected nodes"],
        advice: &[
            "Find the kube-proxy pod with `kubectl get pods -n kube-system -o wide --field-selector spec.nodeName=NODE`, and read its log.",
            "If there is also an `ACTIVE_POD_UNREACHABLE` finding, fix that first.",
        ],
    }

    ACTIVE_NAME_UNKNOWN {
        outcome: Fail,
        meaning: "pods on a node cannot resolve a Service name through cluster DNS",
        example: "Node worker-2: pods on this node cannot resolve the name of the test Service: DNS lookup failed: timed out after 3s",
        causes: &[
            "The CoreDNS pods are not ready.",
            "The node cannot reach the `kube-dns` Service on port 53, or its node-local DNS cache is failing.",
        ],
        why: "most applications find Services through cluster DNS",
        remedy: &[
            "check the CoreDNS pods, and that the affected nodes can reach them on port 53",
            "kubectl get pods -n kube-system -l k8s-app=kube-dns -o wide",
        ],
        advice: &["Read the log of CoreDNS with `kubectl logs -n kube-system -l k8s-app=kube-dns`."],
    }
}
