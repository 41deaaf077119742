name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # a release is tested in the same way

permissions: {}

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: ${{ matrix.suite }}
    strategy:
      fail-fast: false
      matrix:
        # All of `.ci/run --full`, which a test checks.
        suite:
          - test
          - test-slow
          - test-install
          - test-realtime
          - walks
          - planted
          - site
          - test-deploy
          - test-real
          - test-browser
          - test-e2e
          - demo
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0 # tests of upgrades run the code of the last release
      - uses: actions/setup-python@a309ff8b426b58ec0e2a45f0f869d46889d02405 # v6.2.0
        with:
          python-version: "3.15"
      # Only tests use this cache. The jobs that publish a release have none.
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: |
            .tools/bin
            .tools/pip
          key: ${{ matrix.suite }}-${{ hashFiles('requirements*.txt', 'tools/**/requirements*.txt', 'tools/**/go.*', 'tools/build.sh') }}
      # In a user namespace, root is a stranger to the runner's home, which has mode 0750.
      - name: Let tests in user namespaces reach the checkout
        run: chmod o+x "$HOME"
      # As root it installs what is missing. The runner's Chrome serves as Chromium.
      # The end-to-end tests find the runner's Docker, and so use kind.
      - name: Run the suite
        env:
          SUITE: ${{ matrix.suite }}
        run: |
          mkdir -p .tools/bin .tools/pip
          # A program that is older than its go.mod would be built again.
          find .tools/bin -type f -exec touch {} +
          # pip ignores a cache that another user owns.
          sudo chown -R root .tools/pip
          sudo env "PATH=$PATH" "PIP_CACHE_DIR=$PWD/.tools/pip" CI=true CHROMIUM=/usr/bin/google-chrome .ci/run "$SUITE"
          sudo chown -R "$USER" .tools/bin .tools/pip
