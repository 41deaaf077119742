cluster: prod: eu  # ! | quote text that contains a colon
policies: []
