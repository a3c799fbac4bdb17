#!/usr/bin/env bash
# Times jobs of kvctl and the HTTP API on three native nodes, in a store of
# 10,000 keys and in one of KEYS=N (1000000). Each row alternates a job with its
# baseline, and prints the medians of three rounds and their ratio. Run
# scripts/native.sh first, and nothing else meanwhile.
#
#   scripts/bench-interfaces.sh [PART...]
#
#   release   previews and releases of SETTINGS=N (5000) that all change
#   listing   lists, exports, diffs, logs and folders of the whole store
#   history   a prefix with its own history, and puts beside 100 of those
#   watch     a lone watcher, just after a change for 1,000 others
#   start     kvctl with TLS beside etcdctl; needs etcd and etcdctl on the PATH
#
# RAFTSTORE=PATH and KVCTL=PATH name other programs. PORT=N (9700) is the first
# of ten ports.
# shellcheck disable=SC2317 # Jobs and parts are called by their names.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
answer_help "$@"
(($# > 0)) || set -- release listing history watch start
for part; do
  [[ $part =~ ^(release|listing|history|watch|start)$ ]] || die "$USAGE" "There is no part '$part'; see scripts/bench-interfaces.sh --help."
done
parts=" $* "

native=$(native_dir "$(host_arch)")
server=${RAFTSTORE:-$native/raftstore} program=${KVCTL:-$native/kvctl} port=${PORT:-9700} settings=${SETTINGS:-5000}
[[ -x $server && -x $program ]] || die 1 "Run scripts/native.sh first, or set RAFTSTORE and KVCTL."
mkdir -p "$BUILD_DIR"
work=$(mktemp -d "$BUILD_DIR/interfaces-XXXXXX") nodes=() version=0 url=http://127.0.0.1:$port
trap 'kill "${nodes[@]}"; wait; rm -rf "$work"' EXIT

kvctl() { "$program" --endpoints "$url" "$@"; }
get() { curl -fsS "$url$1" "${@:2}"; }
revision() { get /v1/revision | sed 's/.*"revision":\([0-9]*\).*/\1/'; }
await() { curl -fs -o /dev/null --retry 30 --retry-delay 1 --retry-all-errors "$@"; }

# time_of COMMAND: sets "us" to the mean of RUNS (1) runs. BEFORE names a command that prepares each.
time_of() {
  local run started sum=0
  for ((run = 0; run < ${RUNS:-1}; run++)); do
    eval "${BEFORE:-}" >/dev/null 2>&1
    started=${EPOCHREALTIME/[.,]/}
    eval "$1" >/dev/null 2>"$work/error" || die 1 "$1: $(<"$work/error")"
    sum=$((sum + ${EPOCHREALTIME/[.,]/} - started))
  done
  us=$((sum / run))
}

median() { printf '%s\n' "$@" | sort -n | sed -n 2p; }

# row LABEL COMMAND BASELINE_LABEL BASELINE_COMMAND
row() {
  local own=() base=()
  for _ in 1 2 3; do
    time_of "$2" && own+=("$us")
    BEFORE=${BEFORE_BASELINE:-} time_of "$4" && base+=("$us")
  done
  awk -v keys="$keys" -v job="$1" -v baseline="$3" -v us="$(median "${own[@]}")" -v base="$(median "${base[@]}")" \
    'BEGIN { printf "| %d | %s | %.1f | %s | %.1f |\n", keys, job, us / 1000, baseline, us / base }'
}

# write FORMAT: a file of settings in which every value is new.
write() {
  local line
  case $1 in
    json) line="\"Setting%g\": \"https://example.org/$((++version))\"," ;;
    yaml) line="Setting%g: https://example.org/$((++version))" ;;
    env) line="Setting%g=https://example.org/$((++version))" ;;
  esac
  seq -f "$line" "$settings" >"$work/file.$1"
  [[ $1 != json ]] || sed -i '1s/^/{/; $s/$/}/' "$work/file.json"
}

# Writes every key below app/ twice. "past" is the revision between the two rounds.
fill() {
  for _ in 1 2; do
    past=$(revision) version=$((version + 1))
    seq -f "{\"key\":\"app/%08.0f\",\"value\":\"$(printf '%0100d' "$version")\",\"encoding\":\"utf8\"}" "$keys" >"$work/keys.ndjson"
    kvctl import "$work/keys.ndjson" >/dev/null 2>&1
  done
}

release() { kvctl import "$work/file.$1" --prefix config/prod/ --prune "${@:2}"; }

part_release() {
  local format export="kvctl export config/prod/" RUNS=5
  write json && release json >/dev/null
  for format in json yaml env; do
    BEFORE="write $format" row "preview of $format" "release $format --dry-run" export "$export"
    BEFORE="write $format" row "release of $format" "release $format" export "$export"
  done
  BEFORE="write json; release json" row copy "kvctl copy config/prod/ config/copy/ --prune" export "$export"
  row exec "kvctl exec --prefix config/prod/ -- true" export "$export"
  row "export of yaml" "$export --format yaml" export "$export"
}

part_listing() {
  local stream="get /v1/kv?prefix=app/ -H Accept:application/x-ndjson"
  row list "kvctl list app/" "the stream" "$stream"
  row export "kvctl export app/" "the stream" "$stream"
  row "preview of an export" "kvctl import $work/keys.ndjson --prefix app/ --dry-run" "the stream" "$stream"
  row diff "kvctl diff app/ --from $past" "the stream" "$stream"
  row "diff --summary" "kvctl diff app/ --from $past --summary" "the stream" "$stream"
  RUNS=5 row "a folder in the past" "get /v1/prefixes?at=$past" "the same now" "get /v1/prefixes"
  RUNS=5 row "log of a quiet prefix" "kvctl log quiet/" get "kvctl get quiet/key"
}

retain() { for n in {1..100}; do kvctl retention "$1" "kept$n/" "${@:2}"; done; }
put_many() { curl -fsS -Z --parallel-max 16 -X PUT -d "$(printf '%0100d' 0)" "$url/v1/kv/$1"; }

part_history() {
  local key=config/$keys/limit
  kvctl retention set "config/$keys/" 90d >/dev/null
  put_many "$key?prev=false&{$(yes '' | head -n 999 | tr '\n' ,)}" >/dev/null 2>&1
  RUNS=3 row "history of 1,000 versions" "kvctl history $key" log "kvctl log $key"
  row "log --patch of them" "kvctl log $key --patch" log "kvctl log $key"
  RUNS=5 row "put --message" "kvctl put $key 1 --message why" put "kvctl put $key 1"
  BEFORE="retain set 1d --size 1MiB" BEFORE_BASELINE="retain delete --yes" \
    row "20,000 puts beside 100 retentions" "put_many 'other/[1-20000]'" "without them" "put_many 'other/[1-20000]'"
}

# open_watch PREFIX: sets "watch" to the descriptor of a new watch.
open_watch() {
  exec {watch}<>"/dev/tcp/127.0.0.1/$port"
  printf 'GET /v1/watch?prefix=%s HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n' "$1" >&"$watch"
}

# notify KEY DESCRIPTOR...: puts the key, and waits for its event on those watches.
notify() {
  local line descriptor
  get "/v1/kv/$1" -X PUT -d 1
  for descriptor in "${@:2}"; do
    while read -r -u "$descriptor" line && [[ $line != "event: change" ]]; do :; done
  done
}

part_watch() (
  ulimit -n 2048
  for _ in {1..1000}; do open_watch crowd/; done
  last=$watch
  open_watch lone/
  sleep 1
  RUNS=3 BEFORE="sleep 0.3; notify crowd/x $last" BEFORE_BASELINE="sleep 0.3" \
    row "an event after one for 1,000 others" "notify lone/x $watch" "after a quiet time" "notify lone/x $watch"
)

part_start() {
  local ca=$work/tls/ca.crt ours=https://127.0.0.1:$((port + 6)) theirs=https://127.0.0.1:$((port + 8))
  command -v etcd etcdctl >/dev/null || die 1 "The part start needs etcd and etcdctl on the PATH."
  "$program" tls init "$work/tls" n1 >/dev/null 2>&1
  "$server" --data "$work/ours" --listen "$ours" --peer-listen "127.0.0.1:$((port + 7))" --tls-cert "$work/tls/n1.crt" --tls-key "$work/tls/n1.key" \
    >>"$work/log" 2>&1 &
  nodes+=($!)
  etcd --data-dir "$work/theirs" --listen-client-urls "$theirs" --advertise-client-urls "$theirs" --listen-peer-urls "http://127.0.0.1:$((port + 9))" \
    --cert-file "$work/tls/n1.crt" --key-file "$work/tls/n1.key" >>"$work/log" 2>&1 &
  nodes+=($!)
  await --cacert "$ca" "$ours/readyz" && await --cacert "$ca" "$theirs/health"
  keys=0 RUNS=10 row "list with TLS" "$program list x --endpoints $ours --cacert $ca" etcdctl "etcdctl get x --prefix --endpoints $theirs --cacert $ca"
}

for n in 0 1 2; do
  "$server" --name "n$n" --data "$work/n$n" --listen "http://127.0.0.1:$((port + n))" --peer-listen "127.0.0.1:$((port + 3 + n))" \
    --cluster "n0=127.0.0.1:$((port + 3)),n1=127.0.0.1:$((port + 4)),n2=127.0.0.1:$((port + 5))" >>"$work/log" 2>&1 &
  nodes+=($!)
done
await "$url/readyz"
kvctl put quiet/key 1 >/dev/null

echo "| keys | job | ms | baseline | ratio |"
echo "| ---: | --- | ---: | --- | ---: |"
for keys in 10000 "${KEYS:-1000000}"; do
  fill
  for part in listing release history watch; do
    if [[ $parts == *" $part "* ]]; then "part_$part"; fi
  done
done
if [[ $parts == *" start "* ]]; then part_start; fi
