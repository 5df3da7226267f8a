apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: overload-node-agent
  title: An agent on every node lists all pods, and takes down the control plane of a large cluster
  issue: https://status.openai.com/incidents/ctrsv3lwd797
  description: |
    A new agent is rolled out to every node, and each replica lists all pods once a minute. The number of lists and the
    size of each both grow with the cluster, so a small staging cluster shows nothing. In a large cluster the lists queue
    up, hold their responses in memory, and get the API server OOM-killed. The next lists kill it again after each restart.

    OpenAI described such an agent as the cause of its outage on 11 December 2024, but did not publish its requests. The
    lists here are an example. With `scope: node`, each replica lists only the pods of its own node.

parameters:
  nodes: {default: 500, meaning: Nodes with a kubelet and an agent.}
  podsPerNode: {default: 30, meaning: Pods on each node.}
  scope: {default: cluster, meaning: "What each agent lists: cluster or node."}
  period: {default: 1m, meaning: Time between the lists of one agent.}
  cores: {default: 4, meaning: CPU cores of the API server.}
  memory: {default: 8Gi, meaning: Memory limit of the API server.}
  recovery: {default: 2m, meaning: Time after the first minute in which the API server must become healthy.}

kubernetesVersion: 1.32

topology:
  nodes: ${nodes}
  controllers: [node-lifecycle-controller]
  schedulers: 0
  provisioner: false
  costs:
    cores: ${cores}
    apiserver: {memory: "${memory}"}
    etcd: {quota: 8Gi}
    objects: {pods: {size: 10Ki, background: "${nodes * podsPerNode}"}}
  clients:
  - {name: telemetry, verb: list, scope: "${scope}", replicas: perNode, every: "${period}", from: 20s, rollout: 30s}

deadlines: {faultsStop: 1m, liveness: "${recovery}"}

properties:
- {name: no-oom-kill, rule: figure-at-most, parameters: {figure: oomKills, max: 0}}
- rule: leaves-overload

figures:
- {name: oomKills, load: oomKills}
- {name: memory, load: memory}
- {name: rejected, load: rejected}
