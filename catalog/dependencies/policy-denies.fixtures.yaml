fixtures:
- name: healthy
  after: 1m
  config: {namespace: shop}
  objects:
  - {apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {pod-security.kubernetes.io/enforce: restricted}}}
- name: broken, the policy only warns
  after: 1m
  config: {namespace: shop}
  objects:
  - {apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {pod-security.kubernetes.io/warn: restricted}}}
  finds: was admitted
- name: lookalike, a less strict policy still rejects the pod
  after: 1m
  config: {namespace: shop}
  objects:
  - {apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {pod-security.kubernetes.io/enforce: baseline}}}
