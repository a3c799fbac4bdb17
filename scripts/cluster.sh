#!/usr/bin/env bash
# A RaftStore cluster on this machine, for trying things out. This script builds
# the programs if needed, and then runs "kvctl cluster".
#
#   scripts/cluster.sh VERB
#
#   up [3|5] [--tls]   starts the nodes and waits until they are ready; up 5 grows
#                      a cluster of three to five. --tls creates certificates for
#                      a new cluster, which then uses only TLS
#   up --zones a,b,c   gives the nodes of a new cluster these zones in turn. With
#                      a=10,b,c, zone a has the leader priority 10
#   down               stops every node; the data stays
#   status             shows the processes and the members
#   kill I             kills node I (SIGKILL), like a crash
#   stop I             shuts node I down gracefully (SIGTERM)
#   start I            starts node I again
#   pause I            freezes node I (SIGSTOP), like a machine that hangs
#   resume I           resumes node I (SIGCONT)
#   partition 1,2 3    partitions the nodes into groups; a node in no group still
#                      reaches all
#   isolate I          cuts node I off from all others
#   heal               ends all partitions and other faults; kvctl chaos has more
#   add                adds a node, which becomes a voter once it has caught up
#   add --read-replica adds a read replica, which never votes
#   remove I           removes node I from the cluster; its process then exits
#   replace I          kills node I and replaces it with an empty node. The old
#                      data is deleted once the new node is a voter
#   logs I [-f]        shows the end of its log; -f follows it
#   wipe               stops every node and deletes the cluster's data and logs
#
# I is a number (1), a name (n1), an id, or "leader". For a second cluster, set
# BASE_PORT (7400) and DATA_DIR (.cluster): node I serves clients on BASE_PORT+I
# and peers on BASE_PORT+100+I. RAFTSTORE=PATH runs another build of the server.
# The script only stops processes that it started.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# A build takes a minute, so the arguments are checked before it.
verb=${1:-}
[[ " ${*:-} " != *" --help "* && " ${*:-} " != *" -h "* ]] || verb=help
case $verb in
  add) [[ $* == "add --read-replica" ]] || refuse_extra "$verb" 0 "${@:2}" ;;
  down | status | heal | wipe) refuse_extra "$verb" 0 "${@:2}" ;;
  kill | stop | start | pause | resume | isolate | remove | replace) refuse_extra "$verb" 1 "${@:2}" ;;
  logs) refuse_extra "$verb" 2 "${@:2}" ;;
  up) refuse_extra "$verb" 4 "${@:2}" ;;
  partition) ;;
  help) usage && exit 0 ;;
  "") usage >&2 && exit "$USAGE" ;;
  *) die "$USAGE" "Unknown verb '$verb'; see scripts/cluster.sh --help." ;;
esac

case $verb in
  # Any build can do these, so you can stop a cluster even while the sources do not compile.
  down | kill | stop | pause | resume | logs | wipe) has_build || ensure_product_built ;;
  *) ensure_product_built ;;
esac
exec_product kvctl cluster "$@"
