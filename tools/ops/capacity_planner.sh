#!/usr/bin/env bash
# Says how many nodes a cluster needs, and how large, for what it has now or for what you plan. This is `engram capacity`.
#
#   capacity_planner.sh [--memories COUNT] [--writes COUNT] [--recalls COUNT] [--target-nodes COUNT] [--url URL]
#   capacity_planner.sh --current-load [--target-nodes COUNT] [--url URL]
#
# --memories      such as 10M; what is not given is read from the cluster, as are writes and recalls in a second
# --current-load  reads all three from the cluster
# --target-nodes  fails if so many nodes, of the size that the plan names, are too few
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$(readlink -f "$0")")/common.sh" || exit 2
memories='' writes='' recalls='' current_load='' target_nodes=''
options 'memories writes recalls current-load! target-nodes' "$@"
[[ $target_nodes =~ ^([1-9][0-9]{0,5})?$ ]] || wrong "--target-nodes must be a whole number from 1, not '$target_nodes'"
if [ -n "$current_load" ]; then
  [ -z "$memories$writes$recalls" ] || wrong '--current-load cannot be combined with --memories, --writes or --recalls'
  stored=$(ask spaces | jq '[.. | .memories? | numbers] | add // 0')
  [ "$stored" != 0 ] || memories=0
fi

status=0
plan=$(engram capacity --url "$ENGRAM_URL" ${memories:+--memories "$memories"} ${writes:+--writes "$writes"} \
  ${recalls:+--recalls "$recalls"}) || status=$?
[ -z "$plan" ] || echo "$plan"
(exit "$status") || engram_failed 'more nodes alone are not enough, or the cluster did not answer'
[ -n "$target_nodes" ] || exit 0
# The plan begins with the number of nodes.
needed=${plan%% *}
[ "$needed" -le "$target_nodes" ] || failed "the load needs $needed nodes, more than $target_nodes"
echo "PASS: the load needs $needed of $target_nodes nodes"
