//! The finding codes of `trial`.

report::define_codes! {
    family: Trial;

    ARRIVAL_BREAKS_REFERENCE {
        outcome: Fail,
        meaning: "a name, key, port or selector would not resolve after a change",
        example: "Ingress shop/www: refers to Service shop/cart, which the change removes",
        causes: &[
            "An object was renamed, removed or moved to another namespace, and another object still refers to it.",
            "A key, a port or a label changed on only one side of a reference.",
            "The reference now leads to an object that is created outside the input.",
            "The reference is optional, is new, or leads to something that an operator may create. This is a warning.",
        ],
        advice: &[
            "Change both sides of the reference together.",
            "If the target exists in the cluster, test the change against the cluster or an archive of it, or waive the finding.",
        ],
    }

    ARRIVAL_BREAKS_RESOURCES {
        outcome: Fail,
        meaning: "a CRD in the new manifests would reject custom resources that exist in the cluster",
        example: "CustomResourceDefinition caches.example.com: would reject 2 existing objects, first Cache shop/cart: spec.size: Required value",
        causes: &[
            "The new schema requires a field, drops one, or has a stricter type, limit or CEL rule. The API server accepts such a CRD without looking at existing objects, which can then no longer be restored or created again, and lose the fields that were dropped.",
            "The CRD no longer serves the version that the objects or their clients use.",
        ],
        advice: &[
            "Correct the objects before you change the CRD, or in the same change.",
            "Put the stricter schema in a new version, and keep serving the old one until no client uses it.",
        ],
    }

    ARRIVAL_CRD_NOT_APPLIED {
        outcome: Warn,
        meaning: "a chart has a new or extended CRD that Helm would not apply",
        example: "CustomResourceDefinition caches.example.com: Helm would not update it, so it would lack the field spec.size",
        causes: &[
            "The CRD is in the chart's directory `crds/`, which Helm ignores in an upgrade. The new controller may then fail to start, and the API server drops or rejects the new fields.",
        ],
        advice: &[
            "Apply the CRDs first: `helm show crds CHART | kubectl apply --server-side --force-conflicts -f -`.",
            "In a HelmRelease of Flux, set `spec.upgrade.crds` to `CreateReplace`.",
        ],
    }

    ARRIVAL_DATA_LOST {
        outcome: Fail,
        meaning: "a change would delete data",
        example: "PersistentVolumeClaim shop/db: would be deleted, and PersistentVolume pvc-4f1c is deleted with its data",
        causes: &[
            "The Helm release no longer has a PVC or its namespace. If the volume has the reclaim policy `Retain`, this is a warning.",
            "A PVC is deleted with its owner, as when a StatefulSet with `whenScaled: Delete` is scaled down. This is a warning.",
            "A workload that keeps data in an emptyDir volume restarts. This is a warning.",
        ],
        advice: &[
            "Annotate the PVC with `helm.sh/resource-policy=keep` before the upgrade.",
            "Back the data up, or waive the finding if you no longer need it.",
        ],
    }

    ARRIVAL_DOWNTIME {
        outcome: Warn,
        meaning: "a Service or workload would have too few Ready pods during or after a change",
        example: "Service shop/cart: would have no Ready pod for 12 s to 45 s",
        causes: &[
            "A Deployment has the strategy `Recreate`, or its `maxUnavailable` covers all replicas.",
            "A StatefulSet has one replica, or a DaemonSet runs on one node.",
            "Most members of a StatefulSet are not Ready at the same time, so it loses its majority.",
            "The change deletes the pods of the Service, or changes its selector. If the Service does not recover, this is a failure.",
            "The Helm release no longer has the Service. If a workload still calls it, or it is the cluster DNS, this is a failure.",
        ],
        advice: &[
            "Use the strategy `RollingUpdate` with `maxUnavailable: 0`, or run more replicas.",
            "If the workload cannot run twice, apply the change in a maintenance window.",
        ],
    }

    ARRIVAL_HOOK_FAILED {
        outcome: Fail,
        meaning: "a Helm or Argo CD hook would not complete, so the upgrade or sync would stop there",
        example: "Job shop/migrate: the pre-install hook would not complete: it needs ServiceAccount shop/cart, which Helm creates only after this hook",
        causes: &[
            "The hook needs a ServiceAccount, ConfigMap, Secret or PVC of its own chart. Helm creates ordinary objects only after the pre-install and pre-upgrade hooks.",
            "The pod of the hook is rejected, cannot be scheduled, or fails.",
        ],
        advice: &[
            "Make the object that the hook needs a hook too, with a lower `helm.sh/hook-weight`.",
            "Run the hook in the phase `post-install` or `post-upgrade`.",
        ],
    }

    ARRIVAL_IMAGE_PINNED {
        outcome: Warn,
        meaning: "a value keeps an old image, which the new chart starts or probes differently",
        example: "Release shop/cart: image.tag keeps Deployment cart on the image cart:1.4, but the new chart is for 2.0 and changes its args",
        causes: &["The values set the image, so it does not follow the chart, whose new command, arguments or probes may need the newer program."],
        advice: &[
            "Remove the value, or raise it together with the chart.",
            "If you need the old image, test the upgrade on staging and then waive the finding.",
        ],
    }

    ARRIVAL_NOT_READY {
        outcome: Fail,
        meaning: "a workload would not become ready if the new manifests were applied",
        example: "Deployment shop/web: would have 1 of 3 pods ready",
        causes: &[
            "The manifests of `trial --with` were admitted, but the rollout of a workload was stuck after 20 simulated minutes, and no other finding explains why. Its old pods may still be Ready.",
            "The kubelet would refuse the pods, because of their user, their operating system or a missing CSI driver.",
            "The pods depend on something that does not run in the simulation, such as an operator that sets a readiness gate.",
        ],
        advice: &[
            "Serve a dump of the cluster with `seaworthy up -f DUMP`, and apply the manifests there with kubectl.",
            "Read the events of the pods with `kubectl describe pod -n NAMESPACE POD`, and correct the manifest.",
        ],
    }

    ARRIVAL_NOT_RENDERED {
        outcome: Fail,
        meaning: "a change breaks the files from which manifests are rendered",
        example: "Kustomization flux-system/apps: cannot be rendered: apps/kustomization.yaml: apps/cart.yaml does not exist",
        causes: &[
            "A file is no longer valid YAML, or a kustomization lists a file that was renamed or deleted.",
            "A template of a Helm chart has an error, or the chart rejects its values.",
        ],
        advice: &["Correct the file that the message names. `kubectl kustomize DIR` or `helm template DIR` shows the whole error."],
    }

    ARRIVAL_REFUSED {
        outcome: Fail,
        meaning: "the API server would reject an object in the new manifests",
        example: "Deployment shop/cart: would be rejected: no matches for kind \"Deployment\" in version \"extensions/v1beta1\"",
        causes: &[
            "The `apiVersion` is misspelled or was removed from Kubernetes.",
            "A field is unknown or invalid, or a custom resource does not match its CRD.",
            "The namespace or the CRD of the object does not exist.",
            "An admission policy, Pod Security or a ResourceQuota denies the object, or would deny the next pod of a running workload.",
            "The object exists, but does not belong to the Helm release, or another field manager owns a field that Helm 4 would change.",
            "Helm refuses the upgrade, because the chart rejects the values or the Kubernetes version, or the release is pending.",
        ],
        advice: &[
            "Correct the field that the message of the API server names.",
            "Create a missing namespace with `kubectl create namespace NAME`, or install the chart with `helm install --create-namespace`.",
            "Install the CRD first, or include it with `helm template --include-crds`.",
        ],
    }

    ARRIVAL_VALUES_OUTDATED {
        outcome: Warn,
        meaning: "values that were written for the installed chart do not fit the new one",
        example: "Release shop/cart: the new chart ignores these values: retentionDays",
        causes: &[
            "The new chart has renamed or removed the value, and renders the same objects with and without it.",
            "The value is a copy of the old chart's default, which the new chart has changed.",
        ],
        advice: &["Compare the output of `helm show values` for both versions, and keep only the values that you need to override."],
    }

    LOSS_CAUSES_OUTAGE {
        outcome: Warn,
        meaning: "a workload is down for some minutes after the loss of a node or a zone, and then recovers",
        example: "Deployment shop/cart: down for about 6 minutes if node worker-1 is lost",
        causes: &[
            "The workload has one replica, or all its replicas run on one node or in one zone.",
            "Most pods of a StatefulSet run there, so it loses its majority.",
            "Kubernetes waits for 50 seconds before it marks a silent node as unreachable, and for 5 more minutes before it evicts the pods.",
        ],
        advice: &[
            "Run at least two replicas, and spread them with `topologySpreadConstraints`. `seaworthy trial --fixes DIR` writes the patch.",
            "To shorten the outage, lower `tolerationSeconds` for the taint `node.kubernetes.io/unreachable`.",
            "If the outage is acceptable, waive the finding for that workload.",
        ],
    }

    PLANTED_DEFECT_MISSED {
        outcome: Fail,
        meaning: "Seaworthy failed to detect a problem that it had deliberately created in its demo cluster",
        example: "Deployment shop/cart: the injected fault memory-leak should cause POD_OOM_KILLED, but no check reported it",
        causes: &["A check or the simulator has a bug. The finding is not about your cluster."],
        advice: &["Report the bug with the output of `seaworthy demo -v --seed N`."],
    }

    LOOKALIKE_FLAGGED {
        outcome: Fail,
        meaning: "Seaworthy reported a problem for a healthy object in its demo cluster (a false positive)",
        example: "Deployment shop/mailer: false positive: this healthy object was reported as POD_CRASH_LOOP",
        causes: &["A check or the simulator has a bug. The finding is not about your cluster."],
        advice: &["Report the bug with the output of `seaworthy demo -v --seed N`."],
    }
}
