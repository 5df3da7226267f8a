# Runs one trial inside a cluster, and leaves the report in the log of its pod. See docs/guides/fleets.md.
# The ClusterRole comes from `seaworthy trial --rbac --without-secrets`.
apiVersion: v1
kind: Namespace
metadata:
  name: seaworthy-fleet
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: trial, namespace: seaworthy-fleet}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: seaworthy-fleet-trial}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: seaworthy-trial}
subjects:
  - {kind: ServiceAccount, name: trial, namespace: seaworthy-fleet}
---
# All that collect.sh needs.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: read-report, namespace: seaworthy-fleet}
rules:
  - {apiGroups: [batch], resources: [jobs], resourceNames: [trial], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: read-report, namespace: seaworthy-fleet}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: read-report}
subjects:
  - {apiGroup: rbac.authorization.k8s.io, kind: Group, name: seaworthy-collectors}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: trial, namespace: seaworthy-fleet}
data:
  seaworthy.yaml: |
    apiVersion: seaworthy.dev/v1alpha1
    kind: Config
    accept:
      - {name: secrets, reason: the Job may not read Secrets}
---
apiVersion: batch/v1
kind: Job
metadata: {name: trial, namespace: seaworthy-fleet}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 1800
  ttlSecondsAfterFinished: 86400
  template:
    spec:
      serviceAccountName: trial
      restartPolicy: Never
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: trial
          image: seaworthy:0.2.0
          workingDir: /work
          command:
            - sh
            - -c
            # The report has the verdict, so the Job fails only if there is no report.
            # It is compressed because the kubelet rotates a log at 10 MiB.
            - |
              seaworthy trial --current-cluster --without-secrets --controllers model \
                --config-file config/seaworthy.yaml --exclude-namespace seaworthy-fleet \
                -o report.json >messages 2>&1
              test -s report.json || { cat messages; exit 1; }
              gzip <report.json | base64
          resources:
            requests: {cpu: 500m, memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: work, mountPath: /work}
            - {name: config, mountPath: /work/config}
      volumes:
        - {name: work, emptyDir: {}}
        - {name: config, configMap: {name: trial}}
