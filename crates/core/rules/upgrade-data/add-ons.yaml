apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
addOns:
  - name: Karpenter
    # The ranges of the AWS provider. On 1.0, Kubernetes 1.31 needs 1.0.5 or later.
    images: [karpenter/controller]
    charts: [karpenter]
    source: https://github.com/aws/karpenter-provider-aws/blob/main/hack/docs/compatibilitymatrix_gen/compatibility.yaml
    checked: 2026-12-26
    versions:
      "0.28-0.30": "1.23-1.27"
      "0.31-0.33": "1.23-1.28"
      "0.34-0.36": "1.23-1.29"
      "0.37": "1.23-1.30"
      "1.0-1.1": "1.25-1.31"
      "1.2-1.4": "1.25-1.32"
      "1.5": "1.26-1.33"
      "1.6-1.8": "1.26-1.34"
      "1.9-1.12": "1.26-1.35"
      "1.13-1.14": "1.26-1.36"
  - name: cluster-autoscaler
    images: [cluster-autoscaler]
    source: https://github.com/kubernetes/autoscaler/blob/master/cluster-autoscaler/README.md#releases
    checked: 2026-12-26
    minorsBehindMax: 0
  - name: kube-proxy
    # Before 1.25, the limit is two minor versions.
    images: [kube-proxy]
    source: https://kubernetes.io/releases/version-skew-policy/
    checked: 2026-12-26
    minorsBehindMax: 3
  - name: CoreDNS
    # No support matrix. Derived: 1.11 reads only EndpointSlice v1, which Kubernetes serves from 1.21.
    images: [coredns]
    source: https://github.com/coredns/coredns/blob/master/notes/coredns-1.11.0.md
    checked: 2026-12-26
    versions:
      "1.11-": "1.21-"
  - name: Istio
    # 1.23 and later were read from https://endoflife.date/istio.
    images: [istio/pilot, istio-release/pilot]
    charts: [istiod]
    source: https://istio.io/latest/docs/releases/supported-releases/
    checked: 2026-12-26
    versions:
      "1.17": "1.23-1.26"
      "1.18": "1.24-1.27"
      "1.19": "1.25-1.28"
      "1.20": "1.25-1.29"
      "1.21": "1.26-1.29"
      "1.22-1.23": "1.27-1.30"
      "1.24": "1.28-1.31"
      "1.25": "1.29-1.32"
      "1.26-1.27": "1.29-1.33"
      "1.28": "1.30-1.34"
      "1.29": "1.31-1.35"
      "1.30": "1.32-1.36"
  - name: Cilium
    # Each release has its own page: replace "stable" in the URL with, for example, v1.18.
    # 1.15 to 1.17 and 1.20 rest on third-party citations of those pages.
    images: [cilium/cilium]
    source: https://docs.cilium.io/en/stable/network/kubernetes/compatibility/
    checked: 2026-12-26
    tested: true
    versions:
      "1.15": "1.26-1.29"
      "1.16": "1.27-1.30"
      "1.17": "1.29-1.32"
      "1.18": "1.30-1.33"
      "1.19": "1.32-1.35"
      "1.20": "1.33-1.36"
  - name: Calico
    # Each release has its own page.
    images: [calico/node]
    source: https://docs.tigera.io/calico/latest/getting-started/kubernetes/requirements
    checked: 2026-12-26
    tested: true
    versions:
      "3.26": "1.24-1.28"
      "3.27": "1.27-1.29"
      "3.28": "1.27-1.30"
      "3.29": "1.29-1.32"
      "3.30": "1.31-1.35"
      "3.31": "1.32-1.35"
      "3.32": "1.34-1.36"
  - name: cert-manager
    # 1.12 was a long-term support release, so its range is wider than that of 1.13.
    images: [cert-manager-controller]
    charts: [cert-manager]
    source: https://cert-manager.io/docs/releases/
    checked: 2026-12-26
    versions:
      "1.11": "1.21-1.27"
      "1.12": "1.22-1.32"
      "1.13": "1.21-1.27"
      "1.14": "1.24-1.31"
      "1.15-1.16": "1.25-1.32"
      "1.17-1.18": "1.29-1.33"
      "1.19": "1.31-1.35"
      "1.20": "1.32-1.35"
      "1.21": "1.33-1.36"
  - name: ingress-nginx
    # The project is retired. On 1.9, Kubernetes 1.29 needs 1.9.6; on 1.10, Kubernetes 1.30 needs 1.10.1.
    images: [ingress-nginx/controller, ingress-nginx/controller-chroot]
    charts: [ingress-nginx]
    source: https://github.com/kubernetes/ingress-nginx#supported-versions-table
    checked: 2026-12-26
    versions:
      "1.6": "1.23-1.26"
      "1.7-1.8": "1.24-1.27"
      "1.9": "1.25-1.29"
      "1.10-1.11": "1.26-1.30"
      "1.12": "1.28-1.32"
      "1.13": "1.29-1.33"
      "1.14": "1.30-1.34"
      "1.15": "1.31-1.35"
  - name: AWS EBS CSI driver
    # No table by release. The minimum is the chart's kubeVersion, which the README also gave until March 2024.
    images: [aws-ebs-csi-driver]
    source: https://github.com/kubernetes-sigs/aws-ebs-csi-driver/blob/master/charts/aws-ebs-csi-driver/Chart.yaml
    checked: 2026-12-26
    versions:
      "1.20-": "1.17-"
  - name: AWS EFS CSI driver
    # Releases after 2.1 use the table's row for the master branch.
    images: [aws-efs-csi-driver]
    source: https://github.com/kubernetes-sigs/aws-efs-csi-driver/blob/master/docs/compatibility.md
    checked: 2026-12-26
    versions:
      "1.2-": "1.17-"
  - name: Azure Disk CSI driver
    images: [azuredisk-csi]
    source: https://github.com/kubernetes-sigs/azuredisk-csi-driver/blob/master/README.md
    checked: 2026-12-26
    versions:
      "1.24-1.34": "1.21-"
  - name: Azure File CSI driver
    images: [azurefile-csi]
    source: https://github.com/kubernetes-sigs/azurefile-csi-driver/blob/master/README.md
    checked: 2026-12-26
    versions:
      "1.22-1.35": "1.21-"
  - name: GCE PD CSI driver
    # Recommended pairs, not support limits. 1.13 is recommended for the newest Kubernetes and has no
    # stated bound. The image that GKE manages is not matched.
    images: [cloud-provider-gcp/gcp-compute-persistent-disk-csi-driver]
    source: https://github.com/kubernetes-sigs/gcp-compute-persistent-disk-csi-driver#kubernetes-version-recommendations
    checked: 2026-12-26
    tested: true
    versions:
      "1.10": "-1.27"
      "1.12": "-1.29"
  - name: KEDA
    images: [kedacore/keda]
    source: https://keda.sh/docs/latest/operate/cluster/#kubernetes-compatibility
    checked: 2026-12-26
    tested: true
    versions:
      "2.10": "1.24-1.26"
      "2.11": "1.25-1.27"
      "2.12": "1.26-1.28"
      "2.13-2.14": "1.27-1.29"
      "2.15": "1.28-1.30"
      "2.16": "1.29-1.31"
      "2.17": "1.30-1.32"
      "2.18": "1.31-1.33"
      "2.19": "1.32-1.34"
      "2.20": "1.33-1.35"
  - name: Kyverno
    # The project's own page lists only the current release (1.18, which agrees).
    images: [kyverno/kyverno]
    source: https://endoflife.date/kyverno
    checked: 2026-12-26
    versions:
      "1.9-1.10": "1.24-1.26"
      "1.11": "1.25-1.28"
      "1.12": "1.26-1.29"
      "1.13": "1.28-1.31"
      "1.14": "1.29-1.32"
      "1.15": "1.30-1.33"
      "1.16": "1.31-1.34"
      "1.17": "1.32-1.35"
      "1.18": "1.33-1.35"
  - name: Argo CD
    # From the last patch release of each minor version.
    images: [argoproj/argocd]
    source: https://argo-cd.readthedocs.io/en/stable/operator-manual/tested-kubernetes-versions/
    checked: 2026-12-26
    tested: true
    versions:
      "2.7": "1.23-1.26"
      "2.8": "1.24-1.27"
      "2.9-2.10": "1.25-1.28"
      "2.11": "1.25-1.29"
      "2.12": "1.26-1.29"
      "2.13": "1.27-1.30"
      "2.14": "1.28-1.31"
      "3.0": "1.29-1.32"
      "3.1-3.2": "1.31-1.34"
      "3.3-3.4": "1.32-1.35"
      "3.5": "1.33-1.36"
  - name: metrics-server
    images: [metrics-server]
    source: https://github.com/kubernetes-sigs/metrics-server#compatibility-matrix
    checked: 2026-12-26
    versions:
      "0.6": "1.25-"
      "0.7": "1.27-"
      "0.8": "1.31-"
      "0.9": "1.34-"
  - name: Rook
    # From the last patch release of each minor version.
    images: [rook/ceph]
    source: https://rook.io/docs/rook/latest-release/Getting-Started/Prerequisites/prerequisites/
    checked: 2026-12-26
    versions:
      "1.12": "1.22-"
      "1.13": "1.23-1.29"
      "1.14": "1.25-1.30"
      "1.15": "1.26-1.31"
      "1.16": "1.27-1.32"
      "1.17": "1.28-1.33"
      "1.18": "1.29-1.34"
      "1.19": "1.30-1.35"
      "1.20": "1.31-1.36"
  - name: External Secrets Operator
    # From 0.14, the table lists only one or two Kubernetes versions for each release.
    images: [external-secrets/external-secrets]
    source: https://github.com/external-secrets/external-secrets/blob/main/docs/introduction/stability-support.md
    checked: 2026-12-26
    versions:
      "0.8": "1.19-1.28"
      "0.9": "1.19-1.30"
      "0.10-0.13": "1.19-1.31"
      "0.14-0.16": "1.32-1.32"
      "0.17-0.19": "1.33-1.33"
      "0.20": "1.34-1.34"
      "1.0-1.3": "1.34-1.34"
      "2.0-2.6": "1.34-1.35"
      "2.7": "1.35-1.35"
      "2.8": "1.35-1.36"
      "2.9": "1.36-1.36"
  - name: Contour
    images: [projectcontour/contour]
    source: https://projectcontour.io/resources/compatibility-matrix/
    checked: 2026-12-26
    versions:
      "1.25": "1.25-1.27"
      "1.26-1.27": "1.26-1.28"
      "1.28-1.29": "1.27-1.29"
      "1.30": "1.28-1.30"
      "1.31": "1.30-1.32"
      "1.32": "1.31-1.33"
      "1.33": "1.32-1.34"
  - name: Envoy Gateway
    images: [envoyproxy/gateway]
    source: https://gateway.envoyproxy.io/news/releases/matrix/
    checked: 2026-12-26
    versions:
      "0.4-0.5": "1.25-1.27"
      "0.6": "1.26-1.28"
      "1.0": "1.26-1.29"
      "1.1": "1.27-1.30"
      "1.2": "1.28-1.31"
      "1.3": "1.29-1.32"
      "1.4-1.6": "1.30-1.33"
      "1.7-1.8": "1.32-1.35"
      "1.9": "1.33-1.36"
  - name: CloudNativePG
    images: [cloudnative-pg/cloudnative-pg]
    source: https://github.com/cloudnative-pg/cloudnative-pg/blob/main/docs/src/supported_releases.md
    checked: 2026-12-26
    versions:
      "1.20": "1.24-1.27"
      "1.21": "1.25-1.28"
      "1.22": "1.26-1.28"
      "1.23": "1.27-1.29"
      "1.24": "1.28-1.31"
      "1.25": "1.29-1.32"
      "1.26": "1.30-1.33"
      "1.27": "1.31-1.33"
      "1.28": "1.32-1.35"
      "1.29": "1.33-1.35"
      "1.30": "1.34-1.36"
  - name: Velero
    images: [velero/velero]
    source: https://github.com/vmware-tanzu/velero/blob/main/README.md
    checked: 2026-12-26
    versions:
      "1.14-1.18": "1.18-"
  - name: Linkerd
    # Tags have a prefix, as in stable-2.14.10. Edge releases have other numbers and no stated range.
    images: [linkerd/controller]
    source: https://github.com/linkerd/website/blob/main/linkerd.io/content/docs/reference/k8s-versions.md
    checked: 2026-12-26
    versions:
      "2.13-2.14": "1.21-1.28"
      "2.15-2.16": "1.22-1.29"
      "2.17": "1.22-1.31"
      "2.18": "1.22-1.32"
      "2.19": "1.22-1.35"
      "2.20": "1.31-1.35"
  - name: Strimzi
    images: [strimzi/operator]
    source: https://github.com/strimzi/strimzi-kafka-operator/blob/main/CHANGELOG.md
    checked: 2026-12-26
    versions:
      "0.36-0.39": "1.21-"
      "0.40-0.43": "1.23-"
      "0.44-0.47": "1.25-"
      "0.48-0.50": "1.27-"
      "0.51-": "1.30-"
