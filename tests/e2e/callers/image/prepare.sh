#!/usr/bin/env bash
# Builds the shop's Go services into bin/, and installs grpc-js. Needs Go and npm.
set -euo pipefail
CGO_ENABLED=0 GOOS=linux go -C shop build -ldflags=-s -o ../bin/shop
npm ci --ignore-scripts --no-audit --no-fund
