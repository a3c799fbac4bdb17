#!/usr/bin/env bash
# Times a preview and a release of settings beside kvctl export of their prefix,
# on three native nodes: in an empty store, and beside KEYS=N (1000000) others.
# Each of the SETTINGS=N (5000) changes every time. It prints the median of three
# rounds of five runs, and its ratio to the export. Run scripts/native.sh first.
#
#   scripts/bench-release.sh
#
# RAFTSTORE=PATH and KVCTL=PATH name other programs. PORT=N (9700) is the first
# of six ports.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
answer_help "$@"
if (($# != 0)); then
  usage
  exit "$USAGE"
fi

native=$(native_dir "$(host_arch)")
server=${RAFTSTORE:-$native/raftstore} kvctl=${KVCTL:-$native/kvctl} port=${PORT:-9700} settings=${SETTINGS:-5000} keys=${KEYS:-1000000}
[[ -x $server && -x $kvctl ]] || die 1 "Run scripts/native.sh first, or set RAFTSTORE and KVCTL."
mkdir -p "$BUILD_DIR"
work=$(mktemp -d "$BUILD_DIR/release-XXXXXX") nodes=() version=0
trap 'kill "${nodes[@]}"; wait; rm -rf "$work"' EXIT

for n in 0 1 2; do
  "$server" --name "n$n" --data "$work/n$n" --listen "http://127.0.0.1:$((port + n))" --peer-listen "127.0.0.1:$((port + 3 + n))" \
    --cluster "n0=127.0.0.1:$((port + 3)),n1=127.0.0.1:$((port + 4)),n2=127.0.0.1:$((port + 5))" >>"$work/log" 2>&1 &
  nodes+=($!)
done

export KVCTL_ENDPOINTS=http://127.0.0.1:$port
curl -fs -o /dev/null --retry 30 --retry-delay 1 --retry-all-errors "$KVCTL_ENDPOINTS/readyz"

# write FORMAT: a file in which every value is new.
write() {
  local line
  case $1 in
    json) line="\"Setting%g\": \"https://example.org/$((++version))\"," ;;
    yaml) line="Setting%g: https://example.org/$((++version))" ;;
    env) line="Setting%g=https://example.org/$((++version))" ;;
  esac
  seq -f "$line" "$settings" >"$work/file.$1"
  [[ $1 != json ]] || sed -i '1s/^/{/; $s/$/}/' "$work/file.json"
}

# measure FORMAT ARGUMENT...: sets "median" to the microseconds of one run of kvctl.
measure() {
  local rounds=() sum started
  for _ in 1 2 3; do
    sum=0
    for _ in 1 2 3 4 5; do
      write "$1"
      started=${EPOCHREALTIME/[.,]/}
      "$kvctl" "${@:2}" >/dev/null 2>"$work/error" || die 1 "$(<"$work/error")"
      sum=$((sum + ${EPOCHREALTIME/[.,]/} - started))
    done
    rounds+=($((sum / 5)))
  done
  median=$(printf '%s\n' "${rounds[@]}" | sort -n | sed -n 2p)
}

row() { awk -v label="$1" -v us="$median" -v base="$base" 'BEGIN { printf "| %s | %.0f | %.1f |\n", label, us / 1000, us / base }'; }

write json
"$kvctl" import "$work/file.json" --prefix config/prod/ >/dev/null
echo "| other keys | command | ms | ratio |"
echo "| ---: | --- | ---: | ---: |"
for others in 0 "$keys"; do
  seq -f '{"key":"%.0f/other","value":"a value of another application","encoding":"utf8"}' "$others" | "$kvctl" import - >/dev/null 2>&1
  measure json export config/prod/
  base=$median
  row "$others | export"
  for format in json yaml env; do
    measure "$format" import "$work/file.$format" --prefix config/prod/ --prune --dry-run
    row "$others | preview of $format"
    measure "$format" import "$work/file.$format" --prefix config/prod/ --prune
    row "$others | release of $format"
  done
done
