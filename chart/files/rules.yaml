# RBAC rules in addition to check-role.yaml (the output of `seaworthy check --without-secrets --rbac`). Each list is granted
# only if the values require it.
secrets:
- {apiGroups: [""], resources: [secrets], verbs: [list]}
probe:
- {apiGroups: [""], resources: [pods], verbs: [get, watch, create, delete]}
- {apiGroups: [""], resources: [pods/log], verbs: [get]}
# What `drift` and `trial` read, and `check` does not.
builtIn:
- {apiGroups: [""], resources: [componentstatuses, podtemplates], verbs: [list]}
- apiGroups: [admissionregistration.k8s.io]
  resources: [mutatingadmissionpolicies, mutatingadmissionpolicybindings, validatingadmissionpolicies, validatingadmissionpolicybindings]
  verbs: [list]
- {apiGroups: [certificates.k8s.io], resources: [clustertrustbundles, podcertificaterequests], verbs: [list]}
- {apiGroups: [coordination.k8s.io], resources: [leasecandidates], verbs: [list]}
- {apiGroups: [events.k8s.io], resources: [events], verbs: [list]}
- {apiGroups: [flowcontrol.apiserver.k8s.io], resources: [flowschemas, prioritylevelconfigurations], verbs: [list]}
- {apiGroups: [internal.apiserver.k8s.io], resources: [storageversions], verbs: [list]}
- {apiGroups: [lifecycle.k8s.io], resources: [evictionrequests, evictions], verbs: [list]}
- {apiGroups: [monitoring.coreos.com], resources: [prometheusrules], verbs: [list]}
- apiGroups: [resource.k8s.io]
  resources: [deviceclasses, devicetaintrules, podschedulingcontexts, resourceclaimparameters, resourceclaimtemplates,
    resourceclasses, resourceclassparameters, resourcepoolstatusrequests]
  verbs: [list]
- {apiGroups: [scheduling.k8s.io], resources: [compositepodgroups, podgroups, workloads], verbs: [list]}
- {apiGroups: [storage.k8s.io], resources: [csistoragecapacities, volumeattributesclasses], verbs: [list]}
- {apiGroups: [storagemigration.k8s.io], resources: [storageversionmigrations], verbs: [list]}
trial:
- {nonResourceURLs: [/metrics], verbs: [get]}
active:
- {apiGroups: [""], resources: [namespaces], verbs: [get, list, create, patch, delete]}
- {apiGroups: [""], resources: [pods], verbs: [get, list, watch, create, delete]}
- {apiGroups: [""], resources: [pods/log], verbs: [get]}
- {apiGroups: [""], resources: [services, persistentvolumeclaims], verbs: [list, create]}
- {apiGroups: [""], resources: [persistentvolumes], verbs: [list, patch]}
- {apiGroups: [apps], resources: [deployments], verbs: [get, watch, create, patch]}
- {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, create]}
# For a task with `probe --from`, in that namespace.
probeFrom:
- {apiGroups: [batch], resources: [jobs], verbs: [create, delete]}
- {apiGroups: [""], resources: [secrets], verbs: [create]}
- {apiGroups: [""], resources: [pods/log], verbs: [get]}
reports:
- {apiGroups: [openreports.io], resources: [clusterreports, reports], resourceNames: [NAME], verbs: [list, create, patch, delete]}
- {apiGroups: [wgpolicyk8s.io], resources: [clusterpolicyreports, policyreports], resourceNames: [NAME], verbs: [list, create, patch, delete]}
# What triggers can watch: by one of `kinds`, in lowercase, or by one of `events` if the trigger names no kind.
triggers:
- {group: "", resource: configmaps, kinds: [configmap, cm]}
- {group: "", resource: events, kinds: [event, ev]}
- {group: "", resource: nodes, kinds: [node, "no"], events: [node-added, upgraded]}
- {group: "", resource: persistentvolumeclaims, kinds: [persistentvolumeclaim, pvc], events: [claim-bound]}
- {group: "", resource: pods, kinds: [pod, po]}
- {group: "", resource: services, kinds: [service, svc]}
- {group: apps, resource: daemonsets, kinds: [daemonset, ds], events: [rolled-out]}
- {group: apps, resource: deployments, kinds: [deployment, deploy], events: [rolled-out]}
- {group: apps, resource: statefulsets, kinds: [statefulset, sts], events: [rolled-out]}
- {group: cert-manager.io, resource: certificates, kinds: [certificate, cert, certs], events: [certificate-renewed]}
- {group: networking.k8s.io, resource: ingresses, kinds: [ingress, ing]}
# A rule with `ifMentioned` is granted only if the tasks or their files match that regular expression, in lowercase.
workflows:
- {apiGroups: [batch], resources: [jobs], verbs: [create, delete]}
- {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
- {apiGroups: [""], resources: [pods/log], verbs: [get]}
- {apiGroups: [""], resources: [pods/exec], verbs: [get, create]}
- {apiGroups: [""], resources: [secrets], verbs: [create]}
- {apiGroups: [""], resources: [secrets], verbs: [get], ifMentioned: 'secret(keyref|ref|[(:])'}
- {apiGroups: [""], resources: [configmaps], verbs: [get], ifMentioned: 'configmap(keyref|ref)'}
- {apiGroups: [""], resources: [events], verbs: [list]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [create, patch, delete], ifMentioned: pvcs}
- {apiGroups: [""], resources: [namespaces], verbs: [get]}
testkube:
- {apiGroups: [tests.testkube.io], resources: [testtriggers], verbs: [list, watch]}
- {apiGroups: [testworkflows.testkube.io], resources: [testworkflows, testworkflowtemplates], verbs: [list, watch]}
