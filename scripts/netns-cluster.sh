#!/usr/bin/env bash
# A RaftStore cluster on this machine in which every node has its own network (a
# network namespace; a bridge connects them). The kernel's packet filter drops the
# packets, so nodes see what they would see on a broken network. Needs root.
#
#   scripts/netns-cluster.sh VERB
#
#   up [3|5]           builds if needed, creates the networks, starts the nodes
#                      and waits until they are healthy
#   kvctl ARGUMENT...  runs kvctl where it can reach all nodes
#   status             shows the processes, the filters and the members
#   kill, stop, start, pause or resume I
#                      does that to node I, like scripts/cluster.sh
#   partition 1,2 3    partitions the nodes into groups; a node in no group still
#                      reaches all
#   isolate I          cuts node I off from all others
#   oneway I J         drops every packet from node I to node J
#   loss PERCENT [I..] drops that share of the packets that these nodes, or all,
#                      get from others
#   delay MS [I..]     delays every packet that these nodes, or all, send; needs a
#                      kernel with netem
#   heal               ends all of these faults
#   down               stops the nodes and removes the networks; the data stays
#   wipe               does the same and deletes the data
#
# I is a number (1), a name (n1), or "leader". Clients always reach every node.
# DATA_DIR (.cluster-netns) holds data and logs. The names of the namespaces begin
# with NETNS (raftstore). If up fails, it removes what it created.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

readonly NETWORK=10.213.0 CLIENT_PORT=7400 PEER_PORT=7500 TABLE=raftstore
prefix=${NETNS:-raftstore}
hub="$prefix-hub"
data_dir=${DATA_DIR:-$REPO/.cluster-netns}
[[ $data_dir == /* ]] || data_dir="$PWD/$data_dir"
conf="$data_dir/cluster.conf"
size=0
self="${DATA_DIR:+DATA_DIR=$DATA_DIR }${NETNS:+NETNS=$NETNS }scripts/netns-cluster.sh"

load_conf() {
  [[ -r $conf ]] || return 1
  read -r size <"$conf" || true
  [[ $size == [35] ]] || die "$USAGE" "$conf is damaged; remove $data_dir to start again."
}

require_cluster() { load_conf || die "$USAGE" "There is no cluster in $data_dir; start one with: $self up"; }

# ---- Networks -----------------------------------------------------------------------------------------------------------

namespace() { echo "$prefix-n$1"; }
address() { echo "$NETWORK.$1"; }
has_namespace() { ip netns list | grep -q "^$1\\( \\|\$\\)"; }

# Two checkouts can use the same names, so the first namespace is marked with the directory of its cluster.
are_networks_foreign() { has_namespace "$hub" && [[ $(ip -n "$hub" link show lo) != *" alias $data_dir" ]]; }

# The bridge has its own namespace, so the machine's own network does not change. kvctl runs there.
make_hub() {
  has_namespace "$hub" && return 0
  ip netns add "$hub"
  ip -n "$hub" link set lo up alias "$data_dir"
  ip -n "$hub" link add bridge type bridge
  ip -n "$hub" addr add "$NETWORK.254/24" dev bridge
  ip -n "$hub" link set bridge up
}

make_network() {
  local here
  here=$(namespace "$1")
  has_namespace "$here" && return 0
  ip netns add "$here"
  ip -n "$here" link set lo up
  ip -n "$here" link add eth0 type veth peer name "to-n$1" netns "$hub"
  ip -n "$hub" link set "to-n$1" master bridge up
  ip -n "$here" addr add "$(address "$1")/24" dev eth0
  ip -n "$here" link set eth0 up
}

remove_networks() {
  ! are_networks_foreign || return 0
  local i
  for ((i = 1; i <= size; i++)); do
    if has_namespace "$(namespace "$i")"; then ip netns delete "$(namespace "$i")"; fi
  done
  if has_namespace "$hub"; then ip netns delete "$hub"; fi
}

# Adds the rule $3... to chain $2 of node $1: "input" drops everything from a node, "loss" a share of it.
filter() {
  local here chain=$2
  here=$(namespace "$1")
  shift 2
  ip netns exec "$here" nft -f - <<RULES
add table inet $TABLE
add chain inet $TABLE input { type filter hook input priority 0; }
add chain inet $TABLE loss { type filter hook input priority 1; }
add rule inet $TABLE $chain $*
RULES
}

# Drops all packets from $1 to $2.
cut() { filter "$2" input ip saddr "$(address "$1")" drop; }

# ---- Nodes --------------------------------------------------------------------------------------------------------------

all_nodes() { seq "$size"; }
pid_file() { echo "$data_dir/run/n$1.pid"; }
log_file() { echo "$data_dir/logs/n$1.log"; }
endpoints() { all_nodes | sed "s|.*|http://$NETWORK.&:$CLIENT_PORT|" | paste -sd , -; }
initial_cluster() { all_nodes | sed "s|.*|n&=$NETWORK.&:$PEER_PORT|" | paste -sd , -; }

# Prints the state letter and the start time of a process; see proc(5). The start time shows whether a pid has been reused.
process_facts() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | awk '{ print $1, $20 }'; }

# Sets pid and state ("running", "paused" or "stopped") of node $1.
inspect() {
  local recorded facts
  if read -r pid recorded 2>/dev/null <"$(pid_file "$1")" && facts=$(process_facts "$pid") && [[ $facts == [!ZX]" $recorded" ]]; then
    if [[ $facts == [Tt]* ]]; then state=paused; else state=running; fi
  else
    pid=0 state=stopped
  fi
}

# Sends signal $1 to the nodes $2... and waits until they have exited. Kills those that take more than 20 s.
stop_nodes() {
  local i deadline=$((SECONDS + 20))
  for i in "${@:2}"; do
    inspect "$i"
    [[ $state == stopped ]] || kill "-$1" "$pid"
    [[ $state != paused ]] || kill -CONT "$pid" 2>/dev/null || true
  done
  for i in "${@:2}"; do
    while inspect "$i" && [[ $state != stopped ]]; do
      if ((SECONDS >= deadline)); then
        say "n$i did not end within 20 s: killing it."
        kill -KILL "$pid"
      fi
      sleep 0.1
    done
    rm -f "$(pid_file "$i")"
  done
}

start_node() {
  local i=$1 directory facts
  inspect "$i"
  [[ $state == stopped ]] || return 0
  mkdir -p "$data_dir/run" "$data_dir/logs"
  directory=$(current_build)
  # Until the node has its own session, closing the terminal must not end it.
  trap '' HUP
  setsid ip netns exec "$(namespace "$i")" dotnet "$directory/raftstore/raftstore.dll" \
    --name "n$i" --data "$data_dir/n$i" --insecure --enable-fault-injection \
    --listen "http://$(address "$i"):$CLIENT_PORT" --peer-listen "$(address "$i"):$PEER_PORT" \
    --cluster "$(initial_cluster)" </dev/null >>"$(log_file "$i")" 2>&1 9>&- &
  pid=$!
  trap - HUP
  facts=$(process_facts "$pid") || die 1 "n$i ended at once; see $(log_file "$i")"
  echo "$pid ${facts#* }" >"$(pid_file "$i")"
}

kvctl_there() { ip netns exec "$hub" env KVCTL_ENDPOINTS="$(endpoints)" "$REPO/scripts/kvctl" "$@"; }

wait_until_healthy() {
  local deadline=$((SECONDS + 90)) i
  until kvctl_there --timeout 20s status -o json 2>/dev/null | tr '{' '\n' | grep -c '"health":"healthy"' | grep -qx "$size"; do
    for i in $(all_nodes); do
      inspect "$i"
      if [[ $state == stopped ]]; then
        tail -n 5 "$(log_file "$i")" >&2 || true
        die 1 "n$i did not start; its last lines are above, the rest is in $(log_file "$i")"
      fi
    done
    ((SECONDS < deadline)) || die 1 "Not all nodes are healthy after 90 s. Their logs are in $data_dir/logs/."
    sleep 0.3
  done
}

# ---- Verbs --------------------------------------------------------------------------------------------------------------

# Sets $node to the number of the node that 1, n1 or "leader" means.
parse_node() {
  [[ -n ${1:-} ]] || die "$USAGE" "Which node? Give a number (1), a name (n1), or 'leader'."
  if [[ $1 == leader ]]; then
    node=$(kvctl_there status -o json 2>/dev/null | grep -o '"leader": *"n[1-9]"' | grep -m 1 -o '[1-9]') || die 1 "No node reports a leader; see: $self status"
    return 0
  fi
  node=${1#n}
  if ! [[ $node =~ ^[1-9]$ ]] || ((node > size)); then
    die "$USAGE" "There is no node '$1': this cluster has n1 to n$size."
  fi
}

# Sets $nodes to the numbers of the named nodes, or of all if none is named.
parse_nodes() {
  local word
  nodes=()
  for word in "$@"; do
    parse_node "$word"
    nodes+=("$node")
  done
  # shellcheck disable=SC2207 # numbers
  ((${#nodes[@]} > 0)) || nodes=($(all_nodes))
}

undo_up() {
  local code=$?
  ((code == 0)) && return 0
  say "up failed; stopping the nodes and removing the networks …"
  # shellcheck disable=SC2046 # numbers
  stop_nodes TERM $(all_nodes)
  remove_networks
  exit "$code"
}

verb_up() {
  local wanted=${1:-3}
  [[ $wanted == [35] ]] || die "$USAGE" "A cluster has 3 or 5 nodes, not '$wanted'."
  if load_conf; then
    ((size == wanted)) || [[ -z ${1:-} ]] || die "$USAGE" "$data_dir holds a cluster of $size; remove it first:  $self wipe"
  else
    [[ ! -d $data_dir || -z $(ls -A "$data_dir") ]] || die "$USAGE" "$data_dir holds files that this script did not make: set DATA_DIR to another directory."
    size=$wanted
  fi
  if ! mkdir -p "$data_dir" 2>/dev/null || [[ ! -w $data_dir ]]; then
    die "$USAGE" "Cannot write to $data_dir: set DATA_DIR to another directory."
  fi
  ensure_product_built
  echo "$size" >"$conf"
  trap undo_up EXIT
  local i
  make_hub
  for i in $(all_nodes); do make_network "$i"; done
  for i in $(all_nodes); do start_node "$i"; done
  wait_until_healthy
  trap - EXIT
  kvctl_there status || true
  cat <<TRY

Try:
  $self isolate 1
  $self kvctl put greeting hello
  $self heal
TRY
}

verb_status() {
  local i
  printf '%-5s %-8s %-8s %s\n' NODE PROCESS PID FILTERS
  for i in $(all_nodes); do
    inspect "$i"
    printf '%-5s %-8s %-8s %s\n' "n$i" "$state" "${pid/#0/-}" "$(filters_of "$i")"
  done
  echo
  kvctl_there status
}

filters_of() {
  local rules delays
  rules=$(ip netns exec "$(namespace "$1")" nft list ruleset 2>/dev/null | grep -E ' drop$' | sed 's/^[[:space:]]*//' | paste -sd ';' -)
  delays=$(ip netns exec "$(namespace "$1")" tc qdisc show dev eth0 2>/dev/null | grep -o 'netem.*' || true)
  echo "${rules:-none}${delays:+; $delays}"
}

verb_kill() {
  parse_node "${1:-}"
  inspect "$node"
  [[ $state != stopped ]] || die 1 "n$node is not running."
  stop_nodes KILL "$node"
}

verb_stop() {
  parse_node "${1:-}"
  stop_nodes TERM "$node"
}

verb_start() {
  parse_node "${1:-}"
  ensure_product_built
  start_node "$node"
}

verb_pause() {
  parse_node "${1:-}"
  inspect "$node"
  [[ $state != stopped ]] || die 1 "n$node is not running."
  kill -STOP "$pid"
}

verb_resume() {
  parse_node "${1:-}"
  inspect "$node"
  [[ $state != stopped ]] || die 1 "n$node is not running."
  kill -CONT "$pid"
}

verb_partition() {
  (($# >= 2)) || die "$USAGE" "A partition needs at least two groups:  $self partition 1,2 3"
  local group seen=" " i j
  local -A group_of=()
  for group in "$@"; do
    [[ $group =~ ^[^,]+(,[^,]+)*$ ]] || die "$USAGE" "'$group' is not a group of nodes, such as 1,2 or n3."
    for i in ${group//,/ }; do
      parse_node "$i"
      [[ $seen != *" $node "* ]] || die "$USAGE" "n$node is named twice."
      seen+="$node "
      group_of[$node]=$group
    done
  done
  for i in "${!group_of[@]}"; do
    for j in "${!group_of[@]}"; do
      [[ ${group_of[$i]} == "${group_of[$j]}" ]] || cut "$i" "$j"
    done
  done
  echo "$* are cut from each other: every packet is dropped."
}

verb_isolate() {
  parse_node "${1:-}"
  local one=$node i
  for i in $(all_nodes); do
    if ((i != one)); then
      cut "$one" "$i"
      cut "$i" "$one"
    fi
  done
  echo "n$one is cut from all others: every packet is dropped."
}

verb_oneway() {
  parse_node "${1:-}"
  local from=$node
  parse_node "${2:-}"
  ((from != node)) || die "$USAGE" "oneway takes two nodes, the sender and the receiver."
  cut "$from" "$node"
  echo "No packet from n$from reaches n$node."
}

verb_loss() {
  local percent=${1:-} i j
  if ! [[ $percent =~ ^[1-9][0-9]?$ ]]; then die "$USAGE" "loss needs a percentage from 1 to 99, then the nodes that lose packets (default: all)."; fi
  shift
  parse_nodes "$@"
  for i in "${nodes[@]}"; do
    # A new share replaces the old one.
    ip netns exec "$(namespace "$i")" nft flush chain inet "$TABLE" loss 2>/dev/null || true
    for j in $(all_nodes); do
      ((i == j)) || filter "$i" loss ip saddr "$(address "$j")" numgen random mod 100 '<' "$percent" drop
    done
  done
  echo "${nodes[*]/#/n} lose $percent % of the packets from other nodes."
}

verb_delay() {
  local ms=${1:-} i
  if ! [[ $ms =~ ^[1-9][0-9]{0,4}$ ]]; then die "$USAGE" "delay needs milliseconds from 1 to 99999, then the nodes whose packets are late (default: all)."; fi
  shift
  parse_nodes "$@"
  for i in "${nodes[@]}"; do
    ip netns exec "$(namespace "$i")" tc qdisc replace dev eth0 root netem delay "${ms}ms" 2>/dev/null ||
      die 1 "This kernel cannot delay packets (it has no netem). To delay messages instead:  $self kvctl chaos delay ${ms}ms"
  done
}

verb_heal() {
  local i
  for i in $(all_nodes); do
    ip netns exec "$(namespace "$i")" nft delete table inet "$TABLE" 2>/dev/null || true
    ip netns exec "$(namespace "$i")" tc qdisc delete dev eth0 root 2>/dev/null || true
  done
  echo "All faults are ended."
}

verb_kvctl() {
  ensure_product_built
  kvctl_there "$@"
}

verb_down() {
  # shellcheck disable=SC2046 # numbers
  stop_nodes TERM $(all_nodes)
  remove_networks
}

verb_wipe() {
  verb_down
  local i
  # Removes files by name, and only those that this script and its nodes made.
  for i in $(all_nodes); do rm -rf "${data_dir:?}/n$i"; done
  rm -rf "${data_dir:?}/run" "${data_dir:?}/logs" "$conf"
  rmdir "$data_dir" 2>/dev/null || say "$data_dir holds other files, which were left alone."
}

verb=${1:-}
shift || true
case $verb in
  down | status | heal | wipe) refuse_extra "$verb" 0 "$@" ;;
  up | kill | stop | start | pause | resume | isolate) refuse_extra "$verb" 1 "$@" ;;
  oneway) refuse_extra "$verb" 2 "$@" ;;
  partition | loss | delay | kvctl) ;;
  -h | --help | help) usage && exit 0 ;;
  "") usage >&2 && exit "$USAGE" ;;
  *) die "$USAGE" "Unknown verb '$verb'; see scripts/netns-cluster.sh --help." ;;
esac
((EUID == 0)) || die 1 "Network namespaces need root. scripts/cluster.sh can cut nodes off without it."
command -v ip >/dev/null || die 1 "ip is missing: install iproute2."
command -v nft >/dev/null || die 1 "nft is missing: install nftables."
[[ $verb == up ]] || require_cluster
if are_networks_foreign && [[ $verb != down && $verb != wipe ]]; then
  die "$USAGE" "The namespace $hub is in use by another cluster or program: set NETNS to a different name."
fi
"verb_$verb" "$@"
