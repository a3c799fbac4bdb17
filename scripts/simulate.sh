#!/usr/bin/env bash
# Simulates clusters that run the product's own code, with random faults and in
# virtual time.
#
#   scripts/simulate.sh [--scenario NAME] [--fault NAME] [--seeds N] [--first F]
#       N runs (2000 by default), with progress. Without --scenario, these are
#       runs of "cluster", and the other scenarios get fewer in proportion. Exits
#       with 6 if an invariant was violated, or if enough runs missed a coverage
#       point; 200 are enough
#   scripts/simulate.sh [--scenario NAME] [--fault NAME] --seed S
#       prints what happens in one run; the last line is its trace hash
#   scripts/simulate.sh --speed
#       measures the simulator itself, on one thread: three nodes, 100 operations
#       per virtual second
#
# The scenarios are cluster, deployment, healing, succession, leases, retention,
# backups, client and etcd.
# --fault adds a fault to every run; "--fault list" names the possible ones.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
answer_help "$@"

require_dotnet
project="$REPO/tests/RaftStore.Simulation"
say "Building the simulator …"
with_build_lock quietly dotnet_build "$project" -c Release

# Compiling the framework's code for this processor makes many runs faster by about a seventh. But it takes half a second at the start, which a single
# run does not win back.
[[ " $* " == *" --seed "* ]] || export DOTNET_ReadyToRun=0

# Collect garbage only every 128 MiB: by then nearly everything that a run allocated is garbage. Runs take a fifth less time, and the process needs no more
# memory at its peak. A value from the environment wins.
export DOTNET_GCgen0size="${DOTNET_GCgen0size:-0x8000000}"
exec dotnet "$project/bin/Release/net11.0/${project##*/}.dll" "$@"
