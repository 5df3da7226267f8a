# The ValidatingAdmissionPolicies for the chart's ServiceAccount, by the suffix of their names. templates/policies.yaml adds
# the variables that come from values. Each validation lists what is allowed, so that new kinds of volumes or privileges are denied.
create-pods:
  rules:
  - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}
  - {apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [CREATE, UPDATE]}
  variables:
  - name: spec
    expression: "dyn(request.kind.kind == 'Pod' ? dyn(object).spec : dyn(object).spec.template.spec)"
  - name: containers
    expression: dyn(variables.spec.containers + variables.spec.?initContainers.orValue([]))
  - name: canary
    expression: dyn(variables.spec.containers.filter(c, c.name == 'canary')[?0].orValue({}))
  - name: command
    expression: dyn(variables.canary.?command.orValue([]) + variables.canary.?args.orValue([]))
  - name: volumes
    expression: dyn(variables.spec.?volumes.orValue([]))
  - name: inTestNamespace
    expression: variables.active && request.namespace.matches(variables.testNamespace)
  - name: isProbe
    expression: >-
      variables.probe && request.kind.kind == 'Pod' && object.metadata.name.startsWith('seaworthy-probe-')
      && variables.command[?2].orValue('') == 'calls'
  - name: readsClaims
    expression: >-
      variables.claims && request.kind.kind == 'Pod' && object.metadata.name.startsWith('seaworthy-canary-')
      && variables.command[?2].orValue('') == 'look'
  validations:
  - message: Seaworthy may create only the pods of its probes and active checks
    expression: >-
      (variables.isProbe || variables.readsClaims || variables.inTestNamespace)
      && 'canary.seaworthy.dev/run' in object.metadata.?labels.orValue({})
  - message: the namespace is not in check.probeNamespaces
    expression: "!variables.isProbe || size(variables.probeNamespaces) == 0 || request.namespace in variables.probeNamespaces"
  - message: a probe pod must have the readiness gate that keeps it out of Services
    expression: >-
      !variables.isProbe || variables.spec.?readinessGates.orValue([]).exists(g, g.conditionType == 'canary.seaworthy.dev/never')
  # A webhook may add the image's digest.
  - message: the container "canary" must run only `seaworthy canary`, from the chart's image
    expression: >-
      has(variables.canary.command) && size(variables.command) > 2
      && variables.command[0] == '/usr/bin/seaworthy' && variables.command[1] == 'canary'
      && variables.image in [string(variables.canary.image), string(variables.canary.image).split('@')[0]]
      && !['lifecycle', 'livenessProbe', 'readinessProbe', 'startupProbe', 'volumeDevices'].exists(field, field in variables.canary)
      && variables.canary.?volumeMounts.orValue([]).all(m,
      m.mountPath.matches('^/(callers|volumes|var/run/secrets)/') && !m.mountPath.matches('/[.][.](/|$)'))
  - message: the pod has another container; if a webhook injects it, add its image to admissionPolicy.sidecarImages
    expression: >-
      variables.containers.all(c, c.name == 'canary' || variables.sidecarImages.exists(image,
      c.image == image || c.image.startsWith(image + ':') || c.image.startsWith(image + '@')))
  - message: the pod must not use the host's namespaces or ports, or a system PriorityClass
    expression: >-
      !['hostNetwork', 'hostPID', 'hostIPC'].exists(field, field in variables.spec && variables.spec[field])
      && variables.containers.all(c, c.?ports.orValue([]).all(p, p.?hostPort.orValue(0) == 0))
      && !variables.spec.?priorityClassName.orValue('').startsWith('system-')
  # OpenShift sets the SELinux level, and the init container of a service mesh configures the pod's network.
  - message: the pod must not be privileged
    expression: >-
      ([variables.spec] + variables.containers).all(owner, !has(owner.securityContext) || owner.securityContext.all(field,
      field in ['allowPrivilegeEscalation', 'fsGroup', 'fsGroupChangePolicy', 'readOnlyRootFilesystem', 'runAsGroup', 'runAsNonRoot',
      'runAsUser', 'supplementalGroups']
      || field == 'privileged' && !owner.securityContext.privileged
      || field in ['appArmorProfile', 'seccompProfile'] && owner.securityContext[field].type != 'Unconfined'
      || field == 'seLinuxOptions' && owner.securityContext.seLinuxOptions.all(option, option == 'level')
      || field == 'capabilities' && owner.securityContext.capabilities.?add.orValue([]).all(name,
      owner.name != 'canary' && name in ['NET_ADMIN', 'NET_BIND_SERVICE', 'NET_RAW'])))
  - message: the container "canary" must meet the restricted Pod Security Standard
    expression: >-
      variables.spec.?securityContext.?runAsNonRoot.orValue(false) && variables.spec.?securityContext.?seccompProfile.hasValue()
      && variables.canary.?securityContext.?runAsNonRoot.orValue(true)
      && !variables.canary.?securityContext.?allowPrivilegeEscalation.orValue(true)
      && 'ALL' in variables.canary.?securityContext.?capabilities.?drop.orValue([])
  - message: the pod has a ServiceAccount token; if a webhook injects it, add its audience to admissionPolicy.tokenAudiences
    expression: >-
      !variables.spec.?automountServiceAccountToken.orValue(true)
      && variables.volumes.all(v, v.?projected.?sources.orValue([]).all(s,
      !has(s.serviceAccountToken) || s.serviceAccountToken.?audience.orValue('') in variables.tokenAudiences))
  - message: the pod has a volume that its probe or check does not need
    expression: >-
      variables.volumes.all(v, has(v.configMap) || has(v.downwardAPI) || has(v.emptyDir) || has(v.secret) && variables.isProbe
      || has(v.projected) && v.projected.?sources.orValue([]).all(s,
      has(s.configMap) || has(s.downwardAPI) || has(s.serviceAccountToken) || has(s.secret) && variables.isProbe)
      || has(v.persistentVolumeClaim)
      && (variables.inTestNamespace || variables.readsClaims && v.persistentVolumeClaim.?readOnly.orValue(false)))
  - message: only a probe pod may have sidecars or variables from Secrets
    expression: >-
      variables.isProbe || size(variables.containers) == 1
      && !variables.canary.?envFrom.orValue([]).exists(source, has(source.secretRef))
      && !variables.canary.?env.orValue([]).exists(e, e.?valueFrom.?secretKeyRef.hasValue())

# The account cannot label a pod, and nobody can change a pod's command.
delete-pods:
  rules:
  - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE]}
  validations:
  - message: Seaworthy may delete only the pods of its probes and active checks
    expression: >-
      'canary.seaworthy.dev/run' in oldObject.metadata.?labels.orValue({})
      && oldObject.spec.containers.exists(c, c.name == 'canary' && c.?command[?0].orValue('') == '/usr/bin/seaworthy')

# Only with serve.active.enabled. Deployments are limited by `create-pods`.
test-objects:
  rules:
  - apiGroups: [""]
    apiVersions: [v1]
    resources: [namespaces, persistentvolumeclaims, persistentvolumes, services]
    operations: [CREATE, UPDATE, DELETE]
  - {apiGroups: [networking.k8s.io], apiVersions: [v1], resources: [networkpolicies], operations: [CREATE]}
  variables:
  - name: kind
    expression: request.kind.kind
  - name: before
    expression: "dyn(request.operation == 'CREATE' ? object : oldObject)"
  - name: after
    expression: "dyn(request.operation == 'DELETE' ? oldObject : object)"
  - name: namespaceName
    expression: >-
      variables.kind == 'Namespace' ? variables.before.metadata.name
      : variables.kind == 'PersistentVolume' ? variables.before.spec.?claimRef[?'namespace'].orValue('')
      : request.namespace
  - name: isOfWorkflow
    expression: variables.kind == 'PersistentVolumeClaim' && request.namespace in variables.jobNamespaces
  validations:
  - message: Seaworthy may change only its test namespaces, and their objects and volumes
    expression: variables.isOfWorkflow || variables.namespaceName.matches(variables.testNamespace)
  - message: a test Service must have only a cluster IP
    expression: variables.kind != 'Service' || variables.after.spec.type == 'ClusterIP' && !has(variables.after.spec.externalIPs)
  - message: a test PVC must not select a volume or a data source
    expression: >-
      variables.kind != 'PersistentVolumeClaim' || variables.isOfWorkflow
      || !['dataSource', 'dataSourceRef', 'selector', 'volumeName'].exists(field, field in variables.after.spec)
  - message: only the reclaim policy of a test volume may change
    expression: >-
      variables.kind != 'PersistentVolume' || size(variables.after.spec) == size(variables.before.spec)
      && variables.after.spec.all(field, field == 'persistentVolumeReclaimPolicy'
      || field in variables.before.spec && variables.after.spec[field] == variables.before.spec[field])
