apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://istio.io/latest/docs/reference/config/config-status/
states:
  - kinds: [IstioOperator.install.istio.io]
    healthy: {status.status: HEALTHY}
    transient: {status.status: [RECONCILING, UPDATING]}
    grace: 1h
rules:
  - code: MESH_NOT_READY
    description: an IstioOperator has installed its components
    kinds: [IstioOperator.install.istio.io]
    variables:
      components: object.field('status.componentStatus', {})
      failed: components.filter(name, components[name].field('status', '') == 'ERROR')
    require: object.field('status.status', '') != 'ERROR'
    message: "status.status is ERROR: {{ failed.map(name, name + ' failed') }}"
    why: parts of the service mesh are missing or out of date
    remedy: kubectl get pods -A -l app=istiod
    layer: dependencies

  # istiod writes these messages only if its analysis is enabled.
  - code: MESH_NOT_READY
    description: the analysis of Istio finds no error in a configuration resource
    kinds: ["*.networking.istio.io", "*.security.istio.io", "*.telemetry.istio.io"]
    variables:
      errors: object.field('status.validationMessages', []).filter(m, m.field('level', '') in ['ERROR', 'Error'])
    require: errors.size() == 0
    grace: default
    message: "the analysis of Istio reports an error: {{ errors.map(m, m.field('type.code', m.field('code', ''))) }}"
    why: the mesh may reject requests or route them wrongly
    remedy: istioctl analyze -n {{ object.field('metadata.namespace', 'default') }}
    severity: warn
    layer: dependencies

tests:
  - name: a failed installation and an invalid VirtualService are reported
    objects:
      - apiVersion: install.istio.io/v1alpha1
        kind: IstioOperator
        metadata: {name: main, namespace: istio-system}
        status: {status: ERROR, componentStatus: {Base: {status: HEALTHY}, Pilot: {status: ERROR}}}
      - apiVersion: networking.istio.io/v1
        kind: VirtualService
        metadata: {name: cart, namespace: shop}
        status: {validationMessages: [{level: ERROR, type: {code: IST0101}}]}
    expect:
      - {code: MESH_NOT_READY, object: IstioOperator istio-system/main, message: Pilot failed}
      - {code: MESH_NOT_READY, object: VirtualService shop/cart, message: IST0101}
  - name: a running installation and a warning pass
    objects:
      - apiVersion: install.istio.io/v1alpha1
        kind: IstioOperator
        metadata: {name: main, namespace: istio-system}
        status: {status: RECONCILING}
      - apiVersion: networking.istio.io/v1
        kind: VirtualService
        metadata: {name: cart, namespace: shop}
        status: {validationMessages: [{level: WARNING, type: {code: IST0130}}]}
    expect: []
