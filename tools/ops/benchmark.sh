#!/usr/bin/env bash
# Stores and recalls at a fixed rate, and says how long the answers took. This is `engram bench`. The memories are in a
# space of their own and are forgotten at the end, but **the load is real**: the cluster has it on top of its own.
#
#   benchmark.sh [--mode distributed] [--target-ops 200] [--duration 60] [--read-pct 50] [--nodes COUNT] [--url URL]
#   benchmark.sh --workload keys [--keys 20000] [--target-ops 200] [--duration 60] [--mode …] [--nodes COUNT] [--url URL]
#   benchmark.sh --mode scaling [--min-nodes 3] [--max-nodes 8] [--step 1] [--duration 60]
#
# --mode        distributed and mixed send to all nodes, single-node only to the one that is asked.
#               scaling leaves your cluster alone: it starts one of each size on this machine, and stores as fast as
#               that allows. It needs a built clone of the repository.
# --workload    keys loads --keys keys, and then sends 70 % reads, 25 % updates and 5 % inserts
# --target-ops  requests in a second
# --duration    seconds; with scaling, for each size
# --read-pct    how many of a hundred requests are recalls; --write-pct says how many are stores
# --nodes       fails unless so many nodes are alive
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$(readlink -f "$0")")/common.sh" || exit 2
mode=distributed target_ops='' duration=60 read_pct='' write_pct='' nodes='' min_nodes='' max_nodes='' step='' workload=recalls keys=''
options 'mode target-ops duration read-pct write-pct nodes min-nodes max-nodes step workload keys' "$@"
numbers duration ${target_ops:+target-ops} ${read_pct:+read-pct} ${write_pct:+write-pct} ${nodes:+nodes} ${keys:+keys}
case $workload in
  recalls) [ -z "$keys" ] || wrong '--keys needs --workload keys' ;;
  keys) [[ -z $read_pct$write_pct && $mode != scaling ]] || wrong '--workload keys takes no --read-pct, --write-pct or --mode scaling' ;;
  *) wrong "the workload is recalls or keys, not $workload" ;;
esac
case $mode in
  distributed | mixed) every_node=1 ;;
  single-node) every_node= ;;
  scaling)
    [ -z "$target_ops$read_pct$write_pct$nodes" ] || wrong 'scaling takes only --min-nodes, --max-nodes, --step and --duration'
    [ -f "$here/../bench/scaling.ts" ] || failed 'scaling needs a clone of the repository'
    exec node "$here/../run.mjs" "$here/../bench/scaling.ts" --min-nodes="${min_nodes:-3}" --max-nodes="${max_nodes:-8}" \
      --step="${step:-1}" --seconds="$duration"
    ;;
  *) wrong "the mode is distributed, mixed, single-node or scaling, not $mode" ;;
esac
[ -z "$min_nodes$max_nodes$step" ] || wrong '--min-nodes, --max-nodes and --step need --mode scaling'
read_pct=${read_pct:-$(jq -n "100 - ${write_pct:-50}")}
[ -z "$write_pct" ] || jq -en "$write_pct <= 100 and $read_pct + $write_pct == 100" >/dev/null ||
  wrong '--read-pct and --write-pct must add up to 100'
if [ -n "$nodes" ]; then
  alive=$(ask cluster/members | jq '[.members[] | select(.state == "alive")] | length')
  [ "$alive" = "$nodes" ] || failed "$alive nodes are alive, not $nodes"
fi

mix=(--recalls "$(jq -n "$read_pct / 100")")
[ "$workload" = recalls ] || mix=(--workload keys --keys "${keys:-20000}")
engram bench ${every_node:+--every-node} --rate "${target_ops:-200}" --duration "${duration}s" "${mix[@]}" ||
  engram_failed 'some requests were refused'
