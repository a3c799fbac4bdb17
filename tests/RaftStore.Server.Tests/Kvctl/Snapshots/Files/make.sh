#!/usr/bin/env bash
# Fills an empty etcd, and saves its snapshot as NAME.db.gz.
#
#   make.sh URL COMPACTED_REVISION NAME
set -euo pipefail
url=$1
ctl() { etcdctl --endpoints "$url" "$@" >/dev/null; }

ctl put a 1
ctl put a 2
ctl put gone 1
ctl del gone
curl -fsS "$url/v3/lease/grant" -d '{"ID":7,"TTL":600}' >/dev/null
ctl put leased 1 --lease 7

# These need a branch page and overflow pages.
for i in 1 2 3 4 5 6; do head -c 3000 /dev/zero | ctl put "zeros/$i"; done
ctl put last 1
ctl del last
ctl compact --physical "$2"

ctl role add app
ctl role grant-permission app read a
ctl role grant-permission app readwrite app/ --prefix
ctl role grant-permission app write x --from-key

# Only etcd 3.4 takes a range that ends before it begins.
ctl role grant-permission app read z b || true
ctl user add root:rootpw
ctl user grant-role root root
ctl user add ada:adapw
ctl user grant-role ada app
ctl user add web --no-password
ctl auth enable

# etcd writes its database every 100 ms.
sleep 1
ctl --user root:rootpw snapshot save "$3.db"
gzip -9nf "$3.db"
