# shellcheck shell=bash
# What the commands of a page find: a machine of their own, with the program, and nodes that hidden commands start.
# Network, file systems that are written to and processes are private, so all addresses and paths are those of the page.
set +o history
ip link set lo up
for directory in /var/lib /mnt; do mount -t tmpfs tmpfs "$directory"; done
trap 'echo "failed $LINENO $?" >&3' ERR

# The usual node of a name: one, two and so on have the ports and directories that cluster.md gives them.
names=(one two three four five)
number_of() {
  local number
  for number in "${!names[@]}"; do [ "${names[number]}" = "$1" ] && echo "$number"; done
}

# A reader starts a node in a terminal of its own. Here it runs in the background, and the command ends when the node
# is up, with what it said so far; or when it has ended, with its exit code.
engram() {
  case "$1 ${*: -1}" in
    start\ --help | start\ -h) ;;
    start\ *)
      local log pid name=node word before=
      # A sixteenth of the usual number, so that clusters form and change in seconds on a small machine.
      [[ $* != *--cluster-mode\ distributed* && $* != *--seed* ]] || local -x ENGRAM_CLUSTER_PLACEMENT_PARTITIONS=64
      for word in "$@"; do
        [ "$before" = --node-id ] && name=$word
        before=$word
      done
      log="$WORLD/$name.log"
      : >"$log.start"
      command engram "$@" > >(tee -a "$log" >"$log.start") 2>&1 &
      pid=$!
      echo "$pid" >"$WORLD/$name.pid"
      until grep -q '^  status ' "$log.start"; do
        if ! kill -0 "$pid" 2>/dev/null; then
          wait "$pid" && return 0
          set -- $?
          sleep 0.1
          cat "$log.start"
          return "$1"
        fi
        sleep 0.05
      done
      # So that the shell does not report its end among the output of a later command.
      disown "$pid"
      return 0
      ;;
  esac
  command engram "$@"
}

npx() {
  shift
  engram "$@"
}

# project PAGE: saves each block of js under the name in its first line, `// name.mjs`. From then on, `node PROGRAM` stands
# for a terminal of its own: it runs in the background, on the sources of the clone, and the command ends with its first line.
project() {
  awk '/^```/ { file = "" } before == "```js" { file = $2 } file { print >file } { before = $0 }' "$1"
  export NODE_OPTIONS="--import=$PWD/tools/workspace/typescript.mjs"
  programs=()
  # shellcheck disable=SC2317,SC2329
  node() {
    local log="$WORLD/program-${#programs[@]}.log"
    : >"$log"
    "$(type -P node)" "$@" >>"$log" 2>"${log%.log}-errors.log" &
    programs+=($!)
    disown
    until [ -s "$log" ] || ! kill -0 $!; do sleep 0.05; done
    head -1 "$log"
  }
}

# start NAME [OPTION...]: starts the usual node with this name.
start() {
  local number seeds=() name=$1
  shift
  number=$(number_of "$name")
  [ "$name" = one ] || seeds=(--seed 127.0.0.1:7946)
  engram start --node-id "$name" --data-dir "/var/lib/engram-$name" --cluster-mode distributed \
    --http-port $((7432 + number)) --grpc-port $((50051 + number)) --swim-port $((7946 + number)) "${seeds[@]}" "$@"
}

# nodes NAME...: starts these nodes, which form one cluster, and waits until it is complete.
nodes() {
  local name
  export ENGRAM_CLUSTER_BOOTSTRAP_EXPECT=$#
  for name in "$@"; do start "$name" & done
  wait_for healthy "$@"
  # A node writes down the addresses of the others a second after it met them. Only then does it find them without its seed.
  for name in "$@"; do
    until [ "$(grep -o '127.0.0.1:' "/var/lib/engram-$name/swim-peers.json" 2>/dev/null | wc -l)" -ge $(($# - 1)) ]; do sleep 0.1; done
  done
  unset ENGRAM_CLUSTER_BOOTSTRAP_EXPECT
}

# remember TEXT [OPTION...]: stores a memory, on a busy machine too.
remember() {
  until engram store --id "$(tr -c 'a-zA-Z0-9\n' - <<<"$1")" "$@" >/dev/null 2>&1; do sleep 1; done
}

# wait_for STATUS NAME...: until these nodes say so.
wait_for() {
  local name status=$1
  shift
  for name in "$@"; do
    until [ "$(curl -s "http://127.0.0.1:$((7432 + $(number_of "$name")))/api/v1/system/status" | jq -r .status)" = "$status" ]; do
      sleep 0.1
    done
  done
}

# keep_writing URL [OPTION OF CURL...]: a client stores memories in eight spaces, and notes those that were acknowledged.
keep_writing() {
  writing=("${@:2}" "$1/api/v1/memory")
  : >"$WORLD/acknowledged"
  rm -f "$WORLD/enough"
  for ((count = 1; count <= 5000; count++)); do
    [ ! -e "$WORLD/enough" ] || break
    if curl -sf -m 10 -o /dev/null -H 'content-type: application/json' "${writing[@]}" \
      -d "{\"id\":\"m$count\",\"content\":\"Memory $count\",\"memory_space\":\"shop-$((count % 8))\"}"; then
      echo "m$count" >>"$WORLD/acknowledged"
    fi
    sleep 0.2
  done >/dev/null 2>&1 &
  disown
}

# nothing_is_lost: ends that client. Fails if an acknowledged memory is missing, or if there were hardly any.
nothing_is_lost() {
  local space lost
  touch "$WORLD/enough"
  sort "$WORLD/acknowledged" >"$WORLD/wanted"
  for space in shop-{0..7}; do
    curl -sf --retry 20 --retry-all-errors --retry-delay 1 --get -d "space=$space" -d limit=1000 "${writing[@]}" | jq -r '.[].id'
  done | sort >"$WORLD/found"
  lost=$(comm -23 "$WORLD/wanted" "$WORLD/found")
  echo "$(wc -l <"$WORLD/wanted") acknowledged, lost: ${lost:-none}"
  [ -z "$lost" ] && [ "$(wc -l <"$WORLD/wanted")" -ge 20 ]
}

# crash NAME..., stop NAME...: end nodes, without a word or in order.
crash() { end KILL "$@"; }
stop() { end TERM "$@"; }
end() {
  local name signal=$1
  shift
  for name in "$@"; do
    kill "-$signal" "$(cat "$WORLD/$name.pid")"
    while kill -0 "$(cat "$WORLD/$name.pid")" 2>/dev/null; do sleep 0.05; done
  done
}
