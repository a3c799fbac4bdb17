#!/usr/bin/env bash
# Mutation testing: turns on known bugs, one at a time, and checks that the
# simulator, or the test named for the bug, detects it.
#
#   scripts/mutants.sh [NAME...]
#
#   NAME   only these bugs; all by default. The simulator tries seeds 1 to 600
#          for each. Exits with 6 if a bug survives
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
answer_help "$@"

tool="$REPO/tests/RaftStore.Mutants"

# The build takes a while, so the arguments are checked before it.
check_arguments() {
  local name
  for name; do
    [[ $name != -* ]] || die "$USAGE" "Unknown option $name; see scripts/mutants.sh --help."
    grep -qxF "= $name" "$tool"/Lists/*.txt || die "$USAGE" "There is no bug '$name'; tests/RaftStore.Mutants/Lists has them all."
  done
}

# The build with mutants goes to bin/Mutants and obj/Mutants of each project, next to the ordinary one.
build_mutants() {
  say "Building with the bugs in place …"
  quietly dotnet restore "$REPO/RaftStore.sln" -v quiet
  quietly dotnet_build "$tool/Woven.targets" --no-restore
}

check_arguments "$@"
require_dotnet
with_build_lock build_mutants
exec dotnet "$tool/bin/Release/net11.0/RaftStore.Mutants.dll" run "$@"
