#!/usr/bin/env bash
# Mutation testing: turns on known bugs, one at a time, and checks that the
# simulator, or the test named for the bug, detects it.
#
#   scripts/mutants.sh [OPTION] [NAME...]
#
#   NAME       only these bugs; all by default. The seed recorded for a bug runs
#              first, then seeds 1 to 200. Exits with 6 if a bug survives
#   --record   records the seed that detected a bug, if that has changed
#   --within N tries at most N seeds for each bug, instead of 200
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
answer_help "$@"

tool="$REPO/tests/RaftStore.Mutants"

# The build takes a while, so the arguments are checked before it.
check_arguments() {
  while (($# > 0)); do
    case $1 in
      --record) ;;
      --within)
        [[ ${2:-} =~ ^[1-9][0-9]{0,8}$ ]] || die "$USAGE" "--within needs a number of seeds, not '${2:-}'."
        shift
        ;;
      -*) die "$USAGE" "Unknown option $1; see scripts/mutants.sh --help." ;;
      *) grep -qxF "= $1" "$tool"/Lists/*.txt || die "$USAGE" "There is no bug '$1'; tests/RaftStore.Mutants/Lists has them all." ;;
    esac
    shift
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
exec dotnet "$tool/bin/Release/net10.0/RaftStore.Mutants.dll" run "$@"
