apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://pkg.go.dev/github.com/openshift/api
states:
  - kinds: [ClusterOperator.config.openshift.io, MachineConfigPool.machineconfiguration.openshift.io]
    healthy: {Available: "True", Degraded: "False", Upgradeable: "*"}
    leftToRules: {Available: "False", Degraded: "True"}
  - kinds: [ClusterVersion.config.openshift.io]
    # A disconnected cluster cannot retrieve updates.
    healthy: {Failing: "False", RetrievedUpdates: "*", Upgradeable: "*", status.conditionalUpdates: "*"}
    transient: {Failing: Unknown}
    leftToRules: {Failing: "True"}
    grace: 2h
  - kinds: [Route.route.openshift.io]
    # One router that admits the Route is enough.
    leftToRules: {status.ingress: "*"}
rules:
  - code: OPERATOR_DEGRADED
    description: a ClusterOperator is Available
    kinds: [ClusterOperator.config.openshift.io]
    require: object.condition('Available').status != 'False'
    grace: default
    message: "{{ object.condition('Available').summary() }}"
    why: features that depend on this component may fail, and OpenShift upgrades may be blocked
    remedy: oc adm inspect clusteroperator/{{ object.metadata.name }}
    layer: dependencies

  - code: OPERATOR_DEGRADED
    description: a ClusterOperator or MachineConfigPool is not Degraded
    kinds: [ClusterOperator.config.openshift.io, MachineConfigPool.machineconfiguration.openshift.io]
    variables:
      # The Degraded condition of a MachineConfigPool often has no message.
      details: "['NodeDegraded', 'RenderDegraded'].map(t, object.condition(t)).filter(c, c.status == 'True')"
    require: object.condition('Degraded').status != 'True'
    grace: default
    message: "{{ details.size() > 0 ? details[0].summary() : object.condition('Degraded').summary() }}"
    why: features that depend on this component may fail, and OpenShift upgrades may be blocked
    remedy: check the log of the operator that manages this resource
    layer: dependencies

  - code: OPERATOR_DEGRADED
    description: the Cluster Version Operator can load and apply the desired version
    kinds: [ClusterVersion.config.openshift.io]
    variables:
      failing: object.condition('Failing')
      accepted: object.condition('ReleaseAccepted')
      operatorReports: >-
        failing.reason.startsWith('ClusterOperator') && allObjects('ClusterOperator.config.openshift.io')
        .exists(o, o.condition('Available').status == 'False' || o.condition('Degraded').status == 'True')
    require: accepted.status != 'False' && (failing.status != 'True' || operatorReports)
    grace: default
    message: "{{ accepted.status == 'False' ? accepted.summary() : failing.summary() }}"
    why: OpenShift cannot start or finish an upgrade, or cannot keep its components at the desired version
    remedy: oc adm upgrade
    layer: dependencies

  - code: OPENSHIFT_ROUTE_REJECTED
    description: a router admits a Route
    kinds: [Route.route.openshift.io]
    variables:
      decisions: >-
        object.field('status.ingress', []).map(i, i.field('conditions', [])).flatten()
        .filter(c, c.field('type', '') == 'Admitted')
      rejections: decisions.filter(c, c.field('status', '') == 'False')
    require: rejections.size() == 0 || decisions.exists(c, c.field('status', '') == 'True')
    message: "no router admits the Route; {{ rejections[0].summary() }}"
    why: requests to the host of this Route do not reach its Service
    remedy:
      - kubectl get routes.route.openshift.io -A --field-selector spec.host={{ object.field('spec.host', '') }}
      - correct spec.host or spec.tls, or delete the older Route that uses the host
    layer: dependencies
    impact: unavailable

tests:
  - name: unhealthy components and a rejected Route are reported
    objects:
      - apiVersion: config.openshift.io/v1
        kind: ClusterOperator
        metadata: {name: console}
        status: {conditions: [{type: Available, status: "False"}]}
      - apiVersion: machineconfiguration.openshift.io/v1
        kind: MachineConfigPool
        metadata: {name: worker}
        status: {conditions: [{type: Degraded, status: "True"}, {type: NodeDegraded, status: "True", message: the drain failed}]}
      - apiVersion: config.openshift.io/v1
        kind: ClusterVersion
        metadata: {name: version}
        status: {conditions: [{type: Failing, status: "True", reason: UpdatePayloadFailed}]}
      - apiVersion: route.openshift.io/v1
        kind: Route
        metadata: {name: web, namespace: shop}
        status: {ingress: [{conditions: [{type: Admitted, status: "False", reason: HostAlreadyClaimed}]}]}
    expect:
      - {code: OPERATOR_DEGRADED, object: ClusterOperator console}
      - {code: OPERATOR_DEGRADED, object: MachineConfigPool worker, message: the drain failed}
      - {code: OPERATOR_DEGRADED, object: ClusterVersion version}
      - {code: OPENSHIFT_ROUTE_REJECTED, object: Route shop/web, message: HostAlreadyClaimed}
  - name: a ClusterOperator is reported instead of the ClusterVersion that waits for it
    objects:
      - apiVersion: config.openshift.io/v1
        kind: ClusterOperator
        metadata: {name: ingress}
        status: {conditions: [{type: Degraded, status: "True"}]}
      - apiVersion: config.openshift.io/v1
        kind: ClusterVersion
        metadata: {name: version}
        status: {conditions: [{type: Failing, status: "True", reason: ClusterOperatorDegraded}]}
    expect:
      - {code: OPERATOR_DEGRADED, object: ClusterOperator ingress}
  - name: a running upgrade, a disconnected cluster and a Route that one router admits pass
    objects:
      - apiVersion: config.openshift.io/v1
        kind: ClusterOperator
        metadata: {name: console}
        status: {conditions: [{type: Available, status: "True"}, {type: Degraded, status: "False"}, {type: Progressing, status: "True"}]}
      - apiVersion: config.openshift.io/v1
        kind: ClusterVersion
        metadata: {name: version}
        status: {conditions: [{type: Failing, status: "False"}, {type: RetrievedUpdates, status: "False"}]}
      - apiVersion: route.openshift.io/v1
        kind: Route
        metadata: {name: web, namespace: shop}
        status:
          ingress:
            - {routerName: default, conditions: [{type: Admitted, status: "True"}]}
            - {routerName: internal, conditions: [{type: Admitted, status: "False"}]}
    expect: []
