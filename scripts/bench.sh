#!/usr/bin/env bash
# Measures RaftStore beside etcd on this machine: three nodes each, driven in
# turn by the same gRPC client. Writes raw JSON, tables and plots. It takes
# about 30 minutes on two cores. Nothing else should run meanwhile.
#
#   scripts/bench.sh [--quick] [OPTION VALUE]…
#
#   --only LIST      the parts to run (all). Each replaces only its own results.
#                    All but the first use mutual TLS:
#       busy         throughput, latency, and cost against keys and watchers
#       fleet        idle nodes, and cost against the number of quiet agents
#       replicas     agents that connect to read replicas; RaftStore alone
#       watches      many watches on different keys, and fan-out
#       bulk         large values, a backup, a cold start and a new member
#       cloud        agents, puts and gets with 2 ms more for each sync and 1 ms
#                    between nodes. Needs strace 5.3 or later
#       failover     the time without a write after the leader dies or freezes
#   --quick          small defaults, to try a part in under a minute
#   --dotnet-clients instead compares RaftStore.Client with dotnet-etcd on etcd,
#                    and its bursts with StackExchange.Redis on Redis, all with
#                    TLS and users, in about 90 seconds. Needs redis-server.
#                    Takes only --rounds, --seconds and --quick
#   --read-replicas  instead measures the leader's CPU per put, with and without
#                    watchers on three read replicas, in about two minutes. Uses
#                    --watchers (10000), --rates (500), --rounds and --seconds
#   --cells N        instead prints what a node needs, in N clusters of three
#                    native nodes (2 to 99), idle and lightly loaded. Takes a
#                    minute, and ten ports for each cluster
#   --out DIR        where the results go (bench/results)
#   --keys N         keys in the filled store (1000000)
#   --clients LIST   clients of the closed loop (1,64,256)
#   --rates LIST     puts per second in the open loop (500,1000,…,16000)
#   --watchers LIST  watchers of one prefix (1,10,100,1000)
#   --agents LIST    sizes of the fleet (100,1000,3000,10000; replicas:
#                    1000,3000; cloud: 1000). Each agent needs an open file
#   --watches N      watches on different keys (30000)
#   --objects N      objects of 4 kB in the part bulk (100000)
#   --quiet S        how long to measure quiet agents (10)
#   --rounds N       rounds, of which the median counts (busy: 3; the others: 1)
#   --seconds S      length of a round (1.5); each rate runs three times as long
#
# ETCD       etcd 3.5 or later (the one on the PATH). Without etcd, or with
#            ETCD=none, RaftStore is measured alone
# RAFTSTORE  a server binary, such as a native build (this checkout's build)
# DATA_DIR   a directory on the disk to measure (.build)
# BASE_PORT  the first of 32 ports (9700)
# BENCH      a built RaftStore.VersusEtcd.dll (this checkout's build)
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

out=$REPO/bench/results keys=1000000 clients=1,64,256 rates=500,1000,2000,4000,8000,16000 watchers=1,10,100,1000 seconds=1.5
only='' cells='' rounds='' agents='' watches=30000 objects=100000 quiet=10
[[ " $* " != *" --read-replicas "* ]] || watchers=10000 ETCD=none
# A trial must not overwrite the published results.
[[ " $* " != *" --quick "* ]] || out=$BUILD_DIR/bench-quick keys=5000 clients=1,64 rates=500,2000 watchers=1,10 rounds=1 seconds=0.2 \
  agents=10,30 watches=1000 objects=1000 quiet=1

mode=parts
readonly NUMBER='[1-9][0-9]{0,8}' PARTS='busy|fleet|replicas|watches|bulk|cloud|failover'
while (($# > 0)); do
  case $1 in
    --quick) shift && continue ;;
    --dotnet-clients) mode=dotnet-clients && shift && continue ;;
    --read-replicas) mode=read-replicas && shift && continue ;;
    --out) pattern='.+' wanted="a directory" ;;
    --only) pattern="($PARTS)(,($PARTS))*" wanted="some of ${PARTS//|/,}" ;;
    --keys | --watches | --objects) pattern='[1-9][0-9]{3,8}' wanted="a number from 1000" ;;
    --cells) pattern='[2-9]|[1-9][0-9]' wanted="a number from 2 to 99" ;;
    --rounds) pattern=$NUMBER wanted="a number from 1" ;;
    --clients | --rates | --watchers | --agents) pattern="$NUMBER(,$NUMBER)*" wanted="numbers such as 1,10,100" ;;
    --seconds | --quiet) pattern="$NUMBER(\.[0-9]+)?|0\.[1-9][0-9]*" wanted="a number from 0.1" ;;
    -h | --help) usage && exit 0 ;;
    *) die "$USAGE" "Unknown option '$1'; see scripts/bench.sh --help." ;;
  esac
  [[ ${2:-} =~ ^($pattern)$ ]] || die "$USAGE" "$1 needs $wanted, not '${2:-}'."
  declare "${1#--}=$2"
  shift 2
done

base_port=${BASE_PORT:-9700}
[[ $base_port =~ ^$NUMBER$ && $base_port -le 65504 ]] || die "$USAGE" "BASE_PORT=$base_port is not a number from 1 to 65504."
server=${RAFTSTORE:-}
[[ -z $server || (-f $server && -x $server) ]] || die "$USAGE" "RAFTSTORE=$server is not a program."

readonly CELL_SECONDS=12

url() { echo "http://127.0.0.1:$((base_port + 10 * $1 + ${2:-1}))"; }

# The CPU time of processes, in clock ticks.
ticks() { for pid; do cat "/proc/$pid/stat"; done | awk '{ sum += $14 + $15 } END { print sum }'; }

# The revision of the first cluster.
revision() { curl -fsS "$(url 0)/v1/status" | grep -o '"revision": *[0-9]*' | sed -n '1s/[^0-9]//gp'; }

# row LABEL DISK_MIB PID...: prints the averages of the processes over one period.
row() {
  local label=$1 disk=$2 before used puts pid
  shift 2
  puts=$(revision) before=$(ticks "$@")
  sleep $CELL_SECONDS
  used=$(($(ticks "$@") - before))
  label+=" | $((($(revision) - puts) / CELL_SECONDS))"
  for pid; do
    cat "/proc/$pid/status"
    echo "Files: $(find "/proc/$pid/fd" -mindepth 1 | wc -l)"
  done | awk -v label="$label" -v n=$# -v disk="$disk" -v cpu=$((used * 1000000 / $(getconf CLK_TCK) / CELL_SECONDS)) '{ sum[$1] += $2 } END {
    printf "| %s | %.0f MiB | %.0f MiB | %.1f | %.0f | %.0f | %d MiB |\n", label, sum["VmRSS:"] / n / 1024, sum["RssAnon:"] / n / 1024, cpu / n / 1000,
      sum["Threads:"] / n, sum["Files:"] / n, disk }'
}

disk() { echo $(($(du -sm "$data" | cut -f1) / ${#nodes[@]})); }

measure_cells() {
  native=$(native_dir "$(host_arch)")
  server=${server:-$native/raftstore}
  [[ -x $server ]] || die 1 "Run scripts/native.sh first, or set RAFTSTORE."
  mkdir -p "$BUILD_DIR"
  data=$(mktemp -d "$BUILD_DIR/cells-XXXXXX") nodes=() others=()
  trap 'kill "${others[@]}" "${nodes[@]}" 2>/dev/null || true; wait; rm -rf "$data"' EXIT

  for ((cell = 0; cell < cells; cell++)); do
    port=$((base_port + 10 * cell))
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
}

if [[ -n $cells ]]; then
  measure_cells
  exit
fi

etcd=${ETCD:-$(command -v etcd || true)}
install="Install etcd 3.5 or later (https://etcd.io/docs/latest/install/), and put it on the PATH or set ETCD=path."
if [[ $etcd == none ]]; then
  etcd=
elif [[ -z $etcd ]]; then
  say "etcd was not found, so this measures RaftStore alone."$'\n'"$install"
elif ! [[ $("$etcd" --version 2>/dev/null) =~ etcd\ Version:\ (([0-9]+)\.([0-9]+)[^[:space:]]*) ]]; then
  die "$USAGE" "'$etcd --version' does not print a version of etcd."$'\n'"$install"
elif ((BASH_REMATCH[2] * 100 + BASH_REMATCH[3] < 305)); then
  die "$USAGE" "$etcd is etcd ${BASH_REMATCH[1]}, which is too old for a fair comparison."$'\n'"$install"$'\n'"ETCD=none measures RaftStore alone."
fi
[[ $mode != dotnet-clients || -n $etcd ]] || die "$USAGE" "--dotnet-clients needs etcd."
[[ $mode != dotnet-clients ]] || command -v redis-server >/dev/null || die "$USAGE" "--dotnet-clients needs redis-server 6 or later, with TLS, on the PATH."

parts=${only:-${PARTS//|/,}}
[[ $mode == parts ]] || parts=$mode
if [[ $parts == *cloud* ]] && ! strace -f --seccomp-bpf -qq -o /dev/null -e trace=fdatasync true 2>/dev/null; then
  needs="The part cloud delays syncs with strace. Install strace 5.3 or later, and allow ptrace (in a container: --cap-add SYS_PTRACE)."
  [[ -z $only ]] || die "$USAGE" "$needs"
  say "$needs Skipping that part."
  parts=${parts/,cloud/}
fi
program=${BENCH:-}
[[ -z $program || -f $program ]] || die "$USAGE" "BENCH=$program is not a file."

# Prints the sizes of the fleet in part $1.
agents_of() {
  case $1 in
    fleet) echo "${agents:-100,1000,3000,10000}" ;;
    replicas) echo "${agents:-1000,3000}" ;;
    cloud) echo "${agents:-1000}" ;;
  esac
}

for part in ${parts//,/ }; do
  files=$(($(agents_of "$part" | tr , '\n' | sort -n | tail -1) + 500))
  [[ $(ulimit -Hn) == unlimited || $(ulimit -Hn) -ge $files ]] ||
    die "$USAGE" "The part $part needs $files open files. Raise the hard limit (ulimit -Hn), or choose fewer --agents."
done

require_dotnet
if [[ -z $server ]]; then
  ensure_product_built
  server=$(current_build)/raftstore/raftstore.dll
fi
if [[ -z $program ]]; then
  say "Building the benchmark …"
  project=$REPO/bench/RaftStore.VersusEtcd
  with_build_lock quietly dotnet_build "$project" -c Release || die "$WRAPPER_FAILED" "The build failed; its output is above."
  program=$project/bin/Release/net11.0/RaftStore.VersusEtcd.dll
fi

code=0
trap 'kill $! 2>/dev/null; wait; exit 130' INT TERM HUP
for part in ${parts//,/ }; do
  say "Running $part …"
  default_rounds=1
  [[ $mode == parts && $part != busy ]] || default_rounds=3
  settings="\"keys\":$keys,\"clients\":[$clients],\"rates\":[$rates],\"watchers\":[$watchers],\"rounds\":${rounds:-$default_rounds},\"seconds\":$seconds"
  settings+=",\"agents\":[$(agents_of "$part")],\"watches\":$watches,\"objects\":$objects,\"quietSeconds\":$quiet"
  # The data does not go to the temporary directory: that is often in memory, where a sync costs nothing.
  # The client ignores the machine's OpenSSL settings, which may choose a key exchange that costs twice as much as the usual one.
  OPENSSL_CONF=/dev/null dotnet "$program" "{$settings}" "$out" "${DATA_DIR:-$BUILD_DIR}" "$base_port" "$server" "$etcd" "$part" &
  wait $! || code=1
done
exit "$code"
