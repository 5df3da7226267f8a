apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: observed-load
  title: The load of a real cluster on a simulated control plane

parameters:
  scale: {default: 1, meaning: The factor by which every request rate is multiplied.}
  apiservers: {default: 1, meaning: The API servers that share the load.}
  cores: {default: CORES, meaning: CPU cores of each API server.}
  memory: {default: 1Ti, meaning: Memory limit of each API server.}

topology:
  observed: {files: [recording], scale: "${scale}"}
  apiservers: ${apiservers}
  costs:
    cores: ${cores}
    apiserver: {memory: "${memory}"}

deadlines: {liveness: 60s}

properties:
- rule: meets-latency-slos
- rule: leaves-overload
# A server without idle CPU time falls further behind, even if a short run still meets the SLOs.
- {name: has-idle-cpu, rule: figure-at-most, parameters: {figure: cpuPercent, max: 95}}
# The recording of an overloaded server does not show how much its clients need.
- {name: real-server-kept-up, rule: figure-at-most, parameters: {figure: realFailuresPercent, max: 1}}

figures:
- {name: cpuPercent, load: cpu}
- {name: memory, load: memory}
- {name: rejected, load: rejected}
- {name: realFailuresPercent, load: observedFailures}
