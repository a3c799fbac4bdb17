# shellcheck shell=bash
# Starts, stops and queries the node processes of a cluster on this machine.
# Sourced by cluster.sh and netns-cluster.sh, whose variables it uses.

# ---- Processes ----------------------------------------------------------------------------------------------------------

pid_file() { echo "$data_dir/run/n$1.pid"; }
log_file() { echo "$data_dir/logs/n$1.log"; }

# Prints the state letter and start time of a process, from /proc. The name comes before them and may contain anything. The
# start time shows whether the pid now belongs to another process.
process_facts() {
  local line
  line=$(cat "/proc/$1/stat" 2>/dev/null) || return 1
  # shellcheck disable=SC2206 # the fields after the name are plain numbers and one letter
  local fields=(${line##*) })
  echo "${fields[0]} ${fields[19]}"
}

# Sets pid and state ("running", "paused" or "stopped") of node $1.
look_at() {
  local recorded facts
  pid=0 state=stopped
  [[ -r $(pid_file "$1") ]] || return 0
  read -r pid recorded <"$(pid_file "$1")" || true
  if [[ -z ${pid:-} ]] || ! facts=$(process_facts "$pid") || [[ ${facts#* } != "$recorded" || ${facts%% *} == [ZX] ]]; then
    pid=0
    return 0
  fi

  case ${facts%% *} in
    [Tt]) state=paused ;;
    *) state=running ;;
  esac
}

# Ends the script if something else has a port of one of the given nodes. Its answers would be mistaken for the node's.
require_free_ports() {
  local i port
  for i in "$@"; do
    look_at "$i"
    [[ $state == stopped ]] || continue
    for port in "$(client_port "$i")" "$(peer_port "$i")"; do
      (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null || continue
      [[ ! -e $data_dir/run/formed ]] || die 1 "Port $port is in use, perhaps by another cluster: stop that first."
      die 1 "Port $port is in use, perhaps by another cluster. Choose others:
  BASE_PORT=$((base_port + 200)) $self up"
    done
  done
}

# With a directory of certificates, the cluster uses only TLS.
scheme() { [[ -d $data_dir/tls ]] && echo https || echo http; }

make_certificates() {
  "$REPO/scripts/kvctl" tls init "$data_dir/tls" n{1..9} >/dev/null || die 1 "The certificates could not be made; the reason is above."
}

# Ends the script with code $1 after a signal. If a node has just been started, that waits until its pid is recorded: else nobody could stop it.
interrupt() {
  interrupted=$1
  [[ -n ${is_launching:-} ]] || exit "$interrupted"
}

launch() {
  local i=$1 directory runner=() how=(--cluster "$(founders)")
  look_at "$i"
  case $state in
    running) return 0 ;;
    paused)
      kill -CONT "$pid"
      return 0
      ;;
  esac

  mkdir -p "$data_dir/run" "$data_dir/logs"
  # If all founders had lost their data, they would found another cluster that looks like the old one.
  if ((i <= founding_size)) && [[ -e $data_dir/run/formed && ! -e $data_dir/run/n$i.joins && ! -d $data_dir/n$i ]]; then
    die 1 "n$i has lost its data, and with it the votes it gave, so it must not come back empty. Replace it:  $self replace $i"
  fi
  # A node that did not found the cluster, or that replaces another, joins it. After that, it simply restarts.
  if ((i > founding_size)) || [[ -e $data_dir/run/n$i.joins ]]; then
    how=(--join "$(endpoints)")
    [[ ! -e $data_dir/run/n$i.token ]] || how+=(--join-token-file "$data_dir/run/n$i.token")
  fi
  if [[ -d $data_dir/tls ]]; then
    how+=(--tls-cert "$data_dir/tls/n$i.crt" --tls-key "$data_dir/tls/n$i.key"
      --peer-tls-cert "$data_dir/tls/n$i-peer.crt" --peer-tls-key "$data_dir/tls/n$i-peer.key" --peer-tls-ca "$data_dir/tls/ca.crt")
  fi
  directory=$(readlink -f "$BUILD_DIR/current")
  # In its own session, the node does not get a Ctrl-C that is typed in this terminal. Until it has one, closing the terminal must not end it.
  trap '' HUP
  local is_launching=true
  command -v setsid >/dev/null 2>&1 && runner=(setsid)
  "${runner[@]}" dotnet "$directory/raftstore/raftstore.dll" \
    --name "n$i" --data "$data_dir/n$i" \
    --listen "$(scheme)://127.0.0.1:$(client_port "$i")" --peer-listen "127.0.0.1:$(peer_port "$i")" \
    --enable-fault-injection "${how[@]}" </dev/null >>"$(log_file "$i")" 2>&1 9>&- &
  pid=$!
  trap - HUP
  local facts
  facts=$(process_facts "$pid") || die 1 "n$i ended at once; see $(log_file "$i")"
  echo "$pid ${facts#* }" >"$(pid_file "$i")"
  started+=("$i")
  is_launching=
  [[ -z ${interrupted:-} ]] || exit "$interrupted"
}

# Waits until the given nodes ($2...) have ended. Kills those that take longer than $1 seconds.
await_end() {
  local limit=$1 i waited=0 left
  shift
  while :; do
    left=()
    for i in "$@"; do
      look_at "$i"
      [[ $state == stopped ]] || left+=("$i")
    done
    ((${#left[@]} > 0)) || break
    if ((waited >= limit * 10)); then
      for i in "${left[@]}"; do
        look_at "$i"
        say "n$i did not end within $limit s: killing it."
        [[ $state == stopped ]] || kill -KILL "$pid"
      done
    fi
    sleep 0.1
    waited=$((waited + 1))
  done
  for i in "$@"; do rm -f "$(pid_file "$i")"; done
}

stop_nodes() {
  local i
  for i in "$@"; do
    look_at "$i"
    [[ $state == stopped ]] && continue
    kill -TERM "$pid"
    [[ $state == paused ]] && kill -CONT "$pid"
  done
  await_end 20 "$@"
}

# Prints the numbers of the nodes in the cluster. Removed ones have left a mark.
all_nodes() {
  local i
  for ((i = 1; i <= size; i++)); do [[ -e $data_dir/run/n$i.removed ]] || echo "$i"; done
}

# Creates the directory for data and logs.
make_data_dir() {
  if ! mkdir -p "$data_dir" 2>/dev/null || [[ ! -w $data_dir ]]; then
    die "$USAGE" "Cannot write to $data_dir: set DATA_DIR to another directory."
  fi
}

# ---- Requests to a node, with bash alone -----------------------------------------------------------------------------

# Prints the status line and headers of GET $2 from node $1. Fails if it does not answer within two seconds.
http_head() {
  local port
  port=$(client_port "$1")
  # shellcheck disable=SC2016 # the inner shell expands them
  timeout 2 bash -c '
    exec 3<>"/dev/tcp/127.0.0.1/$1" || exit 1
    printf "GET %s HTTP/1.1\r\nHost: 127.0.0.1:%s\r\nConnection: close\r\n\r\n" "$2" "$1" >&3
    carriage_return=$(printf "\r")
    while IFS= read -r line <&3 && [[ $line != "$carriage_return" ]]; do
      printf "%s\n" "${line%"$carriage_return"}"
    done' _ "$port" "$2" 2>/dev/null
}

is_ready() {
  if [[ -d $data_dir/tls ]]; then
    # bash alone speaks no TLS. A key that does not exist is an answer too.
    local code=0
    KVCTL_ENDPOINTS="https://127.0.0.1:$(client_port "$1")" KVCTL_CACERT="$data_dir/tls/ca.crt" \
      "$REPO/scripts/kvctl" --timeout 2s get raftstore/ready >/dev/null 2>&1 || code=$?
    # 1: there is no such key. 2: this user may not read it.
    return $((code > 2))
  fi

  [[ $(http_head "$1" /readyz | head -n 1) == "HTTP/1."[01]" 200"* ]]
}

# Prints the number of the leader, according to the first running node that answers.
leader_number() {
  local i name
  if [[ -d $data_dir/tls ]]; then
    name=$(kvctl_here status -o json 2>/dev/null | sed -n 's/.*"leader":"n\([1-9]\)".*/\1/p')
    [[ -n $name ]] && echo "$name"
    return
  fi
  for i in $(all_nodes); do
    look_at "$i"
    [[ $state == running ]] || continue
    name=$(http_head "$i" /v1/cluster | sed -n 's/^[Rr]aft[Ss]tore-[Ll]eader: *//p')
    if [[ $name =~ ^n([1-9])$ ]]; then
      echo "${BASH_REMATCH[1]}"
      return 0
    fi
  done
  return 1
}

await_ready() {
  local deadline=$((SECONDS + 60)) i waiting
  while :; do
    waiting=()
    for i in "$@"; do
      look_at "$i"
      if [[ $state == stopped ]]; then
        tail -n 5 "$(log_file "$i")" >&2 || true
        say "n$i did not start; its last lines are above, the rest is in $(log_file "$i")"
        if tail -n 5 "$(log_file "$i")" | grep -qi 'in use' && [[ ! -e $data_dir/run/formed ]]; then
          say "If another program has the port, choose others: BASE_PORT=$((base_port + 200)) $self up"
        fi
        exit 1
      fi
      is_ready "$i" || waiting+=("n$i")
    done
    ((${#waiting[@]} > 0)) || return 0
    ((SECONDS < deadline)) || die 1 "Not ready after 60 s: ${waiting[*]}. Their logs are in $data_dir/logs/."
    sleep 0.2
  done
}

print_processes() {
  local i log
  printf '%-5s %-8s %-8s %-23s %s\n' NODE PROCESS PID CLIENTS LOG
  for i in $(all_nodes); do
    look_at "$i"
    log=$(log_file "$i")
    printf '%-5s %-8s %-8s %-23s %s\n' "n$i" "$state" "${pid/#0/-}" "$(scheme)://127.0.0.1:$(client_port "$i")" "${log#"$PWD/"}"
  done
}

# ---- Requests to the cluster, with kvctl ------------------------------------------------------------------------------

# If none of this cluster's nodes runs, another cluster may have their ports, and must not get the request.
require_running() {
  local i
  for i in $(all_nodes); do
    look_at "$i"
    [[ $state == stopped ]] || return 0
  done
  die 1 "No node of this cluster runs; start them with: $self up"
}

kvctl_here() {
  require_running
  [[ ! -d $data_dir/tls ]] || local -x KVCTL_CACERT=$data_dir/tls/ca.crt
  KVCTL_ENDPOINTS=$(endpoints) "$REPO/scripts/kvctl" "$@"
}

# While the cluster checks rights, a node needs a token to join.
allow_join() {
  local token="$data_dir/run/n$1.token"
  rm -f "$token"
  [[ $(kvctl_here auth status) == on:* ]] || return 0
  kvctl_here role set joins --admin members >/dev/null || die 1 "n$1 cannot join without a token, and you may not make one; the reason is above."
  kvctl_here token delete "n$1-joins" >/dev/null 2>&1 || true
  (umask 077 && kvctl_here token create "n$1-joins" --role joins --ttl 1h >"$token") || die 1 "n$1 got no token to join with; the reason is above."
}

end_join() {
  [[ ! -e $data_dir/run/n$1.token ]] || kvctl_here token delete "n$1-joins" >/dev/null || true
  rm -f "$data_dir/run/n$1.token"
}

await_vote() {
  local deadline=$((SECONDS + 120))
  until kvctl_here member list -o json 2>/dev/null | tr '}' '\n' | grep -q "\"name\":\"n$1\",\"role\":\"voter\".*\"healthy\":true"; do
    look_at "$1"
    if [[ $state == stopped ]]; then
      tail -n 3 "$(log_file "$1")" >&2 || true
      die 1 "n$1 ended instead of joining; its last lines are above, the rest in $(log_file "$1")"
    fi
    ((SECONDS < deadline)) || die 1 "n$1 has no vote after 120 s; see: $self status"
    sleep 1
  done
}
