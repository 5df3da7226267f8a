apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
addOns:
  - name: Karpenter
    # The ranges of the AWS provider.
    images: [karpenter/controller]
    charts: [karpenter]
    hasChartVersion: true
    source: https://github.com/aws/karpenter-provider-aws/blob/main/hack/docs/compatibilitymatrix_gen/compatibility.yaml
    checked: 2026-08-21
    versions:
      "0.28-0.30": "1.23-1.27"
      "0.31-0.33": "1.23-1.28"
      "0.34-0.36": "1.23-1.29"
      "0.37": "1.23-1.30"
      "1.0.0-1.0.4": "1.25-1.30"
      "1.0.5-1.1": "1.25-1.31"
      "1.2-1.4": "1.25-1.32"
      "1.5": "1.26-1.33"
      "1.6-1.8": "1.26-1.34"
      "1.9-1.12": "1.26-1.35"
      "1.13-1.14": "1.26-1.36"
  - name: cluster-autoscaler
    images: [cluster-autoscaler]
    charts: [cluster-autoscaler]
    source: https://github.com/kubernetes/autoscaler/blob/master/cluster-autoscaler/README.md#releases
    checked: 2026-08-22
    minorsBehindMax: 0
  - name: kube-proxy
    # Before 1.25, the limit is two minor versions.
    images: [kube-proxy]
    source: https://github.com/kubernetes/enhancements/tree/master/keps/sig-architecture/3935-oldest-node-newest-control-plane
    checked: 2026-07-24
    minorsBehindMax: 3
  - name: CoreDNS
    # No support matrix. Derived: 1.11 reads only EndpointSlice v1, which Kubernetes serves from 1.21.
    images: [coredns, coredns/coredns]
    source: https://github.com/coredns/coredns/blob/master/notes/coredns-1.11.0.md
    checked: 2026-08-20
    versions:
      "1.11-": "1.21-"
  - name: Istio
    # Second-hand. Istio's own table (data/compatibility/supportStatus.yml in istio/istio.io) confirms the rows up to 1.22.
    images: [istio/pilot, istio-release/pilot, registry.istio.io/release/pilot]
    charts: [istiod]
    hasChartVersion: true
    source: https://github.com/endoflife-date/endoflife.date/blob/master/products/istio.md
    checked: 2026-08-22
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
    # From this file in 1.15.19, 1.17.6, 1.18.2, 1.19.1 and 1.20.0. Unconfirmed: the row of 1.16, and Kubernetes 1.35 for 1.19.
    images: [cilium/cilium]
    charts: [cilium]
    hasChartVersion: true
    source: https://github.com/cilium/cilium/blob/v1.20.0/Documentation/network/kubernetes/compatibility.rst
    checked: 2026-07-29
    tested: true
    versions:
      "1.15": "1.26-1.29"
      "1.16": "1.27-1.30"
      "1.17": "1.29-1.32"
      "1.18": "1.30-1.33"
      "1.19": "1.31-1.35"
      "1.20": "1.33-1.36"
  - name: Calico
    # From the system requirements of each release.
    images: [calico/node]
    source: https://github.com/tigera/docs/tree/main/calico_versioned_docs
    checked: 2026-08-21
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
    images: [cert-manager-controller, jetstack/cert-manager-controller]
    charts: [cert-manager]
    hasChartVersion: true
    source: https://github.com/cert-manager/website/blob/master/content/docs/releases/README.md
    checked: 2026-08-22
    versions:
      "1.0-1.1": "1.11-1.21"
      "1.2-1.4": "1.16-1.21"
      "1.5": "1.16-1.22"
      "1.6": "1.17-1.22"
      "1.7": "1.18-1.23"
      "1.8": "1.19-1.24"
      "1.9": "1.20-1.24"
      "1.10": "1.20-1.26"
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
    # The project is retired.
    images: [ingress-nginx/controller, ingress-nginx/controller-chroot]
    charts: [ingress-nginx]
    source: https://github.com/kubernetes/ingress-nginx#supported-versions-table
    checked: 2026-03-20
    versions:
      "1.3": "1.20-1.24"
      "1.4": "1.22-1.25"
      "1.5": "1.23-1.25"
      "1.6": "1.23-1.26"
      "1.7-1.8": "1.24-1.27"
      "1.9.0-1.9.5": "1.25-1.28"
      "1.9.6": "1.25-1.29"
      "1.10.0": "1.26-1.29"
      "1.10.1-1.11": "1.26-1.30"
      "1.12": "1.28-1.32"
      "1.13": "1.29-1.33"
      "1.14": "1.30-1.34"
      "1.15": "1.31-1.35"
  - name: AWS EBS CSI driver
    # No table by release. The minimum is the chart's kubeVersion.
    images: [aws-ebs-csi-driver]
    source: https://github.com/kubernetes-sigs/aws-ebs-csi-driver/blob/master/charts/aws-ebs-csi-driver/Chart.yaml
    checked: 2026-08-19
    versions:
      "1.20-": "1.17-"
  - name: AWS EFS CSI driver
    # Releases after 2.1 use the table's row for the master branch.
    images: [aws-efs-csi-driver]
    source: https://github.com/kubernetes-sigs/aws-efs-csi-driver/blob/master/docs/compatibility.md
    checked: 2026-07-24
    versions:
      "1.2-": "1.17-"
  - name: Azure Disk CSI driver
    images: [azuredisk-csi]
    source: https://github.com/kubernetes-sigs/azuredisk-csi-driver/blob/master/README.md
    checked: 2026-08-22
    versions:
      "1.22-1.34": "1.21-"
  - name: Azure File CSI driver
    images: [azurefile-csi]
    source: https://github.com/kubernetes-sigs/azurefile-csi-driver/blob/master/README.md
    checked: 2026-08-22
    versions:
      "1.22-1.35": "1.21-"
  - name: GCE PD CSI driver
    # Recommended pairs, not support limits. 1.13 and later are recommended for the newest Kubernetes.
    # The image that GKE manages is not matched.
    images: [cloud-provider-gcp/gcp-compute-persistent-disk-csi-driver]
    source: https://github.com/kubernetes-sigs/gcp-compute-persistent-disk-csi-driver#kubernetes-version-recommendations
    checked: 2026-08-18
    tested: true
    versions:
      "1.10": "-1.27"
      "1.12": "-1.29"
      "1.13-": "1.30-"
  - name: KEDA
    # The rows before 2.10 are second-hand, from endoflife.date. Before 2.9, KEDA writes autoscaling/v2beta2.
    images: [kedacore/keda]
    charts: [keda]
    source: https://github.com/kedacore/keda-docs/blob/main/content/docs/2.20/operate/cluster.md
    checked: 2026-08-20
    tested: true
    versions:
      "2.6-2.8": "1.17-1.25"
      "2.9": "1.23-1.25"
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
    # Second-hand. The project's own page lists only the current release.
    images: [kyverno/kyverno]
    source: https://github.com/endoflife-date/endoflife.date/blob/master/products/kyverno.md
    checked: 2026-08-22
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
    charts: [argo-cd]
    source: https://github.com/argoproj/argo-cd/blob/stable/docs/operator-manual/tested-kubernetes-versions.md
    checked: 2026-08-22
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
    charts: [metrics-server]
    source: https://github.com/kubernetes-sigs/metrics-server#compatibility-matrix
    checked: 2026-08-04
    versions:
      "0.4-0.5": "1.8-"
      "0.6": "1.25-"
      "0.7": "1.27-"
      "0.8": "1.31-"
      "0.9": "1.34-"
  - name: Rook
    # From the last patch release of each minor version.
    images: [rook/ceph]
    charts: [rook-ceph]
    hasChartVersion: true
    source: https://github.com/rook/rook/blob/v1.20.6/Documentation/Getting-Started/Prerequisites/prerequisites.md
    checked: 2026-08-21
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
    charts: [external-secrets]
    source: https://github.com/external-secrets/external-secrets/blob/main/docs/introduction/stability-support.md
    checked: 2026-08-08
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
    source: https://github.com/projectcontour/contour/blob/main/site/content/resources/compatibility-matrix.md
    checked: 2026-08-18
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
    charts: [gateway-helm]
    source: https://github.com/envoyproxy/gateway/blob/main/site/content/en/news/releases/matrix.md
    checked: 2026-08-21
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
    # Derived: up to 1.17.1, it watches policy/v1beta1, which Kubernetes 1.25 removes (cloudnative-pg#772).
    images: [cloudnative-pg/cloudnative-pg]
    charts: [cloudnative-pg]
    source: https://github.com/cloudnative-pg/cloudnative-pg/blob/main/docs/src/supported_releases.md
    checked: 2026-08-21
    versions:
      "1.15-1.17.1": "-1.24"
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
    checked: 2026-05-20
    versions:
      "1.14-1.18": "1.18-"
  - name: Linkerd
    # Tags have a prefix, as in stable-2.14.10. Edge releases have other numbers and no stated range.
    images: [linkerd/controller]
    source: https://github.com/linkerd/website/blob/main/linkerd.io/content/docs/reference/k8s-versions.md
    checked: 2026-08-20
    versions:
      "2.13-2.14": "1.21-1.28"
      "2.15-2.16": "1.22-1.29"
      "2.17": "1.22-1.31"
      "2.18": "1.22-1.32"
      "2.19": "1.22-1.35"
      "2.20": "1.31-1.35"
  - name: Strimzi
    # Up to 0.45.0, the operator crashes on the new fields in /version of Kubernetes 1.33 (strimzi-kafka-operator#11386, #12077).
    images: [strimzi/operator]
    source: https://github.com/strimzi/strimzi-kafka-operator/blob/main/CHANGELOG.md
    checked: 2026-08-22
    versions:
      "0.36-0.39": "1.21-1.32"
      "0.40-0.43": "1.23-1.32"
      "0.44-0.45.0": "1.25-1.32"
      "0.45.1-0.47": "1.25-"
      "0.48-0.50": "1.27-"
      "0.51-": "1.30-"
  - name: Longhorn
    # From the best practices of each release.
    images: [longhornio/longhorn-manager]
    source: https://github.com/longhorn/website/tree/master/content/docs
    checked: 2026-08-19
    tested: true
    versions:
      "1.6.0-1.6.3": "1.26-1.28"
      "1.6.4": "1.29-1.31"
      "1.7.0": "1.26-1.28"
      "1.7.1-1.7.2": "1.27-1.30"
      "1.7.3": "1.30-1.32"
      "1.8.0": "1.29-1.31"
      "1.8.1": "1.30-1.32"
      "1.8.2-1.10": "1.30-1.33"
      "1.11.0-1.11.2": "1.32-1.35"
      "1.11.3-1.12": "1.33-1.36"
  - name: Flux source-controller
    # Second-hand, because Flux states only a minimum. Flux 2.N has source-controller 1.N. The rows of 1.6 and 1.9 are derived
    # from the next release.
    images: [fluxcd/source-controller]
    source: https://fluxcd.control-plane.io/releases/release-v2.10/
    checked: 2026-10-26
    tested: true
    versions:
      "1.3": "1.25-1.30"
      "1.4": "1.26-1.32"
      "1.5": "1.27-1.33"
      "1.6-1.7": "1.29-1.35"
      "1.8": "1.30-1.35"
      "1.9-1.10": "1.32-1.37"
  - name: Traefik
    # No support matrix. Derived: Traefik reads Ingress v1 from 2.5, and Kubernetes 1.22 serves no other version. The bundled
    # version is from k3s#12586.
    images: [traefik, library/traefik]
    charts: [traefik]
    source: https://github.com/traefik/traefik/blob/v2.11.28/docs/content/migration/v2.md
    checked: 2025-07-23
    versions:
      "1.0-2.4": "-1.21"
      "2.5-": "1.19-"
    bundled:
      - {platform: k3s, kubernetes: "1.32", version: "3.3"}
  - name: Amazon VPC CNI
    # Derived from the oldest recommended version for each Kubernetes version.
    images: [amazon-k8s-cni]
    source: https://github.com/aws/amazon-vpc-cni-k8s#recommended-version
    checked: 2026-08-20
    tested: true
    versions:
      "1.0-1.13.3": "-1.27"
      "1.13.4-1.14.0": "-1.28"
      "1.14.1-1.15": "-1.29"
      "1.16.0-1.16.3": "-1.30"
      "1.16.4-1.17.0": "-1.31"
      "1.17.1-": "1.28-"
  - name: AWS Load Balancer Controller
    images: [aws-load-balancer-controller]
    source: https://github.com/kubernetes-sigs/aws-load-balancer-controller/blob/main/docs/deploy/installation.md
    checked: 2026-08-17
    versions:
      "2.0-2.3": "1.16-1.21"
      "2.4": "1.19-"
      "2.5-": "1.22-"
  - name: kube-state-metrics
    # Derived: before 2.7, it reads autoscaling/v2beta2, which Kubernetes 1.26 removes.
    images: [kube-state-metrics]
    source: https://github.com/kubernetes/kube-state-metrics/blob/main/CHANGELOG.md
    checked: 2026-08-20
    versions:
      "1.0-2.6": "-1.25"
      "2.7-": "1.23-"
  - name: ExternalDNS
    images: [external-dns]
    charts: [external-dns]
    source: https://github.com/kubernetes-sigs/external-dns/pull/2535
    checked: 2022-01-26
    versions:
      "0.1-0.9": "-1.21"
      "0.10-": "1.19-"
  - name: Zalando Postgres Operator
    # Derived: before 1.9, it writes policy/v1beta1, which Kubernetes 1.25 removes.
    images: [acid/postgres-operator, zalando/postgres-operator]
    source: https://github.com/zalando/postgres-operator/pull/2008
    checked: 2022-10-18
    versions:
      "1.0-1.8": "-1.24"
      "1.9-": "1.21-"
  - name: VictoriaMetrics Operator
    # Derived: before 0.29, it watches policy/v1beta1, which Kubernetes 1.25 removes.
    images: [victoriametrics/operator]
    source: https://github.com/VictoriaMetrics/operator/pull/536
    checked: 2022-10-03
    versions:
      "0.20-0.28": "-1.24"
      "0.29-": "1.21-"
  - name: CSI attacher
    # Derived: before 3.0, it watches storage.k8s.io/v1beta1, which has no VolumeAttachments from Kubernetes 1.22.
    images: [k8scsi/csi-attacher, sig-storage/csi-attacher]
    source: https://github.com/yandex-cloud/k8s-csi-s3/issues/6
    checked: 2022-04-17
    versions:
      "1.0-2.2": "-1.21"
      "3.0-": "1.17-"
  - name: NFS client provisioner
    # Derived: it needs selfLink, which the API server can no longer set from Kubernetes 1.24. 4.0 is its successor.
    images: [external_storage/nfs-client-provisioner, sig-storage/nfs-subdir-external-provisioner]
    source: https://github.com/kubernetes-sigs/nfs-subdir-external-provisioner/issues/25
    checked: 2021-11-19
    versions:
      "1.0-3.1": "-1.23"
      "4.0-": "1.20-"
  - name: MetalLB
    # The row only identifies the add-on for its breaking changes. The support of all later versions counts as unknown.
    images: [metallb/controller]
    source: https://github.com/metallb/metallb/blob/main/website/content/release-notes/_index.md
    checked: 2026-12-29
    versions:
      "0.9": "1.16-"
  - name: Loki
    # The row only identifies the add-on for its breaking changes. The support of all later versions counts as unknown.
    images: [grafana/loki]
    source: https://github.com/grafana/loki/issues/12506
    checked: 2024-04-08
    versions:
      "2.0": "1.16-"
  - name: OpenTelemetry Collector
    # The row only identifies the add-on for its breaking changes. The support of all later versions counts as unknown.
    images: [opentelemetry-collector, opentelemetry-collector-contrib, opentelemetry-collector-k8s]
    source: https://github.com/open-telemetry/opentelemetry-collector/issues/11337
    checked: 2024-10-03
    versions:
      "0.1": "1.16-"
  - name: Prometheus
    # The row only identifies the add-on for its breaking changes. The support of all later versions counts as unknown.
    images: [prometheus/prometheus, prom/prometheus]
    source: https://github.com/prometheus/prometheus/pull/15099
    checked: 2024-10-25
    versions:
      "2.0": "1.16-"

# The breaking changes of the add-ons that have no file in add-on-changes.
addOnChanges:
  - name: keda-pod-identity
    addOn: KEDA
    versions: "2.15-"
    source: https://github.com/kedacore/keda/blob/main/CHANGELOG.md
    checked: 2026-12-29
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: [TriggerAuthentication.keda.sh, ClusterTriggerAuthentication.keda.sh]
      variables:
        provider: object.field('spec.podIdentity.provider', '')
      require: >-
        !(provider in ['azure', 'aws-kiam'])
      message: uses the identity provider {{ provider }}, which KEDA 2.15 and later do not have
      remedy: use the provider azure-workload or aws

  - name: keda-cortex-tenant
    addOn: KEDA
    versions: "2.15-"
    source: https://github.com/kedacore/keda/blob/main/CHANGELOG.md
    checked: 2026-12-29
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: [ScaledObject.keda.sh, ScaledJob.keda.sh]
      require: >-
        !object.field('spec.triggers', []).exists(trigger,
        trigger.field('type', '') == 'prometheus' && trigger.field('metadata.cortexOrgID', '') != '')
      message: sets cortexOrgID, which KEDA 2.15 and later do not support
      remedy: send the header X-Scope-OrgID with customHeaders

  - name: keda-metric-type
    addOn: KEDA
    versions: "2.18-"
    source: https://github.com/kedacore/keda/blob/main/CHANGELOG.md
    checked: 2026-12-29
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: [ScaledObject.keda.sh, ScaledJob.keda.sh]
      require: >-
        !object.field('spec.triggers', []).exists(trigger,
        trigger.field('type', '') in ['cpu', 'memory'] && trigger.field('metricType', '') == '')
      message: has a cpu or memory trigger without metricType, which KEDA 2.18 and later reject
      remedy: move the trigger's metadata.type to metricType

  - name: keda-nats-streaming
    addOn: KEDA
    versions: "2.19-"
    source: https://github.com/kedacore/keda/blob/main/CHANGELOG.md
    checked: 2026-12-29
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: [ScaledObject.keda.sh, ScaledJob.keda.sh]
      require: >-
        !object.field('spec.triggers', []).exists(trigger, trigger.field('type', '') == 'stan')
      message: has a trigger for NATS Streaming, which KEDA 2.19 and later do not support
      remedy: move to NATS JetStream and the trigger nats-jetstream

  - name: keda-subscription-size
    addOn: KEDA
    versions: "2.20-"
    source: https://github.com/kedacore/keda/blob/main/CHANGELOG.md
    checked: 2026-12-29
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: [ScaledObject.keda.sh, ScaledJob.keda.sh]
      require: >-
        !object.field('spec.triggers', []).exists(trigger,
        trigger.field('type', '') == 'gcp-pubsub' && 'subscriptionSize' in trigger.field('metadata', {}))
      message: sets subscriptionSize, which KEDA 2.20 and later do not support
      remedy: set mode and value instead

  - name: metallb-config-map
    addOn: MetalLB
    versions: "0.13-"
    source: https://github.com/metallb/metallb/issues/1473
    checked: 2022-08-27
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: ConfigMap
      when: object.field('data.config', '').contains('address-pools:')
      require: size(allObjects('IPAddressPool.metallb.io')) > 0 || size(allObjects('AddressPool.metallb.io')) > 0
      message: has address pools, which MetalLB 0.13 and later do not read, and the cluster has no IPAddressPool
      why: Services of the type LoadBalancer get no address
      remedy: convert the pools to IPAddressPools, each with an L2Advertisement or a BGPAdvertisement

  - name: metallb-address-pool
    addOn: MetalLB
    versions: "0.14.2-"
    source: https://github.com/metallb/metallb/blob/main/website/content/release-notes/_index.md
    checked: 2026-12-29
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: AddressPool.metallb.io
      require: size(allObjects('IPAddressPool.metallb.io')) > 0
      message: is ignored by MetalLB 0.14.2 and later, and the cluster has no IPAddressPool
      remedy: convert it to an IPAddressPool with an L2Advertisement or a BGPAdvertisement

  - name: calico-admin-network-policy
    addOn: Calico
    versions: "3.32-"
    source: https://github.com/sighupio/module-networking/releases/tag/v4.1.0
    checked: 2026-12-29
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: [AdminNetworkPolicy.policy.networking.k8s.io, BaselineAdminNetworkPolicy.policy.networking.k8s.io]
      require: size(allObjects('ClusterNetworkPolicy.policy.networking.k8s.io')) > 0
      message: is not enforced by Calico 3.32 and later, and the cluster has no ClusterNetworkPolicy
      remedy: convert it to a ClusterNetworkPolicy

  - name: loki-removed-options
    addOn: Loki
    versions: "3.0-"
    source: https://github.com/grafana/loki/issues/12506
    checked: 2024-04-08
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: ConfigMap
      require: >-
        !object.field('data', {}).exists(key,
        object.data[key].matches('(?m)^ +(shared_store|enforce_metric_name|max_transfer_retries|max_look_back_period):')
        && addOnSettings('Loki').contains(object.data[key]))
      message: has an option with which Loki 3.0 and later do not start
      remedy: remove shared_store, enforce_metric_name, max_transfer_retries and max_look_back_period

  - name: loki-schema
    addOn: Loki
    versions: "3.0-"
    source: https://github.com/grafana/loki/pull/12504
    checked: 2024-04-08
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: ConfigMap
      require: >-
        !object.field('data', {}).exists(key,
        object.data[key].matches('schema: .?v(9|1[0-2])') && !object.data[key].matches('v13|allow_structured_metadata: false')
        && !addOnSettings('Loki').contains('allow-structured-metadata=false')
        && addOnSettings('Loki').contains(object.data[key]))
      message: has no schema v13, without which Loki 3.0 and later do not start while structured metadata is on
      remedy: set allow_structured_metadata to false in limits_config until a period with tsdb and v13 has begun

  - name: opentelemetry-logging-exporter
    addOn: OpenTelemetry Collector
    versions: "0.111-"
    source: https://github.com/open-telemetry/opentelemetry-collector/issues/11337
    checked: 2024-10-03
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: ConfigMap
      require: >-
        !object.field('data', {}).exists(key,
        object.data[key].matches('(?m)^exporters:\\n(( .*)?\\n)*  logging(/.+)?:')
        && addOnSettings('OpenTelemetry Collector').contains(object.data[key]))
      message: configures the exporter logging, which the OpenTelemetry Collector 0.111 and later do not have
      remedy: use the exporter debug

  - name: prometheus-bucket-labels
    addOn: Prometheus
    versions: "3.0-"
    source: https://github.com/prometheus-operator/kube-prometheus/issues/2573
    checked: 2025-01-07
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      severity: warn
      kinds: PrometheusRule.monitoring.coreos.com
      when: >-
        !object.field('metadata.namespace', '').startsWith('openshift-')
      require: >-
        !object.field('spec.groups', []).exists(group, group.field('rules', []).exists(rule,
        string(rule.field('expr', '')).matches('[{, ]le="[0-9]+"')))
      message: selects a bucket by a whole number such as le="1", which Prometheus 3.0 and later store as "1.0"
      why: the rule returns no data, so its alerts do not fire
      remedy: match both forms, as in le=~"1(.0)?"
