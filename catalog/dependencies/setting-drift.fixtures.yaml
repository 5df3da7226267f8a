fixtures:
- name: healthy
  objects:
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: shop, namespace: default, annotations: {kubectl.kubernetes.io/last-applied-configuration: '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "shop", "namespace": "default"}, "data": {"mode": "calm"}}'}}
    data: {mode: calm}
- name: broken, a ConfigMap was edited
  objects:
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: shop, namespace: default, annotations: {kubectl.kubernetes.io/last-applied-configuration: '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "shop", "namespace": "default"}, "data": {"mode": "calm"}}'}}
    data: {mode: loud}
  finds: CONFIG_EDITED
- name: lookalike, a ConfigMap was never applied
  objects:
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: free, namespace: default}, data: {mode: loud}}
