# The chart's values for kustomization.yaml.

image:
  repository: registry.example/chaosd   # your own image

config:
  dryRun: true              # false makes it live, and grants the permission to evict
  timezone: UTC
  windows:
    allow:
      - weekly: {days: Mon-Fri, from: "09:00", to: "17:00"}
  policies:
    - name: evict
      target: pod
      action: evict
      schedule: {every: 1h}
