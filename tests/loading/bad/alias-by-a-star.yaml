policies:
  - name: web
    select: {namespaces: [*-prod]}  # ! | quote text that begins with one of *
