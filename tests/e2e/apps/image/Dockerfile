# The applications of tests/e2e/apps: Celery with Redis, and Django with gunicorn.
ARG BASE=python:3.15-slim@sha256:65a65fc7b30b06cb6df4930fd4650697cb23f4c2698ab81fc87e4b031bc36928

FROM ${BASE}
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends redis-server \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* /usr/share/doc/*
COPY requirements.txt /tmp/
# The base image has no bytecode, so each pod would compile the standard library again.
RUN python -m pip install --no-cache-dir --no-deps -r /tmp/requirements.txt \
 && python -m compileall -q /usr/local/lib/python3*
ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin PYTHONUNBUFFERED=1
WORKDIR /srv
COPY *.py ./
