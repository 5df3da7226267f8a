apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://cert-manager.io/docs/reference/api-docs/
# Orders and challenges are steps of an issuance. The Certificate reports the result.
replacesConventions: ["*.acme.cert-manager.io"]
states:
  - kinds: [Certificate.cert-manager.io, CertificateRequest.cert-manager.io]
    healthy: {Ready: "True"}
    leftToRules: {Ready: "False"}
rules:
  - code: CERTIFICATE_NOT_READY
    description: a Certificate is Ready
    kinds: [Certificate.cert-manager.io]
    variables:
      ready: object.condition('Ready')
      issuing: object.condition('Issuing')
    require: ready.status != 'False' || ready.isOutdated
    grace: default
    # An expired certificate gets no grace period.
    since: "ready.reason == 'Expired' ? '' : ready.lastTransitionTime"
    message: "{{ ready.summary() }}{{ issuing.status == 'False' ? '; ' + issuing.message : '' }}"
    why: the TLS Secret is missing or is not being renewed
    remedy: kubectl -n {{ object.field('metadata.namespace', 'default') }} get certificaterequests,orders,challenges
    layer: dependencies

  - code: CERTIFICATE_EXPIRED
    description: a Certificate that is reported as Ready has not expired
    kinds: [Certificate.cert-manager.io]
    variables:
      notAfter: object.field('status.notAfter', '')
      ready: object.condition('Ready')
    when: notAfter != '' && (ready.status != 'False' || ready.isOutdated)
    require: timestamp(notAfter) > now
    message: the certificate expired at {{ notAfter }}
    why: clients reject TLS connections that use this certificate
    remedy:
      - kubectl get pods -A -l app.kubernetes.io/name=cert-manager
      - kubectl -n {{ object.field('metadata.namespace', 'default') }} get certificaterequests,orders,challenges
    layer: dependencies
    impact: unavailable

  - code: CERTIFICATE_RENEWAL_OVERDUE
    description: a valid Certificate is renewed on time
    kinds: [Certificate.cert-manager.io]
    variables:
      notAfter: object.field('status.notAfter', '')
      due: object.field('status.renewalTime', '')
      issuing: object.condition('Issuing')
    when: object.condition('Ready').status == 'True' && due != '' && notAfter != '' && timestamp(notAfter) > now
    require: timestamp(due) > now
    grace: default
    since: due
    message: >-
      the renewal was due at {{ due }}, and the certificate expires at
      {{ notAfter }}{{ issuing.status == 'False' ? ': ' + issuing.message : '' }}
    why: clients will reject TLS connections when the certificate expires
    remedy: kubectl -n {{ object.field('metadata.namespace', 'default') }} get certificaterequests,orders,challenges
    severity: warn
    layer: dependencies

  # A request that has failed is never retried, and stays until someone deletes it.
  - code: CERTIFICATE_NOT_READY
    description: a CertificateRequest without an owner is not pending, and has not failed in the last day
    kinds: [CertificateRequest.cert-manager.io]
    variables:
      ready: object.condition('Ready')
      failed: object.field('status.failureTime', '')
    when: size(object.field('metadata.ownerReferences', [])) == 0
    require: ready.status != 'False' || failed != '' && age(failed) > duration('24h')
    grace: default
    message: "{{ ready.summary() }}"
    why: the client that made the request gets no certificate
    remedy: check spec.issuerRef and the log of cert-manager
    severity: warn
    layer: dependencies

  - code: ISSUER_NOT_READY
    description: an Issuer or ClusterIssuer is Ready
    kinds: [Issuer.cert-manager.io, ClusterIssuer.cert-manager.io]
    variables:
      ready: object.condition('Ready')
    require: ready.status != 'False' || ready.isOutdated
    grace: default
    message: "{{ ready.summary() }}"
    why: certificates that use this issuer are not issued or renewed
    remedy: check the issuer's credentials and the log of cert-manager
    layer: dependencies

tests:
  - name: failed, expired and overdue certificates and a failed issuer are reported
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: cert-manager.io/v1
        kind: Certificate
        metadata: {name: failed, namespace: shop}
        status:
          conditions:
            - {type: Ready, status: "False", reason: DoesNotExist, lastTransitionTime: "2026-03-02T11:00:00Z"}
            - {type: Issuing, status: "False", reason: Failed, message: the rate limit was reached}
      - apiVersion: cert-manager.io/v1
        kind: Certificate
        metadata: {name: just-expired, namespace: shop}
        status:
          notAfter: "2026-03-02T11:59:00Z"
          conditions: [{type: Ready, status: "False", reason: Expired, lastTransitionTime: "2026-03-02T11:59:00Z"}]
      - apiVersion: cert-manager.io/v1
        kind: Certificate
        metadata: {name: forgotten, namespace: shop}
        status:
          renewalTime: "2026-02-01T00:00:00Z"
          notAfter: "2026-03-01T00:00:00Z"
          conditions: [{type: Ready, status: "True"}]
      - apiVersion: cert-manager.io/v1
        kind: Certificate
        metadata: {name: overdue, namespace: shop}
        status:
          renewalTime: "2026-03-01T00:00:00Z"
          notAfter: "2026-03-31T00:00:00Z"
          conditions: [{type: Ready, status: "True"}]
      - apiVersion: cert-manager.io/v1
        kind: ClusterIssuer
        metadata: {name: acme}
        status: {conditions: [{type: Ready, status: "False", reason: ErrRegisterACMEAccount}]}
    expect:
      - {code: CERTIFICATE_NOT_READY, object: Certificate shop/failed, message: rate limit}
      - {code: CERTIFICATE_NOT_READY, object: Certificate shop/just-expired}
      - {code: CERTIFICATE_EXPIRED, object: Certificate shop/forgotten}
      - {code: CERTIFICATE_RENEWAL_OVERDUE, object: Certificate shop/overdue}
      - {code: ISSUER_NOT_READY, object: ClusterIssuer acme}
  - name: a first issuance and a renewal may take a few minutes
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: cert-manager.io/v1
        kind: Certificate
        metadata: {name: new, namespace: shop}
        status: {conditions: [{type: Ready, status: "False", lastTransitionTime: "2026-03-02T11:58:00Z"}]}
      - apiVersion: cert-manager.io/v1
        kind: Certificate
        metadata: {name: renewing, namespace: shop}
        status:
          renewalTime: "2026-03-02T11:58:00Z"
          notAfter: "2026-04-01T11:58:00Z"
          conditions: [{type: Ready, status: "True"}, {type: Issuing, status: "True"}]
      - apiVersion: cert-manager.io/v1
        kind: ClusterIssuer
        metadata: {name: acme}
        status: {conditions: [{type: Ready, status: "True"}]}
    expect: []
  - name: a request is reported only if no Certificate reports for it, and if it is not history
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: cert-manager.io/v1
        kind: CertificateRequest
        metadata: {name: alone, namespace: shop}
        status: {conditions: [{type: Ready, status: "False", reason: Pending, message: the issuer does not exist}]}
      - apiVersion: cert-manager.io/v1
        kind: CertificateRequest
        metadata: {name: old, namespace: shop}
        status: {failureTime: "2026-02-01T00:00:00Z", conditions: [{type: Ready, status: "False", reason: Failed}]}
      - apiVersion: cert-manager.io/v1
        kind: CertificateRequest
        metadata: {name: web-1, namespace: shop, ownerReferences: [{apiVersion: cert-manager.io/v1, kind: Certificate, name: web}]}
        status: {conditions: [{type: Ready, status: "False", reason: Pending}]}
    expect:
      - {code: CERTIFICATE_NOT_READY, object: CertificateRequest shop/alone, message: does not exist}
