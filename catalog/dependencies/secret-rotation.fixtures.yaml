objects:
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: externalsecrets.external-secrets.io}
  spec:
    group: external-secrets.io
    names: {kind: ExternalSecret, plural: externalsecrets, singular: externalsecret, listKind: ExternalSecretList}
    scope: Namespaced
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: pushsecrets.external-secrets.io}
  spec:
    group: external-secrets.io
    names: {kind: PushSecret, plural: pushsecrets, singular: pushsecret, listKind: PushSecretList}
    scope: Namespaced
    versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
fixtures:
- name: healthy
  config: {store: vault, name: t, limit: 10s}
  after: 1m
  operator:
  - waitFor: {apiVersion: external-secrets.io/v1alpha1, kind: PushSecret, name: t, jsonPath: '.spec.data[0].match.remoteRef.property', equals: word, timeout: 20s}
  - setCondition: {apiVersion: external-secrets.io/v1alpha1, kind: PushSecret, name: t, condition: {type: Ready, status: "True"}}
  - waitFor: {apiVersion: external-secrets.io/v1, kind: ExternalSecret, name: t-copy, timeout: 20s}
  - setCondition: {apiVersion: external-secrets.io/v1, kind: ExternalSecret, name: t-copy, condition: {type: Ready, status: "True"}}
  - create: {apiVersion: v1, kind: Secret, metadata: {name: t-copy}, data: {word: Zmlyc3Q=}}
  - waitFor: {kind: Secret, name: t, field: data.word, equals: c2Vjb25k, timeout: 20s}
  - patch: {kind: Secret, name: t-copy, merge: {data: {word: c2Vjb25k}}}
- name: broken, the changed value is never synced
  config: {store: vault, name: t, limit: 5s}
  after: 1m
  operator:
  - waitFor: {apiVersion: external-secrets.io/v1alpha1, kind: PushSecret, name: t, jsonPath: '.spec.data[0].match.remoteRef.property', equals: word, timeout: 20s}
  - setCondition: {apiVersion: external-secrets.io/v1alpha1, kind: PushSecret, name: t, condition: {type: Ready, status: "True"}}
  - waitFor: {apiVersion: external-secrets.io/v1, kind: ExternalSecret, name: t-copy, timeout: 20s}
  - setCondition: {apiVersion: external-secrets.io/v1, kind: ExternalSecret, name: t-copy, condition: {type: Ready, status: "True"}}
  - create: {apiVersion: v1, kind: Secret, metadata: {name: t-copy}, data: {word: Zmlyc3Q=}}
  finds: the changed value is synced
- name: lookalike, the sync is slow
  config: {store: vault, kind: ClusterSecretStore, name: t, limit: 10s}
  after: 1m
  operator:
  - waitFor: {apiVersion: external-secrets.io/v1alpha1, kind: PushSecret, name: t, jsonPath: '.spec.data[0].match.remoteRef.property', equals: word, timeout: 20s}
  - setCondition: {apiVersion: external-secrets.io/v1alpha1, kind: PushSecret, name: t, condition: {type: Ready, status: "True"}}
  - waitFor: {apiVersion: external-secrets.io/v1, kind: ExternalSecret, name: t-copy, timeout: 20s}
  - setCondition: {apiVersion: external-secrets.io/v1, kind: ExternalSecret, name: t-copy, condition: {type: Ready, status: "True"}}
  - create: {apiVersion: v1, kind: Secret, metadata: {name: t-copy}, data: {word: Zmlyc3Q=}}
  - sleep: 1s
  - waitFor: {kind: Secret, name: t, field: data.word, equals: c2Vjb25k, timeout: 20s}
  - patch: {kind: Secret, name: t-copy, merge: {data: {word: c2Vjb25k}}}
