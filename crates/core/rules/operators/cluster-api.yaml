# The main condition of a cluster or a group of machines is Ready in v1beta1, and Available in v1beta2.
apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://cluster-api.sigs.k8s.io/reference/api/crd-api-reference
# Clusters and Machines repeat the conditions of their infrastructure and bootstrap objects.
replacesConventions:
  - MachineSet.cluster.x-k8s.io
  - "*.infrastructure.cluster.x-k8s.io"
  - "*.bootstrap.cluster.x-k8s.io"
states:
  - kinds: [Cluster.cluster.x-k8s.io, "*.controlplane.cluster.x-k8s.io", MachineDeployment.cluster.x-k8s.io, MachinePool.cluster.x-k8s.io]
    healthy:
      Available: "True"
      Ready: "True"
      # These repeat the state of Machines and MachineDeployments, which are checked on their own.
      ControlPlaneMachinesReady: "*"
      MachinesReady: "*"
      WorkerMachinesReady: "*"
      WorkersAvailable: "*"
    transient: {Available: Unknown, Ready: Unknown}
    leftToRules: {Available: "False", Ready: "False", status.phase: "Failed"}
    grace: 1h
  - kinds: [Machine.cluster.x-k8s.io]
    healthy: {Ready: "True"}
    leftToRules: {Ready: ["False", Unknown]}
rules:
  - code: CLUSTER_NOT_READY
    description: a Cluster or control plane has no terminal failure
    kinds: [Cluster.cluster.x-k8s.io, "*.controlplane.cluster.x-k8s.io"]
    when: "!object.isPaused()"
    require: object.field('status.phase', '') != 'Failed' && object.field('status.failureMessage', '') == ''
    message: "Cluster API reports a failure: {{ object.field('status.failureMessage', object.condition('Ready').message) }}"
    why: Cluster API does not repair this failure automatically
    remedy: read the log of the infrastructure or control plane provider
    layer: dependencies

  - code: CLUSTER_NOT_READY
    description: a Cluster or control plane is available, or becomes available within an hour if it reports no error
    kinds: [Cluster.cluster.x-k8s.io, "*.controlplane.cluster.x-k8s.io"]
    variables:
      main: "object.condition(object.condition('Available').status == '' ? 'Ready' : 'Available')"
      hasError: >-
        object.field('status.conditions', []).exists(c, c.field('severity', '') == 'Error')
        || main.type == 'Available' && object.condition('ControlPlaneInitialized').status == 'True'
      cluster: lookup('Cluster.cluster.x-k8s.io', object.label('cluster.x-k8s.io/cluster-name'))
      clusterReports: >-
        object.kind != 'Cluster'
        && (cluster.isPaused() || 'False' in [cluster.condition('Ready').status, cluster.condition('Available').status])
    when: "!object.isPaused() && main.status in ['False', 'Unknown'] && !clusterReports"
    require: "!hasError && main.lastTransitionTime != '' && age(main.lastTransitionTime) < duration('1h')"
    grace: default
    message: "{{ main.summary() }}"
    why: the workload cluster may be unreachable, or cannot be scaled or upgraded
    remedy: >-
      clusterctl describe cluster
      {{ object.kind == 'Cluster' ? object.metadata.name : object.label('cluster.x-k8s.io/cluster-name') }}
      -n {{ object.field('metadata.namespace', 'default') }} --show-conditions all
    layer: dependencies

  - code: MACHINE_NOT_READY
    description: a Machine is Ready
    kinds: [Machine.cluster.x-k8s.io]
    variables:
      ready: object.condition('Ready')
    when: "!object.isPaused()"
    require: "!(ready.status in ['False', 'Unknown']) || ready.isOutdated"
    grace: default
    message: "{{ ready.summary() }}"
    why: the machine adds no capacity to the cluster, so pods may stay Pending
    remedy: read the boot log of the machine, and the log of the infrastructure provider
    layer: dependencies

  - code: MACHINE_NOT_READY
    description: a Machine has no terminal failure
    kinds: [Machine.cluster.x-k8s.io]
    when: "!object.isPaused()"
    require: object.field('status.phase', '') != 'Failed'
    message: "status.phase is Failed: {{ object.field('status.failureMessage', '') }}"
    why: the machine adds no capacity to the cluster, so pods may stay Pending
    remedy: fix the cause, then delete the Machine so that its owner replaces it
    layer: dependencies

  - code: NODE_POOL_NOT_READY
    description: a MachineDeployment or MachinePool has not failed, and has its minimum of available machines
    kinds: [MachineDeployment.cluster.x-k8s.io, MachinePool.cluster.x-k8s.io]
    variables:
      main: "object.condition(object.condition('Available').status == '' ? 'Ready' : 'Available')"
      hasFailed: object.field('status.phase', '') == 'Failed'
    when: "!object.isPaused()"
    require: "!hasFailed && main.status != 'False'"
    grace: 30m
    message: "{{ hasFailed ? 'status.phase is Failed: ' + object.field('status.failureMessage', '') : main.summary() }}"
    why: the cluster has fewer nodes than desired, so pods may stay Pending
    remedy: kubectl -n {{ object.field('metadata.namespace', 'default') }} get machinesets.cluster.x-k8s.io,machines.cluster.x-k8s.io
    layer: dependencies

  - code: NODE_POOL_NOT_READY
    description: a MachineHealthCheck may replace unhealthy machines
    kinds: [MachineHealthCheck.cluster.x-k8s.io]
    when: "!object.isPaused()"
    require: object.condition('RemediationAllowed').status != 'False'
    grace: default
    message: "{{ object.condition('RemediationAllowed').summary() }}"
    why: too many machines are unhealthy, so Cluster API has stopped replacing them
    remedy: kubectl -n {{ object.field('metadata.namespace', 'default') }} get machines.cluster.x-k8s.io
    layer: dependencies

  # The Machines are better evidence, because their conditions show for how long they have been unhealthy.
  - code: NODE_POOL_NOT_READY
    description: a MachineHealthCheck whose Machines are not in the input counts all of them as healthy
    kinds: [MachineHealthCheck.cluster.x-k8s.io]
    variables:
      healthy: object.field('status.currentHealthy', 0)
      expected: object.field('status.expectedMachines', 0)
    when: "!object.isPaused()"
    require: healthy >= expected || objects('Machine.cluster.x-k8s.io').size() > 0
    grace: default
    message: only {{ healthy }} of {{ expected }} machines are healthy
    why: the cluster has fewer working nodes than desired
    remedy: kubectl -n {{ object.field('metadata.namespace', 'default') }} get machines.cluster.x-k8s.io
    severity: warn
    layer: dependencies

tests:
  - name: failed clusters are reported, and a control plane is not reported in addition to its Cluster
    objects:
      - apiVersion: cluster.x-k8s.io/v1beta1
        kind: Cluster
        metadata: {name: failed, namespace: fleet}
        status: {phase: Failed, failureMessage: the network was deleted}
      - apiVersion: cluster.x-k8s.io/v1beta2
        kind: Cluster
        metadata: {name: edge, namespace: fleet}
        status: {conditions: [{type: Available, status: "False", message: etcd has no quorum}]}
      - apiVersion: controlplane.cluster.x-k8s.io/v1beta2
        kind: KubeadmControlPlane
        metadata: {name: edge, namespace: fleet, labels: {cluster.x-k8s.io/cluster-name: edge}}
        status: {conditions: [{type: Available, status: "False"}]}
    expect:
      - {code: CLUSTER_NOT_READY, object: Cluster fleet/failed, message: the network was deleted}
      - {code: CLUSTER_NOT_READY, object: Cluster fleet/edge, message: no quorum}
  - name: failed machines are reported
    objects:
      - apiVersion: cluster.x-k8s.io/v1beta2
        kind: Machine
        metadata: {name: lost, namespace: fleet}
        status: {conditions: [{type: Ready, status: Unknown}]}
      - apiVersion: cluster.x-k8s.io/v1beta1
        kind: Machine
        metadata: {name: failed, namespace: fleet}
        status: {phase: Failed}
      - apiVersion: cluster.x-k8s.io/v1beta2
        kind: MachineDeployment
        metadata: {name: workers, namespace: fleet}
        status: {conditions: [{type: Available, status: "False"}]}
      - apiVersion: cluster.x-k8s.io/v1beta2
        kind: MachineHealthCheck
        metadata: {name: workers, namespace: fleet}
        status: {conditions: [{type: RemediationAllowed, status: "False"}]}
      - apiVersion: cluster.x-k8s.io/v1beta2
        kind: MachineHealthCheck
        metadata: {name: workers, namespace: lab}
        status: {expectedMachines: 5, currentHealthy: 4}
    expect:
      - {code: MACHINE_NOT_READY, object: Machine fleet/lost}
      - {code: MACHINE_NOT_READY, object: Machine fleet/failed}
      - {code: NODE_POOL_NOT_READY, object: MachineDeployment fleet/workers}
      - {code: NODE_POOL_NOT_READY, object: MachineHealthCheck fleet/workers}
      - {code: NODE_POOL_NOT_READY, object: MachineHealthCheck lab/workers, message: 4 of 5}
  - name: a rolling update and a paused Cluster pass
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: cluster.x-k8s.io/v1beta1
        kind: Cluster
        metadata: {name: edge, namespace: fleet}
        status: {conditions: [{type: Ready, status: "False", severity: Warning, lastTransitionTime: "2026-03-02T11:30:00Z"}]}
      - apiVersion: cluster.x-k8s.io/v1beta1
        kind: Cluster
        metadata: {name: moved, namespace: fleet}
        spec: {paused: true}
        status: {phase: Failed}
      - apiVersion: cluster.x-k8s.io/v1beta2
        kind: Machine
        metadata: {name: new, namespace: fleet}
        status: {conditions: [{type: Ready, status: "False", lastTransitionTime: "2026-03-02T11:56:00Z"}]}
      - apiVersion: cluster.x-k8s.io/v1beta2
        kind: MachineDeployment
        metadata: {name: workers, namespace: fleet}
        status: {phase: ScalingUp, conditions: [{type: Available, status: "True"}]}
      - apiVersion: cluster.x-k8s.io/v1beta2
        kind: MachineHealthCheck
        metadata: {name: workers, namespace: fleet}
        status: {expectedMachines: 5, currentHealthy: 4, conditions: [{type: RemediationAllowed, status: "True"}]}
    expect: []
