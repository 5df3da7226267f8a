apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
removedFlags:
  - name: security-context-deny
    component: kube-apiserver
    kubernetes: "1.30"
    flags: [--enable-admission-plugins=SecurityContextDeny]
    source: https://github.com/kubernetes/kubernetes/pull/122612
    checked: 2026-12-26
  - name: persistent-volume-label
    component: kube-apiserver
    kubernetes: "1.31"
    flags: [--enable-admission-plugins=PersistentVolumeLabel]
    source: https://github.com/kubernetes/kubernetes/pull/124505
    checked: 2026-12-26
  - name: autoscaler-delays
    component: kube-controller-manager
    kubernetes: "1.31"
    flags: [--horizontal-pod-autoscaler-upscale-delay, --horizontal-pod-autoscaler-downscale-delay]
    source: https://github.com/kubernetes/kubernetes/pull/124948
    checked: 2026-12-26
  - name: volume-hosts
    component: kube-controller-manager
    kubernetes: "1.31"
    flags: [--volume-host-cidr-denylist, --volume-host-allow-local-loopback]
    source: https://github.com/kubernetes/kubernetes/pull/124017
    checked: 2026-12-26
  - name: proxy-port-range
    component: kube-proxy
    kubernetes: "1.31"
    flags: [--proxy-port-range]
    source: https://github.com/kubernetes/kubernetes/pull/126293
    checked: 2026-12-26
  - name: cloud-provider
    component: kube-apiserver
    kubernetes: "1.33"
    flags: [--cloud-provider, --cloud-config]
    source: https://github.com/kubernetes/kubernetes/pull/130162
    checked: 2026-12-26
  # kubeadm installs etcd 3.6 with Kubernetes 1.34.
  - name: etcd-v2
    component: etcd
    kubernetes: "1.34"
    flags: [--enable-v2, --experimental-enable-v2v3, --proxy]
    source: https://etcd.io/docs/latest/upgrades/upgrade_3_6
    checked: 2026-12-26
  - name: service-syncs
    component: kube-controller-manager
    kubernetes: "1.37"
    flags: [--concurrent-service-syncs]
    source: https://github.com/kubernetes/kubernetes/pull/138002
    checked: 2026-12-26
  - name: pod-group-workload-exists
    component: kube-apiserver
    kubernetes: "1.37"
    flags: [--enable-admission-plugins=PodGroupWorkloadExists]
    source: https://github.com/kubernetes/kubernetes/pull/139008
    checked: 2026-12-26
