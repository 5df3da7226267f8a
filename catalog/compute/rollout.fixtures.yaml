fixtures:
- name: healthy
  after: 1m
  speed: 10x
- name: broken, the pods of a Deployment never become ready
  after: 1m
  speed: 10x
  config: {limit: 4s}
  cluster: {behaviours: [{pods: {namePrefix: rollout}, exits: {after: 1s, code: 1}}]}
  finds: ACTIVE_ROLLOUT_STUCK
- name: lookalike, one of three nodes is cordoned
  after: 1m
  speed: 10x
  cluster: {steps: [{at: 10s, cordon: node-1}]}
