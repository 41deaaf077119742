# The image of chaosd. Base images and packages come from the registries that your builder is set up
# for. `--build-arg BASE=python:3.15-slim` takes the newest build of it.
ARG BASE=python:3.15-slim@sha256:65a65fc7b30b06cb6df4930fd4650697cb23f4c2698ab81fc87e4b031bc36928

FROM ${BASE} AS build
# requirements-aws.txt has what `action: terminate` needs on AWS.
ARG REQUIREMENTS=requirements.txt
ENV PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_NO_CACHE_DIR=1 PIP_ROOT_USER_ACTION=ignore
WORKDIR /src
# Exactly the pinned packages, by hash, as wheels: nothing is compiled, nothing else is fetched.
COPY ${REQUIREMENTS} requirements-build.txt ./
RUN python -m pip install --require-hashes --only-binary=:all: -r requirements-build.txt \
 && python -m venv --without-pip /opt/chaosd \
 && python -m pip --python /opt/chaosd/bin/python install \
        --require-hashes --only-binary=:all: -r "${REQUIREMENTS}"
COPY pyproject.toml hatch_build.py LICENSE README.md ./
COPY chaosd ./chaosd
COPY docs ./docs
RUN python -m pip wheel --no-index --no-deps --no-build-isolation --wheel-dir /wheels . \
 && python -m pip --python /opt/chaosd/bin/python install --no-index --no-deps /wheels/*.whl \
 && /opt/chaosd/bin/python -I -m chaosd.outputs.pages.precompile

FROM ${BASE}
LABEL org.opencontainers.image.title="chaosd" \
      org.opencontainers.image.licenses="Apache-2.0"
# The helper pod of `action: cut` runs nft.
RUN apt-get update -qq \
 && apt-get install -y -qq --no-install-recommends "nftables=1.*" \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/*
# Nothing that could install more: neither pip nor the copy of it in ensurepip.
# The base image has no bytecode, so each command would compile the standard library again.
RUN rm -rf /usr/local/bin/pip* /usr/local/lib/python3*/ensurepip /usr/local/lib/python3*/site-packages/* \
 && python -m compileall -q -f -j 0 --invalidation-mode unchecked-hash /usr/local/lib/python3*
COPY --from=build /opt/chaosd /opt/chaosd
# Modules are compiled above. Nothing is written: the root file system can be read-only.
# glibc gives each thread an arena of its own; two for all threads take less memory. With a fixed
# threshold, it returns the large buffers of lists to the kernel instead of keeping them.
# Without these settings, a witness grows by 6 MiB in 100,000 writes.
ENV PATH=/opt/chaosd/bin:$PATH PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1 \
    MALLOC_ARENA_MAX=2 MALLOC_MMAP_THRESHOLD_=131072
# For commands in the pod: `kubectl exec deployment/chaosd -- chaosd explain`.
ENV CHAOSD_FILE=/etc/chaosd/chaosd.yaml
# By number, so that Kubernetes can see that it isn't root.
USER 65532:65532
EXPOSE 8080 8081
ENTRYPOINT ["chaosd"]
CMD ["run", "/etc/chaosd/chaosd.yaml"]
