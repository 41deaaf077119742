#!/usr/bin/env bash
# Try documented settings with the real programs, on Linux:
#   run.sh keepalive   needs a JDK, Maven and npm
#   run.sh shutdown    needs npm, unshare, and php-fpm or its path in PHP_FPM
set -euo pipefail

trial=${1:?usage: run.sh keepalive|shutdown}
root=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cp "$root"/tools/advice/*.{java,js,php,xml} .
export npm_config_update_notifier=false

if [[ $trial == keepalive ]]; then
  cp "$root"/tests/e2e/callers/image/package*.json .
  npm ci --silent --ignore-scripts --no-audit
  mvn --quiet --batch-mode dependency:copy-dependencies -DoutputDirectory=lib
  javac -cp 'lib/*' Peer.java
fi
PYTHONPATH=$root "$root/.venv/bin/python" -um "tools.advice.$trial"
