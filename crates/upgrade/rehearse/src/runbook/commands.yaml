# The commands of a runbook. `{{name}}` is a value from values.rs, or one of the variables below.
# An instruction is a sentence, or has `say`, `run` and `when` (minor, patch or etcd). A command or a sentence that uses an
# empty list is left out.

# The name of a variable is shown as a placeholder, unless all nodes have the same value of its label.
variables:
  CONTEXT: {meaning: the kubeconfig context of the cluster}
  CLUSTER: {meaning: the name of the cluster at the cloud provider, nodeLabel: alpha.eksctl.io/cluster-name}
  REGION: {meaning: the AWS region of the cluster, nodeLabel: topology.kubernetes.io/region}
  LOCATION: {meaning: the region or zone of the GKE control plane}
  RESOURCE_GROUP: {meaning: the Azure resource group of the cluster (not the one that starts with MC_)}
  POOL: {meaning: the name of the node pool}
  NODE: {meaning: the name of a control plane node}
  ADDON: {meaning: the name of the EKS add-on that you are updating}
  ADDON_VERSION: {meaning: the version to install of that add-on}
  OPERATION: {meaning: the name of the running GKE operation (only to cancel an upgrade)}
  CHANNEL: {meaning: "the OpenShift update channel of the new version, such as stable-4.20"}
  OPENSHIFT_VERSION: {meaning: "the OpenShift version to install, as listed by oc adm upgrade"}

# The first and the last step, and what follows the instructions of every other step.
prepare:
  do:
    - say: Select the cluster, and confirm that it runs Kubernetes {{oldMinor}} and that all nodes are Ready.
      run: ["kubectl config use-context {{CONTEXT}}", kubectl version, kubectl get nodes]
    - say: Record the health of the cluster. Later steps compare with this record, so run them in the same directory.
      run: ["seaworthy check --context {{CONTEXT}} --save-baseline before-upgrade.json"]
    - Pause deployments and other changes to the cluster, and back up the data of stateful applications.
  stop:
    - Do not start if the cluster has an outage, or if it has changed significantly since the rehearsal.
everyStep:
  check:
    - say: After the monitoring time, check that the cluster has no new failure. The exit code must be 0.
      run: ["seaworthy check --context {{CONTEXT}} --baseline before-upgrade.json"]
  stop:
    - >-
      Do not start the next step if a command or a check fails, if a Service is down for longer than expected, or if this step takes
      more than twice its longest expected duration.
finish:
  do:
    - say: Confirm that the control plane and the nodes run the planned version, and that the upgrade has left no node cordoned.
      run: [kubectl version, kubectl get nodes]
    - Test your applications, and resume deployments.

platforms:
  # Any platform, or part of a platform, that has no commands of its own.
  - name: other
    versionMarkers: [+k3s, +rke2, +k0s, Talos]
    checked: 2026-12-27
    sources: [https://kubernetes.io/docs/tasks/administer-cluster/cluster-upgrade/]
    controlPlane:
      do:
        - Upgrade the control plane to {{release}} with the tool that installed it. Seaworthy has no commands for that tool.
      check:
        - &serverVersion
          say: The server version is {{release}}, and the API server responds with "ok".
          run: [kubectl version, kubectl get --raw /readyz]
      rollback:
        - Roll back all later steps first. Then follow the documentation of your tool to return to {{oldMinor}}, if it supports that.
    nodes:
      do:
        - &drain
          say: From your workstation, drain {{nodes}}.
          run: ["kubectl drain {{nodeArguments}} {{drainOptions}}"]
        - Upgrade or replace {{nodes}} with the tool that installed the nodes, so that the kubelet runs {{release}}.
        - &uncordon
          say: From your workstation, uncordon {{nodesToUncordon}}.
          run: ["kubectl uncordon {{uncordonArguments}}"]
      check:
        - &nodeVersion
          say: The status of each node is Ready, and its version is {{release}}.
          run: ["kubectl get {{nodeArguments}}"]
      stop:
        - &drainFails
          say: If the drain times out, do not upgrade the nodes. Find the PDB that allows no disruption, and uncordon the nodes.
          run: [kubectl get pdb --all-namespaces, "kubectl uncordon {{uncordonArguments}}"]
      rollback:
        - Drain the nodes again, install Kubernetes {{nodeVersion}} with the same tool, and uncordon the nodes.
    apis:
      irreversible:
        - Objects and fields that only {{minor}} has can be written from now on. A rollback loses them.
      do:
        - Remove --emulated-version from each API server, one at a time.
      check: [*serverVersion]
      rollback:
        - Set --emulated-version={{oldMinor}} on each API server again.

  - name: kubeadm
    checked: 2026-12-27
    sources:
      - https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-upgrade/
      - https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/upgrading-linux-nodes/
    controlPlane:
      warnings:
        - >-
          The package commands are for Debian and Ubuntu; on other systems, use your package manager. If kubeadm did not install this
          cluster, use the commands of your installer instead.
      irreversible:
        - when: minor
          say: kubeadm has no command to downgrade the control plane or etcd. The rollback to {{oldMinor}} is manual.
      do:
        - when: etcd
          say: On {{firstControlPlaneNode}}, save a snapshot of etcd, and copy the file to another machine.
          run:
            - >-
              sudo etcdctl --endpoints https://127.0.0.1:2379 --cacert /etc/kubernetes/pki/etcd/ca.crt
              --cert /etc/kubernetes/pki/etcd/server.crt --key /etc/kubernetes/pki/etcd/server.key
              snapshot save /var/backups/etcd-before-{{release}}.db
        - say: On each control plane node, keep a copy of the configuration, and install the new kubeadm.
          run:
            - sudo cp -anT /etc/kubernetes /var/backups/kubernetes-before-{{release}}
            - &repository sudo sed -i 's|/v1\.[0-9]*/|/v{{minor}}/|' /etc/apt/sources.list.d/kubernetes.list
            - &installKubeadm >-
              sudo apt-get update && sudo apt-get install -y --allow-change-held-packages kubeadm={{version}}'-*' && sudo apt-mark hold kubeadm
        - say: On {{firstControlPlaneNode}}, check that kubeadm can upgrade the cluster.
          run: ["sudo kubeadm upgrade plan v{{version}}"]
        - say: On {{firstControlPlaneNode}}, upgrade the control plane. kubeadm also upgrades etcd, CoreDNS and kube-proxy.
          run: ["sudo kubeadm upgrade apply v{{version}}"]
        - say: On {{otherControlPlaneNodes}}, one node at a time, upgrade the control plane.
          run: [sudo kubeadm upgrade node]
      check:
        - *serverVersion
        - say: The pods of the control plane, CoreDNS and kube-proxy are Running and Ready.
          run: [kubectl get pods -n kube-system]
      stop:
        - If kubeadm fails, it tries to restore the previous manifests. Fix the cause, and run the same command again.
      rollback:
        - &laterStepsFirst Roll back all later steps first, because a kubelet must not be newer than the API server.
        - say: >-
            On each control plane node, one at a time, restore the old controller manager and scheduler.
            Leave the manifest of etcd as it is.
          run:
            - >-
              sudo cp /var/backups/kubernetes-before-{{release}}/manifests/kube-controller-manager.yaml
              /var/backups/kubernetes-before-{{release}}/manifests/kube-scheduler.yaml /etc/kubernetes/manifests/
        - say: When all control plane nodes have them, restore the old API server on each, one at a time.
          run: ["sudo cp /var/backups/kubernetes-before-{{release}}/manifests/kube-apiserver.yaml /etc/kubernetes/manifests/"]
        - say: >-
            If the upgrade has changed kube-proxy, roll it back. Then set kubernetesVersion in the kubeadm configuration to the old
            version. CoreDNS keeps its new version.
          run: [kubectl rollout undo -n kube-system daemonset/kube-proxy, kubectl edit -n kube-system configmap/kubeadm-config]
        - when: etcd
          say: >-
            Only as a last resort, restore etcd. This discards everything that was written after the snapshot. Stop the control plane
            on all nodes, restore the snapshot for each member (with --name, --initial-cluster and --initial-advertise-peer-urls from
            its manifest), replace /var/lib/etcd with the new directory, and start the old manifests.
          run:
            - sudo etcdutl snapshot restore /var/backups/etcd-before-{{release}}.db --data-dir /var/lib/etcd-restored --bump-revision 1000000000 --mark-compacted
    nodes:
      do:
        - say: On {{nodes}}, install the new kubeadm, and upgrade the kubelet's configuration.
          run: [*repository, *installKubeadm, sudo kubeadm upgrade node]
        - *drain
        - say: On {{nodes}}, install and restart the kubelet.
          run:
            - sudo apt-get install -y --allow-change-held-packages kubelet={{version}}'-*' && sudo apt-mark hold kubelet
            - &restartKubelet sudo systemctl daemon-reload && sudo systemctl restart kubelet
        - *uncordon
      check: [*nodeVersion]
      stop:
        - *drainFails
        - say: If a node does not become Ready, leave it cordoned, and read the kubelet's log on the node.
          run: [sudo journalctl -u kubelet -n 100]
      rollback:
        - *drain
        - say: On {{nodes}}, install and restart the old kubelet.
          run:
            - sudo sed -i 's|/v1\.[0-9]*/|/v{{nodeMinor}}/|' /etc/apt/sources.list.d/kubernetes.list
            - >-
              sudo apt-get update && sudo apt-get install -y --allow-downgrades --allow-change-held-packages kubelet={{nodeVersion}}'-*'
              && sudo apt-mark hold kubelet
            - *restartKubelet
        - *uncordon

  - name: eks
    versionMarkers: [-eks-]
    poolLabel: eks.amazonaws.com/nodegroup
    checked: 2026-12-27
    sources:
      - https://docs.aws.amazon.com/eks/latest/userguide/update-cluster.html
      - https://docs.aws.amazon.com/eks/latest/userguide/rollback-cluster.html
    controlPlane:
      irreversible:
        - when: minor
          say: The control plane can return to {{oldMinor}} only within 7 days, and only by one minor version.
      do:
        - when: minor
          say: Upgrade the control plane. The command returns at once.
          run: ["aws eks update-cluster-version --region {{REGION}} --name {{CLUSTER}} --kubernetes-version {{minor}}"]
        - when: patch
          say: EKS installs patch versions of the control plane by itself. You cannot select {{release}}.
      check:
        - say: Repeat this command until it prints ACTIVE and {{minor}}.
          run: ["aws eks describe-cluster --region {{REGION}} --name {{CLUSTER}} --query 'cluster.[status,version]' --output text"]
        - *serverVersion
      stop:
        - You cannot pause or cancel the upgrade of the control plane.
      rollback:
        - *laterStepsFirst
        - when: minor
          say: Check that no rollback insight has the status ERROR or UNKNOWN.
          run:
            - >-
              aws eks list-insights --region {{REGION}} --cluster-name {{CLUSTER}} --filter '{"categories": ["ROLLBACK_READINESS"]}'
        - when: minor
          say: Roll the control plane back.
          run:
            - aws eks update-cluster-version --region {{REGION}} --name {{CLUSTER}} --kubernetes-version {{oldMinor}}
        - when: patch
          say: You cannot roll back a patch version of the control plane.
    addOns:
      do:
        - say: EKS does not upgrade add-ons such as kube-proxy, coredns and vpc-cni. List them, and repeat the rest of this step for each.
          run: ["aws eks list-addons --region {{REGION}} --cluster-name {{CLUSTER}}"]
        - say: Write down the installed version for a rollback, and list the versions for {{minor}}.
          run:
            - &describeAddOn >-
              aws eks describe-addon --region {{REGION}} --cluster-name {{CLUSTER}} --addon-name {{ADDON}}
              --query 'addon.[status,addonVersion]' --output text
            - >-
              aws eks describe-addon-versions --region {{REGION}} --kubernetes-version {{minor}} --addon-name {{ADDON}}
              --query 'addons[].addonVersions[].addonVersion' --output text
        - say: Update the add-on. If you installed an add-on yourself, update its chart or manifest instead.
          run:
            - &updateAddOn >-
              aws eks update-addon --region {{REGION}} --cluster-name {{CLUSTER}} --addon-name {{ADDON}} --addon-version {{ADDON_VERSION}}
              --resolve-conflicts PRESERVE
      check:
        - say: Each add-on is ACTIVE and has its new version.
          run: [*describeAddOn]
      rollback:
        - say: Set ADDON_VERSION to the version that you wrote down, and update the add-on again.
          run: [*updateAddOn]
    nodes:
      pool: node group
      do:
        - say: >-
            Upgrade the node group. The command returns at once. If the group has a custom AMI, pass a new version of its launch
            template with --launch-template instead of --kubernetes-version.
          run:
            - aws eks update-nodegroup-version --region {{REGION}} --cluster-name {{CLUSTER}} --nodegroup-name {{pool}} --kubernetes-version {{minor}}
      check:
        - say: Repeat this command until it prints ACTIVE and {{minor}}.
          run:
            - >-
              aws eks describe-nodegroup --region {{REGION}} --cluster-name {{CLUSTER}} --nodegroup-name {{pool}}
              --query 'nodegroup.[status,version]' --output text
        - &poolVersion
          say: All nodes of the pool are Ready and run {{minor}}.
          run: ["kubectl get nodes -l {{poolLabel}}={{pool}}"]
      stop:
        - say: >-
            If the update fails with PodEvictionFailure, fix the PDB that allows no disruption, and run the update again. Do not add
            --force, because it ignores PDBs.
          run: [kubectl get pdb --all-namespaces]
      rollback:
        - when: minor
          say: Within 7 days of the control plane upgrade, update the node group to the old version. This replaces the nodes again.
          run:
            - aws eks update-nodegroup-version --region {{REGION}} --cluster-name {{CLUSTER}} --nodegroup-name {{pool}} --kubernetes-version {{oldMinor}}
        - If EKS rejects the old version, create a node group with the old version, and drain the new nodes.

  - name: fargate
    controlPlaneOf: eks
    checked: 2026-12-27
    sources: [https://docs.aws.amazon.com/eks/latest/userguide/update-cluster.html]
    nodes:
      do:
        - say: A Fargate pod keeps its kubelet until the pod is recreated. Restart these workloads, one at a time.
          run: ["kubectl rollout restart {{eachWorkload}} && kubectl rollout status {{eachWorkload}}"]
        - Delete and recreate other pods on Fargate yourself.
      check:
        - say: All Fargate nodes run {{minor}}.
          run: [kubectl get nodes -l eks.amazonaws.com/compute-type=fargate]
      stop:
        - Do not restart the next workload if a rollout does not finish.
      rollback:
        - >-
          EKS cannot roll Fargate nodes back. Remove the Fargate pods that run {{minor}}, roll the control plane back, and then
          recreate the pods. The pods are down in the meantime.

  - name: karpenter
    poolLabel: karpenter.sh/nodepool
    checked: 2026-12-27
    sources: [https://karpenter.sh/docs/concepts/disruption/]
    beforeControlPlane:
      do:
        - say: Keep Karpenter from replacing the nodes of NodePool {{pool}} as soon as the control plane has the new version.
          run:
            - &pauseDrift >-
              kubectl patch nodepools.karpenter.sh/{{pool}} --type json
              -p '[{"op":"add","path":"/spec/disruption/budgets/0","value":{"nodes":"0","reasons":["Drifted"]}}]'
      rollback:
        - say: When the control plane runs the old version again, remove the budget from NodePool {{pool}}, if it still has it.
          run:
            - &resumeDrift >-
              kubectl patch nodepools.karpenter.sh/{{pool}} --type json
              -p '[{"op":"test","path":"/spec/disruption/budgets/0","value":{"nodes":"0","reasons":["Drifted"]}},{"op":"remove","path":"/spec/disruption/budgets/0"}]'
    nodes:
      pool: NodePool
      do:
        - say: Write down the current node images for a rollback.
          run: ["kubectl get nodeclaims -l karpenter.sh/nodepool={{pool}} -o custom-columns=NAME:.metadata.name,IMAGE:.status.imageID"]
        - If the NodeClass pins an image by ID or name, change it to an image for {{minor}}.
        - say: Remove the budget that the control plane step added. Karpenter then replaces the drifted nodes.
          run: [*resumeDrift]
      check: [*poolVersion]
      stop:
        - say: To stop further replacements, add the budget again.
          run: [*pauseDrift]
        - say: If a node is not replaced, find out what blocks it.
          run: [kubectl get events --all-namespaces --field-selector reason=DisruptionBlocked]
      rollback:
        - In the NodeClass, pin the images that you wrote down, and remove the budget if you added it again. Karpenter replaces the nodes again.

  - name: gke
    versionMarkers: [-gke.]
    poolLabel: cloud.google.com/gke-nodepool
    checked: 2026-12-27
    sources:
      - https://cloud.google.com/sdk/gcloud/reference/container/clusters/upgrade
      - https://cloud.google.com/sdk/gcloud/reference/container/node-pools/rollback
    controlPlane:
      warnings:
        - In a zonal cluster, the API server is unavailable during this step. With auto-upgrade, GKE may upgrade the node pools by itself afterwards.
      irreversible:
        - when: minor
          say: After this step, the control plane cannot return to {{oldMinor}}.
      do:
        - say: Upgrade the control plane. GKE also upgrades its own add-ons.
          run: ["gcloud container clusters upgrade {{CLUSTER}} --location {{LOCATION}} --master --cluster-version {{release}}"]
      check: [*serverVersion]
      stop:
        - You cannot cancel the upgrade of the control plane.
      rollback:
        - when: minor
          say: &noRollback There is no rollback. Leave the node pools on {{oldMinor}} and fix the problem, or move the workloads to another cluster.
        - when: patch
          say: Roll back all later steps first, and then install the old patch version.
          run: ["gcloud container clusters upgrade {{CLUSTER}} --location {{LOCATION}} --master --cluster-version {{oldVersion}}"]
    nodes:
      pool: node pool
      do:
        - say: Upgrade the node pool to the version of the control plane.
          run: ["gcloud container clusters upgrade {{CLUSTER}} --location {{LOCATION}} --node-pool {{pool}}"]
      check: [*poolVersion]
      stop:
        - say: To stop the upgrade, find its operation, and set OPERATION.
          run: ["gcloud container operations list --location {{LOCATION}} --filter status=RUNNING"]
        - say: Cancel the operation. A node that has started its upgrade finishes it.
          run: ["gcloud container operations cancel {{OPERATION}} --location {{LOCATION}}"]
      rollback:
        - say: If the upgrade failed or was canceled, roll it back.
          run: ["gcloud container node-pools rollback {{pool}} --cluster {{CLUSTER}} --location {{LOCATION}}"]
        - say: If the upgrade has finished, install the old version. This replaces the nodes again.
          run: ["gcloud container clusters upgrade {{CLUSTER}} --location {{LOCATION}} --node-pool {{pool}} --cluster-version {{nodeVersion}}"]

  - name: aks
    poolLabel: kubernetes.azure.com/agentpool
    clusterLabel: kubernetes.azure.com/cluster
    checked: 2026-12-27
    sources:
      - https://learn.microsoft.com/azure/aks/upgrade-node-pools
      - https://learn.microsoft.com/azure/aks/roll-back-node-pool-version
    controlPlane:
      irreversible:
        - After this step, the control plane cannot return to its old version.
      do:
        - say: Upgrade only the control plane. AKS also upgrades its own add-ons.
          run: ["az aks upgrade --resource-group {{RESOURCE_GROUP}} --name {{CLUSTER}} --kubernetes-version {{release}} --control-plane-only"]
      check:
        - say: The provisioning state is Succeeded.
          run: ["az aks show --resource-group {{RESOURCE_GROUP}} --name {{CLUSTER}} --query provisioningState"]
        - *serverVersion
      rollback: [*noRollback]
    nodes:
      pool: node pool
      do:
        - say: Upgrade the node pool.
          run: ["az aks nodepool upgrade --resource-group {{RESOURCE_GROUP}} --cluster-name {{CLUSTER}} --name {{pool}} --kubernetes-version {{release}}"]
      check: [*poolVersion]
      stop:
        - say: To stop the upgrade, abort it. Nodes that are already upgraded keep the new version.
          run: ["az aks nodepool operation-abort --resource-group {{RESOURCE_GROUP}} --cluster-name {{CLUSTER}} --name {{pool}}"]
      rollback:
        - say: Within 7 days, turn off the cluster's automatic upgrades, and roll the node pool back. This needs Azure CLI 2.88 or later.
          run: ["az aks nodepool rollback --resource-group {{RESOURCE_GROUP}} --cluster-name {{CLUSTER}} --name {{pool}}"]

  - name: openshift
    clusterResource: clusterversions.config.openshift.io
    defaultPool: worker
    upgradesControlPlaneNodes: true
    checked: 2026-12-27
    sources:
      - https://docs.redhat.com/en/documentation/red_hat_openshift/4.21/upgrade-update_upgrading_cli
      - https://docs.redhat.com/en/documentation/red_hat_openshift/4.21/upgrade-update_using_custom_machine_config_pools_about
    beforeControlPlane:
      do:
        - say: Pause the MachineConfigPool {{pool}}, and each custom pool, so that their nodes wait for their own step.
          run:
            - &pausePool >-
              oc patch mcp/{{pool}} --type merge --patch '{"spec":{"paused":true}}'
    controlPlane:
      irreversible:
        - OpenShift does not support a rollback.
      do:
        - when: etcd
          say: Back up etcd, and copy the backup to another machine.
          run: ["oc debug --as-root node/{{firstControlPlaneName}} -- chroot /host /usr/local/bin/cluster-backup.sh /var/backups/etcd"]
        - Pause all MachineHealthChecks until the last node is upgraded.
        - when: minor
          say: Select the channel of the OpenShift version that has Kubernetes {{minor}}.
          run: ["oc adm upgrade channel {{CHANNEL}}"]
        - say: List the available versions, and set OPENSHIFT_VERSION.
          run: [oc adm upgrade]
        - say: Start the upgrade. OpenShift also drains and reboots the control plane nodes.
          run: ["oc adm upgrade --to {{OPENSHIFT_VERSION}}"]
      check:
        - say: The ClusterVersion has the new version and is not Progressing, and no ClusterOperator is Degraded.
          run: [oc get clusterversion, oc get clusteroperators]
      stop:
        - Do not interrupt an upgrade that has started. If it stalls, keep the pools paused and contact Red Hat support.
      rollback:
        - There is no rollback. Contact Red Hat support.
        - when: etcd
          say: Only as a last resort, and together with support, restore the etcd backup. This discards everything that was written after it.
    nodes:
      pool: MachineConfigPool
      do:
        - say: Unpause the pool. OpenShift drains and reboots its nodes. Afterwards, do the same for each custom pool.
          run:
            - >-
              oc patch mcp/{{pool}} --type merge --patch '{"spec":{"paused":false}}'
      check:
        - say: Each pool is Updated and not Degraded, and all nodes are Ready and run {{minor}}.
          run: [oc get mcp, oc get nodes]
      stop:
        - say: To stop after the current node, pause the pool again.
          run: [*pausePool]
      rollback:
        - There is no rollback. Keep the pool paused, and contact Red Hat support.
