#!/usr/bin/env bash
# Fills one native node with values of VALUE_BYTES=N (4000) that do not
# compress, kills and restarts it, saves a snapshot, and restores that. Then it
# fills a node with half as much, and a second one joins under writes. Prints a
# row for each size. It needs twice the size in memory, and four times on disk.
#
#   scripts/bench-large-store.sh [MEGABYTES...]     default: 800 8000
#
# RAFTSTORE=PATH and KVCTL=PATH name other programs. PORT=N (9720) is the first
# of four ports.
# shellcheck disable=SC2317 # "seconds" calls the jobs by their names.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
answer_help "$@"
(($# > 0)) || set -- 800 8000
for size; do
  [[ $size =~ ^[1-9][0-9]+$ ]] || die "$USAGE" "'$size' is not a number of megabytes from 10; see scripts/bench-large-store.sh --help."
done

native=$(native_dir "$(host_arch)")
server=${RAFTSTORE:-$native/raftstore} program=${KVCTL:-$native/kvctl} port=${PORT:-9720} value_bytes=${VALUE_BYTES:-4000}
[[ -x $server && -x $program ]] || die 1 "Run scripts/native.sh first, or set RAFTSTORE and KVCTL."
mkdir -p "$BUILD_DIR"
work=$(mktemp -d "$BUILD_DIR/large-XXXXXX") pids=() url=http://127.0.0.1:$port
trap 'kill_all; rm -rf "$work"' EXIT

kvctl() { "$program" --endpoints "$url" "$@"; }
kill_all() { kill -9 "${pids[@]}" && wait; pids=(); } 2>/dev/null
peak_mb() { awk '/VmHWM/ { printf "%.0f", $2 * 1024 / 1e6 }' "/proc/${pids[0]}/status"; }

# start NUMBER FLAG...: starts a node, and waits until it serves.
start() {
  local listen=http://127.0.0.1:$((port + $1))
  "$server" --name "n$1" --data "$work/n$1" --listen "$listen" --peer-listen "127.0.0.1:$((port + 2 + $1))" "${@:2}" >>"$work/log" 2>&1 &
  pids+=($!)
  until curl -fs -o /dev/null "$listen/readyz"; do
    kill -0 "${pids[-1]}" || die 1 "$(tail "$work/log")"
    sleep 0.05
  done
}

# A benchmark of reads first writes its keys.
fill() { kvctl bench get --keys $(($1 * 1000000 / value_bytes)) --value-size "$value_bytes" --clients 1 --warmup 0s --duration 1s; }

# seconds COMMAND...: appends the command's time to "row".
seconds() {
  local started=${EPOCHREALTIME/[.,]/} tenths
  "$@" >"$work/output" 2>&1 || die 1 "$*: $(tail "$work/output")"
  tenths=$(((${EPOCHREALTIME/[.,]/} - started) / 100000))
  row+=" $((tenths / 10)).$((tenths % 10)) |"
}

echo "| MB | fill, s | peak memory, MB | restart, s | snapshot save, s | snapshot restore, s | join at half the size, s |"
echo "| ---: | ---: | ---: | ---: | ---: | ---: | ---: |"
for size; do
  row="| $size |"
  start 0
  seconds fill "$size"
  row+=" $(peak_mb) |"
  kill_all
  seconds start 0
  seconds kvctl snapshot save "$work/snapshot"
  kill_all
  rm -r "$work/n0"
  seconds "$program" snapshot restore "$work/snapshot" --data "$work/restored"
  rm -r "$work/snapshot" "$work/restored"

  start 0
  fill $((size / 2)) >/dev/null 2>&1
  "$program" bench put --endpoints "$url" --keys 10000 --clients 4 --duration 1h >/dev/null 2>&1 &
  pids+=($!)
  seconds start 1 --join "$url"
  kill_all
  rm -r "$work/n0" "$work/n1"
  echo "$row"
done
