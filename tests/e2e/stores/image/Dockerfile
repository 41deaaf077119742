# The databases and queues that tests/e2e/stores kills. Their settings and scripts come in a ConfigMap.
ARG BASE=python:3.15-slim@sha256:65a65fc7b30b06cb6df4930fd4650697cb23f4c2698ab81fc87e4b031bc36928

FROM ${BASE}
# Only PostgreSQL's JIT needs LLVM, which would be a third of the image.
RUN mkdir -p /etc/postgresql-common \
 && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf \
 && apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends \
        nats-server pgbouncer postgresql redis-server \
 && ln -s /usr/lib/postgresql/*/bin /opt/postgresql \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/lib/postgresql/* /usr/share/doc/* /usr/share/locale/* \
        /usr/share/i18n /usr/lib/*/libLLVM* /usr/lib/*/libz3* /usr/lib/postgresql/*/lib/bitcode \
        /usr/lib/postgresql/*/lib/llvmjit*
COPY requirements.txt /tmp/
# The base image has no bytecode, so each pod would compile the standard library again.
RUN python -m pip install --no-cache-dir --no-deps -r /tmp/requirements.txt \
 && python -m compileall -q /usr/local/lib/python3*
ENV PATH=/opt/postgresql:/usr/local/bin:/usr/sbin:/usr/bin PYTHONUNBUFFERED=1
WORKDIR /srv
