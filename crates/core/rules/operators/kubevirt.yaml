apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://kubevirt.io/api-reference/
# A failed migration leaves its machine running.
replacesConventions: [VirtualMachineInstanceMigration.kubevirt.io]
states:
  - kinds: [VirtualMachine.kubevirt.io]
    # Ready is False for stopped machines, and for disks that wait for a machine.
    healthy: {status.printableStatus: [Running, Migrating, Paused, Stopping, Stopped], Ready: "*", status.ready: "*"}
    transient: {status.printableStatus: [Provisioning, Terminating, "WaitingFor*"]}
    leftToRules: {status.printableStatus: [Starting, DataVolumeError, "Err*", "*BackOff"]}
    # A machine waits while its disks are imported.
    grace: 24h
  - kinds: [VirtualMachineInstance.kubevirt.io]
    healthy: {status.phase: [Running, Succeeded], Ready: "True"}
    transient: {status.phase: [Pending, Scheduling, Scheduled]}
    leftToRules: {Ready: "False"}
  - kinds: [DataVolume.cdi.kubevirt.io]
    healthy:
      status.phase: [Succeeded, Paused, PendingPopulation, UploadReady, WaitForFirstConsumer]
      Bound: "*"
      Ready: "*"
    transient: {status.phase: [Pending, PVCBound, "*Scheduled", "*InProgress"]}
    grace: 24h
rules:
  - code: VIRTUAL_MACHINE_NOT_READY
    description: a VirtualMachine that should run can start
    kinds: [VirtualMachine.kubevirt.io]
    variables:
      state: object.field('status.printableStatus', '')
      errors: "['CrashLoopBackOff', 'ErrImagePull', 'ImagePullBackOff', 'ErrorDataVolumeNotFound', 'ErrorPvcNotFound', 'ErrorUnschedulable']"
      # If the DataVolumes are known, the one that failed is reported instead.
      hasDiskError: state == 'DataVolumeError' && size(objects('DataVolume.cdi.kubevirt.io')) == 0
      messages: >-
        ['Failure', 'PodScheduled', 'Synchronized', 'Ready'].map(name, object.condition(name).message).filter(text, text != '')
    when: &shouldRun object.field('spec.running', true) && object.field('spec.runStrategy', '') != 'Halted'
    require: "!(state in errors) && !hasDiskError"
    grace: default
    # Every restart changes the Ready condition.
    since: "state == 'CrashLoopBackOff' ? '' : object.condition('Ready').lastTransitionTime"
    message: "the virtual machine cannot start ({{ state }}): {{ (messages + [''])[0] }}"
    why: &down the services of this virtual machine are unavailable
    remedy: &remedy
      - kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods -l vm.kubevirt.io/name={{ object.metadata.name }}
      - virtctl -n {{ object.field('metadata.namespace', 'default') }} console {{ object.metadata.name }}
    impact: unavailable

  - code: VIRTUAL_MACHINE_NOT_READY
    description: KubeVirt can create the instance of a VirtualMachine
    kinds: [VirtualMachine.kubevirt.io]
    variables:
      failure: object.condition('Failure')
    when: *shouldRun
    require: failure.status != 'True' || object.field('status.ready', false)
    grace: default
    message: "{{ failure.summary() }}"
    why: *down
    remedy: correct the spec or the quota that the message names, and read the log of virt-controller
    impact: unavailable

  - code: VIRTUAL_MACHINE_NOT_READY
    description: a VirtualMachine that has been started becomes Ready
    kinds: [VirtualMachine.kubevirt.io]
    variables:
      ready: object.condition('Ready')
    when: object.field('status.printableStatus', '') in ['Starting', 'Running', 'Unknown']
    require: ready.status != 'False'
    grace: 30m
    message: "{{ ready.summary() }}"
    why: *down
    remedy: *remedy
    impact: unavailable

  - code: VIRTUAL_MACHINE_NOT_READY
    description: a VirtualMachineInstance without a VirtualMachine is Ready, paused or shut down
    kinds: [VirtualMachineInstance.kubevirt.io]
    variables:
      phase: object.field('status.phase', '')
      ready: object.condition('Ready')
      cause: "object.condition('PodScheduled').status == 'False' ? object.condition('PodScheduled') : ready"
    when: lookup('VirtualMachine.kubevirt.io', object.metadata.name) == null
    require: phase != 'Failed' && ready.status != 'False' || phase == 'Succeeded' || object.condition('Paused').status == 'True'
    grace: default
    message: "the instance is not Ready, and status.phase is {{ phase }}: {{ cause.message == '' ? cause.reason : cause.message }}"
    why: *down
    remedy: *remedy
    impact: unavailable

  - code: STORAGE_UNAVAILABLE
    description: the import, clone or upload of a DataVolume has no error
    kinds: [DataVolume.cdi.kubevirt.io]
    variables:
      phase: object.field('status.phase', '')
      running: object.condition('Running')
      errors: "['Error', 'CrashLoopBackOff', 'OOMKilled', 'ImagePullFailed']"
    when: "!(phase in ['Succeeded', 'Paused'])"
    # There is no grace period, because every retry changes the Running condition.
    require: phase != 'Failed' && !(running.status == 'False' && running.reason in errors)
    message: "the disk cannot be filled: {{ running.message == '' ? running.reason : running.message }}"
    why: virtual machines that use this disk cannot start
    remedy: check spec.source and the size of the volume, and read the log of the importer pod
    layer: storage
tests:
  - name: machines that cannot start or are not Ready are reported once each
    objects:
      - apiVersion: kubevirt.io/v1
        kind: VirtualMachine
        metadata: {name: build, namespace: vms}
        status: {printableStatus: ErrorUnschedulable, conditions: [{type: PodScheduled, status: "False", message: Insufficient memory}]}
      - apiVersion: kubevirt.io/v1
        kind: VirtualMachineInstance
        metadata: {name: build, namespace: vms}
        status: {phase: Scheduling, conditions: [{type: Ready, status: "False"}]}
      - apiVersion: kubevirt.io/v1
        kind: VirtualMachine
        metadata: {name: large, namespace: vms}
        status: {printableStatus: Stopped, conditions: [{type: Failure, status: "True", message: exceeded quota}]}
      - apiVersion: kubevirt.io/v1
        kind: VirtualMachine
        metadata: {name: mail, namespace: vms}
        status: {printableStatus: Running, conditions: [{type: Ready, status: "False", reason: ContainersNotReady}]}
      - {apiVersion: kubevirt.io/v1, kind: VirtualMachineInstance, metadata: {name: alone, namespace: vms}, status: {phase: Failed}}
    expect:
      - {code: VIRTUAL_MACHINE_NOT_READY, object: VirtualMachine vms/build, message: Insufficient memory}
      - {code: VIRTUAL_MACHINE_NOT_READY, object: VirtualMachine vms/large, message: exceeded quota}
      - {code: VIRTUAL_MACHINE_NOT_READY, object: VirtualMachine vms/mail, message: ContainersNotReady}
      - {code: VIRTUAL_MACHINE_NOT_READY, object: VirtualMachineInstance vms/alone, message: Failed}
  - name: a failed import is reported without its machine
    objects:
      - apiVersion: cdi.kubevirt.io/v1beta1
        kind: DataVolume
        metadata: {name: root, namespace: vms}
        status: {phase: ImportInProgress, conditions: [{type: Running, status: "False", reason: Error, message: no such host}]}
      - {apiVersion: kubevirt.io/v1, kind: VirtualMachine, metadata: {name: build, namespace: vms}, status: {printableStatus: DataVolumeError}}
    expect:
      - {code: STORAGE_UNAVAILABLE, object: DataVolume vms/root, message: no such host}
  - name: running, stopped and paused machines, and a disk that waits for its machine, pass
    objects:
      - apiVersion: kubevirt.io/v1
        kind: VirtualMachine
        metadata: {name: mail, namespace: vms}
        status: {printableStatus: Running, conditions: [{type: Ready, status: "True"}, {type: LiveMigratable, status: "False"}]}
      - apiVersion: kubevirt.io/v1
        kind: VirtualMachine
        metadata: {name: build, namespace: vms}
        spec: {runStrategy: Manual}
        status: {printableStatus: Stopped, conditions: [{type: Ready, status: "False", reason: VMINotExists}]}
      - apiVersion: kubevirt.io/v1
        kind: VirtualMachineInstance
        metadata: {name: alone, namespace: vms}
        status: {phase: Running, conditions: [{type: Ready, status: "False"}, {type: Paused, status: "True"}]}
      - apiVersion: cdi.kubevirt.io/v1beta1
        kind: DataVolume
        metadata: {name: root, namespace: vms}
        status: {phase: WaitForFirstConsumer, conditions: [{type: Ready, status: "False"}, {type: Running, status: "False"}]}
    expect: []
