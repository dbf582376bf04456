#!/usr/bin/env bash
# Checks that nothing is left of a split of the network: all nodes hear each other, writes that were taken meanwhile
# have been handed over, all copies are equal, and no two memories wait for a decision.
#
#   validate_partition_recovery.sh [--timeout 60] [--before TIME [--after TIME]] [--url URL]
#
# --timeout  how many seconds to wait until the copies are equal
# --before   when the split began, such as 2026-12-24T14:15:00Z or seconds since 1970. **Reads every memory**, fails if
#            one cannot be read, and counts those stored before and during the split. Only clients know what was
#            acknowledged to them, so compare the counts with theirs.
# --after    when it ended; the default is now
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$(readlink -f "$0")")/common.sh" || exit 2
timeout=60 before='' after=''
options 'timeout before after' "$@"
numbers timeout
seconds_of() {
  jq -en --arg time "$1" '$time | if test("^[0-9]{1,10}$") then tonumber else fromdate end' 2>/dev/null ||
    wrong "'$1' is neither a time such as 2026-12-24T14:15:00Z nor seconds since 1970"
}
if [ -n "$before$after" ]; then
  [ -n "$before" ] || wrong '--after needs --before'
  before=$(seconds_of "$before")
  after=$(seconds_of "${after:-$(date +%s)}")
  [ "$before" -le "$after" ] || wrong '--before is the start of the split, and cannot be later than --after'
fi

all=$(nodes partitioned)
while read -r id each partitioned; do
  if [ "$each" = - ]; then
    [ "$partitioned" = false ] || failed "$id is still cut off from others"
  else
    engram cluster partition --url "$each" </dev/null || failed "$each is still cut off from others"
  fi
done <<<"$all"
"$here/validate_cluster_consistency.sh" --timeout "$timeout"
conflicts=$(engram conflicts --json | jq '[.. | objects | select(.state? == "open")] | length')
[ "$conflicts" = 0 ] || failed "$conflicts ids have several memories; see engram conflicts"
if [ -n "$before" ]; then
  counts=$(engram export | jq -rn --argjson from "$before" --argjson to "$after" '
    [$from, $to | todate[:19]] as [$began, $ended]
    | reduce (inputs | select(.content) | .stored_at[:19]) as $time ([0, 0, 0];
        .[if $time < $began then 0 elif $time <= $ended then 1 else 2 end] += 1)
    | "\(.[0]) stored before the split, \(.[1]) during it, \(.[2]) after it"') || failed 'some memories cannot be read'
  echo "All memories can be read: $counts"
fi
echo 'The cluster has recovered'
