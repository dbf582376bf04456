#!/usr/bin/env bash
# Checks that every node of the cluster is healthy: it takes writes, and no copy is missing.
#
#   cluster_health_check.sh [--url URL]
#
# The same for one node is `engram status`, and `engram cluster health` is what one node sees of the others.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$(readlink -f "$0")")/common.sh" || exit 2
options '' "$@"

all=$(nodes health)
sick=0 count=0
while read -r id each health; do
  count=$((count + 1))
  if [ "$each" = - ]; then
    echo "$id: $health"
    [ "$health" = healthy ] || sick=$((sick + 1))
  else
    engram status --url "$each" </dev/null || sick=$((sick + 1))
  fi
done <<<"$all"
[ "$sick" = 0 ] || failed "$sick of $count nodes are not healthy"
echo "All checks passed: $count nodes are healthy"
