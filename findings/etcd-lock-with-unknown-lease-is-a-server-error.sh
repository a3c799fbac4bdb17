#!/usr/bin/env bash
# etcd 3.4.16 and 3.5.30: an unknown lease is NotFound (HTTP 404) for a put, but
# Unknown (HTTP 500) for Lock and Campaign, with the same message. A client or
# proxy that repeats server errors repeats a call that can never succeed.
#
# Seen: "kv/put 404", "lock/lock 500", "election/campaign 500".
# Needs micromamba and curl; ETCD=PATH tries another.
set -euo pipefail
work=$(mktemp -d)
pid=
trap '[[ -z $pid ]] || { kill -9 "$pid"; wait "$pid" 2>/dev/null || true; }; rm -rf "$work"' EXIT
[[ -n ${ETCD:-} ]] || micromamba create -q -y -p "$work/env" -c conda-forge etcd=3.4.16
etcd=${ETCD:-$work/env/bin/etcd} url=http://127.0.0.1:17390 peer=http://127.0.0.1:17391
"$etcd" --version | sed -n 1p
"$etcd" --data-dir "$work/data" --listen-client-urls $url --advertise-client-urls $url \
  --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster default=$peer 2>"$work/log" &
pid=$!
curl -fs --retry 30 --retry-delay 1 --retry-all-errors -o /dev/null $url/health
call() { curl -s -m 20 -w ' HTTP %{http_code}' "$url/v3/$1" -d "$2"; }

seen=
for request in 'kv/put key' 'lock/lock name' 'election/campaign name'; do
  response=$(call "${request% *}" "{\"${request#* }\":\"YQ==\",\"lease\":7}")
  [[ $response == *'requested lease not found'* ]]
  seen+="${request% *} ${response##* }"$'\n'
done
printf %s "$seen"
[[ $seen == $'kv/put 404\nlock/lock 500\nelection/campaign 500\n' ]]
