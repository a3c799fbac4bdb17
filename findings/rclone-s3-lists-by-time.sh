#!/usr/bin/env bash
# rclone 1.73.3, "serve s3": ListObjectsV2 sorts by modification time, and
# ignores start-after unless an object has exactly that key. S3 sorts by key,
# and accepts any string there. A client that asks for new objects gets all
# objects, and one that stops at the first later key misses some.
#
# Seen: "after c: a e" and "after d: c a e". S3's order would give "e" twice.
# Needs micromamba and curl; RCLONE=PATH tries another.
set -euo pipefail
work=$(mktemp -d)
pid=
trap '[[ -z $pid ]] || { kill -9 "$pid"; wait "$pid" 2>/dev/null || true; }; rm -rf "$work"' EXIT
[[ -n ${RCLONE:-} ]] || micromamba create -q -y -p "$work/env" -c conda-forge rclone=1.73.3
rclone=${RCLONE:-$work/env/bin/rclone} address=127.0.0.1:17392
"$rclone" version | sed -n 1p
mkdir -p "$work/data/bucket"
for object in c:2020 a:2021 e:2022; do touch -d "${object#*:}-01-01" "$work/data/bucket/${object%:*}"; done
"$rclone" serve s3 "$work/data" --addr $address --config /dev/null 2>"$work/log" &
pid=$!
curl -fs --retry 30 --retry-delay 1 --retry-all-errors -o /dev/null http://$address/

seen=
for start in c d; do
  keys=$(curl -fs -m 20 "http://$address/bucket?list-type=2&start-after=$start" | grep -o '<Key>[^<]*' | cut -c6- | xargs)
  seen+="after $start: $keys"$'\n'
done
printf %s "$seen"
[[ $seen == $'after c: a e\nafter d: c a e\n' ]]
