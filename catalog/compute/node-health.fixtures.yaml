fixtures:
- name: healthy
- name: broken, a node is unreachable
  cluster: {faults: [{name: cut off, at: 2m, isolate: {process: kubelet-node-1}}], deadlines: {faultsStop: 10h}}
  finds: NODE_
- name: lookalike, a node is cordoned for maintenance
  cluster: {steps: [{at: 5m, cordon: node-1}]}
