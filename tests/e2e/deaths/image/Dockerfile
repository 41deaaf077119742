# CoreDNS, beside the usual servers. prepare.sh runs first. Scripts come in a ConfigMap.
FROM registry.example/workloads:e2e
COPY coredns /usr/bin/
