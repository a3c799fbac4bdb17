#!/usr/bin/env bash
# etcdctl 3.4.16 and 3.5.30, make-mirror: the copy can silently differ from the
# source. Its help mentions neither case.
# 1. It keeps no position. After a restart it copies the existing keys again, so
#    a key that was deleted meanwhile stays in the destination for ever.
# 2. A key with a lease is copied without one, so if the source is lost, the
#    key never expires (etcd issue 16431).
#
# Seen: "deleted key: still there", "lease of the copy: 0".
# Needs micromamba; ETCD_BIN=DIRECTORY tries another etcd and etcdctl.
set -euo pipefail
work=$(mktemp -d) pids=()
trap 'kill -9 "${pids[@]}" 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
[[ -n ${ETCD_BIN:-} ]] || micromamba create -q -y -p "$work/env" -c conda-forge etcd=3.4.16
bin=${ETCD_BIN:-$work/env/bin} from=http://127.0.0.1:17460 to=http://127.0.0.1:17462
"$bin/etcdctl" version | sed -n 1p
for port in 17460 17462; do
  url=http://127.0.0.1:$port peer=http://127.0.0.1:$((port + 1))
  "$bin/etcd" --data-dir "$work/$port" --listen-client-urls $url --advertise-client-urls $url \
    --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster default=$peer 2>>"$work/log" &
  pids+=($!)
done
ctl() { "$bin/etcdctl" --dial-timeout 30s --command-timeout 30s --endpoints "$@"; }

# mirror_until KEY: runs a mirror until it has copied a new key, and stops it.
mirror_until() {
  ctl $from put "$1" 1 >/dev/null
  "$bin/etcdctl" --endpoints $from make-mirror --prefix p/ $to >/dev/null &
  pids+=($!)
  for _ in $(seq 300); do [[ -z $(ctl $to get "$1") ]] || break; sleep 0.1; done
  [[ -n $(ctl $to get "$1") ]]
  kill "${pids[-1]}"
}

ctl $from put p/deleted 1 >/dev/null
ctl $from put p/leased 1 --lease "$(ctl $from lease grant 600 | cut -d' ' -f2)" >/dev/null
mirror_until p/z1
ctl $from del p/deleted >/dev/null
mirror_until p/z2
seen="deleted key: $([[ -n $(ctl $to get p/deleted) ]] && echo still there || echo gone)
lease of the copy: $(ctl $to get p/leased -w fields | sed -n 's/"Lease" : //p')"
echo "$seen"
[[ $seen == $'deleted key: still there\nlease of the copy: 0' ]]
