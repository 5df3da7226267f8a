//! The finding codes of upgrades and rollbacks.

report::define_codes! {
    family: Rehearse;

    UPGRADE_RESTARTS_PODS {
        outcome: Fail,
        meaning: "the upgrade restarts the pods of a workload whose spec did not change",
        example: "StatefulSet shop/db: the upgrade to 1.34.0 restarts 2 of 2 pods, although the spec is unchanged",
        causes: &[
            "The new controller computes a different revision for the same pod template. Kubernetes 1.34.0 and 1.34.1 do this for StatefulSets (kubernetes#134773).",
            "With `--live`, the command of a step deleted pods on nodes that were not drained.",
        ],
        advice: &[
            "Rehearse a later patch version, for example `seaworthy rehearse --to 1.34.2`, and upgrade to that version.",
            "If you cannot avoid the restart, upgrade the control plane in a maintenance window.",
        ],
    }

    UPGRADE_PROGRAM_FAILS {
        outcome: Fail,
        meaning: "after the upgrade, an existing object in the cluster makes a control plane component crash",
        example: "Component kube-controller-manager: crashes in Kubernetes 1.36.1 because of Service shop/db: panic: index out of range [0] with length 0",
        causes: &["The new version has a bug that an old object triggers. The controller manager of 1.36.1 crashes on a Service without `ipFamilies` (kubernetes#138735)."],
        advice: &[
            "Read the log of the crash with `-v`. Only `--controllers real` can detect such a crash.",
            "Upgrade to a patch version that fixes the crash.",
            "Or change or delete the objects that the finding names before the upgrade.",
        ],
    }

    UPGRADE_BREAKS_RULE {
        outcome: Fail,
        meaning: "during the upgrade, two nodes use the same volume, or two copies of a StatefulSet pod run",
        example: "Pod shop/db-0: property one-pod-per-statefulset-identity is violated in step \"node worker-2\": 2 running (allowed: 1)",
        causes: &["A step or a fault in the plan force-deletes a pod or a Node while the machine still runs the containers."],
        advice: &[
            "Read the writes that led to the violation with `-v`.",
            "Shut a machine down before you delete its Node or run `kubectl delete pod --force`.",
        ],
    }

    UPGRADE_DRAIN_BLOCKED {
        outcome: Fail,
        meaning: "a node cannot be drained within the drain timeout",
        example: "Deployment shop/billing: blocks the drain of node worker-2: Cannot evict pod as it would violate the pod's disruption budget.",
        causes: &[
            "A PDB allows 0 disruptions, for example `minAvailable: 1` with one replica, or `maxUnavailable: 0`.",
            "Two PDBs select the same pod, so the eviction API rejects every eviction.",
            "Replacement pods start or old pods terminate too slowly for the `drainTimeout` of the plan (5 minutes by default).",
            "A Longhorn volume has only one replica. This case is a warning, because it is not simulated.",
        ],
        advice: &[
            "Find the PDB with `kubectl get pdb -n NAMESPACE`, and read its `ALLOWED DISRUPTIONS`.",
            "Add a replica, or set `maxUnavailable: 1` in the PDB.",
            "Change or delete PDBs until only one selects each pod.",
            "If the drain is only slow, raise `drainTimeout` in the plan and the drain timeout of your upgrade tool.",
        ],
    }

    UPGRADE_SERVICE_SILENT {
        outcome: Fail,
        meaning: "a Service has no ready endpoints during or after a cluster upgrade",
        example: "Service shop/cart: no ready endpoints during the upgrade: shop/cart for 12 s",
        causes: &[
            "The workload has one replica, or all its replicas run on nodes that are drained at the same time.",
            "The evicted pods cannot start again, because capacity, a volume or a webhook is missing.",
        ],
        advice: &[
            "Run at least 2 replicas, and spread them over nodes with `topologySpreadConstraints`.",
            "Add a PDB with `maxUnavailable: 1`.",
            "If the Service does not recover, fix the other findings about its pods first.",
        ],
    }

    UPGRADE_WORKLOAD_DOWN {
        outcome: Fail,
        meaning: "a workload has no Ready pod, or loses its majority, during or after a cluster upgrade",
        example: "StatefulSet shop/ledger: no majority of Ready pods during the upgrade: shop/ledger for 12 s",
        causes: &[
            "The workload has one replica, or no PDB keeps a drain from evicting all its replicas at once.",
            "A drain evicts most members of a StatefulSet, or of an operator's pods with PVCs. Three or more such pods are assumed to vote.",
            "The evicted pods cannot start again. Only this case is a failure.",
        ],
        advice: &[
            "Add a PDB with `maxUnavailable: 1`, and spread the replicas over nodes with `topologySpreadConstraints`.",
            "If the workload may pause for that long, or its members do not vote, waive the finding.",
        ],
    }

    UPGRADE_TEST_FAILED {
        outcome: Fail,
        meaning: "a smoke test passed before the upgrade and fails after it",
        example: "Test a Job runs: smoke test passed before the upgrade and fails after it: the test timed out",
        causes: &[
            "The upgrade broke something that every workload needs, such as an admission webhook.",
            "A test under `tests` in the plan uses an API version or a field that the new version removes.",
        ],
        advice: &[
            "Fix the other findings of the upgrade first, then rehearse again.",
            "Print the steps of the test with `seaworthy rehearse --to VERSION --context NAME --plan-only`.",
        ],
    }

    UPGRADE_TEST_INCONCLUSIVE {
        outcome: Warn,
        meaning: "a smoke test fails both before and after the upgrade, so it says nothing about the upgrade",
        example: "Test storefront is up: smoke test fails before and after the upgrade: the test timed out",
        causes: &[
            "A test under `tests` in the plan names an object that does not exist.",
            "The cluster cannot run the test today, for example because a quota or a webhook rejects new pods.",
        ],
        advice: &[
            "Correct the test in the plan, or fix the problem that its message names, and rehearse again.",
            "This is a failure for a test of your own that never passed or had nothing to test. In a simulation, waive it if the test can pass only on a real cluster.",
            "Print the generated tests with `seaworthy rehearse --context NAME --plan-only`.",
        ],
    }

    UPGRADE_NO_WAY_BACK {
        outcome: Warn,
        meaning: "rolling back the upgrade would lose objects or fields, or would fail for an add-on",
        example: "CSIDriver new: a rollback after step \"add-ons to 1.36\" drops the field spec.preventPodSchedulingIfMissing",
        causes: &[
            "After the upgrade, a controller or an add-on writes a kind or a field that the old API server does not know.",
            "The `back` steps of an `addOns` step in the plan fail.",
        ],
        advice: &[
            "If you manage etcd yourself, take a snapshot before the step that the finding names.",
            "Do not use new kinds and fields until you no longer need a rollback. Test this with `seaworthy rehearse --emulate`.",
            "Correct the `back` steps in the plan.",
        ],
    }

    UPGRADE_STEP_FAILED {
        outcome: Fail,
        meaning: "a step of the upgrade plan failed",
        example: "Node worker-1: upgrade to 1.36 failed: the command exited with code 3",
        causes: &[
            "The `run` command of the step failed or exceeded `commandTimeout`.",
            "After the command, the API server or the kubelet did not report the new version, or the node stayed NotReady.",
            "One of the `steps` of an add-on failed.",
        ],
        advice: &[
            "Read the output of the command with `-v`, and fix the cause.",
            "Resume a live upgrade with `--start-at N`, or roll it back with `--back-from N`. The report prints both commands.",
        ],
    }

    UPGRADE_POD_LOST {
        outcome: Warn,
        meaning: "a cluster upgrade evicts a pod, and no controller will recreate the pod",
        example: "Pod shop/debug: was evicted from node worker-1: the pod has no controller and is not recreated",
        causes: &["The pod was created directly, for example with `kubectl run`. By default, `rehearse --live` evicts such pods."],
        advice: &[
            "Recreate the pod from its manifest, preferably as a Deployment.",
            "To stop before such an eviction, set `unmanagedPods: stop` in the plan.",
        ],
    }

    UPGRADE_DATA_LOST {
        outcome: Warn,
        meaning: "a cluster upgrade evicts a pod, and the data in the pod's emptyDir volumes is lost",
        example: "Pod shop/cache-0: was evicted from node worker-1: the data in its emptyDir volumes is deleted (scratch)",
        causes: &["An emptyDir volume is deleted with its pod. By default, `rehearse --live` evicts such pods."],
        advice: &[
            "Use a PVC for data that must survive a drain. No action is needed for a cache.",
            "To stop before such an eviction, set `emptyDirData: stop` in the plan.",
        ],
    }

    UPGRADE_EVICTION_REFUSED {
        outcome: Fail,
        meaning: "a cluster upgrade stopped, because draining a node would permanently delete a pod or its data",
        example: "Pod shop/debug: was not evicted, because the plan has `unmanagedPods: stop`; after an eviction, the pod has no controller and is not recreated",
        causes: &[
            "The plan has `unmanagedPods: stop`, and a pod without a controller runs on a node to be drained.",
            "The plan has `emptyDirData: stop`, and a pod with an emptyDir volume runs on a node to be drained.",
        ],
        advice: &[
            "Save what you need, delete the pod with `kubectl delete pod -n NAMESPACE POD`, and resume with `--start-at N`.",
            "Or allow the eviction with `unmanagedPods: evict` or `emptyDirData: delete` in the plan.",
        ],
    }

    UPGRADE_NEW_ERRORS {
        outcome: Warn,
        meaning: "a component of a real cluster logs new kinds of errors after an upgrade step",
        example: "Node worker-2: logs 2 new kinds of errors since the upgrade to 1.36",
        causes: &["The new version does not accept a setting, or does not work with the container runtime, the CNI plugin or a CSI driver."],
        advice: &[
            "Read the log lines with `-v`. They come from the `logs` command of the plan.",
            "Search the release notes for the messages before you upgrade production.",
        ],
    }

    UPGRADE_WORKLOAD_REGRESSED {
        outcome: Fail,
        meaning: "a container of a real cluster keeps restarting or logging errors after an upgrade step, and did not before",
        example: "Deployment shop/web: container web (pod web-7d4b9c-x2k8q on worker-1) keeps restarting, with exit code 137",
        causes: &[
            "The program does not work with the new kubelet, container runtime, API server or add-on.",
            "It has not reconnected to a server that the step restarted.",
            "A new version logs a harmless error, or has reworded an old one.",
        ],
        advice: &[
            "Read the log with `kubectl logs --timestamps`. The finding does not quote it, because it may have personal data.",
            "If the workload needs longer to recover, raise the plan's `soak`.",
            "If the error is harmless, waive the finding for this workload and resume the upgrade.",
        ],
    }

    UPGRADE_JOB_INTERRUPTED {
        outcome: Warn,
        meaning: "a drain would evict the pod of a running Job that has no retry left",
        example: "Job ml/train-ranker: is running and has no retry left, so it fails if a drain evicts its pod",
        causes: &["An evicted pod counts as a failure, and the Job has reached its `backoffLimit`."],
        advice: &[
            "Wait until the Job has finished before you drain its node.",
            "In future Jobs, add a `podFailurePolicy` that ignores the condition `DisruptionTarget`.",
        ],
    }

    UPGRADE_REQUEST_REJECTED {
        outcome: Fail,
        meaning: "the new API server rejects an update of an unchanged object, or a pod from an unchanged template",
        example: "Deployment shop/web: after the upgrade, Kubernetes 1.34.3 rejects a pod from the template: violates PodSecurity \"baseline:latest\"",
        causes: &[
            "The new version validates a field more strictly.",
            "The namespace enforces the `latest` version of a Pod Security Standard, and the new version adds a check to it.",
        ],
        advice: &[
            "Correct the field that the message names, in the cluster and in your manifests.",
            "To keep the current Pod Security checks, set the namespace label `pod-security.kubernetes.io/enforce-version` to the old version.",
            "Test the result with `seaworthy rehearse --control-plane real`.",
        ],
    }

    UPGRADE_DEFAULT_CHANGED {
        outcome: Warn,
        meaning: "the new API server replaces or drops the value of a field in an unchanged object, or in its new pods",
        example: "Deployment shop/web: the upgrade to 1.34.3 changes spec.hostUsers of new pods from false to absent (1 object)",
        causes: &[
            "The new version has another default for a field that your manifest does not set.",
            "The new version removes the field, or its feature gate is off.",
        ],
        advice: &[
            "Look up the field in the changelog of the new version.",
            "If you rely on the old value and the field still exists, set it in your manifests.",
        ],
    }

    UPGRADE_RBAC_CHANGED {
        outcome: Warn,
        meaning: "the upgrade changes what a default role that you have bound allows on existing APIs",
        example: "ClusterRole system:kube-scheduler: the upgrade to 1.34.3 changes the permissions of the subjects of ClusterRoleBinding batch-scheduler",
        causes: &["The API server updates its default roles when it starts, and one of your bindings refers to such a role."],
        advice: &[
            "Read the changed permissions in the report's table \"Changed RBAC\".",
            "If the subjects must keep their current permissions, bind them to a role of your own.",
        ],
    }

    UPGRADE_CANARY_FAILED {
        outcome: Fail,
        meaning: "a workload does not become ready on an upgraded node, a CronJob does worse there, or the node ignores NetworkPolicies",
        example: "Deployment shop/prices: pod prices-7d4b9c-x2k8q does not become ready on upgraded node worker-1: CreateContainerError",
        causes: &[
            "The new kubelet, container runtime or node image cannot run the container.",
            "A DaemonSet that the pod needs, such as a CNI or CSI plugin, does not work on the upgraded node.",
            "A CronJob calls an API that the new version has removed, or cannot run twice on the same data.",
        ],
        advice: &[
            "Read the pod's events in the finding, and fix the workload or choose another patch release.",
            "Roll the node back with the `--back-from` command at the end of the output. The other replicas still serve.",
        ],
    }

    UPGRADE_CANARY_INCOMPLETE {
        outcome: Warn,
        meaning: "the upgrade has ended, but some workloads have never started on an upgraded node",
        example: "Component nodes: 1 workload did not start on an upgraded node: CronJob shop/invoices",
        causes: &[
            "The workload has one replica, so moving it would cause an outage.",
            "Its PodDisruptionBudget allows no disruption, or its pods do not fit on the node.",
            "It is a DaemonSet, and the plan lacks `restartDaemonSets: true`.",
            "It is a CronJob that fails on the old nodes, or that `copy load --block-egress` has not isolated.",
        ],
        advice: &[
            "Give the workload a second replica in staging, or test it separately on the new version.",
            "If it runs in another node pool, put a node of that pool early in the plan.",
        ],
    }

    UPGRADE_STEP_NOT_SIMULATED {
        outcome: Warn,
        meaning: "the simulation cannot run a step of the plan, so it says nothing about that step",
        example: "Cluster: step \"add-ons to 1.34\" was not simulated: it runs a command",
        causes: &[
            "The step upgrades an add-on with a command in `run`, which only `--live` runs.",
            "The simulator does not know the old or the new Kubernetes version.",
        ],
        advice: &[
            "For an unknown version, test its binaries with `rehearse --control-plane real`.",
            "Name the add-on's chart or manifests in the step, which can be simulated.",
            "Run the plan on a staging cluster with `--live`.",
        ],
    }

    UPGRADE_OBJECT_DELETED {
        outcome: Fail,
        meaning: "a workload or a PVC that existed before a live upgrade is gone",
        example: "PersistentVolumeClaim shop/uploads: was deleted during the upgrade",
        causes: &[
            "A command of the plan deleted it, or Helm pruned it because the new chart no longer has it.",
            "Someone else changed the cluster during the upgrade.",
        ],
        advice: &[
            "Restore it from its manifest or a backup, and correct the command.",
            "If the deletion is intended, waive the finding. It is only a warning if an add-on's step removes a workload.",
        ],
    }
}
