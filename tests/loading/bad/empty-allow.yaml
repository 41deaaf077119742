windows: {allow: []}  # ! windows.allow | has no rules, which could mean never or always: add a rule
policies: []
