#!/usr/bin/env bash
# Adds what the faults of `cargo xtask incidents` and `stages` need to a cluster that runs with --dns.
#
# usage: incidents.sh STATE HELM
set -euo pipefail

here=$(dirname "$(realpath "$0")")
state=$(realpath "$1")
export KUBECONFIG=$state/kubeconfig PATH=$state/tools:$PATH

cp -r "$here/tools" "$state/"
ln -sf "$state/bin/kubectl" "$state/tools/kubectl"
ln -sf "$(realpath "$2")" "$state/tools/helm"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

"$here/servers-root.sh" "$work/servers"
"$here/pack-image.sh" "$state/servers.tar" servers:1 "$work/servers" sh
for node in "$state"/node*; do
  import-images "$(basename "$node")"
done

# The second server stands in for an upstream resolver. Without it, an unknown name gets SERVFAIL instead of NXDOMAIN.
kubectl apply --filename - <<YAML
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns, namespace: kube-system}
data:
  Corefile: |
    .:53 {
        errors
        health
        ready
        cache 5
        kubernetes cluster.local in-addr.arpa ip6.arpa
        forward . 127.0.0.1:5353
    }
    .:5353 {
        template ANY ANY {
            rcode NXDOMAIN
        }
    }
YAML

# Without a request, lookups time out on a busy host. The new pod also reads the new Corefile.
# The change is applied, because a direct edit would be drift.
kubectl --namespace kube-system apply view-last-applied deployment/coredns |
  kubectl set resources --local --filename - --requests cpu=500m --output yaml | kubectl apply --filename -
kubectl --namespace kube-system rollout status deployment/coredns --timeout=120s

kubectl apply --filename - <<YAML
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local}
provisioner: kubernetes.io/no-provisioner
YAML
