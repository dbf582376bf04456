#!/usr/bin/env bash
# Proves that the cluster can return to a moment: restores it into a scratch node on this machine, compares every memory,
# and removes the node again. This is `engram backup drill --to`.
#
#   validate_point_in_time.sh [--from PLACE] [--target-time latest] [--key-file FILE] [--url URL]
#
# --from         the backup.directory of a node that archives its log, or a copy of it; by default that of the node asked
# --target-time  such as 2026-12-24T14:15:00Z, or seconds since 1970
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$(readlink -f "$0")")/common.sh" || exit 2
from='' target_time=latest key_file=''
options 'from target-time key-file' "$@"
[ -n "$from" ] || from=$(ask cluster/config | jq -r '.values[] | select(.key == "backup.directory") | .value // ""')
[ -n "$from" ] || wrong '--from is missing, and the node has no backup.directory'
[[ $target_time =~ ^[0-9]+$ ]] && target_time=$(jq -rn "$target_time | todate")

engram backup drill --from "$from" --to "$target_time" ${key_file:+--key-file "$key_file"} ||
  failed "the cluster cannot return to $target_time"
