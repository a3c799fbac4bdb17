#!/usr/bin/env bash
# Simulates clusters that run the product's own code, with random faults and in
# virtual time.
#
#   scripts/simulate.sh [--seeds N] [--first F]
#       N runs (2000 by default), with progress. Exits with 6 if an invariant was
#       violated, or if 1000 runs or more missed a coverage point
#   scripts/simulate.sh --seed S
#       prints what happens in one run; the last line is its trace hash
#   scripts/simulate.sh --backups [--seeds N] [--first F]
#   scripts/simulate.sh --backups --seed S
#       the same for clusters that back up to a faulty bucket
#   scripts/simulate.sh --client [--seeds N] [--first F]
#   scripts/simulate.sh --client --seed S
#       the same for the .NET client, which calls the real HTTP endpoints
#   scripts/simulate.sh --speed
#       measures the simulator itself, on one thread: three nodes, 100 operations
#       per virtual second
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
if [[ ${1:-} == -h || ${1:-} == --help ]]; then
  usage
  exit 0
fi

require_dotnet
project="$REPO/tests/RaftStore.Simulation"
with_build_lock quietly dotnet_build "$project" -c Release

# Compiling the framework's code for this processor makes many runs faster by about a seventh. But it takes half a second at the start, which a single
# run does not win back.
[[ ${1:-} == --seed ]] || export DOTNET_ReadyToRun=0

# Collect garbage only every 128 MiB: by then nearly everything that a run allocated is garbage. Runs take a fifth less time, and the process needs no more
# memory at its peak. A value from the environment wins.
export DOTNET_GCgen0size="${DOTNET_GCgen0size:-0x8000000}"
exec dotnet "$project/bin/Release/net10.0/${project##*/}.dll" "$@"
