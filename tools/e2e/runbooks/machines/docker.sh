# shellcheck shell=bash
# A Docker Engine of its own, with the images that were built for it.
mount -t tmpfs tmpfs /run
echo '{}' >"$WORLD/docker.json"
dockerd --config-file "$WORLD/docker.json" --cgroup-parent "/${WORLD##*/}" >"$WORLD/dockerd.log" 2>&1 &
disown
until docker info >/dev/null 2>&1; do sleep 0.5; done
docker load --quiet --input "$WORLD/images.tar"
docker tag engram-runbooks/engram localhost/engram:latest

sudo() { "$@"; }
