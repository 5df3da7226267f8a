apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
# A release note that names only a minor version is taken to mean its first release.
regressions:
  - name: statefulset-restart
    versions: "1.34.0-1.34.1"
    fixedIn: "1.34.2"
    effect: StatefulSets that an older version created restart all their pods
    resource: statefulsets.apps
    lacksFeatureGate: StatefulSetSemanticRevisionComparison
    repeatsOnRollback: true
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.34.md
    checked: 2026-08-26
  - name: post-start-hook
    versions: "1.32.0-1.32.2"
    fixedIn: "1.32.3"
    effect: pods with a postStart hook may not start
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.32.md
    checked: 2026-08-26
  - name: kubelet-restart
    versions: "1.32.0-1.32.2"
    fixedIn: "1.32.3"
    effect: after a restart, a kubelet may not report its status or renew its serving certificate
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.32.md
    checked: 2026-08-26
  - name: scheduler-panic
    versions: "1.33.0-1.33.3"
    fixedIn: "1.33.4"
    effect: kube-scheduler can crash when it adds up a pod's resource requests
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.33.md
    checked: 2026-08-26
  - name: env-multibyte-1.34
    versions: "1.34.0-1.34.3"
    fixedIn: "1.34.4"
    effect: a pod does not start if an environment variable has a $ before a multi-byte character
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.34.md
    checked: 2026-08-26
  - name: env-multibyte-1.35
    versions: "1.35.0"
    fixedIn: "1.35.1"
    effect: a pod does not start if an environment variable has a $ before a multi-byte character
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.35.md
    checked: 2026-08-26
  - name: parallel-rollout
    versions: "1.35.0-1.35.3"
    fixedIn: "1.35.4"
    effect: the rollout of a StatefulSet with the pod management policy Parallel stalls on unavailable old pods
    resource: statefulsets.apps
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.35.md
    checked: 2026-08-26
  - name: kubelet-leak
    versions: "1.36.0-1.36.2"
    fixedIn: "1.36.3"
    effect: the kubelet leaks memory whenever it syncs a pod
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.36.md
    checked: 2026-08-26
  - name: apply-rejected
    versions: "1.36.0-1.36.2"
    fixedIn: "1.36.3"
    effect: the API server rejects some server-side apply requests with status 422
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.36.md
    checked: 2026-08-26
  - name: scheduler-affinity
    versions: "1.30.0-1.30.1"
    fixedIn: "1.30.2"
    effect: kube-scheduler can crash on a pod with an affinity to a node that does not exist
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.30.md
    checked: 2026-08-26
  - name: azure-file
    versions: "1.32.0-1.32.1"
    fixedIn: "1.32.2"
    effect: azureFile volumes fail with an error about service account tokens
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.32.md
    checked: 2026-08-26
