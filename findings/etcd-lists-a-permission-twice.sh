#!/usr/bin/env bash
# etcd 3.4.16 and 3.5.30: granting a permission again usually leaves the role as
# it is. But if the role has another permission that begins at the same key, it
# then lists the repeated one twice. A provisioning script that is run again
# therefore makes the role grow.
#
# Seen: "alone: 1 permission", "beside another: 3 permissions".
# Needs micromamba and curl; ETCD=PATH tries another.
set -euo pipefail
work=$(mktemp -d)
pid=
trap '[[ -z $pid ]] || { kill -9 "$pid"; wait "$pid" 2>/dev/null || true; }; rm -rf "$work"' EXIT
[[ -n ${ETCD:-} ]] || micromamba create -q -y -p "$work/env" -c conda-forge etcd=3.4.16
etcd=${ETCD:-$work/env/bin/etcd} url=http://127.0.0.1:17384 peer=http://127.0.0.1:17385
"$etcd" --version | sed -n 1p
"$etcd" --data-dir "$work/data" --listen-client-urls $url --advertise-client-urls $url \
  --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster default=$peer 2>"$work/log" &
pid=$!
curl -fs --retry 30 --retry-delay 1 --retry-all-errors -o /dev/null $url/health
call() { curl -fs -m 20 "$url/v3/auth/role/$1" -d "$2"; }

# Creates the role $1 with the permissions $2..., and prints how many it has.
count() {
  call add "{\"name\":\"$1\"}" >/dev/null
  for permission in "${@:2}"; do call grant "{\"name\":\"$1\",\"perm\":$permission}" >/dev/null; done
  call get "{\"role\":\"$1\"}" | grep -o '"key"' | wc -l
}

key='{"key":"Yg=="}' range='{"key":"Yg==","range_end":"ZA=="}'
seen="alone: $(count one "$range" "$range") permission
beside another: $(count two "$key" "$range" "$range") permissions"
echo "$seen"
[[ $seen == $'alone: 1 permission\nbeside another: 3 permissions' ]]
