# shellcheck shell=bash
# What the scripts in this directory share. Each is a few lines over the command `engram`, changes nothing unless its
# help says so, and exits with 0 if all is well, 1 if it is not or nobody answers, and 2 if it was called wrongly.
#
# They need bash, curl and jq. Which node is asked, with which key and authority, is said as for `engram`: by --url or
# ENGRAM_URL, ENGRAM_KEY and ENGRAM_CA.
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")

# Prints the comment at the top of the script.
help() {
  sed -n '/^# shellcheck/q; 2,$s/^# \{0,1\}//p' "$0"
}

wrong() {
  printf 'error: %s\nhint: %s --help shows how it is called.\n' "$1" "$0" >&2
  exit 2
}

failed() {
  printf 'FAILED: %s\n' "$1" >&2
  exit 1
}

# options NAMES ARGUMENT...: reads `--some-name VALUE` into the variable some_name, for the names that the script has.
# A name that ends with ! takes no value, and sets its variable to 1.
options() {
  local names=" $1 url "
  shift
  while [ $# -gt 0 ]; do
    local name=${1#--}
    if [[ $1 == --?* && $names == *" $name! "* ]]; then
      printf -v "${name//-/_}" 1
      shift
      continue
    fi
    case $1 in
      -h | --help) help && exit 0 ;;
      --?*) [[ $names == *" ${1#--} "* ]] || wrong "there is no option $1" ;;
      *) wrong "'$1' is not an option" ;;
    esac
    [ $# -ge 2 ] || wrong "$1 needs a value"
    printf -v "${name//-/_}" %s "$2"
    shift 2
  done
  url=${url:-${ENGRAM_URL:-http://127.0.0.1:7432}}
  [[ $url == *://* ]] || url=http://$url
  export ENGRAM_URL=${url%/}
}

# numbers NAME...: these options must be plain numbers.
numbers() {
  for name in "$@"; do
    local variable=${name//-/_}
    [[ ${!variable} =~ ^[0-9]+(\.[0-9]+)?$ ]] || wrong "--$name must be a number without a unit, not '${!variable}'"
  done
}

# Like failed, after a call of `engram`. If that has refused its arguments, it has said why.
engram_failed() {
  [ $? != 2 ] || exit 2
  failed "$1"
}

# In a clone that was built, the command need not be installed.
command -v engram >/dev/null || engram() {
  node "$here/../../apps/server/bin/engram.js" "$@"
}

# ask PATH [URL]: what a node answers to GET /api/v1/PATH.
ask() {
  local header=() node=${2:-$ENGRAM_URL} answer
  [ -z "${ENGRAM_KEY:-}" ] || header=(-H "@-")
  answer=$(printf 'authorization: Bearer %s' "${ENGRAM_KEY:-}" |
    curl -sS --max-time 10 --write-out '%{http_code}' ${ENGRAM_CA:+--cacert "$ENGRAM_CA"} "${header[@]}" "$node/api/v1/$1") ||
    failed "$node does not answer /api/v1/$1"
  [[ $answer == *200 ]] ||
    failed "$(jq -er '.error | select(.message) | "\(.message)\nhint: \(.hint)"' <<<"${answer%???}" 2>/dev/null ||
      echo "$node answers /api/v1/$1 with status ${answer: -3}")"
  echo "${answer%200}"
}

# nodes FIELD: a line for each node of the cluster, with its id, its URL, and that field of what it reports through the
# node that is asked. The URL is - if this machine cannot call it, and the field is `unknown` if it does not respond.
nodes() {
  ask cluster/nodes | jq -r --arg url "$ENGRAM_URL" --arg field "$1" '.[] | select(.roster != "removed") | [
    .id,
    if .self then $url elif .http then "\($url | split(":")[0])://\(.http)" else "-" end,
    if has($field) then .[$field] | tostring else "unknown" end
  ] | join(" ")'
}
