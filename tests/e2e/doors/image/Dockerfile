# Two real proxies, and nginx as their backend. prepare.sh runs first. Scripts come in a ConfigMap.
FROM registry.example/workloads:e2e
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends haproxy \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* /usr/share/doc/*
COPY traefik /usr/bin/
