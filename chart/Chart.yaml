apiVersion: v2
name: seaworthy
description: Checks a Kubernetes cluster on a schedule, and reports new and resolved problems.
type: application
version: 0.2.0
appVersion: 0.2.0
# The first version in which a CronJob's timeZone is stable.
kubeVersion: ">=1.27.0-0"
annotations:
  # Repeats the default of image.registry, because templates cannot read defaults. A release sets both.
  seaworthy.dev/default-registry: ""
