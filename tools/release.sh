#!/usr/bin/env bash
# Builds and publishes a release. The workflow `Release` calls it. All but `files` need Docker.
# All but `image` need the Helm that tests the chart, which `tools/build.sh deploy` builds.
#
#   tools/release.sh files TAG FOLDER   writes the wheel, the chart and the notes there
#   tools/release.sh image TAG ARCH     builds and pushes the image for one architecture
#   tools/release.sh publish TAG        joins the images, pushes the chart, and signs both
#   tools/release.sh rehearse [TAG]     does all that for this machine's architecture, with a
#                                       temporary registry on loopback, and signs nothing
#
# REGISTRY and OWNER say where to publish; REGISTRY_USER and REGISTRY_PASSWORD sign in there.
# On GitHub, the chart's alerts link to the runbooks of that tag.
# IMAGE_DIGEST pins the image in the chart of `files`. On GitHub, `publish` has it as its output `digest`.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

REGISTRY_IMAGE=registry:2.8.3

fail() {
  echo "$*" >&2
  exit 2
}

case "${1:-} $#" in
"files 3" | "image 3" | "publish 2" | "rehearse "[12]) ;;
*) fail "usage: tools/release.sh files TAG FOLDER | image TAG ARCH | publish TAG | rehearse [TAG]" ;;
esac

package_version=$(sed -n 's/^version = "\(.*\)"$/\1/p' pyproject.toml)
version=${2-$package_version}
version=${version#v}
place=$(tr '[:upper:]' '[:lower:]' <<<"${REGISTRY:-registry.example}/${OWNER:-me}")

# One version everywhere, and something to say about it.
for found in \
  "pyproject.toml: $package_version" \
  "deploy/chart/Chart.yaml, version: $(sed -n 's/^version: //p' deploy/chart/Chart.yaml)" \
  "deploy/chart/Chart.yaml, appVersion: $(sed -n 's/^appVersion: //p' deploy/chart/Chart.yaml)"; do
  [ "${found##*: }" = "$version" ] || fail "the tag says $version, but $found"
done

read_section() {
  awk -v heading="## [$1]" '/^## /{ on = index($0, heading) == 1; next } on' CHANGELOG.md
}

notes=$(read_section "$version")
if [ -z "$notes" ] && [ $# -eq 1 ]; then
  echo "Rehearsing with the notes of [Unreleased]. Before you tag, rename that section to [$version]." >&2
  notes=$(read_section Unreleased)
fi
[[ $notes =~ [^[:space:]] ]] || fail "CHANGELOG.md has no section ## [$version]"

[ "$1" = image ] || [ -x .tools/bin/helm ] || fail "Helm is missing. To build it, run: tools/build.sh deploy"
helm() { .tools/bin/helm "$@"; }

work=$(mktemp -d)
builder=
container=
clean_up() {
  [ -z "$builder" ] || docker buildx rm "$builder" || true
  [ -z "$container" ] || docker rm --force --volumes "$container" >/dev/null || true
  rm -rf "$work"
}
trap clean_up EXIT

sign_in() {
  "$@" "${REGISTRY:?}" --username "${REGISTRY_USER:?}" --password-stdin <<<"${REGISTRY_PASSWORD:?}"
}

require_digest() {
  [[ $1 =~ ^sha256:[0-9a-f]{64}$ ]] || fail "$1 is not a digest"
}

# package_chart FOLDER DIGEST: the chart names the published image, so that nobody has to.
package_chart() {
  local copy pin=${2:+@$2}
  copy=$(mktemp -d "$work/chart-XXXXXX")/chaosd
  cp -R deploy/chart "$copy"
  sed "s|^  repository: \"\"|  repository: \"$place/chaosd\"|" deploy/chart/values.yaml >"$copy/values.yaml"
  grep -qF "repository: \"$place/chaosd\"" "$copy/values.yaml" || fail "values.yaml has no empty image.repository"
  if [ -n "${GITHUB_REPOSITORY:-}" ]; then
    local runbooks=${GITHUB_SERVER_URL:?}/$GITHUB_REPOSITORY/blob/v$version/docs/runbooks
    sed -i.bak "s|^  runbookUrl: \"\"|  runbookUrl: \"$runbooks\"|" "$copy/values.yaml"
    rm "$copy/values.yaml.bak"
  fi
  if [ -n "$2" ]; then
    require_digest "$2"
  else
    echo "IMAGE_DIGEST is not set, so this chart names its image only by tag." >&2
  fi
  awk -v image="$place/chaosd:$version$pin" '{ print } /^annotations:/{ print "  image: " image }' \
    deploy/chart/Chart.yaml >"$copy/Chart.yaml"
  helm package "$copy" --destination "$1"
}

# write_files FOLDER DIGEST
write_files() {
  mkdir -p "$1"
  printf '%s\n' "$notes" >"$1/notes.md"
  package_chart "$1" "$2"
  python3 -m venv "$work/venv"
  "$work/venv/bin/python" -m pip install --quiet --require-hashes --requirement requirements-build.txt
  "$work/venv/bin/python" -m pip wheel --quiet --no-deps --no-build-isolation --wheel-dir "$1" .
}

# push_image ARCH [OPTION of the builder...]: Docker's default builder may be unable to add an SBOM.
push_image() {
  builder=$(docker buildx create --driver docker-container "${@:2}")
  docker buildx build --builder "$builder" --platform "linux/$1" --sbom=true --provenance=mode=max \
    --label "org.opencontainers.image.version=$version" --tag "$place/chaosd:$version-$1" --push .
}

# join_images ARCH...: sets image_digest.
join_images() {
  local image=$place/chaosd:$version
  docker buildx imagetools create --tag "$image" "${@/#/$image-}"
  # Without `json`, some versions of Buildx ignore the format and print a table.
  image_digest=$(docker buildx imagetools inspect "$image" --format '{{json .Manifest.Digest}}' | tr -d '"')
  require_digest "$image_digest"
}

# push_chart [OPTION of helm push...]: sets chart_digest.
push_chart() {
  package_chart "$work" "$image_digest"
  helm push "$work/chaosd-$version.tgz" "oci://$place/charts" "$@" 2>&1 | tee "$work/pushed"
  chart_digest=$(sed -n 's/^Digest: //p' "$work/pushed")
  require_digest "$chart_digest"
}

rehearse() {
  local arch image
  arch=$(docker version --format '{{.Server.Arch}}') ||
    fail "A rehearsal needs Docker. Without it, you can run: tools/release.sh files v$version dist"
  container=$(docker run --detach --publish 127.0.0.1::5000 "$REGISTRY_IMAGE")
  place=$(docker port "$container" 5000)/rehearsal
  push_image "$arch" --driver-opt network=host
  join_images "$arch"
  push_chart --plain-http
  write_files dist/rehearsal "$image_digest"

  image=$place/chaosd:$version@$image_digest
  helm template chaosd "oci://$place/charts/chaosd" --version "$version" --plain-http >"$work/rendered"
  grep -qF "$image" "$work/rendered" || fail "the pushed chart doesn't install $image"
  [ "$(docker run --rm "$image" --version)" = "chaosd $version" ] || fail "$image doesn't run chaosd $version"
  echo "The rehearsal of $version for $arch passed. Nothing was published or signed. The files are in dist/rehearsal."
}

case $1 in
files)
  write_files "$3" "${IMAGE_DIGEST:-}"
  ;;
image)
  sign_in docker login
  push_image "$3"
  ;;
publish)
  sign_in docker login
  sign_in helm registry login
  join_images amd64 arm64
  cosign sign --yes "$place/chaosd@$image_digest"
  [ -z "${GITHUB_OUTPUT:-}" ] || echo "digest=$image_digest" >>"$GITHUB_OUTPUT"
  push_chart
  cosign sign --yes "$place/charts/chaosd@$chart_digest"
  ;;
rehearse)
  rehearse
  ;;
esac
