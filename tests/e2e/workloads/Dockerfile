# What the end-to-end tests run beside chaosd: servers to kill, their client, etcd and Prometheus.
ARG BASE=python:3.15-slim@sha256:65a65fc7b30b06cb6df4930fd4650697cb23f4c2698ab81fc87e4b031bc36928
ARG NODE=node:26.10.0-slim

FROM ${NODE} AS node

FROM ${BASE}
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends \
        etcd-client etcd-server libatomic1 nginx prometheus python3-grpcio \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* /usr/share/doc/* /usr/bin/promtool \
 && ln -s /opt/node/bin/node /usr/bin/
COPY --from=node /usr/local /opt/node
# Debian's Python comes first: it has gRPC.
ENV PATH=/usr/sbin:/usr/bin PYTHONUNBUFFERED=1
WORKDIR /srv
COPY client.py elector.py grpc_server.py http_server.py nginx.conf queue_server.py server.js ./
