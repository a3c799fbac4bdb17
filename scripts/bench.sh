#!/usr/bin/env bash
# Measures RaftStore beside etcd on this machine: three nodes each, driven in
# turn by the same gRPC client. Writes raw JSON, tables and plots. It takes
# about eight minutes on two cores. Nothing else should run meanwhile.
#
#   scripts/bench.sh [--quick] [OPTION VALUE]…
#
#   --quick          small defaults, to try the script in under a minute
#   --dotnet-clients instead compares RaftStore.Client with dotnet-etcd on etcd,
#                    in about a minute. Takes only --rounds and --seconds
#   --read-replicas  instead measures the leader's CPU per put, with and without
#                    watchers on three read replicas, in about two minutes. Uses
#                    --watchers (10000), --rates (500), --rounds and --seconds
#   --out DIR        where the results go (bench/results)
#   --keys N         keys in the filled store (1000000)
#   --clients LIST   clients of the closed loop (1,64,256)
#   --rates LIST     puts per second in the open loop (500,1000,…,16000)
#   --watchers LIST  watchers of one prefix (1,10,100,1000)
#   --rounds N       rounds, of which the median counts (3)
#   --seconds S      length of a round (1.5); each rate runs three times as long
#
# ETCD       etcd 3.5 or later (the one on the PATH). Without etcd, or with
#            ETCD=none, RaftStore is measured alone
# RAFTSTORE  a server binary, such as a native build (this checkout's build)
# DATA_DIR   a directory on the disk to measure (.build)
# BASE_PORT  the first of 12 ports (9700)
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

out=$REPO/bench/results keys=1000000 clients=1,64,256 rates=500,1000,2000,4000,8000,16000 watchers=1,10,100,1000 rounds=3 seconds=1.5
[[ " $* " != *" --read-replicas "* ]] || watchers=10000 ETCD=none
# A trial must not overwrite the published results.
[[ " $* " != *" --quick "* ]] || out=$BUILD_DIR/bench-quick keys=5000 clients=1,64 rates=500,2000 watchers=1,10 rounds=1 seconds=0.2

mode=stores
readonly NUMBER='[1-9][0-9]{0,8}'
while (($# > 0)); do
  case $1 in
    --quick) shift && continue ;;
    --dotnet-clients) mode=dotnet-clients && shift && continue ;;
    --read-replicas) mode=read-replicas && shift && continue ;;
    --out) pattern='.+' wanted="a directory" ;;
    --keys) pattern='[1-9][0-9]{3,8}' wanted="a number from 1000" ;;
    --rounds) pattern=$NUMBER wanted="a number from 1" ;;
    --clients | --rates | --watchers) pattern="$NUMBER(,$NUMBER)*" wanted="numbers such as 1,10,100" ;;
    --seconds) pattern="$NUMBER(\.[0-9]+)?|0\.[1-9][0-9]*" wanted="a number from 0.1" ;;
    -h | --help) usage && exit 0 ;;
    *) die "$USAGE" "Unknown option '$1'; see scripts/bench.sh --help." ;;
  esac
  [[ ${2:-} =~ ^($pattern)$ ]] || die "$USAGE" "$1 needs $wanted, not '${2:-}'."
  declare "${1#--}=$2"
  shift 2
done

base_port=${BASE_PORT:-9700}
[[ $base_port =~ ^$NUMBER$ && $base_port -le 65524 ]] || die "$USAGE" "BASE_PORT=$base_port is not a number from 1 to 65524."
server=${RAFTSTORE:-}
[[ -z $server || (-f $server && -x $server) ]] || die "$USAGE" "RAFTSTORE=$server is not a program."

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

require_dotnet
if [[ -z $server ]]; then
  ensure_product_built
  server=$(current_build)/raftstore/raftstore.dll
fi
say "Building the benchmark …"
project=$REPO/bench/RaftStore.VersusEtcd
with_build_lock quietly dotnet_build "$project" -c Release || die "$WRAPPER_FAILED" "The build failed; its output is above."

# The data does not go to the temporary directory: that is often in memory, where a sync costs nothing.
exec dotnet "$project/bin/Release/net10.0/RaftStore.VersusEtcd.dll" \
  "{\"keys\":$keys,\"clients\":[$clients],\"rates\":[$rates],\"watchers\":[$watchers],\"rounds\":$rounds,\"seconds\":$seconds}" \
  "$out" "${DATA_DIR:-$BUILD_DIR}" "$base_port" "$server" "$etcd" "$mode"
