#!/usr/bin/env bash
# MinIO 2025-01-20, one drive: after a bit of a small object has flipped on the
# disk, a GET responds with 503. A GET with a Range header responds with 206,
# and closes the connection without a body, so it looks like a network error.
# The object is still listed, and HEAD responds with 200.
#
# Seen: "listed: 1, HEAD: 200, GET: 503, ranged: 206 with 0 bytes, exit 18".
# Needs micromamba, and curl 7.75 or later.
set -euo pipefail
work=$(mktemp -d) pid=
trap '[[ -z $pid ]] || kill -9 "$pid"; wait 2>/dev/null; rm -rf "$work"' EXIT
micromamba create -q -y -p "$work/env" -c conda-forge minio-server=2025.01.20.14.49.07
MINIO_UPDATE=off "$work/env/bin/minio" server "$work/data" --address 127.0.0.1:17470 --console-address 127.0.0.1:17471 >"$work/log" 2>&1 &
pid=$!
url=http://127.0.0.1:17470/bucket
s3() { curl -s --aws-sigv4 aws:amz:us-east-1:s3 -u minioadmin:minioadmin -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"; }
for _ in $(seq 300); do s3 -f -X PUT $url && break; sleep 0.2; done

head -c 2000 /dev/zero >"$work/object"
s3 -f -T "$work/object" $url/object
s3 -f $url/object | cmp - "$work/object"

# A small object lies at the end of its metadata file.
file=$work/data/bucket/object/xl.meta
printf '\1' | dd of="$file" bs=1 seek=$(($(wc -c <"$file") - 20)) conv=notrunc status=none

status() { s3 -o /dev/null -w '%{http_code}' "$@" $url/object; }
code=0
ranged=$(s3 -r 0-1999 -o /dev/null -w '%{http_code} with %{size_download} bytes' $url/object) || code=$?
seen="listed: $(s3 $url | grep -c '<Key>object<'), HEAD: $(status -I), GET: $(status), ranged: $ranged, exit $code"
echo "$seen"
[[ $seen == "listed: 1, HEAD: 200, GET: 503, ranged: 206 with 0 bytes, exit 18" ]]
