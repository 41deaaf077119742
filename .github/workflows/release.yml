# A tag like v1.2.3 publishes the image, the chart, the wheel and the notes.
# See docs/maintainers/releasing.md.
# A manual run only tests and rehearses, without permission to write anything.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions: {}

concurrency:
  group: release-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: false

env:
  REGISTRY: ${{ vars.REGISTRY || 'ghcr.io' }}
  OWNER: ${{ vars.REGISTRY_OWNER || github.repository_owner }}
  REGISTRY_USER: ${{ vars.REGISTRY_USER || github.actor }}

jobs:
  test:
    permissions:
      contents: read
    uses: ./.github/workflows/ci.yml # zizmor: ignore[self-repository] actionlint knows no other

  rehearse:
    name: Rehearse on ${{ matrix.runner }}
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@a309ff8b426b58ec0e2a45f0f869d46889d02405 # v6.2.0
        with:
          python-version: "3.15"
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version: "1.27"
          cache: false # a release trusts nothing that another job has written
      - name: Build the Helm that the tests use
        run: tools/build.sh deploy
      - name: Release to a temporary registry on the runner
        env:
          TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
        run: tools/release.sh rehearse ${TAG:+"$TAG"}

  image:
    name: Image for ${{ matrix.arch }}
    if: github.event_name == 'push'
    needs: [test, rehearse]
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
      packages: write # the image
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Build and push, with SBOM and provenance
        env:
          ARCH: ${{ matrix.arch }}
          # GitHub's token goes only to GitHub's registry.
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || env.REGISTRY == 'ghcr.io' && github.token || '' }}
        run: tools/release.sh image "$GITHUB_REF_NAME" "$ARCH"

  publish:
    name: Publish
    if: github.event_name == 'push'
    needs: image
    runs-on: ubuntu-24.04
    permissions:
      contents: write # the release on GitHub
      packages: write # the joined image and the chart
      id-token: write # signs without a key
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@a309ff8b426b58ec0e2a45f0f869d46889d02405 # v6.2.0
        with:
          python-version: "3.15"
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version: "1.27"
          cache: false # a release trusts nothing that another job has written
      - name: Build the Helm that the tests use
        run: tools/build.sh deploy
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - name: Join the images, publish the chart, sign both
        id: publish
        env:
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || env.REGISTRY == 'ghcr.io' && github.token || '' }}
        run: tools/release.sh publish "$GITHUB_REF_NAME"
      - name: Release with wheel, chart and notes
        env:
          GH_TOKEN: ${{ github.token }}
          IMAGE_DIGEST: ${{ steps.publish.outputs.digest }}
        run: |
          tools/release.sh files "$GITHUB_REF_NAME" dist
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "$GITHUB_REF_NAME" \
            --notes-file dist/notes.md dist/*.whl dist/*.tgz
