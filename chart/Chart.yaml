apiVersion: v2
name: seaworthy
description: Checks a Kubernetes cluster again and again, and tells what changed.
type: application
version: 0.1.0
appVersion: 0.1.0
# CronJobs have had time zones since then.
kubeVersion: ">=1.27.0-0"
