objects:
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: certificates.cert-manager.io}
  spec:
    group: cert-manager.io
    names: {kind: Certificate, plural: certificates, singular: certificate, listKind: CertificateList}
    scope: Namespaced
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
- apiVersion: cert-manager.io/v1
  kind: Certificate
  metadata: {name: shop, namespace: default}
  spec: {secretName: shop-tls}
- apiVersion: v1
  kind: Secret
  metadata: {name: shop-tls, namespace: default}
  data: {tls.crt: b25l, tls.key: b25l}
fixtures:
- name: healthy
  config: {certificate: shop, secret: shop-tls, limit: 10s}
  after: 1m
  operator:
  - waitFor: {apiVersion: cert-manager.io/v1, kind: Certificate, name: shop, condition: Issuing, timeout: 20s}
  - patch: {kind: Secret, name: shop-tls, merge: {data: {tls.crt: dHdv}}}
  - patch: {apiVersion: cert-manager.io/v1, kind: Certificate, name: shop, subresource: status, merge: {status: {revision: 2, conditions: [{type: Ready, status: "True"}]}}}
- name: broken, the certificate is never issued
  config: {certificate: shop, secret: shop-tls, limit: 1s}
  after: 1m
  finds: to have a new value
- name: broken, the issuer denies the request long before the timeout
  config: {certificate: shop, secret: shop-tls, limit: 1h}
  after: 1m
  operator:
  - waitFor: {apiVersion: cert-manager.io/v1, kind: Certificate, name: shop, condition: Issuing, timeout: 60s}
  - setCondition: {apiVersion: cert-manager.io/v1, kind: Certificate, name: shop, condition: {type: Issuing, status: "False", message: denied-by-policy}}
  finds: denied-by-policy
- name: lookalike, the issuer is slow
  config: {certificate: shop, secret: shop-tls, limit: 10s}
  after: 1m
  operator:
  - waitFor: {apiVersion: cert-manager.io/v1, kind: Certificate, name: shop, condition: Issuing, timeout: 20s}
  - sleep: 1s
  - patch: {kind: Secret, name: shop-tls, merge: {data: {tls.crt: dHdv}}}
  - patch: {apiVersion: cert-manager.io/v1, kind: Certificate, name: shop, subresource: status, merge: {status: {revision: 2, conditions: [{type: Ready, status: "True"}]}}}
