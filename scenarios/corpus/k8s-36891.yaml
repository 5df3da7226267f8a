apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-36891
  title: An object is created in a namespace that is already deleted
  issue: https://github.com/kubernetes/kubernetes/issues/36891
  description: |
    Admission looks up a namespace in the API server's cache. One of two API servers has not seen that the namespace was
    deleted, so it accepts a ConfigMap after the namespace controller has finished, and nothing ever removes it. Upstream
    made the controller wait a few seconds (kubernetes#37431), which covers only a shorter lag; the issue was closed without
    a complete fix. The user reaches the stale server because the other one is down.

kubernetesVersion: 1.36
topology:
  controllers: [namespace-controller]
  nodes: 1
  apiservers: 2
  apiserverOf: {kube-controller-manager-0: 0}
  provisioner: false
objects:
- {apiVersion: v1, kind: Namespace, metadata: {name: scratch}}
steps:
- {at: 20s, delete: {kind: Namespace, name: scratch}}
- {waitFor: {kind: Namespace, name: scratch, gone: true, timeout: 30s}}
- {at: 60s, create: {apiVersion: v1, kind: ConfigMap, metadata: {name: leftover, namespace: scratch}}}
faults:
- {name: stale-namespaces, at: 15s, for: 70s, stallCache: {apiserver: kube-apiserver-1, resource: namespaces}}
- {name: other-server-is-down, at: 55s, for: 30s, crash: {process: kube-apiserver-0}}
deadlines: {liveness: 20s}
properties:
- {name: nothing-outlives-the-namespace, rule: holds, parameters: {kind: ConfigMap, expression: "object.metadata.namespace != 'scratch'"}}
