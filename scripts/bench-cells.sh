#!/usr/bin/env bash
# Measures what a node and a mirror need, in several clusters of three nodes on
# this machine: idle, and with up to 100 puts per second to each cluster. Prints
# the table of docs/reference/measurements.md in a minute. Nothing else should
# run meanwhile.
#
#   scripts/bench-cells.sh [CELLS]
#
#   CELLS      the number of clusters, from 2 to 99 (5)
#
# RAFTSTORE  the server (the build of scripts/native.sh)
# KVCTL      the command line (the same)
# BASE_PORT  the first of 10 ports for each cluster (21000)
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
answer_help "$@"

readonly PERIOD=12
cells=${1:-5} base=${BASE_PORT:-21000} native=$(native_dir "$(host_arch)")
server=${RAFTSTORE:-$native/raftstore} kvctl=${KVCTL:-$native/kvctl}
[[ $cells =~ ^([2-9]|[1-9][0-9])$ ]] || die "$USAGE" "CELLS must be a number from 2 to 99, not '$cells'."
[[ -x $server && -x $kvctl ]] || die 1 "Run scripts/native.sh first, or set RAFTSTORE and KVCTL."
mkdir -p "$BUILD_DIR"
data=$(mktemp -d "$BUILD_DIR/cells-XXXXXX") nodes=() others=()
trap 'kill "${others[@]}" "${nodes[@]}" 2>/dev/null || true; wait; rm -rf "$data"' EXIT

url() { echo "http://127.0.0.1:$((base + 10 * $1 + ${2:-1}))"; }

# The CPU time of processes, in clock ticks.
ticks() { for pid; do cat "/proc/$pid/stat"; done | awk '{ sum += $14 + $15 } END { print sum }'; }

# The revision of the first cluster.
revision() { curl -fsS "$(url 0)/v1/status" | grep -o '"revision": *[0-9]*' | sed -n '1s/[^0-9]//gp'; }

# row LABEL DISK_MIB PID...: prints the averages of the processes over one period.
row() {
  local label=$1 disk=$2 before used puts pid
  shift 2
  puts=$(revision) before=$(ticks "$@")
  sleep $PERIOD
  used=$(($(ticks "$@") - before))
  label+=" | $((($(revision) - puts) / PERIOD))"
  for pid; do
    cat "/proc/$pid/status"
    echo "Files: $(find "/proc/$pid/fd" -mindepth 1 | wc -l)"
  done | awk -v label="$label" -v n=$# -v disk="$disk" -v cpu=$((used * 1000000 / $(getconf CLK_TCK) / PERIOD)) '{ sum[$1] += $2 } END {
    printf "| %s | %.0f MiB | %.0f MiB | %.1f | %.0f | %.0f | %d MiB |\n", label, sum["VmRSS:"] / n / 1024, sum["RssAnon:"] / n / 1024, cpu / n / 1000,
      sum["Threads:"] / n, sum["Files:"] / n, disk }'
}

disk() { echo $(($(du -sm "$data" | cut -f1) / ${#nodes[@]})); }

for ((cell = 0; cell < cells; cell++)); do
  port=$((base + 10 * cell))
  for n in 1 2 3; do
    "$server" --name "n$n" --data "$data/$cell-$n" --listen "$(url "$cell" "$n")" --peer-listen "127.0.0.1:$((port + 4 + n))" --max-memory 512MiB \
      --cluster "n1=127.0.0.1:$((port + 5)),n2=127.0.0.1:$((port + 6)),n3=127.0.0.1:$((port + 7))" >>"$data/log" 2>&1 &
    nodes+=($!)
  done
done

for ((cell = 0; cell < cells; cell++)); do
  curl -fs -o /dev/null --retry 30 --retry-delay 1 --retry-all-errors -X PUT -d 1 "$(url "$cell")/v1/kv/ready"
done

echo "| process | puts/s | resident memory | of that, private | millicores | threads | open files | disk |"
echo "| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |"
row "an idle node" "$(disk)" "${nodes[@]}"
for ((cell = 0; cell < cells; cell++)); do
  for client in 1 2 3 4 5; do
    curl -fsS --rate 20/s -X PUT -d "$(printf '%0100d' 0)" "$(url "$cell")/v1/kv/cell$cell/$client-[1-100000]" >/dev/null &
    others+=($!)
  done
done

row "a lightly loaded node" "$(disk)" "${nodes[@]}"
"$kvctl" mirror --from "$(url 0)" --endpoints "$(url 1)" --prefix cell0/ >/dev/null &
others+=($!)
sleep 3
row "a mirror" 0 "${others[-1]}"
