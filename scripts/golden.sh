#!/usr/bin/env bash
# Records a data directory, a snapshot and a backup target as golden test data.
# Every build that supports their rules version must open them with the same
# keys, revisions and state hashes. Run it after raising that version.
#
#   scripts/golden.sh
#
# It adds an archive to tests/RaftStore.Server.Tests/EndToEnd/Golden, and
# needs curl and openssl. It refuses to record a version twice. PORT=N uses the
# ports N and N+1; the default is 7490.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
answer_help "$@"
if (($# != 0)); then
  usage
  exit "$USAGE"
fi

folder=tests/RaftStore.Server.Tests/EndToEnd/Golden
port=${PORT:-7490}
url=http://127.0.0.1:$port
work=$(mktemp -d)
pid=
trap '[[ -z $pid ]] || kill "$pid"; rm -rf "$work"' EXIT

start() {
  "$REPO/scripts/raftstore" --data "$work/data" --listen "$url" --peer-listen "127.0.0.1:$((port + 1))" \
    --zone golden --leader-priority 1 --data-key-file "$work/key" "$@" >>"$work/log" 2>&1 &
  pid=$!
  curl -fsS --retry 300 --retry-delay 1 --retry-all-errors -o /dev/null "$url/readyz" 2>/dev/null || die 1 "The node did not start: $(<"$work/log")"
}

stop() {
  kill "$pid"
  wait "$pid"
  pid=
}

# call USER METHOD PATH [BODY [HEADER]]. A refusal is an outcome like any other, so it does not end the script.
call() { curl -sS ${1:+-u "$1:secret"} -X "$2" -H 'Content-Type: application/json' ${5:+-H "$5"} ${4:+--data-binary "$4"} "$url$3"; }

field() { sed -E "s/.*\"$1\":\"?([0-9]+).*/\1/"; }

# Every kind of command, and the cases whose rules are most likely to change. $1 is a digit that keeps the rounds apart.
round() {
  local token session revision
  call root PUT "/v1/kv/plain/$1/[1-300]" "value $1"
  call root PUT "/v1/kv/plain/$1/[1-200]?prev=true" "again $1"
  call root PUT "/v1/kv/plain/$1/1" refused 'If-None-Match: *'
  call root PUT "/v1/kv/ttl/$1?ttl=87600h" lasting
  call root PUT "/v1/kv/ttl/short?ttl=1s" expires
  call root DELETE "/v1/kv/plain/$1/7"
  call root DELETE "/v1/kv?prefix=plain/$1/1"
  call root POST /v1/txn '{"encoding":"utf8","compare":[{"key":"none","target":"version","op":"=","value":0}],"success":[
    {"put":{"key":"txn/z","value":"1"}},{"put":{"key":"txn/a","value":"2"}},{"delete":{"prefix":"plain/'"$1"'/20"}},
    {"txn":{"success":[{"get":{"prefix":"plain/","limit":3}}]}}]}' "Idempotency-Key: txn-$1"
  call root POST /v3/kv/put '{"key":"dHhuL2E=","ignore_value":true}'

  # A release with more operations than version 19 allows. Its guard holds only the first time.
  revision=$(call root GET /v1/status | field revision)
  call root POST '/v1/txn#[1-2]' '{"encoding":"utf8","compare":[{"prefix":"release/","target":"unchangedSince","op":"=","value":'"$revision"'}],
    "success":['"$(seq -s , -f '{"put":{"key":"release/%g","value":"v"}}' 200)"']}'

  # A delete that the meter refuses.
  call root PATCH /v1/cluster/settings '{"requestCostMax":10}'
  call root DELETE "/v1/kv?prefix=plain/"
  call root PATCH /v1/cluster/settings '{"requestCostMax":3000000}'

  # A counter that is created with a ttl and kept, and a value that is no number.
  call ada POST "/v1/increment?key=ada/count$1#[1-2]" '{"amount":-3,"ttl":"87600h"}'
  call root POST "/v1/increment?key=plain/$1/2" '{}'

  # A lease with somebody else's key, revoked by its owner.
  call ada POST /v1/leases '{"ttl":"87600h","id":"'"$1"'1"}'
  call ada PUT "/v1/kv/ada/leased/$1?lease=${1}1" hers
  call root PUT "/v1/kv/root/leased/$1?lease=${1}1" his
  call ada POST "/v1/leases/${1}1/keepalive" '{}'
  call ada DELETE "/v1/leases/${1}1"

  # Leases that are renewed in memory. The long one gets its checkpoint from the next leader, and the short one when it is idle.
  call root POST /v1/leases '{"ttl":"87600h","id":"'"$1"'2"}'
  call root PUT "/v1/kv/renewed/$1?lease=${1}2" lasting
  call root POST /v1/leases '{"ttl":"2s","id":"'"$1"'3"}'
  call root PUT "/v1/kv/renewed/short?lease=${1}3" expires
  call root POST "/v1/leases/${1}[2-3]/keepalive#[1-2]" '{}'

  # A lock with somebody else's key on its lease, released.
  call root POST "/v1/locks/ada/job$1" '{"ttl":"87600h","owner":"root"}' >"$work/lock"
  token=$(field token <"$work/lock")
  call root PUT "/v1/kv/root/locked/$1?lease=$(field lease <"$work/lock")" secret "RaftStore-Fence: ada/job$1=$token"
  call ada POST "/v1/locks/ada/job$1" '{"ttl":"1h","wait":"50ms"}'
  call ada DELETE "/v1/locks/ada/job$1?token=$token"

  # A lock that stays held: by a client of etcd, which asks twice, with a waiter that has an owner. Another key with its prefix is no claim.
  call root PUT "/v1/kv/held$1/state" value
  call root POST '/v3/lock/lock#[1-2]' '{"name":"'"$(printf 'held%s' "$1" | base64)"'","lease":"'"$1"'2"}'
  call root POST "/v1/locks/held$1#[1-2]" '{"ttl":"87600h","owner":"waiter","value":"dg==","detached":true}'

  # One idempotency key for two accounts, a cached refusal, and a session.
  call root PUT "/v1/kv/ada/order/$1" first "Idempotency-Key: order-$1"
  call ada PUT "/v1/kv/ada/order/$1" second "Idempotency-Key: order-$1"
  curl -sS -u ada:secret -X PUT -H 'If-None-Match: *' -H "Idempotency-Key: refused-$1" -d third "$url/v1/kv/ada/order/$1"
  session=$(call ada POST /v1/sessions '{}' | field id)
  call ada PUT "/v1/kv/ada/session/$1" one "Idempotency-Key: $session.1"
  call ada PUT "/v1/kv/ada/session/$1" two "Idempotency-Key: $session.2"

  # A cached result that only names its range, and history that is compacted to stay within the quota.
  call root PUT "/v1/kv/many/[1-1001]" "$1"
  call root POST /v1/txn '{"encoding":"utf8","success":[{"delete":{"prefix":"many/","prev":true}}]}' "Idempotency-Key: many-$1"
  call root PATCH /v1/cluster/settings '{"quotaBytes":1048576}'
  call root PUT "/v1/kv/large/[1-4]?ttl=87600h" "$(printf '%060000d' "$1")"
  for _ in 1 2 3; do call root PUT "/v1/kv/large/[1-16]" "$(printf '%060000d' "$1")"; done
  call root PUT "/v1/kv/large/block" "$(seq -s , "$1" 2000)$(printf '%04000d' 0)" "Idempotency-Key: block-$1"
  call root PATCH /v1/cluster/settings '{"quotaBytes":1073741824}'

  # What only etcd's API sends: a key that is deleted and put in one revision, a long key, and any name for a role.
  call root POST /v3/kv/txn '{"success":[{"request_delete_range":{"key":"dHhuL3o=","range_end":"AA=="}},{"request_put":{"key":"dHhuL3o=","value":"MQ=="}}]}'
  call root PUT "/v1/kv/long/$(printf '%05000d' "$1")" long
  call root POST /v3/auth/role/add '{"name":"system:node '"$1"'"}'

  # Nested quotas, one of them on existing keys, and writes that fit, exceed, and fit only with their deletes.
  call root PUT "/v1/quotas?prefix=ada/" '{"maxBytes":'"$1"'0000}'
  call root PUT "/v1/quotas?prefix=ada/quota/$1/" '{"maxBytes":100,"maxKeys":2}'
  call ada PUT "/v1/kv/ada/quota/$1/1" value "Idempotency-Key: quota-$1"
  call ada PUT "/v1/kv/ada/quota/$1/[2-3]" value
  call ada POST /v1/txn '{"encoding":"utf8","success":[{"put":{"key":"ada/quota/'"$1"'/4","value":"v"}},{"delete":{"key":"ada/quota/'"$1"'/1"}}]}'
  call root PUT "/v1/quotas?prefix64=_w" '{"maxKeys":0}' "Idempotency-Key: binary-$1"
  call root DELETE "/v1/quotas?prefix=ada/quota/$(($1 - 1))/"

  # More logins than every user is guaranteed. curl repeats the request for each fragment, and does not send the fragment.
  call ada POST '/v1/auth/login#[1-1001]' '{"user":"ada","password":"secret"}'
  call root POST /v1/auth/tokens '{"name":"machine'"$1"'","roles":["ada"]}'

  # A write with a login, and its logout.
  token=$(call "" POST /v1/auth/login '{"user":"root","password":"secret"}' | sed -E 's/.*"token":"([^"]+).*/\1/')
  call "" PUT "/v1/kv/login/$1" value "Authorization: Bearer $token"
  call "" POST /v1/auth/logout '{}' "Authorization: Bearer $token"

  # An issuer, and a write with its token.
  call root POST /v1/auth/access '{"access":{"issuers":[{"name":"local","issuer":"local","audiences":["raftstore"],
    "jwks":'"$(jwks_of "$work/issuer.key")"',"rules":[{"claims":{"/sub":"job'"$1"'"},"user":"ada"}]}]}}'
  curl -fsS -X PUT -H "Authorization: Bearer $(sign_jwt "$work/issuer.key" "job$1")" -d value "$url/v1/kv/ada/jwt/$1"

  # A revert that restores, deletes and leaves a key, by an account that is then deleted.
  call root PUT "/v1/auth/users/former$1" '{"password":"secret","roles":["ada"]}'
  revision=$(call ada PUT "/v1/kv/ada/undo/$1/old" value | field revision)
  call ada DELETE "/v1/kv/ada/undo/$1/old"
  call ada PUT "/v1/kv/ada/undo/$1/new" value
  call ada PUT "/v1/kv/ada/undo/$1/leased?ttl=87600h" value
  call "former$1" POST "/v1/revert?prefix=ada/undo/" '{"to":"'"$revision"'"}'
  call root DELETE "/v1/auth/users/former$1"

  # An undo that leaves a later key, and is refused the second time. Then a revert of one key.
  revision=$(call ada DELETE "/v1/kv?prefix=ada/undo/$1/o" | field revision)
  call ada PUT "/v1/kv/ada/undo/$1/older" value
  call ada POST '/v1/revert#[1-2]' '{"undo":'"$revision"'}'
  call ada POST "/v1/revert?key=ada/undo/$1/old" '{"to":"'"$revision"'"}'

  # A retention that runs out of space, with messages, a revision that it has only in part, and an erased value.
  call root PUT /v1/retentions '{"prefix":"kept/'"$1"'/","ageMs":3153600000000,"maxBytes":4096}'
  for _ in {1..30}; do call root PUT "/v1/kv/kept/$1/setting" value "RaftStore-Message: why%20$1"; done
  call root POST /v1/txn '{"encoding":"utf8","success":[{"put":{"key":"kept/'"$1"'/secret","value":"'"$(printf '%01000d' 7)"'"}},{"delete":{"key":"txn/a"}}]}'
  revision=$(call root PUT "/v1/kv/kept/$1/secret" new | field revision)
  while [[ $1 == 2 ]] && (($(call root GET /v1/backups | field archivedRevision) < revision)); do sleep 0.2; done
  call root POST /v1/compact '{"prefix":"kept/'"$1"'/secret","revision":'"$revision"'}'

  call root PATCH /v1/cluster/settings '{"historyAge":"'"$1"'000h"}'
  call root POST /v1/compact '{"revision":'"$(($(call root GET /v1/status | field revision) - 3))"'}'
  while [[ $(call root GET '/v1/kv/{ttl,renewed}/short') == *expires* ]]; do sleep 0.2; done
}

# The first round ends up in a snapshot, the second one only in the log and in the archived changes.
{
  printf '%064d\n' 0 >"$work/key"
  openssl genrsa -out "$work/issuer.key" 2048
  start --snapshot-log-size 64KiB
  until call "" GET /v1/status | grep -q '"rulesVersion"'; do sleep 0.2; done
  archive=$folder/rules-$(call "" GET /v1/status | field rulesVersion).tar.gz
  [[ ! -e $REPO/$archive ]] || die 1 "$archive exists. If the tests refuse it, the change is incompatible: raise the version in RulesVersion.cs."
  call "" PUT /v1/auth/roles/ada '{"permissions":[{"prefix":"ada/","access":"readwrite"}]}'
  call "" PUT /v1/auth/users/ada '{"password":"secret","roles":["ada"]}'
  call "" PUT /v1/auth/users/root '{"password":"secret","roles":["root"]}'
  call "" POST /v1/auth/enable '{}'
  round 1
  until compgen -G "$work/data/snapshots/*.snap"; do call root PUT /v1/kv/filler "$(printf '%08000d' 0)"; done
  stop
  start --backup-to "$work/target" --backup-key-file "$work/key"
  until call root GET /v1/backups | grep -q '"lastSuccess"'; do sleep 0.2; done
  call root POST /v1/leases '{"ttl":"87600h","id":"-9223372036854775808"}'
  round 2
  until (($(call root GET /v1/backups | field archivedRevision) == $(call root GET /v1/status | field revision))); do sleep 0.2; done
} >/dev/null

call root GET '/v1/kv?prefix=' >"$work/keys.json"
call root GET /v1/status >"$work/status.json"
curl -fsS -u root:secret -o "$work/backup.snap" "$url/v1/snapshot"
stop
mkdir -p "$REPO/$folder"
tar -C "$work" --owner=0 --group=0 --numeric-owner -czf "$REPO/$archive" data keys.json status.json backup.snap target key
say "Wrote $archive"
