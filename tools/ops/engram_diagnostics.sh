#!/usr/bin/env bash
# Writes to one file what all nodes say about themselves, for whoever looks for a fault, and then checks their health.
# This is `engram diagnostics` and cluster_health_check.sh.
#
#   engram_diagnostics.sh [--output FILE] [--validate-baseline] [--url URL]
#
# --validate-baseline  before a change: also checks that all copies are equal and no conflict is open, and lists the
#                      spaces with their sizes, for a comparison afterwards
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$(readlink -f "$0")")/common.sh" || exit 2
output='' validate_baseline=''
options 'output validate-baseline!' "$@"

[ ! -e "$output" ] || wrong "$output exists already"
engram diagnostics ${output:+--output "$output"} || [ $? = 3 ] || failed 'no file was written'
"$here/cluster_health_check.sh"
[ -n "$validate_baseline" ] || exit 0
"$here/validate_partition_recovery.sh" >/dev/null
engram spaces || failed 'the spaces cannot be listed'
echo 'PASS: the baseline is healthy, all copies are equal, and no conflict is open'
