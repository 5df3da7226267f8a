apiVersion: v1
kind: ServiceAccount
metadata: {namespace: databases-system, name: databases}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: databases}
rules:
- {apiGroups: [data.example], resources: [databases], verbs: [get, list, watch, update]}
- {apiGroups: [data.example], resources: [databases/status, databases/finalizers], verbs: [update]}
- {apiGroups: [apps], resources: [statefulsets], verbs: [get, list, watch, create, update]}
- {apiGroups: [batch], resources: [jobs], verbs: [get, list, watch, create]}
- {apiGroups: [""], resources: [services], verbs: [get, list, watch, create, update]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [deletecollection]}
- {apiGroups: [""], resources: [events], verbs: [create, patch]}
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: databases}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: databases}
subjects: [{kind: ServiceAccount, namespace: databases-system, name: databases}]
