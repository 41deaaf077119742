#!/usr/bin/env bash
# Puts Traefik beside the Dockerfile. Needs Linux and micromamba.
set -euo pipefail
micromamba create -qy -p "$PWD/conda" --override-channels -c conda-forge --no-deps traefik=3.7.1
cp conda/bin/traefik .
rm -rf conda
