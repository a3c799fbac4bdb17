#!/usr/bin/env bash
# Measures what encryption at rest and a JWT cost together. Three nodes with TLS
# serve puts, in turn with a login token and no encryption, and with a JWT as
# long as a pod's and a data key. It prints the nodes' CPU time per put, and the
# median ratio of three rounds. It takes about two minutes, and needs openssl.
#
#   scripts/bench-security.sh
#
# RAFTSTORE=PATH and KVCTL=PATH name other programs than those of
# scripts/native.sh. It uses the ports 7481 to 7483, and 7581 to 7583.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
answer_help "$@"
if (($# != 0)); then
  usage
  exit "$USAGE"
fi

server=${RAFTSTORE:-$(native_dir "$(host_arch)")/raftstore}
kvctl=${KVCTL:-$(native_dir "$(host_arch)")/kvctl}
[[ -x $server && -x $kvctl ]] || die 1 "There is no native build. Run scripts/native.sh first."
work=$(mktemp -d)
pids=()
trap '((${#pids[@]} == 0)) || kill "${pids[@]}"; wait; rm -rf "$work"' EXIT
export XDG_CONFIG_HOME=$work KVCTL_CACERT=$work/ca.crt KVCTL_TIMEOUT=30s KVCTL_PASSWORD=benchmark KVCTL_NEW_PASSWORD=benchmark
export KVCTL_ENDPOINTS=https://127.0.0.1:7481,https://127.0.0.1:7482,https://127.0.0.1:7483

# start [FLAG...]: starts an empty cluster with a user and an issuer, and logs in.
start() {
  local i
  rm -rf "$work/data" "$work/kvctl"
  for i in 1 2 3; do
    "$server" --name "n$i" --data "$work/data/n$i" --listen "https://127.0.0.1:748$i" --peer-listen "127.0.0.1:758$i" \
      --cluster n1=127.0.0.1:7581,n2=127.0.0.1:7582,n3=127.0.0.1:7583 --tls-cert "$work/n$i.crt" --tls-key "$work/n$i.key" \
      --peer-tls-cert "$work/n$i-peer.crt" --peer-tls-key "$work/n$i-peer.key" --peer-tls-ca "$work/ca.crt" "$@" >"$work/n$i.log" 2>&1 &
    pids+=($!)
  done
  for ((i = 0; i < 100; i++)); do
    ! "$kvctl" list --count 2>/dev/null || break
    sleep 0.2
  done
  "$kvctl" user add admin --role root
  "$kvctl" issuer add local --issuer local --audience raftstore --jwks-file "$work/jwks"
  "$kvctl" issuer map local --claim /sub=bench --user admin
  "$kvctl" auth enable
  "$kvctl" login admin
} >/dev/null

stop() {
  kill "${pids[@]}"
  wait
  pids=()
}

cpu_ticks() { for pid in "${pids[@]}"; do cat "/proc/$pid/stat"; done | awk '{ sum += $14 + $15 } END { print sum }'; }

revision() { "$kvctl" put marker 1 -o json "$@" | sed -E 's/.*"revision":([0-9]+).*/\1/'; }

# measure [OPTION...]: prints the nodes' CPU time per put, in microseconds.
measure() {
  local ticks first
  "$kvctl" bench put --duration 3s --warmup 0 "$@" >/dev/null 2>&1
  first=$(revision "$@")
  ticks=$(cpu_ticks)
  "$kvctl" bench put --duration 10s --warmup 0 "$@" >/dev/null 2>&1
  ticks=$(($(cpu_ticks) - ticks))
  awk -v ticks="$ticks" -v hz="$(getconf CLK_TCK)" -v puts="$(($(revision "$@") - first))" 'BEGIN { printf "%.1f", 1e6 * ticks / hz / puts }'
}

"$kvctl" tls init "$work" n1 n2 n3 >/dev/null 2>&1
openssl rand -hex 32 >"$work/data.key"
openssl genrsa -out "$work/issuer.key" 2048
jwks_of "$work/issuer.key" >"$work/jwks"
sign_jwt "$work/issuer.key" bench ",\"pod\":\"$(openssl rand -hex 240)\"" >"$work/jwt"

for round in 1 2 3; do
  start
  plain=$(measure)
  stop
  start --data-key-file "$work/data.key"
  secured=$(measure --token-file "$work/jwt")
  stop
  say "round $round: $plain µs with a login token, $secured µs with a JWT and encryption"
  awk -v plain="$plain" -v secured="$secured" 'BEGIN { printf "%.2f\n", secured / plain }' >>"$work/ratios"
done
echo "median ratio: $(sort -n "$work/ratios" | sed -n 2p)"
