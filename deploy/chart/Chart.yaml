apiVersion: v2
name: chaosd
description: Kills random pods, nodes and etcd members on a schedule, and checks that everything recovers.
type: application
version: 0.6.0
# The version of chaosd, and the tag of the image unless values say otherwise.
appVersion: 0.6.0
# Evictions and budgets of policy/v1.
kubeVersion: ">=1.22.0-0"
keywords: [chaos engineering, resilience]
annotations:
  license: Apache-2.0
