# RBAC rules in addition to check-role.yaml (the output of `seaworthy check --without-secrets --rbac`). Each list is granted
# only if the values require it.
secrets:
- {apiGroups: [""], resources: [secrets], verbs: [list]}
reports:
- {apiGroups: [openreports.io], resources: [clusterreports, reports], resourceNames: [NAME], verbs: [list, create, patch, delete]}
- {apiGroups: [wgpolicyk8s.io], resources: [clusterpolicyreports, policyreports], resourceNames: [NAME], verbs: [list, create, patch, delete]}
triggers:
- {apiGroups: [""], resources: [configmaps, events, nodes, persistentvolumeclaims, pods, services], verbs: [watch]}
- {apiGroups: [apps], resources: [daemonsets, deployments, statefulsets], verbs: [watch]}
- {apiGroups: [cert-manager.io], resources: [certificates], verbs: [watch]}
- {apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [watch]}
workflows:
- {apiGroups: [batch], resources: [jobs], verbs: [create, delete]}
- {apiGroups: [""], resources: [pods], verbs: [get, list]}
- {apiGroups: [""], resources: [pods/log], verbs: [get]}
- {apiGroups: [""], resources: [pods/exec], verbs: [get, create]}
- {apiGroups: [""], resources: [secrets], verbs: [create, get]}
- {apiGroups: [""], resources: [configmaps], verbs: [get]}
- {apiGroups: [""], resources: [events], verbs: [list]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [create, patch, delete]}
testkube:
- {apiGroups: [tests.testkube.io], resources: [testtriggers], verbs: [list, watch]}
- {apiGroups: [testworkflows.testkube.io], resources: [testworkflows, testworkflowtemplates], verbs: [list, watch]}
