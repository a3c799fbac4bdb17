#!/usr/bin/env bash
# A RaftStore cluster on this machine, for trying things out.
#
#   scripts/cluster.sh VERB
#
#   up [3|5] [--tls]   builds if needed, starts the nodes and waits until they
#                      serve; up 5 grows a cluster of three to five. --tls makes
#                      certificates for a new cluster, which then uses only TLS
#   down               stops every node; the data stays
#   status             shows the processes and the members
#   kill I             kills node I (SIGKILL), like a crash
#   stop I             shuts node I down properly (SIGTERM)
#   start I            starts node I again
#   pause I            freezes node I (SIGSTOP), like a machine that hangs
#   resume I           wakes node I again (SIGCONT)
#   partition 1,2 3    cuts groups of nodes from each other; a node in no group
#                      still reaches all
#   isolate I          cuts node I from all others
#   heal               ends all cuts and other faults; kvctl chaos has more
#   add                adds a node, which gets a vote once it has caught up
#   remove I           removes node I from the cluster; its process then exits
#   replace I          kills node I and puts an empty node in its place. The old
#                      data is deleted once the new node has a vote
#   logs I [-f]        shows the end of its log; -f follows it
#   wipe               stops every node and deletes the cluster's data and logs
#
# I is a number (1), a name (n1), or "leader". For a second cluster, set
# BASE_PORT (7400) and DATA_DIR (.cluster): node I serves clients on BASE_PORT+I
# and peers on BASE_PORT+100+I. The script only stops processes that it started.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

data_dir=${DATA_DIR:-$REPO/.cluster}
[[ $data_dir == /* ]] || data_dir="$PWD/$data_dir"
conf="$data_dir/cluster.conf"
size=0
founding_size=0
started=()
verb=${1:-}
base_port=${BASE_PORT:-7400}
# kvctl check sets this. The nodes must not inherit it: they refuse unknown settings.
meant_address=${RAFTSTORE_NODE_ADDRESS:-}
unset RAFTSTORE_NODE_ADDRESS
# How a user must call this script again for the same cluster, to be shown in what it suggests.
self="${DATA_DIR:+DATA_DIR=$DATA_DIR }scripts/cluster.sh"

# ---- What the directory holds -------------------------------------------------------------------------------------------

load_conf() {
  [[ -r $conf ]] || return 1
  local stored_size stored_port
  read -r stored_size stored_port stored_founders <"$conf" || true
  [[ $stored_size =~ ^[1-9]$ && ${stored_founders:-3} =~ ^[35]$ && $stored_port =~ ^[0-9]+$ ]] \
    || die "$USAGE" "$conf is damaged; remove $data_dir to start again."
  size=$stored_size
  if [[ -n ${BASE_PORT:-} && $BASE_PORT != "$stored_port" ]]; then
    if [[ $verb == up ]] && is_leftover; then
      remove_files
      return 1
    fi
    die "$USAGE" "$data_dir holds a cluster on base port $stored_port.
To use it, leave out BASE_PORT. To start a second one, set DATA_DIR too.
To delete it and its data:  $self wipe"
  fi
  base_port=$stored_port founding_size=${stored_founders:-$stored_size}
  mark_removed
}

# True for what a start that failed left behind: no node runs, and none ever belonged to a cluster, so there is no data to lose.
is_leftover() {
  local i
  for i in $(all_nodes); do
    look_at "$i"
    [[ $state == stopped ]] || return 1
  done
  [[ ! -e $data_dir/run/formed ]] && ! grep -qs '"state": *"formed"' "$data_dir"/n?/identity.json
}

# Marks the nodes that have left the cluster without this script, with kvctl member remove.
mark_removed() {
  local i
  for i in $(all_nodes); do
    look_at "$i"
    if [[ $state == stopped ]] && tail -n 5 "$(log_file "$i")" 2>/dev/null | grep -q 'was removed from its cluster'; then
      touch "$data_dir/run/n$i.removed"
      say "n$i was removed from the cluster, so it stays out."
    fi
  done
}

# Removes files by name, and only those that this script and its nodes made.
remove_files() {
  local i
  for ((i = 1; i <= size; i++)); do rm -rf "${data_dir:?}/n$i" "${data_dir:?}/n$i.replaced"; done
  rm -rf "${data_dir:?}/run" "${data_dir:?}/logs" "${data_dir:?}/tls" "$conf"
}

# size: the highest number that a node has had. founding_size: how many founded the cluster; the others joined it.
save_conf() { echo "$size $base_port $founding_size" >"$conf"; }

require_cluster() {
  load_conf && return 0
  [[ -z $meant_address ]] || die "$USAGE" "There is no cluster in $data_dir: set DATA_DIR to its cluster's directory."
  die "$USAGE" "There is no cluster in $data_dir; start one with: $self up"
}

client_port() { echo $((base_port + $1)); }
peer_port() { echo $((base_port + 100 + $1)); }

founders() {
  local i list=()
  for ((i = 1; i <= founding_size; i++)); do list+=("n$i=127.0.0.1:$(peer_port "$i")"); done
  (
    IFS=,
    echo "${list[*]}"
  )
}

endpoints() {
  local i list=()
  for i in $(all_nodes); do list+=("$(scheme)://127.0.0.1:$(client_port "$i")"); done
  (
    IFS=,
    echo "${list[*]}"
  )
}

source "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"

# ---- Verbs --------------------------------------------------------------------------------------------------------------

# Sets $node to the number of the node that 1, n1 or "leader" means.
parse_node() {
  require_cluster
  local word=${1:-}
  [[ -n $word ]] || die "$USAGE" "Which node? Give a number (1), a name (n1), or 'leader'."
  if [[ $word == leader ]]; then
    node=$(leader_number) || die 1 "No node says who leads; see: $self status"
    return 0
  fi
  node=${word#n}
  if ! [[ $node =~ ^[1-9]$ ]] || ((node > size)); then
    die "$USAGE" "There is no node '$word': this cluster has n1 to n$size."
  fi
  # kvctl check says which node it means, so that no fault hits another cluster's node of the same name.
  if [[ -n $meant_address && $meant_address != *":$(client_port "$node")" ]]; then
    die "$USAGE" "$word at $meant_address is not in $data_dir: set DATA_DIR to its cluster's directory."
  fi
  [[ ! -e $data_dir/run/n$node.removed ]] || die "$USAGE" "n$node was removed from this cluster; '$self add' adds another node."
}

print_cluster() { kvctl_here status; }

# After an "up" that failed or was interrupted: no node stays running unnoticed.
undo_start() {
  local code=$?
  trap - EXIT
  if ((code != 0 && ${#started[@]} > 0)); then
    if ((code >= 128)) || [[ ! -e $data_dir/run/formed ]]; then
      say "Stopping the nodes that were just started …"
      stop_nodes "${started[@]}"
      say "Stopped. Start again with: $self up"
    else
      say "The other nodes still run. See: $self status"
    fi
  fi
  exit "$code"
}

verb_up() {
  local tls=$* wanted
  wanted=${tls%--tls} wanted=${wanted% }
  [[ -z $wanted || $wanted == [35] ]] || die "$USAGE" "A cluster has 3 or 5 nodes, not '$wanted'."
  if load_conf; then
    local present
    present=$(all_nodes | wc -l)
    if [[ -n $wanted ]] && ((present > wanted)); then
      die "$USAGE" "$data_dir holds a cluster of $present. To make it smaller, take nodes out one at a time:
  $self remove $(all_nodes | tail -n 1)
or start another one as well:
  BASE_PORT=$((base_port + 200)) DATA_DIR=$data_dir-$wanted scripts/cluster.sh up $wanted"
    fi
  else
    if ! [[ $base_port =~ ^[1-9][0-9]{0,4}$ ]] || ((base_port > 65430)); then
      die "$USAGE" "BASE_PORT=$base_port is not a number from 1 to 65430."
    fi
    [[ -d $data_dir || ! -e $data_dir ]] || die "$USAGE" "DATA_DIR=$data_dir is not a directory: choose another."
    if [[ -d $data_dir && -n $(ls -A "$data_dir") ]]; then
      die "$USAGE" "$data_dir holds files that this script did not make: set DATA_DIR to another directory."
    fi
    size=${wanted:-3}
    founding_size=$size
  fi

  # shellcheck disable=SC2046 # numbers
  require_free_ports $(all_nodes)
  make_data_dir
  ensure_product_built
  [[ -e $conf || $tls != *--tls ]] || make_certificates
  [[ -e $conf ]] || save_conf
  trap 'interrupt 130' INT
  trap 'interrupt 143' TERM
  trap undo_start EXIT
  local i
  for i in $(all_nodes); do launch "$i"; done
  # shellcheck disable=SC2046 # numbers
  await_ready $(all_nodes)
  touch "$data_dir/run/formed"
  if [[ -n $wanted ]]; then
    while (($(all_nodes | wc -l) < wanted)); do add_node; done
  fi
  trap - INT TERM EXIT
  print_cluster || true
  [[ $base_port == 7400 && ! -d $data_dir/tls ]] || printf '\n%s\n' "So that kvctl finds this cluster:
  export KVCTL_ENDPOINTS=$(endpoints)"
  [[ ! -d $data_dir/tls ]] || printf '%s\n' "  export KVCTL_CACERT=$data_dir/tls/ca.crt"
  cat <<TRY

Three things to try:
  scripts/kvctl put greeting hello
  $self kill leader && scripts/kvctl get greeting
  $self status
TRY
}

verb_down() {
  require_cluster
  # shellcheck disable=SC2046 # numbers
  stop_nodes $(all_nodes)
  echo "Stopped. The data stays in $data_dir."
}

verb_status() {
  require_cluster
  ensure_product_built
  print_processes
  echo
  print_cluster
}

verb_kill() {
  parse_node "${1:-}"
  look_at "$node"
  [[ $state != stopped ]] || die 1 "n$node is not running."
  kill -KILL "$pid"
  await_end 5 "$node"
  echo "n$node was killed."
}

verb_stop() {
  parse_node "${1:-}"
  look_at "$node"
  [[ $state != stopped ]] || die 1 "n$node is not running."
  stop_nodes "$node"
  echo "n$node has stopped."
}

verb_start() {
  parse_node "${1:-}"
  ensure_product_built
  look_at "$node"
  if [[ $state == stopped ]]; then
    require_free_ports "$node"
    launch "$node"
    echo "n$node was started."
  else
    [[ $state == running ]] && echo "n$node is already running." || echo "n$node is paused; wake it with: $self resume $node"
  fi
}

verb_pause() {
  parse_node "${1:-}"
  look_at "$node"
  [[ $state != stopped ]] || die 1 "n$node is not running."
  kill -STOP "$pid"
  echo "n$node is paused."
}

verb_resume() {
  parse_node "${1:-}"
  look_at "$node"
  [[ $state != stopped ]] || die 1 "n$node is not running; start it with: $self start $node"
  if [[ $state == running ]]; then
    echo "n$node was not paused."
    return 0
  fi
  kill -CONT "$pid"
  echo "n$node is running again."
}

add_node() {
  ((size < 9)) || die "$USAGE" "This script numbers nodes from 1 to 9, and has used them all."
  require_free_ports $((size + 1))
  allow_join $((size + 1))
  size=$((size + 1))
  save_conf
  launch "$size"
  await_vote "$size"
  end_join "$size"
  await_ready "$size"
  say "n$size has joined and has a vote."
}

verb_add() {
  require_cluster
  require_running
  ensure_product_built
  add_node
  print_cluster
}

verb_remove() {
  parse_node "${1:-}"
  ensure_product_built
  kvctl_here member remove "n$node" || die 1 "n$node was not removed; the reason is above."
  touch "$data_dir/run/n$node.removed"
  await_end 20 "$node"
  rm -rf "${data_dir:?}/n$node" "$data_dir/run/n$node.joins"
  print_cluster
}

verb_replace() {
  parse_node "${1:-}"
  ensure_product_built
  require_free_ports "$node"
  allow_join "$node"
  local aside="$data_dir/n$node.replaced"
  # The node is left alone until the cluster has agreed, so it may be alive: hence --force. If an earlier attempt stopped after that, this one continues it.
  if [[ ! -e $data_dir/run/n$node.joins || ! -e $aside ]]; then
    kvctl_here --timeout 30s member replace "n$node" --peer "127.0.0.1:$(peer_port "$node")" --force >/dev/null ||
      die 1 "n$node was not replaced; the reason is above. Its process and its data were left alone."
    look_at "$node"
    [[ $state == stopped ]] || kill -KILL "$pid"
    await_end 5 "$node"
    rm -rf "$aside"
    [[ ! -d $data_dir/n$node ]] || mv "$data_dir/n$node" "$aside"
    mkdir -p "$data_dir/run"
    touch "$data_dir/run/n$node.joins"
  fi
  launch "$node"
  await_vote "$node"
  end_join "$node"
  await_ready "$node"
  rm -rf "$aside"
  print_cluster
}

verb_partition() {
  require_cluster
  ensure_product_built
  kvctl_here --timeout 3s chaos partition "$@"
}

verb_isolate() {
  parse_node "${1:-}"
  ensure_product_built
  kvctl_here --timeout 3s chaos isolate "n$node"
}

verb_heal() {
  require_cluster
  ensure_product_built
  kvctl_here --timeout 3s chaos heal
}

verb_logs() {
  [[ ${1:-} != -f ]] || set -- "${2:-}" -f
  parse_node "${1:-}"
  [[ -z ${2:-} || $2 == -f ]] || die "$USAGE" "'$2' is unknown: logs takes a node, and -f to follow its log."
  [[ -r $(log_file "$node") ]] || die 1 "n$node has no log yet."
  exec tail -n 200 ${2:+-f} "$(log_file "$node")"
}

verb_wipe() {
  if ! load_conf; then
    echo "There is no cluster in $data_dir."
    return 0
  fi
  # shellcheck disable=SC2046 # numbers
  stop_nodes $(all_nodes)
  remove_files
  rmdir "$data_dir" 2>/dev/null || say "$data_dir holds other files, which were left alone."
  echo "Wiped."
}

shift || true
[[ " $* " != *" --help "* && " $* " != *" -h "* ]] || verb=help
case $verb in
  down | status | heal | add | wipe) refuse_extra "$verb" 0 "$@" ;;
  up) refuse_extra "$verb" 2 "$@" ;;
  kill | stop | start | pause | resume | isolate | remove | replace) refuse_extra "$verb" 1 "$@" ;;
  logs) refuse_extra "$verb" 2 "$@" ;;
  partition) ;;
  -h | --help | help) usage && exit 0 ;;
  "") usage >&2 && exit "$USAGE" ;;
  *) die "$USAGE" "Unknown verb '$verb'; see scripts/cluster.sh --help." ;;
esac
"verb_$verb" "$@"
