policies:
  - name: web
    target: pod
    action: evict
    schedule: {every: 1h}
    select: {namespaces: [!kube-system ]}  # ! | quote text that begins with !
