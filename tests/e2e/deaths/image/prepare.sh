#!/usr/bin/env bash
# Puts CoreDNS beside the Dockerfile. Needs Linux and micromamba.
set -euo pipefail
micromamba create -qy -p "$PWD/conda" --override-channels -c conda-forge --no-deps coredns=1.8.4
cp conda/bin/coredns .
rm -rf conda
