#!/usr/bin/env bash
# Controls a cluster on loopback for etcd's own integration tests, which need a
# new cluster for each test and stop and start its members.
#
#   reset N [SETTING=VALUE...]  Starts an empty cluster and prints its addresses.
#   stop I                      Kills member I; the first is 0.
#   start I [SETTING=VALUE...]  Starts it again on its old data.
#   peerurl I                   Prints where member I listens for other members.
#   join I URL                  Starts a member that was added with that URL.
#   cut I J, mend I J           Cuts the link between two members; restores it.
#   down                        Ends the cluster and removes its data.
#
# Exit code 3 means that RaftStore has no such setting. BASE_PORT (24600),
# ELECTION_MS (300).
set -euo pipefail

base_port=${BASE_PORT:-24600} election_ms=${ELECTION_MS:-300}
data=${TMPDIR:-/tmp}/raftstore-etcd-tests.$base_port
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
server=$root/src/raftstore/bin/Release/net11.0/raftstore

client() { echo "127.0.0.1:$((base_port + 10 * $1))"; }
peer() { echo "127.0.0.1:$((base_port + 10 * $1 + 1))"; }

kill_member() {
  local pid
  pid=$(cat "$data/$1.pid" 2>/dev/null) || return 0
  kill -9 "$pid" 2>/dev/null || true
  # Its parent may take seconds to collect it. A zombie without other threads has closed its files.
  while kill -0 "$pid" 2>/dev/null && ! grep -qsz 'zombie.*Threads:.1[^0-9]' "/proc/$pid/status"; do sleep 0.01; done
  rm -f "$data/$1.pid"
}

kill_all() {
  local file
  for file in "$data"/*.pid; do
    [[ -e $file ]] && kill_member "$(basename "$file" .pid)"
  done
  rm -rf "$data"
}

# Sends a request to a node. With TLS, the file "curl" holds options for curl.
request() { # I PATH OPTION...
  local tls scheme=http
  mapfile -t tls <"$data/curl"
  ((${#tls[@]} == 0)) || scheme=https
  curl -sf "${tls[@]}" "${@:3}" "$scheme://$(client "$1")$2"
}

launch() { # I
  local flags
  mapfile -t flags <"$data/$1.flags"
  setsid "$server" "${flags[@]}" </dev/null >>"$data/$1.log" 2>&1 &
  echo $! >"$data/$1.pid"
}

write_flags() { # I FLAG...
  local i=$1 scheme=http
  shift
  [[ " $* " != *" --tls-cert "* ]] || scheme=https
  printf '%s\n' --name "m$i" --data "$data/$i" --listen "$scheme://$(client "$i")" --peer-listen "${added_as:-$(peer "$i")}" \
    --heartbeat-interval "$((election_ms / 10))ms" --election-timeout-min "${election_ms}ms" --enable-fault-injection "$@" >"$data/$i.flags"
}

wait_ready() { # I...
  local i tries=0
  for i; do
    until request "$i" /readyz -m1 >/dev/null; do
      if ((++tries >= 600)) || ! kill -0 "$(cat "$data/$i.pid")" 2>/dev/null; then
        tail -5 "$data/$i.log" >&2
        exit 1
      fi
      sleep 0.03
    done
  done
}

case ${1:-} in
reset)
  count=$2
  flags=() curl=() value=1572864
  for setting in "${@:3}"; do
    case $setting in
    quota-backend-bytes=*) flags+=(--quota "${setting#*=}") ;;
    # etcd's limit is for the whole request.
    max-request-bytes=*) value=$((${setting#*=} > 1024 ? ${setting#*=} - 1024 : 1)) ;;
    cert-file=*) flags+=(--tls-cert "${setting#*=}") curl+=(-k --cert "${setting#*=}") ;;
    key-file=*) flags+=(--tls-key "${setting#*=}") curl+=(--key "${setting#*=}") ;;
    trusted-ca-file=*) flags+=(--tls-client-ca "${setting#*=}") ;;
    peer-cert-file=*) flags+=(--peer-tls-cert "${setting#*=}") ;;
    peer-key-file=*) flags+=(--peer-tls-key "${setting#*=}") ;;
    peer-trusted-ca-file=*) flags+=(--peer-tls-ca "${setting#*=}") ;;
    auth-token-ttl=*) flags+=(--login-ttl "${setting#*=}s") ;;
    client-cert-auth=true) flags+=(--tls-client-auth required) ;;
    snapshot-count=*) flags+=(--snapshot-log-size 64KiB) ;;
    experimental-snapshot-catchup-entries=*) flags+=(--log-retention-size 0) ;;
    experimental-watch-progress-notify-interval=*) flags+=(--etcd-progress-interval "${setting#*=}") ;;
    # RaftStore is like this anyway: it accepts pings at any rate.
    grpc-keepalive-min-time=* | max-txn-ops=16384) ;;
    *) exit 3 ;;
    esac
  done
  kill_all
  mkdir -p "$data"
  printf '%s\n' "${curl[@]}" | sed '/^$/d' >"$data/curl"
  initial_cluster=
  for ((i = 0; i < count; i++)); do initial_cluster+=,m$i=$(peer "$i"); done
  for ((i = 0; i < count; i++)); do
    write_flags "$i" --cluster "${initial_cluster#,}" "${flags[@]}"
    launch "$i"
  done
  wait_ready $(seq 0 $((count - 1)))
  request 0 /v1/cluster/settings -X PATCH -H 'Content-Type: application/json' -d "{\"valueBytesMax\":$value}" --retry 5 >/dev/null
  for ((i = 0; i < count; i++)); do client "$i"; done
  ;;
stop) kill_member "$2" ;;
start)
  for setting in "${@:3}"; do
    [[ $setting == quota-backend-bytes=* ]] || exit 3
    sed -i '/^--quota$/,+1d' "$data/$2.flags"
    printf '%s\n' --quota "${setting#*=}" >>"$data/$2.flags"
  done
  launch "$2"
  ;;
peerurl) echo "http://$(peer "$2")" ;;
join)
  added_as=${3#*://}
  write_flags "$2" --join "http://$(client 0),http://$(client 1)"
  launch "$2"
  client "$2"
  ;;
cut | mend)
  [[ $1 == cut ]] && drop=true || drop=false
  request "$2" /v1/faults -H 'Content-Type: application/json' -d "{\"to\":[\"m$3\"],\"from\":[\"m$3\"],\"drop\":$drop}" >/dev/null
  ;;
down) kill_all ;;
*)
  sed -n '2,16s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
  exit 2
  ;;
esac
