#!/usr/bin/env bash
# etcd 3.4.16 and 3.5.30: a candidate whose lease is revoked while it waits in
# Campaign is still told that it has won, once the old leader is gone. Its key
# is gone, so the election has no leader, and the next candidate wins as well.
# Lock checks for that case; Campaign does not.
#
# Seen: "revoked candidate: HTTP 200", "leader: election: no leader",
# "next candidate: HTTP 200". Needs micromamba and curl; ETCD=PATH tries another.
set -euo pipefail
work=$(mktemp -d)
pid=
trap '[[ -z $pid ]] || { kill -9 "$pid"; wait "$pid" 2>/dev/null || true; }; rm -rf "$work"' EXIT
[[ -n ${ETCD:-} ]] || micromamba create -q -y -p "$work/env" -c conda-forge etcd=3.4.16
etcd=${ETCD:-$work/env/bin/etcd} url=http://127.0.0.1:17380 peer=http://127.0.0.1:17381
"$etcd" --version | sed -n 1p
"$etcd" --data-dir "$work/data" --listen-client-urls $url --advertise-client-urls $url \
  --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster default=$peer 2>"$work/log" &
pid=$!
curl -fs --retry 30 --retry-delay 1 --retry-all-errors -o /dev/null $url/health
call() { curl -s -m 20 -w ' HTTP %{http_code}' "$url/v3/$1" -d "$2"; }

for id in 1 2 3; do call lease/grant "{\"ID\":$id,\"TTL\":600}" >/dev/null; done
call election/campaign '{"name":"ZQ==","lease":1}' >/dev/null
call election/campaign '{"name":"ZQ==","lease":2}' >"$work/second" &
second=$!
until [[ $(call kv/range '{"key":"ZS8y"}') == *kvs* ]]; do sleep 0.1; done
call lease/revoke '{"ID":2}' >/dev/null
call lease/revoke '{"ID":1}' >/dev/null
wait $second

seen="revoked candidate: $(grep -o 'HTTP.*' "$work/second")
leader: $(call election/leader '{"name":"ZQ=="}' | grep -o 'election: no leader' | sed -n 1p)
next candidate: $(call election/campaign '{"name":"ZQ==","lease":3}' | grep -o 'HTTP.*')"
echo "$seen"
[[ $seen == $'revoked candidate: HTTP 200\nleader: election: no leader\nnext candidate: HTTP 200' ]]
